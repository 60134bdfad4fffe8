/* The effects of a service's command: its outcome, and the keys that it changes.
 *
 * The program sends them as a JSON object (docs/service-protocol.md). The leader adds "command" and "base", and stores the
 * object as the data of a RAFT_COMMAND entry. It wraps every command, so no client can supply effects. The log has four
 * forms, which must stay readable:
 *
 *     {"command":C,"base":11,"result":R,"put":{"a":1}}    a command whose handler has run
 *     {"command":C}                                       a retry, whose outcome is in the table of sessions
 *     {"base":12,"delete":["a"]}                          keys that have expired
 *     {"command":C,"base":13,"timer":"t","result":R}      the command of the timer "t", whose handler has run
 *
 * "timer" deletes its key before the other changes, also beside a refusal.
 * "base" names the state that the effects were computed on, by the index of its last change. */
#ifndef RAFTD_MACHINE_EFFECTS_H
#define RAFTD_MACHINE_EFFECTS_H

#include "server/machine/btree/pair.h"

enum {
    EFFECTS_BYTES_MAX = 8 * 1024 * 1024 /* Every peer accepts this much beside the largest command, or twice for a timer. */
};
#define EFFECTS_TTL_MS_MAX UINT64_C(1000000000000000)
#define EFFECTS_AT_MS_MAX  UINT64_C(1000000000000000)

/* The spans are borrowed. An absent member has the size 0. */
struct effects {
    struct json_span command;
    bool has_base;
    uint64_t base;
    struct json_span timer; /* A string: the key of the timer whose command this is. Only the leader may set it. */
    struct json_span result;
    struct json_span refused; /* A string. */
    struct json_span refusal; /* An object, if the refusal is deliberate. */
    bool is_invalid;          /* The error lies in the request's arguments. The log does not have this. */
    struct json_span deletes;
    struct json_span puts;
    struct json_span expiries;
    struct json_span schedules;
};

/* Parses a scanned value. Returns false if it is no object, or if a member has the wrong type. */
bool effects_parse(struct json_span object, struct effects *out_effects);
void effects_write(const struct effects *effects, struct json_writer *writer);
/* Returns the command in the data of a log entry, or an empty span if it has none. */
struct json_span effects_find_command(struct json_span data);
/* Validates a program's outcome, without `timer`. Returns NULL, or an error that follows the words "responds with". */
const char *effects_check(const struct effects *effects);
/* Returns true if the entry may change keys, which includes the deletion of its timer. */
bool effects_has_changes(const struct effects *effects);

/* A map with the pairs of `hashmap`. */
struct effects_target {
    void *context;
    const struct pair *(*get)(void *context, struct json_span key);
    void (*put)(void *context, const struct pair *previous, struct pair *pair_take); /* `previous` may be NULL. */
    void (*remove)(void *context, const struct pair *previous);
};

/* Makes the changes of the entry with this index and cluster time. Skips those that effects_check rejects. */
void effects_apply(const struct effects *effects, uint64_t index, uint64_t time_ms, const struct effects_target *target);

struct operation_text;
/* Decodes a key. Returns false if `literal` is no string, or too long. */
bool effects_decode_key(struct json_span literal, struct operation_text *out_key);

#endif
