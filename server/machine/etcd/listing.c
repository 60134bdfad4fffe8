#include "server/machine/etcd/listing.h"

#include "server/base/memory.h"
#include "server/machine/btree/cow_least.h"
#include "server/machine/btree/key_walk.h"

#include <stdlib.h>

struct etcd_listing {
    struct cow_tree keys;         /* This reference keeps the nodes and pairs unchanged. */
    struct cow_cursor first;      /* Start of each pass. */
    struct cow_cursor cursor;     /* Position of the current pass. */
    const struct pair **selected; /* Owned. The filtered or sorted pairs; NULL if `cursor` supplies the pairs. */
    size_t count;                 /* Number of pairs in a pass. */
    size_t position;              /* Number of pairs that the current pass has returned. */
};

const struct etcd_error *etcd_listing_check_revision(const struct store *store, const struct etcd_range *request) {
    if (request->revision > store_revision(store)) {
        return &etcd_error_future;
    }
    return request->revision > 0 && request->revision < store->compacted ? &etcd_error_compacted : NULL;
}

const struct pair *etcd_range_next(struct cow_cursor *cursor, const struct key_range *range) {
    const struct pair *pair = cow_cursor_next(cursor);
    return pair != NULL && key_range_has(range, kv_key(pair)) ? pair : NULL;
}

static int64_t rank_by_creation(const struct pair *pair) {
    return kv_of(pair).create_revision;
}

const struct pair *etcd_range_find_oldest(const struct cow_tree *keys, const struct key_range *range) {
    if (range->kind == KEY_RANGE_ONE) {
        return cow_tree_get(keys, range->begin.data, range->begin.size);
    }
    uint64_t first = cow_tree_count_below(keys, range->begin.data, range->begin.size);
    uint64_t end =
        range->kind == KEY_RANGE_FROM ? cow_tree_count(keys) : cow_tree_count_below(keys, range->end.data, range->end.size);
    return cow_least_find(keys, first, end, rank_by_creation);
}

/* -- Filtering -- */

static bool is_between(int64_t revision, int64_t lowest, int64_t highest) {
    return (lowest == 0 || revision >= lowest) && (highest == 0 || revision <= highest);
}

bool etcd_range_is_filtered(const struct etcd_range *request) {
    return request->min_mod_revision != 0 || request->max_mod_revision != 0 || request->min_create_revision != 0 ||
           request->max_create_revision != 0;
}

static bool passes_filters(const struct etcd_range *request, const struct pair *pair) {
    struct kv kv = kv_of(pair);
    return is_between(kv.mod_revision, request->min_mod_revision, request->max_mod_revision) &&
           is_between(kv.create_revision, request->min_create_revision, request->max_create_revision);
}

/* Returns true if the requested order is not ascending key order. */
static bool needs_sorting(const struct store *store, const struct etcd_range *request) {
    if (store->level >= MACHINE_LEVEL_EVENTS && (request->sort_order < 0 || request->sort_order > ETCD_DESCEND)) {
        return false; /* etcd 3.5 ignores the target if it does not know the order. */
    }
    bool by_key = request->sort_target == ETCD_BY_KEY && request->sort_order != ETCD_DESCEND;
    return !by_key && request->sort_target >= 0 && request->sort_target < ETCD_SORT_TARGETS;
}

/* Returns the number of keys in the range. `first` is a cursor at its start. */
static int64_t count_keys(const struct cow_tree *keys, struct cow_cursor first, const struct key_range *range) {
    if (range->kind == KEY_RANGE_ONE) {
        return etcd_range_next(&first, range) != NULL;
    }
    uint64_t before = cow_tree_count_below(keys, range->begin.data, range->begin.size);
    uint64_t end =
        range->kind == KEY_RANGE_FROM ? cow_tree_count(keys) : cow_tree_count_below(keys, range->end.data, range->end.size);
    return end > before ? (int64_t)(end - before) : 0;
}

/* -- Sorting -- */

static int compare_numbers(int64_t left, int64_t right) {
    return (left > right) - (left < right);
}

static int compare_pairs(const struct pair *left_pair, const struct pair *right_pair, int32_t target) {
    struct kv left = kv_of(left_pair);
    struct kv right = kv_of(right_pair);
    switch (target) {
    case ETCD_BY_KEY:
        return key_compare(left.key, right.key);
    case ETCD_BY_VERSION:
        return compare_numbers(left.version, right.version);
    case ETCD_BY_CREATE:
        return compare_numbers(left.create_revision, right.create_revision);
    case ETCD_BY_MOD:
        return compare_numbers(left.mod_revision, right.mod_revision);
    default:
        return key_compare(left.value, right.value);
    }
}

/* Sorts stably: equal pairs stay in key order, so all nodes return the same result. */
static void merge_sort(const struct pair **list, const struct pair **scratch, size_t count, int32_t target, int sign) {
    if (count < 2) {
        return;
    }
    size_t half = count / 2;
    merge_sort(list, scratch, half, target, sign);
    merge_sort(list + half, scratch, count - half, target, sign);
    size_t left = 0;
    size_t right = half;
    for (size_t i = 0; i < count; i++) {
        bool from_left = right == count || (left < half && sign * compare_pairs(list[left], list[right], target) <= 0);
        scratch[i] = from_left ? list[left++] : list[right++];
    }
    for (size_t i = 0; i < count; i++) {
        list[i] = scratch[i];
    }
}

static void select_pairs(struct etcd_listing *listing, const struct key_range *range, const struct etcd_range *request,
                         bool sorts) {
    /* As in etcd, a limit without a sort order applies before sorting. One extra pair shows whether there are more. */
    bool cut_first = request->limit > 0 && request->sort_order == ETCD_UNSORTED && !etcd_range_is_filtered(request);
    size_t count_max = cut_first ? (size_t)request->limit + 1 : SIZE_MAX;
    size_t capacity = 0;
    struct cow_cursor cursor = listing->first;
    const struct pair *pair;
    while (listing->count < count_max && (pair = etcd_range_next(&cursor, range)) != NULL) {
        if (passes_filters(request, pair)) {
            listing->selected = memory_grow(listing->selected, &capacity, listing->count + 1, sizeof *listing->selected);
            listing->selected[listing->count++] = pair;
        }
    }
    if (sorts && listing->count > 1) {
        const struct pair **scratch = memory_alloc(listing->count * sizeof *scratch);
        merge_sort(listing->selected, scratch, listing->count, request->sort_target,
                   request->sort_order == ETCD_DESCEND ? -1 : 1);
        free((void *)scratch);
    }
}

/* -- The listing -- */

const struct etcd_error *etcd_listing_open(const void *state, const struct etcd_range *request,
                                           struct etcd_listing **out_listing, struct etcd_listing_head *out_head) {
    const struct store *store = state;
    const struct etcd_error *error = etcd_listing_check_revision(store, request);
    if (error != NULL) {
        return error;
    }
    int64_t revision = store_revision(store);
    struct key_range range = key_range_of(request->key, request->range_end);
    struct etcd_listing *listing = memory_alloc(sizeof *listing);
    listing->keys = store_view(store, request->revision > 0 ? request->revision : revision, &range);
    listing->first = cow_cursor_seek(&listing->keys, range.begin.data, range.begin.size, false);
    listing->cursor = listing->first;
    listing->selected = NULL;
    listing->count = 0;
    listing->position = 0;
    *out_head =
        (struct etcd_listing_head){.revision = revision, .count = count_keys(&listing->keys, listing->first, &range)};
    if (!request->count_only) {
        bool sorts = needs_sorting(store, request);
        if (etcd_range_is_filtered(request) || sorts) {
            select_pairs(listing, &range, request, sorts);
        } else {
            listing->count = (size_t)out_head->count;
        }
        if (request->limit > 0 && listing->count > (uint64_t)request->limit) {
            listing->count = (size_t)request->limit;
            out_head->more = true;
        }
    }
    *out_listing = listing;
    return NULL;
}

void etcd_listing_close(struct etcd_listing *listing) {
    if (listing != NULL) {
        free((void *)listing->selected);
        cow_tree_clear(&listing->keys);
        free(listing);
    }
}

bool etcd_listing_has_next(const struct etcd_listing *listing) {
    return listing->position < listing->count;
}

const struct pair *etcd_listing_next(struct etcd_listing *listing) {
    if (listing->position == listing->count) {
        listing->position = 0;
        listing->cursor = listing->first;
        return NULL;
    }
    size_t at = listing->position++;
    return listing->selected != NULL ? listing->selected[at] : cow_cursor_next(&listing->cursor);
}

/* -- JSON -- */

static const struct etcd_error *write_pairs(struct etcd_listing *listing, bool keys_only, struct json_writer *writer) {
    const struct pair *pair = etcd_listing_next(listing);
    if (pair == NULL) {
        return NULL;
    }
    json_write_name(writer, "kvs");
    json_write_array_begin(writer);
    for (; pair != NULL; pair = etcd_listing_next(listing)) {
        reply_kv(writer, pair, keys_only);
        if (writer->size > REPLY_BYTES_MAX) {
            return &etcd_error_too_large;
        }
    }
    json_write_array_end(writer);
    return NULL;
}

const struct etcd_error *etcd_listing_write(struct etcd_listing *listing, const struct etcd_listing_head *head,
                                            bool keys_only, struct json_writer *writer) {
    json_write_object_begin(writer);
    reply_header(writer, head->revision);
    const struct etcd_error *error = write_pairs(listing, keys_only, writer);
    if (error == NULL) {
        reply_true(writer, "more", head->more);
        reply_int64(writer, "count", head->count);
        json_write_object_end(writer);
    }
    return error;
}

const struct etcd_error *etcd_range_write(const struct store *store, const struct etcd_range *request,
                                          struct json_writer *writer) {
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    const struct etcd_error *error = etcd_listing_open(store, request, &listing, &head);
    if (error == NULL) {
        error = etcd_listing_write(listing, &head, request->keys_only, writer);
        etcd_listing_close(listing);
    }
    return error;
}

/* -- Keys and folders -- */

enum { BROWSE_LIMIT_DEFAULT = 100 /* Keys and folders per page if the request has no limit. */ };

static void write_entry(const struct key_walk *walk, int64_t longest, struct json_writer *writer) {
    struct kv kv = kv_of(walk->pair);
    json_write_object_begin(writer);
    if (walk->folder_size > 0) {
        reply_bytes(writer, "folder", key_walk_name(walk));
        reply_int64(writer, "count", (int64_t)walk->count);
    } else {
        reply_bytes(writer, "key", kv.key);
        reply_int64(writer, "mod_revision", kv.mod_revision);
        if (longest > 0 && kv.value.size > (uint64_t)longest) {
            reply_int64(writer, "bytes", (int64_t)kv.value.size);
        } else {
            reply_bytes(writer, "value", kv.value);
        }
        reply_int64(writer, "lease", kv.lease);
    }
    json_write_object_end(writer);
}

void etcd_browse_write(const struct store *store, const struct etcd_browse *request, struct json_writer *writer) {
    struct key_query query = {
        .prefix = request->prefix,
        .after = request->after,
        .separator = request->folders,
        .contains = request->contains,
    };
    int64_t limit = request->limit > 0 ? request->limit : BROWSE_LIMIT_DEFAULT;
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    json_write_name(writer, "entries");
    json_write_array_begin(writer);
    struct key_walk walk = key_walk_open(&store->keys, &query);
    enum key_walk_state state = key_walk_next(&walk);
    struct json_span last = {0};
    for (int64_t shown = 0; state == KEY_WALK_FOUND; state = key_walk_next(&walk)) {
        if (shown++ == limit || writer->size > REPLY_BYTES_MAX) {
            break;
        }
        last = key_walk_name(&walk);
        write_entry(&walk, request->longest, writer);
    }
    json_write_array_end(writer);
    reply_true(writer, "more", state != KEY_WALK_ENDED);
    if (state != KEY_WALK_ENDED) {
        reply_bytes(writer, "after", state == KEY_WALK_PAUSED ? key_walk_name(&walk) : last);
    }
    reply_int64(writer, "count", (int64_t)key_walk_count(&store->keys, request->prefix));
    json_write_object_end(writer);
}
