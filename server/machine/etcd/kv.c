#include "server/machine/etcd/kv.h"

#include <assert.h>
#include <string.h>

enum { NUMBERS = 4, NUMBERS_SIZE = NUMBERS * sizeof(int64_t) };

struct pair *kv_pair(const struct kv *kv) {
    const int64_t numbers[NUMBERS] = {kv->create_revision, kv->mod_revision, kv->version, kv->lease};
    return pair_create_joined(kv->key.data, kv->key.size, (struct json_span){(const char *)numbers, NUMBERS_SIZE},
                              kv->value);
}

struct kv kv_of(const struct pair *pair) {
    struct json_span all = pair_value(pair);
    int64_t numbers[NUMBERS];
    assert(all.size >= NUMBERS_SIZE);
    memcpy(numbers, all.data, NUMBERS_SIZE);
    return (struct kv){
        .create_revision = numbers[0],
        .mod_revision = numbers[1],
        .version = numbers[2],
        .lease = numbers[3],
        .key = kv_key(pair),
        .value = {.data = all.data + NUMBERS_SIZE, .size = all.size - NUMBERS_SIZE},
    };
}
