/* Answers in JSON: who speaks, in which term, to which round; then what the kind of request asked for, or a problem. */
#include "server/peers/message_table.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* -- Optional members -- */

static void write_unfit(const void *message, const char *name, struct json_writer *writer) {
    const struct message_answer *answer = message;
    if (answer->utc_ms != 0) {
        json_write_optional_bool(writer, name, answer->is_unfit);
    }
}

static const struct message_row vote_rows[] = {
    {MESSAGE_ROW(message_answer, "utc_ms", utc_ms)},
    {MESSAGE_ROW(message_answer, "unfit", is_unfit), .write = write_unfit},
};

static const struct message_row append_rows[] = {
    {MESSAGE_ROW(message_answer, "storage_full", storage_full)},
    {MESSAGE_ROW(message_answer, "disk_error", disk_error)},
    {MESSAGE_ROW(message_answer, "state_hash", state_hash)},
    {MESSAGE_ROW(message_answer, "diverged", diverged)},
    {MESSAGE_ROW(message_answer, "suspended_at", suspended_at)},
    {MESSAGE_ROW(message_answer, "unconfirmed_at", unconfirmed_at)},
    {MESSAGE_ROW(message_answer, "version_hash", version_hash)},
    {MESSAGE_ROW(message_answer, "retry_bytes", retry_bytes)},
    {MESSAGE_ROW(message_answer, "leaderless", leaderless)},
    {MESSAGE_ROW(message_answer, "cannot_call", cannot_call),
     .count_offset = offsetof(struct message_answer, cannot_call_count)},
    {MESSAGE_ROW(message_answer, "utc_ms", utc_ms)},
    {MESSAGE_ROW(message_answer, "unfit", is_unfit), .write = write_unfit},
};

static const struct message_row probe_rows[] = {
    {MESSAGE_ROW(message_probe_answer, "restored", restored)},
    {MESSAGE_ROW(message_probe_answer, "backup_version", backup_version)},
    {MESSAGE_ROW(message_probe_answer, "joins", joins)},
    {MESSAGE_ROW(message_probe_answer, "level", level)},
    {MESSAGE_ROW(message_probe_answer, "founding_level", founding_level)},
};

/* AppendEntries has the most fields: 4 that all responses have, 5 of its own, and its table. */
enum { FIELDS_MAX = 4 + 5 + MESSAGE_FIELD_COUNT(append_rows), PROMISE_MS_MAX = 90 * 1000 };

static const struct message_place top = {NULL, 0};

/* The table that is being made for one object. */
struct head {
    struct message_field fields[FIELDS_MAX];
    size_t field_count;
};

static const char *const state_names[] = {
    [MESSAGE_BLANK] = "blank", [MESSAGE_HOLDING] = "holding", [MESSAGE_FORMED] = "formed"};

/* -- Writing -- */

static void write_vote(const struct raft_message *raft, struct json_writer *writer) {
    assert(raft->type == RAFT_VOTE_ANSWER);
    json_write_member_bool(writer, "vote_granted", raft->vote_answer.vote_granted);
    json_write_member_bool(writer, "pre_vote", raft->vote_answer.pre_vote);
}

static void write_append(const struct message_answer *answer, struct json_writer *writer) {
    const struct raft_message *raft = &answer->raft;
    assert(raft->type == RAFT_APPEND_ANSWER);
    json_write_member_bool(writer, "success", raft->append_answer.success);
    if (raft->append_answer.success) {
        json_write_member_uint64(writer, "match_index", raft->append_answer.match_index);
    } else {
        json_write_member_uint64(writer, "conflict_term", raft->append_answer.conflict_term);
        json_write_member_uint64(writer, "conflict_index", raft->append_answer.conflict_index);
    }
    json_write_member_uint64(writer, "promise_ms", raft->append_answer.promise_ms);
    message_table_write(MESSAGE_TABLE(append_rows), answer, writer);
}

static void write_probe(const struct message_probe_answer *probe, struct json_writer *writer) {
    json_write_member_text(writer, "state", state_names[probe->state]);
    json_write_optional_text(writer, "cluster_id", probe->cluster_id);
    json_write_optional_text(writer, "machine", probe->machine);
    json_write_name(writer, "list");
    members_write(&probe->list, writer);
    if (probe->members.count > 0) {
        json_write_name(writer, "members");
        members_write(&probe->members, writer);
        json_write_member_uint64(writer, "members_index", probe->members_index);
        json_write_member_bool(writer, "members_committed", probe->members_committed);
    }
    json_write_optional_uint64(writer, "leader_id", probe->leader);
    if (probe->leader_url[0] != '\0') {
        json_write_member_text(writer, "leader_url", probe->leader_url);
    }
    message_table_write(MESSAGE_TABLE(probe_rows), probe, writer);
}

static void write_kind(const struct message_answer *answer, struct json_writer *writer) {
    switch (answer->kind) {
    case MESSAGE_REQUEST_VOTE:
        write_vote(&answer->raft, writer);
        message_table_write(MESSAGE_TABLE(vote_rows), answer, writer);
        break;
    case MESSAGE_APPEND_ENTRIES:
        write_append(answer, writer);
        break;
    case MESSAGE_READ_INDEX:
        json_write_member_uint64(writer, "read_index", answer->read_index);
        if (answer->read_result.size > 0) {
            json_write_member_uint64(writer, "read_term", answer->read_term);
            json_write_member_value(writer, "result", answer->read_result);
        }
        break;
    case MESSAGE_PROPOSE:
        json_write_name(writer, "lines");
        message_outcomes_write(answer->propose.outcomes, answer->propose.count, writer);
        break;
    case MESSAGE_PROBE:
        write_probe(&answer->probe, writer);
        break;
    case MESSAGE_TIMEOUT_NOW:
    case MESSAGE_WAITERS:
        break;
    case MESSAGE_TRANSFER:
        json_write_member_uint64(writer, "leader_id", answer->transfer.leader);
        json_write_member_uint64(writer, "leader_term", answer->transfer.term);
        break;
    case MESSAGE_INSTALL_SNAPSHOT:
        json_write_member_uint64(writer, "stored", answer->install.stored);
        json_write_member_bool(writer, "installed", answer->install.installed);
        json_write_optional_uint64(writer, "window", answer->install.window);
        break;
    case MESSAGE_CHANGE:
        json_write_member_uint64(writer, "members_index", answer->change.index);
        json_write_name(writer, "members");
        members_write(&answer->change.members, writer);
        json_write_optional_bool(writer, "unchanged", answer->change.unchanged);
        break;
    case MESSAGE_KIND_COUNT:
        assert(false);
    }
}

/* Its refusals say whether it may have taken effect. */
static bool is_changing(enum message_kind kind) {
    return kind == MESSAGE_PROPOSE || kind == MESSAGE_TRANSFER || kind == MESSAGE_CHANGE;
}

void message_answer_write(const struct message_answer *answer, struct json_writer *writer) {
    bool refused = answer->problem.code != PROBLEM_NONE;
    json_write_object_begin(writer);
    if (refused) {
        message_problem_write(&answer->problem, problem_status(answer->problem.code), is_changing(answer->kind), writer);
        message_cause_write(answer->problem.cause, writer);
    }
    json_write_member_uint64(writer, "from", answer->from);
    json_write_optional_text(writer, "incarnation", answer->incarnation);
    json_write_member_uint64(writer, "term", answer->term);
    json_write_member_uint64(writer, "round", answer->round);
    if (!refused) {
        write_kind(answer, writer);
    }
    json_write_object_end(writer);
}

/* -- Reading -- */

static void add_field(struct head *head, const char *name, enum message_field_type type, bool optional, void *out) {
    assert(head->field_count < FIELDS_MAX);
    head->fields[head->field_count++] =
        (struct message_field){.name = name, .type = type, .optional = optional, .out = out};
}

/* A problem may come from somebody who never looked at the request: a gate before the node, or a proxy. */
static void add_head(struct head *head, bool optional, struct message_answer *answer) {
    add_field(head, "from", optional ? MESSAGE_FIELD_NUMBER : MESSAGE_FIELD_ID, optional, &answer->from);
    add_field(head, "incarnation", MESSAGE_FIELD_DIGITS, optional, answer->incarnation);
    add_field(head, "term", MESSAGE_FIELD_NUMBER, optional, &answer->term);
    add_field(head, "round", MESSAGE_FIELD_NUMBER, optional, &answer->round);
}

static bool read_fields(struct json_span value, struct head *head) {
    return message_field_read(value, head->fields, head->field_count, top, NULL);
}

/* Like read_fields, but also reads the members in `table` into `message`. */
MESSAGE_INLINE bool read_with_table(struct json_span value, struct head *head, struct message_table table, void *message) {
    struct json_span scratch;
    struct message_field *fields = head->fields + head->field_count;
    head->field_count += table.count;
    assert(head->field_count <= FIELDS_MAX);
    message_table_list_fields(table, message, &scratch, fields);
    return read_fields(value, head) && message_table_decode(table, fields, message, NULL);
}

static bool read_vote(struct json_span value, struct head *head, struct message_answer *answer) {
    struct raft_message *raft = &answer->raft;
    raft->type = RAFT_VOTE_ANSWER;
    add_field(head, "vote_granted", MESSAGE_FIELD_BOOL, false, &raft->vote_answer.vote_granted);
    add_field(head, "pre_vote", MESSAGE_FIELD_BOOL, false, &raft->vote_answer.pre_vote);
    return read_with_table(value, head, MESSAGE_TABLE(vote_rows), answer);
}

/* A success says how far the logs agree, a failure where to look next: what belongs to the other one is not believed. */
static bool read_append(struct json_span value, struct head *head, struct raft_message *raft,
                        struct message_answer *out_answer) {
    struct raft_append_answer *out = &raft->append_answer;
    raft->type = RAFT_APPEND_ANSWER;
    uint64_t promise_ms = 0;
    size_t success = head->field_count;
    add_field(head, "success", MESSAGE_FIELD_BOOL, false, &out->success);
    add_field(head, "match_index", MESSAGE_FIELD_NUMBER, true, &out->match_index);
    add_field(head, "conflict_term", MESSAGE_FIELD_NUMBER, true, &out->conflict_term);
    add_field(head, "conflict_index", MESSAGE_FIELD_NUMBER, true, &out->conflict_index);
    add_field(head, "promise_ms", MESSAGE_FIELD_NUMBER, true, &promise_ms);
    if (!read_with_table(value, head, MESSAGE_TABLE(append_rows), out_answer)) {
        return false;
    }
    bool has_match = head->fields[success + 1].found;
    bool has_conflict = head->fields[success + 2].found && head->fields[success + 3].found;
    /* No promise is as long as a minute: what is more is not believed. */
    out->promise_ms = promise_ms <= PROMISE_MS_MAX ? (uint32_t)promise_ms : 0;
    if (out->success) {
        out->conflict_term = out->conflict_index = 0;
        return has_match;
    }
    out->match_index = 0;
    return has_conflict;
}

static bool read_raft(enum message_kind kind, struct json_span value, struct head *head, struct message_answer *answer) {
    answer->raft = (struct raft_message){0};
    bool good = false;
    if (kind == MESSAGE_REQUEST_VOTE) {
        good = read_vote(value, head, answer);
    } else if (kind == MESSAGE_TIMEOUT_NOW) {
        answer->raft.type = RAFT_TIMEOUT_NOW_ANSWER;
        good = read_fields(value, head);
    } else {
        good = read_append(value, head, &answer->raft, answer);
    }
    answer->raft.from = answer->from;
    answer->raft.term = answer->term;
    answer->raft.round = answer->round;
    return good;
}

static bool read_state(struct json_span name, enum message_formation_state *out_state) {
    for (int state = MESSAGE_BLANK; state <= MESSAGE_FORMED; state++) {
        if (json_string_is(name, state_names[state])) {
            *out_state = (enum message_formation_state)state;
            return true;
        }
    }
    return false;
}

static bool read_probe(struct json_span value, struct head *head, struct message_probe_answer *probe) {
    struct json_span state = {0};
    struct json_span machine = {0};
    struct json_span list = {0};
    struct json_span members = {0};
    probe->cluster_id[0] = '\0';
    add_field(head, "state", MESSAGE_FIELD_STRING, false, &state);
    add_field(head, "cluster_id", MESSAGE_FIELD_DIGITS, true, probe->cluster_id);
    add_field(head, "machine", MESSAGE_FIELD_STRING, false, &machine);
    add_field(head, "list", MESSAGE_FIELD_OBJECT, false, &list);
    add_field(head, "members", MESSAGE_FIELD_OBJECT, true, &members);
    probe->members_index = probe->leader = 0;
    probe->members_committed = false;
    message_table_reset(MESSAGE_TABLE(probe_rows), probe);
    add_field(head, "members_index", MESSAGE_FIELD_NUMBER, true, &probe->members_index);
    add_field(head, "members_committed", MESSAGE_FIELD_BOOL, true, &probe->members_committed);
    add_field(head, "leader_id", MESSAGE_FIELD_NUMBER, true, &probe->leader);
    const size_t url_size = json_member_text(value, "leader_url", probe->leader_url, sizeof probe->leader_url);
    if (url_size >= sizeof probe->leader_url || !members_url_valid(probe->leader_url, url_size)) {
        probe->leader_url[0] = '\0';
    }
    if (!read_with_table(value, head, MESSAGE_TABLE(probe_rows), probe) || !read_state(state, &probe->state) ||
        !members_read(list, &probe->list)) {
        return false;
    }
    probe->members.count = probe->members.removed_count = 0;
    if (members.size > 0 && !members_read(members, &probe->members)) {
        return false;
    }
    bool blank = probe->state == MESSAGE_BLANK;
    /* Whoever has just been taken in belongs to a cluster, and is about to learn who the others are. */
    bool may_lack_members = blank || (probe->state == MESSAGE_FORMED && members.size == 0);
    if (blank != (probe->cluster_id[0] == '\0') || (probe->members.count == 0) != may_lack_members) {
        return false;
    }
    probe->machine = message_field_text(machine, MESSAGE_MACHINE_SIZE_MAX);
    return probe->machine != NULL;
}

static bool read_propose(struct json_span value, struct head *head, struct message_answer *answer) {
    struct json_span array = {0};
    add_field(head, "lines", MESSAGE_FIELD_ARRAY, false, &array);
    return read_fields(value, head) && message_outcomes_read(array, &answer->propose.outcomes, &answer->propose.count);
}

static bool read_change(struct json_span value, struct head *head, struct message_answer *answer) {
    struct json_span members = {0};
    add_field(head, "members_index", MESSAGE_FIELD_ID, false, &answer->change.index);
    add_field(head, "members", MESSAGE_FIELD_OBJECT, false, &members);
    answer->change.unchanged = false;
    add_field(head, "unchanged", MESSAGE_FIELD_BOOL, true, &answer->change.unchanged);
    return read_fields(value, head) && members_read(members, &answer->change.members);
}

static bool read_kind(struct json_span value, struct head *head, struct message_answer *answer) {
    switch (answer->kind) {
    case MESSAGE_REQUEST_VOTE:
    case MESSAGE_APPEND_ENTRIES:
    case MESSAGE_TIMEOUT_NOW:
        return read_raft(answer->kind, value, head, answer);
    case MESSAGE_READ_INDEX:
        add_field(head, "read_index", MESSAGE_FIELD_NUMBER, false, &answer->read_index);
        answer->read_term = 0;
        answer->read_result = (struct json_span){0};
        add_field(head, "read_term", MESSAGE_FIELD_NUMBER, true, &answer->read_term);
        add_field(head, "result", MESSAGE_FIELD_VALUE, true, &answer->read_result);
        return read_fields(value, head);
    case MESSAGE_PROPOSE:
        return read_propose(value, head, answer);
    case MESSAGE_PROBE:
        return read_probe(value, head, &answer->probe);
    case MESSAGE_TRANSFER:
        add_field(head, "leader_id", MESSAGE_FIELD_ID, false, &answer->transfer.leader);
        add_field(head, "leader_term", MESSAGE_FIELD_NUMBER, false, &answer->transfer.term);
        return read_fields(value, head);
    case MESSAGE_INSTALL_SNAPSHOT:
        add_field(head, "stored", MESSAGE_FIELD_NUMBER, false, &answer->install.stored);
        add_field(head, "installed", MESSAGE_FIELD_BOOL, false, &answer->install.installed);
        answer->install.window = 0;
        add_field(head, "window", MESSAGE_FIELD_NUMBER, true, &answer->install.window);
        return read_fields(value, head);
    case MESSAGE_CHANGE:
        return read_change(value, head, answer);
    case MESSAGE_WAITERS:
        return read_fields(value, head);
    case MESSAGE_KIND_COUNT:
        break;
    }
    assert(false);
    return false;
}

_Static_assert(sizeof(struct raft_message) >= 4 * sizeof(uint64_t), "it is the largest response without members");

bool message_answer_read(enum message_kind kind, unsigned status, struct json_span value,
                         struct message_answer *out_answer) {
    struct head head = {0};
    struct message_answer answer;
    answer.kind = kind;
    answer.from = answer.term = answer.round = 0;
    memset(answer.incarnation, 0, sizeof answer.incarnation);
    answer.problem = (struct problem){0};
    message_table_reset(MESSAGE_TABLE(vote_rows), &answer);
    message_table_reset(MESSAGE_TABLE(append_rows), &answer);
    bool refused = status != 200;
    add_head(&head, refused, &answer);
    bool good = refused ? message_problem_read(value, status, &answer.problem) && read_fields(value, &head)
                        : read_kind(value, &head, &answer);
    if (!good) {
        return false;
    }
    /* The member lists are by far the largest part of the union. */
    bool has_members = kind == MESSAGE_PROBE || kind == MESSAGE_CHANGE;
    memcpy(out_answer, &answer, has_members ? sizeof answer : offsetof(struct message_answer, raft) + sizeof answer.raft);
    return true;
}

void message_answer_clear(struct message_answer *answer) {
    if (answer->problem.code != PROBLEM_NONE) {
        return;
    }
    if (answer->kind == MESSAGE_PROPOSE) {
        free(answer->propose.outcomes);
        answer->propose.outcomes = NULL;
        answer->propose.count = 0;
    } else if (answer->kind == MESSAGE_PROBE) {
        free((void *)answer->probe.machine);
        answer->probe.machine = NULL;
    }
}
