/* A key with its value and what etcd knows of it, as one counted pair (server/machine/btree/pair.h): the pair's value is
 * four numbers and the bytes of the value. */
#ifndef RAFTD_MACHINE_ETCD_KV_H
#define RAFTD_MACHINE_ETCD_KV_H

#include "server/machine/btree/pair.h"

struct kv {
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version; /* Puts since it was created. */
    int64_t lease;   /* 0: none. */
    struct json_span key;
    struct json_span value;
};

/* A pair with one reference around copies. */
struct pair *kv_pair(const struct kv *kv);
/* Key and value are borrowed from the pair. */
struct kv kv_of(const struct pair *pair);

static inline struct json_span kv_key(const struct pair *pair) {
    return (struct json_span){.data = pair->bytes, .size = pair->key_size};
}

/* Key and value, for limits. */
static inline size_t kv_size(const struct pair *pair) {
    return pair->key_size + pair->value_size;
}

#endif
