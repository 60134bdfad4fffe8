#include "server/machine/btree/pair.h"

#include "server/base/memory.h"
#include "server/base/work.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct pair *pair_create(const char *key, size_t key_size, struct json_span value) {
    return pair_create_headed(key, key_size, value, NULL, 0);
}

/* Returns a pair whose head and value are not initialised. */
static struct pair *allocate_pair(const char *key, size_t key_size, size_t value_size, size_t head_size) {
    assert(key_size <= PAIR_KEY_SIZE_MAX);
    assert(head_size <= UINT8_MAX && head_size % _Alignof(struct pair) == 0);
    /* From offsetof, not sizeof: the padding behind the last field belongs to the bytes, and it counts when there are
     * millions of pairs. */
    char *block = memory_alloc(head_size + offsetof(struct pair, bytes) + key_size + value_size);
    struct pair *pair = (struct pair *)(void *)(block + head_size);
    work_count(1, key_size + value_size);
    pair->value_size = value_size;
    pair->references = 1;
    pair->key_size = (uint16_t)key_size;
    pair->head_size = (uint8_t)head_size;
    memcpy(pair->bytes, key, key_size);
    return pair;
}

struct pair *pair_create_headed(const char *key, size_t key_size, struct json_span value, const void *head,
                                size_t head_size) {
    struct pair *pair = allocate_pair(key, key_size, value.size, head_size);
    memory_put(pair_mutable_head(pair), head, head_size);
    memcpy(pair->bytes + key_size, value.data, value.size);
    return pair;
}

struct pair *pair_create_joined(const char *key, size_t key_size, struct json_span first, struct json_span second) {
    struct pair *pair = allocate_pair(key, key_size, first.size + second.size, 0);
    memcpy(pair->bytes + key_size, first.data, first.size);
    memory_put(pair->bytes + key_size + first.size, second.data, second.size);
    return pair;
}

const void *pair_head(const struct pair *pair) {
    return (const char *)pair - pair->head_size;
}

void *pair_mutable_head(struct pair *pair) {
    return (char *)pair - pair->head_size;
}

struct pair *pair_retain(struct pair *pair) {
    assert(pair->references > 0 && pair->references < UINT32_MAX);
    pair->references++;
    return pair;
}

void pair_release(struct pair *pair) {
    if (pair == NULL) {
        return;
    }
    assert(pair->references > 0);
    work_count(1, 0);
    if (--pair->references == 0) {
        free(pair_mutable_head(pair));
    }
}

struct json_span pair_value(const struct pair *pair) {
    return (struct json_span){.data = pair->bytes + pair->key_size, .size = pair->value_size};
}
