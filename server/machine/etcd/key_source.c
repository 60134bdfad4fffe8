/* Implements server/machine/key_source.h for `etcd`. store.c reports the changes. */
#include "server/machine/etcd/store.h"
#include "server/machine/registry.h"

static void set_observer(void *state, const struct key_observer *observer) {
    struct store *store = state;
    store->observer = observer;
}

static const struct cow_tree *get_tree(const void *state) {
    const struct store *store = state;
    return &store->keys;
}

static struct key_entry decode_pair(const void *state, const struct pair *pair) {
    const struct store *store = state;
    struct kv kv = kv_of(pair);
    struct key_entry entry = {.key = kv.key, .value = kv.value, .modified = (uint64_t)kv.mod_revision, .lease = kv.lease};
    if (kv.lease != 0) {
        struct lease lease; /* The lease of an earlier pair may have ended. */
        entry.ttl_ms = key_time_left_ms(leases_find(&store->leases, kv.lease, &lease) ? lease.ends_ms : 0, store->now_ms);
    }
    return entry;
}

const struct key_source etcd_key_source = {.observe = set_observer, .tree = get_tree, .decode = decode_pair};
