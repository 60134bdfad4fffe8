#include "server/machine/prefixes.h"

#include "server/base/memory.h"
#include "server/machine/btree/key_walk.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct prefixes *prefixes_create(void) {
    return memory_zalloc(sizeof(struct prefixes));
}

struct prefixes *prefixes_copy(const struct prefixes *prefixes) {
    struct prefixes *copy = prefixes_create();
    for (size_t i = 0; i < prefixes->count; i++) {
        prefixes_add(copy, prefixes->list[i].bytes, prefixes->list[i].writable);
    }
    return copy;
}

void prefixes_destroy(struct prefixes *prefixes) {
    if (prefixes == NULL) {
        return;
    }
    for (size_t i = 0; i < prefixes->count; i++) {
        free((void *)(uintptr_t)prefixes->list[i].bytes.data); /* The block also holds `end`. */
    }
    free(prefixes->list);
    free(prefixes);
}

void prefixes_add(struct prefixes *prefixes, struct json_span bytes, bool writable) {
    assert(bytes.size > 0);
    char *block = memory_alloc(2 * bytes.size);
    char *end = block + bytes.size;
    size_t end_size;
    memcpy(block, bytes.data, bytes.size);
    (void)key_walk_find_prefix_end(bytes, end, &end_size);
    prefixes->list = memory_grow(prefixes->list, &prefixes->capacity, prefixes->count + 1, sizeof *prefixes->list);
    prefixes->list[prefixes->count++] = (struct prefix){{block, bytes.size}, {end, end_size}, writable};
}

static int compare_prefixes(const void *left_item, const void *right_item) {
    const struct prefix *left = left_item;
    const struct prefix *right = right_item;
    int order = key_compare(left->bytes, right->bytes);
    return order != 0 ? order : (int)left->writable - (int)right->writable;
}

struct prefixes *prefixes_copy_sorted(const struct prefixes *prefixes) {
    struct prefixes *sorted = prefixes_create();
    if (prefixes->count == 0) {
        return sorted;
    }
    struct prefix *items = memory_copy(prefixes->list, prefixes->count * sizeof *items);
    qsort(items, prefixes->count, sizeof *items, compare_prefixes);
    for (size_t i = 0; i < prefixes->count; i++) {
        if (i == 0 || compare_prefixes(&items[i - 1], &items[i]) != 0) {
            prefixes_add(sorted, items[i].bytes, items[i].writable);
        }
    }
    free(items);
    return sorted;
}

bool prefixes_equal(const struct prefixes *left, const struct prefixes *right) {
    bool equal = left->count == right->count;
    for (size_t i = 0; equal && i < left->count; i++) {
        equal = left->list[i].writable == right->list[i].writable &&
                key_compare(left->list[i].bytes, right->list[i].bytes) == 0;
    }
    return equal;
}

bool prefixes_allow_writes(const struct prefixes *prefixes) {
    for (size_t i = 0; i < prefixes->count; i++) {
        if (prefixes->list[i].writable) {
            return true;
        }
    }
    return false;
}

const struct prefix *prefixes_find(const struct prefixes *prefixes, struct json_span key, bool written) {
    for (size_t i = 0; i < prefixes->count; i++) {
        const struct prefix *prefix = &prefixes->list[i];
        if ((prefix->writable || !written) && key.size >= prefix->bytes.size &&
            memcmp(key.data, prefix->bytes.data, prefix->bytes.size) == 0) {
            return prefix;
        }
    }
    return NULL;
}

/* A range may span prefixes that adjoin, such as "a" and "b". Each step passes one prefix, so the loop ends. */
static bool cover_range(const struct prefixes *prefixes, struct json_span begin, struct json_span end, bool written) {
    const struct prefix *prefix;
    while ((prefix = prefixes_find(prefixes, begin, written)) != NULL) {
        if (prefix->end.size == 0 || (end.size > 0 && key_compare(end, prefix->end) <= 0)) {
            return true;
        }
        begin = prefix->end;
    }
    return false;
}

bool prefixes_cover(const struct prefixes *prefixes, const struct machine_keys *keys) {
    const struct json_span key = {keys->key, keys->key_size};
    switch (keys->extent) {
    case MACHINE_KEY:
    case MACHINE_PREFIX:
        return prefixes_find(prefixes, key, keys->written) != NULL;
    case MACHINE_RANGE:
        return cover_range(prefixes, key, (struct json_span){keys->end, keys->end_size}, keys->written);
    case MACHINE_GROUP:
        break;
    }
    return false;
}
