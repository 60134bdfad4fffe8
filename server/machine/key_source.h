/* Direct access to the keys of a built-in state machine, for streams of changes (server/node/key_stream.h). Nothing here is
 * replicated, and nothing here influences `apply`. */
#ifndef RAFTD_MACHINE_KEY_SOURCE_H
#define RAFTD_MACHINE_KEY_SOURCE_H

#include "server/json/json.h"

struct cow_tree;
struct pair;

/* A key with its value. The spans are borrowed from the pair. */
struct key_entry {
    struct json_span key;
    struct json_span value; /* JSON for `hashmap`, any bytes for `etcd`. */
    uint64_t modified;      /* `modified` of `hashmap`, or `mod_revision` of `etcd`. */
    uint64_t ttl_ms;        /* The time left, at least 1; 0 if the key does not expire. */
    int64_t lease;          /* Only `etcd` has leases; 0 for none. */
    bool is_timer;          /* Only a service has timers. */
    uint64_t at_ms;         /* The time at which a timer is due, since 1970. */
};

enum key_change_kind {
    KEY_CHANGE_PUT,
    KEY_CHANGE_DELETE,
    KEY_CHANGE_RENEW /* The pair was replaced by one with the same value and `modified`. */
};

struct key_change {
    enum key_change_kind kind;
    struct json_span key;
    uint64_t modified;          /* As in struct key_entry. Only for a put. */
    size_t replaced_bytes;      /* The size of the previous pair; 0 if the key is new. */
    uint64_t replaced_modified; /* `modified` of the previous pair; 0 if the key is new. */
};

/* Called while an entry is applied, so the callbacks must not read the state. Changes that are undone are not reported. */
struct key_observer {
    void *context;
    void (*changed)(void *context, const struct key_change *change);
    /* Any key may have changed at `index`. */
    void (*invalidated)(void *context, uint64_t index);
};

struct key_source {
    /* Reports all further changes of the state to `observer`, which must outlive the last command. */
    void (*observe)(void *state, const struct key_observer *observer);
    const struct cow_tree *(*tree)(const void *state);
    /* Decodes a pair of the state's tree, or of an earlier version of that tree. */
    struct key_entry (*decode)(const void *state, const struct pair *pair);
    /* Returns the bytes that a pair adds to the size of the state. */
    uint64_t (*count_bytes)(const struct pair *pair);
};

/* Returns the time left for struct key_entry. A key that is overdue exists until an entry expires it. */
static inline uint64_t key_time_left_ms(uint64_t expires_ms, uint64_t now_ms) {
    return expires_ms > now_ms ? expires_ms - now_ms : 1;
}

#endif
