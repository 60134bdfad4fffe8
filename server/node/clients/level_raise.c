#include "server/node/clients/level_raise.h"

#include "server/base/text.h"
#include "server/machine/registry.h"
#include "server/node/clients/cluster_time.h"
#include "server/node/clients/proposals.h"
#include "server/node/disk_space.h"
#include "server/node/membership/admission.h"
#include "server/node/membership/member_change_leader.h"
#include "server/node/node_state.h"
#include "server/node/links/peer_table.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    LEVEL_RAISE_TIMEOUT_MS = 2000, /* A member that has not responded by then counts as too old. */
    LEVEL_RAISE_GRACE_MS = 200,    /* The time left for the others once a member has reported a level that is too low. */
    LEVEL_RAISE_RETRY_MS = 200,
    FIRST_LEVEL_RETRY_MS = 1000, /* The delay after the request for the first level failed. */
    MEMBER_LEVELS_RETRY_MS = 200 /* The interval between probes of one member. */
};

/* -- Waiting proposals -- */

/* Proposes to raise the level, for a client (node_upgrade) or for this node itself. This version must support `level`.
 * Returns the proposal's ticket. */
static uint64_t propose_raise(struct node *node, uint32_t level, struct node_wait wait, node_propose_done done,
                              void *context) {
    const struct cluster_entry entry = {.kind = CLUSTER_ENTRY_LEVEL, .level = level};
    const struct origin origin = {.type = RAFT_SESSION};
    struct json_span text = cluster_entry_text(&entry);
    struct buffer *body = buffer_copy(text.data, text.size);
    text.data = body->data;
    const struct node_proposal content = {.body = body, .commands = &text, .origins = &origin, .count = 1};
    uint64_t ticket = node_propose(node, &content, wait, done, context);
    buffer_release(body);
    return ticket;
}

uint64_t node_upgrade(struct node *node, struct node_wait wait, node_propose_done done, void *context) {
    return propose_raise(node, CLUSTER_LEVEL_NEWEST, wait, done, context);
}

/* Determines the levels of the proposals that have arrived during a long call. */
static void find_unknown_levels(const struct node *node) {
    for (struct proposal *proposal = node->proposals->held.head; proposal != NULL; proposal = proposal->next) {
        if (proposal->level == PROPOSAL_LEVEL_UNKNOWN) {
            proposal->level = proposal_find_level(node, proposal);
        }
    }
}

static bool is_reached(const struct node *node, const struct proposal *proposal) {
    return proposal->level <= node->applier.level;
}

static void finish_raise(struct node *node, struct proposal *proposal) {
    char text[32];
    int size = snprintf(text, sizeof text, "{\"level\":%" PRIu32 "}", node->applier.level);
    const struct message_outcome outcome = {.id = node->applier.applied, .result = {text, (size_t)size}};
    proposals_resolve(node->proposals, proposal, &outcome);
    proposals_finish(node, proposal);
}

static void release_reached(struct node *node, struct proposal *proposal) {
    if (proposal_raises(proposal)) {
        finish_raise(node, proposal);
    } else {
        proposals_requeue(node, proposal);
    }
}

/* Returns the lowest level that a held proposal needs, or 0 if none is held. Raising to the lowest level first ensures that
 * a member that lacks a higher level does not block the proposals that need less. */
static uint32_t lowest_needed_level(const struct node *node) {
    uint32_t wanted = 0;
    for (const struct proposal *proposal = node->proposals->held.head; proposal != NULL; proposal = proposal->next) {
        wanted = wanted == 0 || proposal->level < wanted ? proposal->level : wanted;
    }
    return wanted;
}

/* Rejects the held proposals that need `level` or a higher one. None of them is in any log. */
static void reject_held(struct node *node, uint32_t level, const struct problem *problem) {
    struct proposal_list all = node->proposals->held;
    node->proposals->held = (struct proposal_list){0};
    struct proposal *proposal;
    while ((proposal = proposal_list_pop(&all)) != NULL) {
        if (proposal->level >= level && proposal->level != PROPOSAL_LEVEL_UNKNOWN) {
            proposals_fail(node, proposal, problem);
        } else {
            proposal_list_push(&node->proposals->held, proposal);
        }
    }
}

/* Returns the reason why a member lacks a level. */
static const char *describe_old_member(const struct node *node) {
    bool has_library = machine_is_shipped_library(machine_find_argument(node->options.machine->name));
    return has_library ? "runs an older raftd or sqlite.so" : "runs an older raftd";
}

static void reject_unsupported(struct node *node, uint32_t wanted) {
    struct problem problem;
    problem_set(&problem, PROBLEM_LEVEL_TOO_LOW, false, "this needs feature level %" PRIu32 ", but node %" PRIu64 " %s",
                wanted, node->options.id, describe_old_member(node));
    reject_held(node, wanted, &problem);
}

/* -- The secret for lease IDs -- */

static bool any_needs_secret(const struct machine_traits *traits, const struct proposal_list *list) {
    for (const struct proposal *proposal = list->head; proposal != NULL; proposal = proposal->next) {
        for (size_t i = proposal->resolved; i < proposal->count; i++) {
            if (traits->needs_secret(proposal->commands[i])) {
                return true;
            }
        }
    }
    return false;
}

/* Appends a secret if a queued command needs one. The newest level in the log counts: the command is applied at that level,
 * whatever has been applied so far. An earlier term may have left a secret in the log; the state machine keeps the first.
 */
static void append_secret_if_needed(struct node *node) {
    const struct machine_traits *traits = machine_traits_of(node->options.machine);
    if (cluster_level_newest(node) < MACHINE_LEVEL_LEASES || traits->lacks_secret == NULL || !node_is_leader(node) ||
        !traits->lacks_secret(node->applier.state) || node->level_raise->secret_term == raft_current_term(node->core) ||
        disk_space_is_unwritable(node) || !any_needs_secret(traits, &node->proposals->queued)) {
        return;
    }
    char random[MACHINE_SECRET_RANDOM_BYTES];
    struct json_writer command = {0};
    node->io.random(node->io.random_context, random, sizeof random);
    traits->write_secret(random, &command);
    if (cluster_time_propose(node, RAFT_COMMAND, (struct json_span){command.data, command.size}).index != 0) {
        node->level_raise->secret_term = raft_current_term(node->core);
    }
    json_writer_discard(&command);
}

/* -- The levels that the members support, including learners -- */

struct member_levels {
    size_t count; /* The number of members, not counting this node. */
    struct member_levels_member {
        raft_node_id id;
        bool responded;
        uint64_t level; /* The newest level that the member supports. */
    } list[RAFT_MEMBERS_MAX];
    bool known;      /* All members have responded. */
    uint32_t common; /* The newest level that this node and all responding members support. */
};

/* Probes the members and reports their responses to probes numbered above `since` (peer_table.h). Call it in every turn for
 * as long as the result is needed. */
static void probe_members(struct node *node, uint64_t since, struct member_levels *out_levels) {
    const struct members *members = &members_history_current(&node->members_history)->members;
    uint64_t common = cluster_level_known(node);
    out_levels->count = 0;
    out_levels->known = true;
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        if (member->id == node->options.id || member->unstarted) {
            continue; /* The level of an unstarted member is checked when it starts. */
        }
        const struct peer *peer = peer_table_probe(node, member->url, since, MEMBER_LEVELS_RETRY_MS);
        bool responded =
            peer->response_number > since && peer->id == member->id && strcmp(peer->incarnation, member->incarnation) == 0;
        out_levels->list[out_levels->count++] = (struct member_levels_member){
            .id = member->id, .responded = responded, .level = responded ? peer->response.level : 0};
        out_levels->known = out_levels->known && responded;
        common = responded && peer->response.level < common ? peer->response.level : common;
    }
    out_levels->common = (uint32_t)common;
}

/* -- The leader -- */

static void start_probing(struct node *node, uint32_t wanted) {
    struct level_raise *raise = node->level_raise;
    raise->probed_level = wanted;
    raise->since = node_new_number(node);
    raise->term = raft_current_term(node->core);
    raise->members_index = members_history_current(&node->members_history)->index;
    raise->give_up_ms = node->now_ms + LEVEL_RAISE_TIMEOUT_MS;
}

static void describe_blockers(const struct node *node, const struct member_levels *levels, uint32_t wanted,
                              struct problem *out_problem) {
    char names[PROBLEM_DETAIL_SIZE] = "";
    for (size_t i = 0; i < levels->count; i++) {
        const struct member_levels_member *member = &levels->list[i];
        if (!member->responded || member->level < wanted) {
            text_append(names, sizeof names, "%snode %" PRIu64 " %s", names[0] == '\0' ? "" : ", ", member->id,
                        member->responded ? describe_old_member(node) : "does not respond");
        }
    }
    problem_set(out_problem, PROBLEM_LEVEL_TOO_LOW, false, "this needs feature level %" PRIu32 ", but %s", wanted, names);
}

/* Returns true if a node is about to be added. Its level was checked against a log that does not have the new level yet. */
static bool is_adding_member(const struct node *node) {
    enum member_change_leader_state state = node->member_change_leader->state;
    return state == MEMBER_CHANGE_LEADER_PROBING || state == MEMBER_CHANGE_LEADER_BEGINNING;
}

static void append_level_entry(struct node *node) {
    const struct cluster_entry entry = {.kind = CLUSTER_ENTRY_LEVEL, .level = node->level_raise->probed_level};
    struct problem no_space;
    if (!disk_space_admit(node, 1, cluster_entry_text(&entry).size, &no_space)) {
        node->level_raise->probed_level = 0;
        reject_held(node, entry.level, &no_space);
    } else {
        cluster_time_append(node, &entry);
    }
}

static void continue_probing(struct node *node) {
    struct level_raise *raise = node->level_raise;
    const uint32_t wanted = raise->probed_level;
    struct member_levels levels;
    probe_members(node, raise->since, &levels);
    bool unsupported = levels.common < wanted;
    bool all = wanted <= node->options.founding_level || (levels.known && !unsupported);
    if (unsupported && node->now_ms + LEVEL_RAISE_GRACE_MS < raise->give_up_ms) {
        raise->give_up_ms = node->now_ms + LEVEL_RAISE_GRACE_MS;
    }
    if (all && !is_adding_member(node)) {
        append_level_entry(node);
    } else if (!all && node_is_due(node, raise->give_up_ms)) {
        struct problem problem;
        describe_blockers(node, &levels, wanted, &problem);
        raise->probed_level = 0;
        reject_held(node, wanted, &problem);
    }
}

static void raise_as_leader(struct node *node) {
    struct level_raise *raise = node->level_raise;
    uint32_t wanted = lowest_needed_level(node);
    if (wanted > cluster_level_known(node)) {
        reject_unsupported(node, wanted);
    } else if (wanted == 0 || wanted <= cluster_level_newest(node)) {
        raise->probed_level = 0; /* No proposal waits, or they only wait for the level entry to be applied. */
    } else {
        if (raise->probed_level != wanted || raise->term != raft_current_term(node->core) ||
            raise->members_index != members_history_current(&node->members_history)->index) {
            start_probing(node, wanted);
        }
        continue_probing(node);
    }
}

/* -- Followers -- */

static bool must_leave_held_list(const struct node *node, const struct proposal *proposal) {
    (void)node;
    return proposal_raises(proposal);
}

/* Handles the leader's response to this node's request to raise the level. */
static void on_raise_done(void *context, const struct message_outcome *outcomes, size_t count) {
    struct node *node = context;
    const struct problem problem = outcomes[0].problem; /* Copied, because the outcome is freed with its proposal. */
    (void)count;
    node->level_raise->ticket = 0;
    node->level_raise->retry_ms = node->now_ms + LEVEL_RAISE_RETRY_MS;
    if (problem.code == PROBLEM_LEVEL_TOO_LOW || problem.code == PROBLEM_STORAGE_FULL) {
        reject_held(node, node->level_raise->requested_level, &problem);
    }
    node->work = true;
}

static void raise_as_follower(struct node *node) {
    struct level_raise *raise = node->level_raise;
    raise->probed_level = 0;
    /* To be forwarded or rejected. */
    proposal_list_take_if(node, &node->proposals->held, must_leave_held_list, proposals_requeue);
    uint32_t wanted = lowest_needed_level(node);
    if (wanted > cluster_level_known(node)) {
        reject_unsupported(node, wanted);
    } else if (wanted != 0 && raise->ticket == 0 && !node->shutting_down && node_is_due(node, raise->retry_ms)) {
        raise->requested_level = wanted;
        raise->ticket = propose_raise(node, wanted, (struct node_wait){NODE_TIMEOUT_DEFAULT_MS, true}, on_raise_done, node);
    }
}

/* -- The first level of a new cluster -- */

static bool needs_first_level(const struct node *node) {
    return node->admission->must_raise_level && node->core != NULL && node->level_raise->first.ticket == 0 &&
           !node->shutting_down && !own_membership_is_removed(node);
}

static void on_first_raise_done(void *context, const struct message_outcome *outcomes, size_t count) {
    struct node *node = context;
    (void)count;
    node->level_raise->first.ticket = 0;
    node->level_raise->first.next_ms = node->now_ms + FIRST_LEVEL_RETRY_MS;
    node->admission->must_raise_level = outcomes[0].problem.code != PROBLEM_NONE;
    node->work = true;
}

static void raise_first_level(struct node *node) {
    struct first_level *first = &node->level_raise->first;
    if (!needs_first_level(node) || !node_is_due(node, first->next_ms)) {
        return;
    }
    struct member_levels levels;
    first->since = first->since == 0 ? node_new_number(node) : first->since;
    probe_members(node, first->since, &levels);
    if (!levels.known) {
        return;
    }
    first->since = 0;
    if (levels.common > node->applier.level) {
        first->ticket = propose_raise(node, levels.common, (struct node_wait){NODE_TIMEOUT_DEFAULT_MS, true},
                                      on_first_raise_done, node);
    } else {
        node->admission->must_raise_level = false;
    }
}

void level_raise_turn(struct node *node) {
    raise_first_level(node);
    if (node->proposals->held.head != NULL || node->level_raise->probed_level != 0) {
        find_unknown_levels(node);
        proposal_list_take_if(node, &node->proposals->held, is_reached, release_reached);
        if (node_is_leader(node)) {
            raise_as_leader(node);
        } else {
            raise_as_follower(node);
        }
    }
    append_secret_if_needed(node);
}
