#include "server/members/change.h"

#include "server/members/message_field.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

static const char *const names[] = {"add",  "promote", "remove", "put",      "replace",
                                    "move", "reserve", "claim",  "describe", "relocate"};
_Static_assert(sizeof names / sizeof names[0] == CHANGE_KIND_COUNT, "every kind has a name");

const struct members_member *change_subject(const struct change *change) {
    assert(change->kind != CHANGE_PUT && change->members.count == 1);
    return &change->members.list[0];
}

static bool is_by_id(enum change_kind kind) {
    return kind == CHANGE_PROMOTE || kind == CHANGE_REMOVE;
}

bool change_needs_profiles(const struct change *change) {
    return change->kind >= CHANGE_RESERVE;
}

bool change_is_edit(const struct change *change) {
    return change->kind == CHANGE_MOVE || (change_needs_profiles(change) && change->kind != CHANGE_RESERVE);
}

/* -- JSON -- */

void change_write(const struct change *change, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "kind", names[change->kind]);
    json_write_member_bool(writer, "own", change->own);
    json_write_optional_bool(writer, "if_in_sync", change->if_in_sync);
    if (is_by_id(change->kind)) {
        json_write_member_uint64(writer, "id", change_subject(change)->id);
    } else {
        json_write_name(writer, "members");
        members_write(&change->members, writer);
    }
    json_write_object_end(writer);
}

static bool read_kind(struct json_span name, enum change_kind *out_kind) {
    for (int kind = 0; kind < CHANGE_KIND_COUNT; kind++) {
        if (json_string_is(name, names[kind])) {
            *out_kind = (enum change_kind)kind;
            return true;
        }
    }
    return false;
}

/* Returns true if exactly the members of a reservation are unstarted, and no other wants a vote. */
static bool has_valid_flags(const struct change *change) {
    for (size_t i = 0; i < change->members.count; i++) {
        const struct members_member *member = &change->members.list[i];
        if (member->unstarted != (change->kind == CHANGE_RESERVE) || (member->wants_vote && !member->unstarted)) {
            return false;
        }
    }
    return true;
}

bool change_read(struct json_span value, struct change *out_change) {
    struct json_span kind = {0};
    struct json_span members = {0};
    struct change change = {.own = false};
    raft_node_id id = 0;
    struct message_field fields[] = {
        {.name = "kind", .type = MESSAGE_FIELD_STRING, .out = &kind},
        {.name = "own", .type = MESSAGE_FIELD_BOOL, .optional = true, .out = &change.own},
        {.name = "if_in_sync", .type = MESSAGE_FIELD_BOOL, .optional = true, .out = &change.if_in_sync},
        {.name = "id", .type = MESSAGE_FIELD_ID, .optional = true, .out = &id},
        {.name = "members", .type = MESSAGE_FIELD_OBJECT, .optional = true, .out = &members},
    };
    if (!message_field_read(value, fields, sizeof fields / sizeof fields[0], (struct message_place){0}, NULL) ||
        !read_kind(kind, &change.kind)) {
        return false;
    }
    if (is_by_id(change.kind)) {
        change.members = (struct members){.count = 1, .list = {{.id = id}}};
        change.own = false;
    } else if (members.size == 0 || !members_read(members, &change.members) || !change_is_settled(&change.members)) {
        return false;
    }
    bool counted = change.kind == CHANGE_PUT ? change.members.count > 0 : change.members.count == 1;
    bool named = !is_by_id(change.kind) || id != 0;
    bool says_who = !change.own || (change.kind != CHANGE_PUT && change.members.list[0].incarnation[0] != '\0');
    bool needs_own = change.kind == CHANGE_REPLACE || change.kind == CHANGE_MOVE || change.kind == CHANGE_CLAIM ||
                     change.kind == CHANGE_DESCRIBE;
    if (!counted || !named || !says_who || (needs_own && !change.own) || !has_valid_flags(&change)) {
        return false;
    }
    *out_change = change;
    return true;
}

/* -- Meaning -- */

bool change_is_settled(const struct members *members) {
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        if (member->outgoing || member->joining || member->next != MEMBERS_NEXT_NONE) {
            return false;
        }
    }
    return true;
}

static bool is_joint(const struct members *members) {
    for (size_t i = 0; i < members->count; i++) {
        if (members->list[i].outgoing) {
            return true;
        }
    }
    return false;
}

void change_destination(const struct members *members, struct members *out_members) {
    bool settled = change_is_settled(members);
    bool joint = is_joint(members);
    struct members found = {0};
    for (size_t i = 0; i < members->count; i++) {
        struct members_member member = members->list[i];
        enum members_next next = member.next;
        bool stays = settled || next != MEMBERS_NEXT_NONE || (joint && (member.voter || members_is_learner(&member)));
        /* While there are two configurations, the voters are those that it leads to (§4.3). */
        member.voter = joint || settled ? member.voter : next == MEMBERS_NEXT_VOTER;
        member.outgoing = member.joining = false;
        member.wants_vote = member.wants_vote && !member.voter;
        member.next = MEMBERS_NEXT_NONE;
        if (stays) {
            bool added = members_add(&found, &member);
            assert(added);
            (void)added;
        }
    }
    *out_members = found;
}

#define refuse(out_problem, ...) problem_reject(out_problem, PROBLEM_CONFLICT, __VA_ARGS__)

static struct members_member *find(struct members *members, raft_node_id id) {
    return (struct members_member *)members_find(members, id);
}

static void take_out(struct members *members, raft_node_id id) {
    size_t kept = 0;
    for (size_t i = 0; i < members->count; i++) {
        if (members->list[i].id != id) {
            members->list[kept++] = members->list[i];
        }
    }
    members->count = kept;
}

static bool is_incarnation_other(const struct members_member *one, const struct members_member *other) {
    return one->incarnation[0] != '\0' && strcmp(one->incarnation, other->incarnation) != 0;
}

/* A node is known by its id: its URL is changed by the node itself, and two nodes cannot be at one. Who asks for itself is
 * looked at where it says that it is before it gets in, and so whoever was known to be there is not any more: a container
 * that lost its volume comes back at its old address with another id. */
static bool may_be(const struct members_member *wanted, bool own, const struct members *from, struct problem *out_problem) {
    const struct members_member *known = members_find(from, wanted->id);
    if (known != NULL && strcmp(known->url, wanted->url) != 0) {
        return refuse(out_problem, "node %s is a member already, at %s", members_label(from, known->id).text, known->url);
    }
    if (known != NULL && is_incarnation_other(wanted, known)) {
        return refuse(out_problem,
                      "node %s is a member with another data directory: bring that one back, start the empty node "
                      "with --replace, or remove node %s first",
                      members_label(from, known->id).text, members_label(from, known->id).text);
    }
    for (size_t i = 0; i < from->count && known == NULL && !own; i++) {
        if (strcmp(from->list[i].url, wanted->url) == 0) {
            return refuse(out_problem, "%s is already the URL of node %" PRIu64, wanted->url, from->list[i].id);
        }
    }
    return true;
}

/* A client that wants a learner says so; a voter is what it gets when it says nothing. */
static bool is_learner_wanted(const struct change *change) {
    return change->kind == CHANGE_ADD && !change->own && !change_subject(change)->voter;
}

static bool add(const struct members_member *wanted, bool own, struct members *members, struct problem *out_problem) {
    if (!may_be(wanted, own, members, out_problem)) {
        return false;
    }
    struct members_member *known = find(members, wanted->id);
    if (known != NULL && known->voter && !wanted->voter && !own) { /* It may have become one by its own request just now. */
        if (members_count_voters(members) == 1) {
            return refuse(out_problem, "node %s is the last voter", members_label(members, known->id).text);
        }
        known->voter = false;
    }
    if (known == NULL && !members_add(members, wanted)) {
        return refuse(out_problem, "there are %d members already, the most that a cluster can have", RAFT_MEMBERS_MAX);
    }
    return true;
}

static bool promote(raft_node_id id, struct members *members, struct problem *out_problem) {
    struct members_member *member = find(members, id);
    if (member == NULL) {
        return problem_reject(out_problem, PROBLEM_NOT_FOUND, "node %s is not a member", members_label(members, id).text);
    }
    if (member->unstarted) {
        return refuse(out_problem, "node %s has not started yet, so it cannot vote", members_label(members, id).text);
    }
    member->voter = true;
    member->wants_vote = false;
    return true;
}

static bool take_away(raft_node_id id, struct members *members, struct problem *out_problem) {
    const struct members_member *member = members_find(members, id);
    if (member != NULL && member->voter && members_count_voters(members) == 1) {
        return refuse(out_problem, "node %s is the last voter", members_label(members, id).text);
    }
    take_out(members, id);
    return true;
}

static bool put(const struct members *wanted, const struct members *from, struct members *out_members,
                struct problem *out_problem) {
    struct members made = {0};
    struct members all = *from;
    if (members_count_voters(wanted) == 0) {
        return refuse(out_problem, "there must be at least one voter");
    }
    for (size_t i = 0; i < wanted->count; i++) {
        struct members_member member = wanted->list[i];
        if (!may_be(&member, false, from, out_problem)) {
            return false;
        }
        const struct members_member *known = members_find(from, member.id);
        if (known != NULL && known->unstarted && member.voter) {
            return refuse(out_problem, "node %s has not started yet, so it cannot vote",
                          members_label(from, known->id).text);
        }
        if (known != NULL) {
            member = *known;
            member.voter = wanted->list[i].voter;
            member.wants_vote = member.wants_vote && !member.voter;
        } else if (!members_add(&all, &member)) {
            problem_set(out_problem, PROBLEM_CONFLICT, false,
                        "during the change there would be more than %d members: make it in smaller steps",
                        RAFT_MEMBERS_MAX);
            out_problem->cause.limit = LIMIT_MEMBERS;
            return false;
        }
        bool added = members_add(&made, &member);
        assert(added);
        (void)added;
    }
    *out_members = made;
    return true;
}

/* In a cluster of two the other one alone is no majority, and never will be one (§3.8: the lost one may have voted). */
static bool replace(const struct members_member *wanted, struct members *members, struct problem *out_problem) {
    const struct members_member *lost = members_find(members, wanted->id);
    if (lost == NULL || strcmp(lost->incarnation, wanted->incarnation) == 0) {
        return add(wanted, true, members, out_problem);
    }
    if (lost->voter && members_count_voters(members) <= 2) {
        return refuse(out_problem,
                      "node %" PRIu64 " cannot be replaced: of %zu voters, the others are not a majority; bring its data "
                      "directory back",
                      wanted->id, members_count_voters(members));
    }
    take_out(members, wanted->id);
    return true;
}

static bool move(const struct change *change, struct members *members, struct problem *out_problem) {
    const struct members_member *wanted = change_subject(change);
    struct members_member *member = find(members, wanted->id);
    if (member == NULL || strcmp(member->incarnation, wanted->incarnation) != 0) {
        return refuse(out_problem, "node %" PRIu64 " is not a member with this data directory", wanted->id);
    }
    for (size_t i = 0; i < members->count; i++) {
        struct members_member *other = &members->list[i];
        if (other == member || strcmp(other->url, wanted->url) != 0) {
            continue;
        }
        if (other->id != change->gone) {
            return refuse(out_problem, "%s is already the URL of node %s", wanted->url,
                          members_label(members, other->id).text);
        }
        memcpy(other->url, member->url, sizeof other->url);
    }
    memcpy(member->url, wanted->url, sizeof member->url);
    return true;
}

static bool has_free_urls(const struct members_member *wanted, const struct members *members, struct problem *out_problem) {
    const struct members_member *other = members_find_by_urls(members, wanted);
    return other == NULL ||
           refuse(out_problem, "node %s already has one of these URLs", members_label(members, other->id).text);
}

static bool reserve_member(const struct members_member *wanted, struct members *members, struct problem *out_problem) {
    if (members_find(members, wanted->id) != NULL) {
        return refuse(out_problem, "node %" PRIu64 " is a member already", wanted->id);
    }
    return has_free_urls(wanted, members, out_problem) && add(wanted, false, members, out_problem);
}

/* Takes the name and the client URLs. The peer URLs of a member with a name are changed only by CHANGE_RELOCATE. */
static void copy_profile(const struct members_member *from, struct members_member *member) {
    struct members_profile profile = from->profile;
    if (member->unstarted || (member->profile.name[0] != '\0' && profile.name[0] != '\0')) {
        memcpy(profile.other_urls, member->profile.other_urls, sizeof profile.other_urls);
    }
    member->profile = profile;
}

static bool edit_member(const struct change *change, struct members *members, struct problem *out_problem) {
    const struct members_member *wanted = change_subject(change);
    struct members_member *member = find(members, wanted->id);
    if (member == NULL) {
        return problem_reject(out_problem, PROBLEM_NOT_FOUND, "node %" PRIu64 " is not a member", wanted->id);
    }
    if (change->kind == CHANGE_RELOCATE) {
        if (!member->unstarted && member->profile.name[0] == '\0') {
            return refuse(out_problem, "node %" PRIu64 " reports its URL itself", member->id);
        }
        memcpy(member->url, wanted->url, sizeof member->url);
        memcpy(member->profile.other_urls, wanted->profile.other_urls, sizeof member->profile.other_urls);
        return has_free_urls(wanted, members, out_problem);
    }
    bool is_claimed = change->kind == CHANGE_CLAIM && member->unstarted;
    if (!is_claimed && strcmp(member->incarnation, wanted->incarnation) != 0) {
        return refuse(out_problem, "node %" PRIu64 " is not a member with this data directory", wanted->id);
    }
    copy_profile(wanted, member);
    memcpy(member->incarnation, wanted->incarnation, sizeof member->incarnation);
    member->unstarted = false;
    return true;
}

/* Applies `change` to `target`, a copy of `from`. */
static bool apply_change(const struct change *change, const struct members *from, struct members *target,
                         struct problem *out_problem) {
    switch (change->kind) {
    case CHANGE_ADD:
        return add(change_subject(change), change->own, target, out_problem);
    case CHANGE_PROMOTE:
        return promote(change_subject(change)->id, target, out_problem);
    case CHANGE_REMOVE:
        return take_away(change_subject(change)->id, target, out_problem);
    case CHANGE_PUT:
        return put(&change->members, from, target, out_problem);
    case CHANGE_REPLACE:
        return replace(change_subject(change), target, out_problem);
    case CHANGE_MOVE:
        return move(change, target, out_problem);
    case CHANGE_RESERVE:
        return reserve_member(change_subject(change), target, out_problem);
    case CHANGE_CLAIM:
    case CHANGE_DESCRIBE:
    case CHANGE_RELOCATE:
        return edit_member(change, target, out_problem);
    case CHANGE_KIND_COUNT:
        assert(false);
    }
    return false;
}

bool change_target(const struct change *change, const struct members *from, struct members *out_target,
                   struct problem *out_problem) {
    assert(change_is_settled(from));
    struct members target = *from;
    bool good = apply_change(change, from, &target, out_problem);
    if (good) {
        *out_target = target;
    }
    return good;
}

bool change_is_done(const struct change *change, const struct members *members) {
    if (change->kind == CHANGE_PUT) {
        return members_same_list(&change->members, members);
    }
    const struct members_member *subject = change_subject(change);
    const struct members_member *member = members_find(members, subject->id);
    switch (change->kind) {
    case CHANGE_REMOVE:
        return member == NULL;
    case CHANGE_PROMOTE:
        return member != NULL && member->voter;
    case CHANGE_RESERVE:
    case CHANGE_RELOCATE:
        return member != NULL && strcmp(member->url, subject->url) == 0 &&
               strcmp(member->profile.other_urls, subject->profile.other_urls) == 0;
    case CHANGE_CLAIM:
        return member != NULL && !is_incarnation_other(subject, member);
    case CHANGE_DESCRIBE:
        return member != NULL && !is_incarnation_other(subject, member) &&
               strcmp(member->profile.name, subject->profile.name) == 0 &&
               strcmp(member->profile.client_urls, subject->profile.client_urls) == 0;
    default:
        return member != NULL && strcmp(member->url, subject->url) == 0 && !is_incarnation_other(subject, member) &&
               !(member->voter && is_learner_wanted(change));
    }
}

/* ADD and REPLACE of a node both end with it as a member. */
static bool brings(const struct change *change) {
    return change->kind == CHANGE_ADD || change->kind == CHANGE_REPLACE;
}

static bool is_same_node(const struct change *one, const struct change *other) {
    if (!brings(one) || !brings(other)) {
        return false;
    }
    const struct members_member *left = change_subject(one);
    const struct members_member *right = change_subject(other);
    return left->id == right->id && strcmp(left->url, right->url) == 0;
}

bool change_is_same(const struct change *begun, const struct change *other) {
    if (brings(begun) && brings(other)) {
        bool role = change_subject(begun)->voter == change_subject(other)->voter || other->own ||
                    (begun->own && !is_learner_wanted(other));
        return role && is_same_node(begun, other);
    }
    if (begun->kind != other->kind) {
        return false;
    }
    if (is_by_id(begun->kind)) {
        return change_subject(begun)->id == change_subject(other)->id;
    }
    if (change_needs_profiles(begun) &&
        (is_incarnation_other(change_subject(begun), change_subject(other)) ||
         !members_profile_equal(&change_subject(begun)->profile, &change_subject(other)->profile))) {
        return false;
    }
    return members_same_list(&begun->members, &other->members);
}

bool change_overrules(const struct change *other, const struct change *begun) {
    return is_learner_wanted(other) && begun->own && is_same_node(begun, other);
}
