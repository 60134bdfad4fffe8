#include "server/peers/message_table.h"

#include <inttypes.h>
#include <stdio.h>

enum { HASH_DIGITS = 16 };

static const struct message_place top = {NULL, 0};

void message_ids_write(const char *name, const raft_node_id *ids, size_t count, struct json_writer *writer) {
    json_write_member_array_begin(writer, name);
    for (size_t i = 0; i < count; i++) {
        json_write_uint64(writer, ids[i]);
    }
    json_write_array_end(writer);
}

bool message_ids_read(const char *name, struct json_span array, raft_node_id out_ids[RAFT_MEMBERS_MAX], size_t *out_count,
                      struct problem *out_problem) {
    struct json_cursor cursor = json_open(array);
    struct json_span element;
    for (*out_count = 0; json_next_element(&cursor, &element);) {
        uint64_t id;
        if (*out_count == RAFT_MEMBERS_MAX || !json_number_uint64(element, RAFT_NUMBER_MAX, &id) || id == 0) {
            return message_field_refuse(out_problem, top, name, "must be a list of member IDs");
        }
        out_ids[(*out_count)++] = id;
    }
    return true;
}

void message_state_hash_write(const char *name, struct state_hash_report report, struct json_writer *writer) {
    char digits[HASH_DIGITS + 1];
    snprintf(digits, sizeof digits, "%016" PRIx64, report.hash);
    json_write_member_object_begin(writer, name);
    json_write_member_uint64(writer, "index", report.index);
    json_write_member_text(writer, "hash", digits);
    json_write_object_end(writer);
}

struct state_hash_report message_state_hash_read(struct json_span object) {
    struct state_hash_report report = {0};
    struct json_span digits = {0};
    struct message_field fields[] = {
        {.name = "index", .type = MESSAGE_FIELD_ID, .out = &report.index},
        {.name = "hash", .type = MESSAGE_FIELD_STRING, .out = &digits},
    };
    static const char hexadecimal[] = "0123456789abcdef";
    if (!message_field_read(object, fields, MESSAGE_FIELD_COUNT(fields), top, NULL) || digits.size != HASH_DIGITS + 2) {
        return (struct state_hash_report){0};
    }
    for (size_t i = 1; i <= HASH_DIGITS; i++) {
        const char *digit = memchr(hexadecimal, digits.data[i], sizeof hexadecimal - 1);
        if (digit == NULL) {
            return (struct state_hash_report){0};
        }
        report.hash = report.hash << 4 | (uint64_t)(digit - hexadecimal);
    }
    return report;
}
