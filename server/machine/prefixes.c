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
    copy->are_operations = prefixes->are_operations;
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
    sorted->are_operations = prefixes->are_operations;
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
    bool equal = left->count == right->count && left->are_operations == right->are_operations;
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

bool prefixes_allow_operation(const struct prefixes *operations, struct json_span name, bool is_query) {
    assert(operations->are_operations);
    const struct prefix wanted = {.bytes = name, .writable = !is_query};
    return bsearch(&wanted, operations->list, operations->count, sizeof wanted, compare_prefixes) != NULL;
}

static bool is_below_end(struct json_span key, const struct prefix *range) {
    return range->end.size == 0 || key_compare(key, range->end) < 0;
}

static int compare_ranges(const void *left_item, const void *right_item) {
    const struct prefix *left = left_item;
    const struct prefix *right = right_item;
    return left->writable != right->writable ? left->writable - right->writable : key_compare(left->bytes, right->bytes);
}

struct prefixes *prefixes_merge_ranges(struct prefix *ranges, size_t count) {
    struct prefixes *merged = prefixes_create();
    *merged = (struct prefixes){.list = memory_alloc(count * sizeof *ranges), .are_ranges = true};
    if (count > 0) {
        qsort(ranges, count, sizeof *ranges, compare_ranges);
    }
    for (size_t i = 0; i < count;) {
        struct prefix run = ranges[i++];
        for (; i < count && ranges[i].writable == run.writable &&
               (run.end.size == 0 || key_compare(ranges[i].bytes, run.end) <= 0);
             i++) {
            run.end = run.end.size > 0 && is_below_end(run.end, &ranges[i]) ? ranges[i].end : run.end;
        }
        if (is_below_end(run.bytes, &run)) { /* etcd 3.4 stored empty ranges, too. */
            char *block = memory_alloc(run.bytes.size + run.end.size);
            memory_put(block, run.bytes.data, run.bytes.size);
            memory_put(block + run.bytes.size, run.end.data, run.end.size);
            merged->list[merged->count++] =
                (struct prefix){{block, run.bytes.size}, {block + run.bytes.size, run.end.size}, run.writable};
        }
    }
    return merged;
}

static int locate_key(const void *key_item, const void *range_item) {
    const struct prefix *key = key_item;
    const struct prefix *range = range_item;
    int order = compare_ranges(key, range);
    return order > 0 && key->writable == range->writable && is_below_end(key->bytes, range) ? 0 : order;
}

const struct prefix *prefixes_find(const struct prefixes *prefixes, struct json_span key, bool written) {
    if (prefixes->are_operations) {
        return NULL;
    }
    if (prefixes->are_ranges) {
        const struct prefix wanted = {.bytes = key, .writable = written};
        return bsearch(&wanted, prefixes->list, prefixes->count, sizeof wanted, locate_key);
    }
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
        return prefixes_find(prefixes, key, keys->written) != NULL;
    case MACHINE_PREFIX: { /* An end above the prefix that does not begin with it is above all its keys. */
        const struct prefix *first = prefixes_find(prefixes, key, keys->written);
        return first != NULL && (first->end.size == 0 || first->end.size < key.size ||
                                 key_compare((struct json_span){first->end.data, key.size}, key) != 0);
    }
    case MACHINE_RANGE:
        return cover_range(prefixes, key, (struct json_span){keys->end, keys->end_size}, keys->written);
    case MACHINE_GROUP:
        break;
    }
    return false;
}
