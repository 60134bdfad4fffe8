/* Where forwarded proposals come from, in JSON: only those that are not plain are told, by their place among the commands.
 *
 *     "origins":[{"at":3,"session":17,"seq":4},{"at":5,"idempotency_key":"pay-7"},{"at":6,"type":"session","session":17}]
 *
 * What opens or closes a session has null among the commands. The wish to raise the cluster's level is of type "cluster"
 * (server/sessions/cluster_entry.h): an earlier program does not know that, and refuses the request. */
#include "server/peers/message_parts.h"

#include "server/base/memory.h"
#include "server/sessions/cluster_entry.h"

static const struct message_place top = {NULL, 0};

void message_origins_write(const struct message_propose *propose, struct json_writer *writer) {
    if (propose->origins == NULL) {
        return;
    }
    json_write_name(writer, "origins");
    json_write_array_begin(writer);
    for (size_t i = 0; i < propose->count; i++) {
        const struct origin *origin = &propose->origins[i];
        if (!origin_is_plain(origin)) {
            json_write_object_begin(writer);
            json_write_member_uint64(writer, "at", i);
            if (origin->type != RAFT_COMMAND) {
                message_write_text(writer, "type", propose->commands[i].size > 0 ? "cluster" : "session");
            }
            origin_write_members(origin, writer);
            json_write_object_end(writer);
        }
    }
    json_write_array_end(writer);
}

static bool read_origin(struct json_span object, struct message_place place, uint64_t *out_at, bool *out_raises,
                        struct origin *out_origin, struct problem *out_problem) {
    struct json_span type = {0};
    struct message_field fields[] = {
        {.name = "at", .type = MESSAGE_FIELD_NUMBER, .out = out_at},
        {.name = "type", .type = MESSAGE_FIELD_STRING, .optional = true, .out = &type},
        {.name = "session", .type = MESSAGE_FIELD_ID, .optional = true, .out = &out_origin->session},
        {.name = "seq", .type = MESSAGE_FIELD_ID, .optional = true, .out = &out_origin->sequence},
        {.name = "idempotency_key", .type = MESSAGE_FIELD_STRING, .optional = true, .out = &out_origin->key},
    };
    *out_origin = origin_plain();
    if (!message_field_read(object, fields, MESSAGE_FIELD_COUNT(fields), place, out_problem)) {
        return false;
    }
    *out_raises = type.size > 0 && json_string_is(type, "cluster");
    if (type.size > 0) {
        if (!*out_raises && !json_string_is(type, "session")) {
            return message_field_refuse(out_problem, place, "type", "must be session or cluster, or left out");
        }
        out_origin->type = RAFT_SESSION;
    }
    const char *name = NULL;
    const char *what = origin_check(out_origin, &name);
    return what == NULL || message_field_refuse(out_problem, place, name, what);
}

/* It comes alone, with a level that this program knows. */
static bool is_wish(const struct message_propose *propose, const struct origin *origin) {
    struct cluster_entry wish;
    return propose->count == 1 && origin->session == 0 && cluster_entry_read(propose->commands[0], &wish) &&
           wish.kind == CLUSTER_ENTRY_LEVEL;
}

/* Puts one in its place, behind all that came before it: each command has one origin. */
static bool place_origin(struct message_propose *propose, struct message_place place, uint64_t next, uint64_t at,
                         bool raises, const struct origin *origin, struct problem *out_problem) {
    if (at < next || at >= propose->count) {
        return message_field_refuse(out_problem, place, "at", "must be the position of a command, in ascending order");
    }
    if (raises && !is_wish(propose, origin)) {
        return message_field_refuse(out_problem, place, "type",
                                    "needs a request with nothing but one feature level that this raftd supports");
    }
    if (origin->type == RAFT_SESSION && !raises) {
        if (json_type(propose->commands[at]) != JSON_NULL) {
            return message_field_refuse(out_problem, place, "type",
                                        "is session, but the command at this position is not null");
        }
        propose->commands[at] = (struct json_span){0};
    }
    propose->origins[at] = *origin;
    return true;
}

bool message_origins_read(struct json_span array, struct message_propose *propose, struct problem *out_problem) {
    struct json_cursor cursor = json_open(array);
    struct json_span value;
    struct message_place place = {"origins", 0};
    propose->origins = memory_alloc(propose->count * sizeof *propose->origins);
    for (size_t i = 0; i < propose->count; i++) {
        propose->origins[i] = origin_plain();
    }
    uint64_t next = 0;
    for (; json_next_element(&cursor, &value); place.position++) {
        uint64_t at = 0;
        bool raises = false;
        struct origin origin;
        if (json_type(value) != JSON_OBJECT) {
            return message_field_refuse(out_problem, top, "origins", "must hold objects only");
        }
        if (!read_origin(value, place, &at, &raises, &origin, out_problem) ||
            !place_origin(propose, place, next, at, raises, &origin, out_problem)) {
            return false;
        }
        next = at + 1;
    }
    return true;
}

void message_starts_write(const struct message_propose *propose, struct json_writer *writer) {
    if (propose->starts == NULL) {
        return;
    }
    json_write_name(writer, "requests");
    json_write_array_begin(writer);
    size_t start = 0;
    for (size_t i = 1; i <= propose->count; i++) {
        if (i == propose->count || propose->starts[i]) {
            json_write_uint64(writer, i - start);
            start = i;
        }
    }
    json_write_array_end(writer);
}

bool message_starts_read(struct json_span array, struct message_propose *propose, struct problem *out_problem) {
    struct json_cursor cursor = json_open(array);
    struct json_span value;
    size_t start = 0;
    bool valid = true;
    propose->starts = memory_zalloc(propose->count * sizeof *propose->starts);
    while (valid && json_next_element(&cursor, &value)) {
        uint64_t count = 0;
        valid = json_number_uint64(value, propose->count - start, &count) && count > 0;
        if (valid) {
            propose->starts[start] = true;
            start += count;
        }
    }
    return (valid && start == propose->count) ||
           message_field_refuse(out_problem, top, "requests",
                                "must be positive numbers whose sum is the number of commands");
}
