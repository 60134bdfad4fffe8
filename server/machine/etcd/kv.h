/* A key with its value and etcd's metadata, stored as one reference-counted pair (server/machine/btree/pair.h). The pair's
 * value holds four numbers, followed by the key's value. */
#ifndef RAFTD_MACHINE_ETCD_KV_H
#define RAFTD_MACHINE_ETCD_KV_H

#include "server/machine/btree/pair.h"

#include <assert.h>
#include <string.h>

enum { KV_NUMBERS = 4 };

struct kv {
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version; /* Number of puts since the key was created. */
    int64_t lease;   /* Lease ID, or 0 for none. */
    struct json_span key;
    struct json_span value;
};

/* Returns a new pair with copies of the key and the value. The caller owns its reference. */
struct pair *kv_pair(const struct kv *kv);
/* Makes a new pair the next version of `previous`. No reader may have seen the new pair yet. */
void kv_inherit(struct pair *pair, const struct pair *previous);

static inline struct json_span kv_key(const struct pair *pair) {
    return (struct json_span){.data = pair->bytes, .size = pair->key_size};
}

/* Decodes a pair. The result borrows its key and value from the pair. */
static inline struct kv kv_of(const struct pair *pair) {
    const char *stored = pair->bytes + pair->key_size;
    int64_t numbers[KV_NUMBERS];
    assert(pair->value_size >= sizeof numbers);
    memcpy(numbers, stored, sizeof numbers);
    const struct json_span value = {stored + sizeof numbers, pair->value_size - sizeof numbers};
    return (struct kv){numbers[0], numbers[1], numbers[2], numbers[3], kv_key(pair), value};
}

/* Returns the size that counts towards limits: key, metadata and value. */
static inline size_t kv_size(const struct pair *pair) {
    return pair->key_size + pair->value_size;
}

#endif
