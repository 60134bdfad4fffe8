/* Tables of the optional members of a message. Each member is written, read and reset from its row, and its C type selects
 * its JSON form. It is omitted while it is zero, false or empty, and has that value if it is absent. The rows are in the
 * order of the text.
 *
 * Every AppendEntries passes through here. The tables are constant, and the loops are inlined and unrolled, so that a table
 * costs no more than a statement for each row. */
#ifndef RAFTD_MESSAGE_TABLE_H
#define RAFTD_MESSAGE_TABLE_H

#include "server/peers/message_parts.h"

#define MESSAGE_INLINE __attribute__((always_inline)) static inline

enum message_row_type {
    MESSAGE_ROW_BOOL,
    MESSAGE_ROW_NUMBER,
    MESSAGE_ROW_VERDICT, /* True if the state differs, false if it agrees. */
    MESSAGE_ROW_TEXT,
    MESSAGE_ROW_IDS, /* Up to RAFT_MEMBERS_MAX member IDs. */
    MESSAGE_ROW_STATE_HASH
};

struct message_row {
    const char *name;
    enum message_row_type type;
    size_t offset;       /* The member's offset in the struct of the message. */
    size_t size;         /* The member's size in bytes. */
    size_t count_offset; /* MESSAGE_ROW_IDS: the offset of the size_t that counts the IDs. */
    /* Writes or omits the member in place of the rule for its type; may be NULL. */
    void (*write)(const void *message, const char *name, struct json_writer *writer);
};

struct message_table {
    const struct message_row *rows;
    size_t count;
};

/* Initializes the row for `member` of `struct tag`. A member of another type does not compile. */
/* clang-format off */
#define MESSAGE_ROW(tag, json_name, member)                                                                 \
    .name = (json_name), .offset = offsetof(struct tag, member), .size = sizeof(((struct tag *)0)->member), \
    .type = _Generic(((struct tag *)0)->member,                                                             \
                     bool: MESSAGE_ROW_BOOL,                                                                \
                     uint64_t: MESSAGE_ROW_NUMBER,                                                          \
                     enum state_votes_verdict: MESSAGE_ROW_VERDICT,                                         \
                     char *: MESSAGE_ROW_TEXT,                                                              \
                     raft_node_id *: MESSAGE_ROW_IDS,                                                       \
                     struct state_hash_report: MESSAGE_ROW_STATE_HASH)
/* clang-format on */
#define MESSAGE_TABLE(rows) ((struct message_table){rows, MESSAGE_FIELD_COUNT(rows)})

void message_ids_write(const char *name, const raft_node_id *ids, size_t count, struct json_writer *writer);
/* Reads an array of member IDs. Returns false if it is malformed. `out_problem` may be NULL. */
bool message_ids_read(const char *name, struct json_span array, raft_node_id out_ids[RAFT_MEMBERS_MAX], size_t *out_count,
                      struct problem *out_problem);
void message_state_hash_write(const char *name, struct state_hash_report report, struct json_writer *writer);
/* Reads {"index","hash"}. Returns a report with index 0 if the object is malformed. */
struct state_hash_report message_state_hash_read(struct json_span object);

MESSAGE_INLINE void message_table_write(struct message_table table, const void *message, struct json_writer *writer) {
#pragma GCC unroll 32
    for (size_t i = 0; i < table.count; i++) {
        const struct message_row *row = &table.rows[i];
        const void *member = (const char *)message + row->offset;
        const void *count = (const char *)message + row->count_offset;
        if (row->write != NULL) {
            row->write(message, row->name, writer);
        } else if (row->type == MESSAGE_ROW_BOOL && *(const bool *)member) {
            json_write_member_bool(writer, row->name, true);
        } else if (row->type == MESSAGE_ROW_NUMBER && *(const uint64_t *)member != 0) {
            json_write_member_uint64(writer, row->name, *(const uint64_t *)member);
        } else if (row->type == MESSAGE_ROW_VERDICT && *(const enum state_votes_verdict *)member != STATE_VOTES_UNKNOWN) {
            json_write_member_bool(writer, row->name, *(const enum state_votes_verdict *)member == STATE_VOTES_DIFFERS);
        } else if (row->type == MESSAGE_ROW_TEXT && *(const char *)member != '\0') {
            json_write_member_text(writer, row->name, member);
        } else if (row->type == MESSAGE_ROW_IDS && *(const size_t *)count > 0) {
            message_ids_write(row->name, member, *(const size_t *)count, writer);
        } else if (row->type == MESSAGE_ROW_STATE_HASH && ((const struct state_hash_report *)member)->index != 0) {
            message_state_hash_write(row->name, *(const struct state_hash_report *)member, writer);
        }
    }
}

_Static_assert(STATE_VOTES_UNKNOWN == 0, "an absent verdict is zeroed");

/* Gives each member the value that stands for its absence. */
MESSAGE_INLINE void message_table_reset(struct message_table table, void *message) {
#pragma GCC unroll 32
    for (size_t i = 0; i < table.count; i++) {
        const struct message_row *row = &table.rows[i];
        if (row->type == MESSAGE_ROW_IDS) {
            memset((char *)message + row->count_offset, 0, sizeof(size_t));
        } else {
            memset((char *)message + row->offset, 0, row->type == MESSAGE_ROW_TEXT ? 1 : row->size);
        }
    }
}

/* Fills in a field for each row. Booleans and numbers are read into the message. Other values are only checked, and
 * overwrite `scratch`; message_table_decode stores them. */
MESSAGE_INLINE void message_table_list_fields(struct message_table table, void *message, struct json_span *scratch,
                                              struct message_field *out_fields) {
    static const enum message_field_type types[] = {
        [MESSAGE_ROW_BOOL] = MESSAGE_FIELD_BOOL,    [MESSAGE_ROW_NUMBER] = MESSAGE_FIELD_NUMBER,
        [MESSAGE_ROW_VERDICT] = MESSAGE_FIELD_BOOL, [MESSAGE_ROW_TEXT] = MESSAGE_FIELD_STRING,
        [MESSAGE_ROW_IDS] = MESSAGE_FIELD_ARRAY,    [MESSAGE_ROW_STATE_HASH] = MESSAGE_FIELD_OBJECT};
#pragma GCC unroll 32
    for (size_t i = 0; i < table.count; i++) {
        const struct message_row *row = &table.rows[i];
        const bool is_direct = row->type == MESSAGE_ROW_BOOL || row->type == MESSAGE_ROW_NUMBER;
        void *out = is_direct ? (char *)message + row->offset : (char *)scratch;
        out_fields[i] = (struct message_field){.name = row->name, .type = types[row->type], .optional = true, .out = out};
    }
}

/* Stores the other values once `fields` have been read. Returns false if one is malformed. `out_problem` may be NULL. */
MESSAGE_INLINE bool message_table_decode(struct message_table table, const struct message_field *fields, void *message,
                                         struct problem *out_problem) {
#pragma GCC unroll 32
    for (size_t i = 0; i < table.count; i++) {
        const struct message_row *row = &table.rows[i];
        void *member = (char *)message + row->offset;
        void *count = (char *)message + row->count_offset;
        if (!fields[i].found) {
            continue;
        }
        if (row->type == MESSAGE_ROW_VERDICT) {
            *(enum state_votes_verdict *)member =
                json_span_is(fields[i].value, "true") ? STATE_VOTES_DIFFERS : STATE_VOTES_AGREES;
        } else if (row->type == MESSAGE_ROW_TEXT) {
            (void)json_string_text(fields[i].value, member, row->size);
        } else if (row->type == MESSAGE_ROW_STATE_HASH) {
            *(struct state_hash_report *)member = message_state_hash_read(fields[i].value);
        } else if (row->type == MESSAGE_ROW_IDS &&
                   !message_ids_read(row->name, fields[i].value, member, count, out_problem)) {
            return false;
        }
    }
    return true;
}

#endif
