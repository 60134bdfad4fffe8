#include "server/machine/etcd/kv.h"

struct pair *kv_pair(const struct kv *kv) {
    const int64_t numbers[KV_NUMBERS] = {kv->create_revision, kv->mod_revision, kv->version, kv->lease};
    return pair_create_joined(kv->key.data, kv->key.size, (struct json_span){(const char *)numbers, sizeof numbers},
                              kv->value);
}

void kv_inherit(struct pair *pair, const struct pair *previous) {
    const int64_t numbers[] = {kv_of(previous).create_revision, kv_of(pair).mod_revision, kv_of(previous).version + 1};
    memcpy(pair->bytes + pair->key_size, numbers, sizeof numbers);
}
