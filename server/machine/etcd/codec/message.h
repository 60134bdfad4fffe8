/* Messages of etcd's rpc.proto. A message is a C struct and a table that says where each member goes, its name in JSON and
 * its number in protobuf (protobuf.h): both encodings are read and written by the same table.
 *
 * JSON is read as etcd's gateway takes it: objects whose members are named in snake_case or camelCase, 64-bit integers as
 * numbers or strings, enums by name or number, bytes in base64. Members that a message does not have are ignored, null
 * counts as left out, and of duplicate members the last counts. What is wrong is told in the words of Go's encoding/json,
 * which clients of etcd know.
 *
 * A oneof has at most one member. In protobuf the last one counts. JSON with several is rejected, except that members that
 * are zero or empty do not count: some clients write every field of a comparison.
 *
 * Memory: everything that was read lives in the arena, or is borrowed from what was read. */
#ifndef RAFTD_MACHINE_ETCD_MESSAGE_H
#define RAFTD_MACHINE_ETCD_MESSAGE_H

#include "server/json/json.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum etcd_field_kind {
    ETCD_BYTES,      /* struct json_span: base64 in JSON. */
    ETCD_TEXT,       /* struct json_span: UTF-8. */
    ETCD_INT64,      /* int64_t */
    ETCD_UINT64,     /* uint64_t */
    ETCD_UINT32,     /* uint32_t: a number in JSON, where those of 64 bits are strings. */
    ETCD_BOOL,       /* bool */
    ETCD_ENUM,       /* int32_t */
    ETCD_ENUMS,      /* uint32_t: a list of them, a bit for each. */
    ETCD_MESSAGE,    /* void *, to a struct of that table; NULL when it is left out. */
    ETCD_LIST,       /* struct etcd_list of such structs, */
    ETCD_BYTES_LIST, /* of struct json_span, as ETCD_BYTES, */
    ETCD_TEXT_LIST   /* or as ETCD_TEXT. */
};

struct etcd_list {
    void *items;
    size_t count;
};

struct etcd_enum {
    const char *type; /* As Go calls it. */
    const char *const *names;
    int32_t count;
};

struct etcd_field {
    const char *name; /* As rpc.proto has it: most often in snake_case. */
    enum etcd_field_kind kind;
    size_t offset;
    unsigned number;                  /* 0: protobuf does not have it. */
    const struct etcd_enum *names;    /* Of an enum. */
    const struct etcd_message *shape; /* Of a message or a list. */
    bool oneof; /* Member of the message's only oneof. Its kind is ETCD_MESSAGE, ETCD_INT64 or ETCD_BYTES. */
};

enum { ETCD_FIELDS_MAX = 16 };

struct etcd_message {
    size_t size; /* Of the struct. */
    const struct etcd_field *fields;
    size_t count; /* At most ETCD_FIELDS_MAX. */
};

/* Zero-initialise to begin. */
struct etcd_arena {
    struct etcd_block *newest;
};
void etcd_arena_free(struct etcd_arena *arena);
/* Room that lives as long as the arena, uninitialised. */
void *etcd_arena_take(struct etcd_arena *arena, size_t size);

struct etcd_why {
    char text[160]; /* A sentence; cut when it is longer. */
};

/* Reads a scanned JSON value into `out`, a struct of that table. False: it is none, `out_why` says why. */
bool etcd_message_read(const struct etcd_message *message, struct json_span value, void *out, struct etcd_arena *arena,
                       struct etcd_why *out_why);
/* Like etcd_message_read, but keeps all members of a oneof. Only for log entries that an older version may have accepted.
 */
bool etcd_message_read_lenient(const struct etcd_message *message, struct json_span value, void *out,
                               struct etcd_arena *arena, struct etcd_why *out_why);

/* Writes the object as etcd's gateway does: what is zero, false or empty is left out, but for messages that are there. */
void etcd_message_write(const struct etcd_message *message, const void *from, struct json_writer *writer);

#endif
