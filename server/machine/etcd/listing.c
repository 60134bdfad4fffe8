#include "server/machine/etcd/listing.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/btree/cow_least.h"
#include "server/machine/btree/key_walk.h"

#include <endian.h>
#include <stdlib.h>

/* The price of sorting. It decides the results of commands. */
enum {
    TINY_HEAP_PAIRS = 16,    /* Finding the first so many pairs costs about as much as the walk. */
    LARGE_PAIR_BYTES = 1024, /* Larger pairs lie so far apart that each visit misses the caches. */
    SLOW_UNITS = 3,          /* The work for a large pair, or for one that enters a larger heap. */
    SLOW_PAIRS_MAX = 200000, /* Only the first so many pairs of a range cost that, so that one range fits any budget. */
    SHORT_HEAP_PAIRS = 1000,
    FURTHER_UNITS_MIN = 64, /* The least price in `sort_units`: a budget then sorts about the keys that a response holds. */
    SORT_UNITS = 8,         /* The work for each key of a longer list. */
    VALUE_SORT_UNITS = 16   /* The same for a list of any length that is sorted by value. */
};

enum {
    FREED_NODES = 1024,    /* Nodes of an outdated tree that closing a listing frees. Later writes free the rest. */
    COPIED_PAIRS_MAX = 256 /* Building a tree of so many pairs is faster than cutting them out of a large one. */
};

/* A pair that has passed the filters. */
struct selected {
    uint64_t rank;   /* Orders the pairs without reading them. For a value, it holds the first bytes. */
    size_t position; /* In key order. Equal pairs stay in that order, so all nodes return the same result. */
    const struct pair *pair;
};

/* A listing is prepared in steps: it rewinds the tree, selects pairs, and sorts them. Most listings need none of these. */
struct etcd_listing {
    const struct store *store;
    struct etcd_range request;
    struct etcd_listing_head head;
    struct rewind view;        /* Its tree keeps the nodes and pairs unchanged. */
    bool is_rewound;           /* The members below are set. */
    bool selects;              /* `selected` supplies the pairs, and not `cursor`. */
    bool sorts;                /* The order is not ascending key order. */
    bool is_trimmed;           /* The tree has only the pairs of `span`. */
    struct cow_cursor cursor;  /* Position of the selection, or of the current pass. */
    size_t span;               /* Number of pairs, from the start of the range, that the listing needs. */
    size_t visited;            /* Number of those that have been read. */
    size_t visited_bytes;      /* Their memory. */
    struct selected *selected; /* Owned. */
    size_t capacity;
    size_t heap_size; /* Number of selected pairs that still form a heap, with the last in order on top. */
    size_t count;     /* Number of pairs in a pass. */
    size_t position;  /* Number of pairs that the current pass has returned. */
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

/* -- Sorting. A heap keeps only as many pairs as the limit allows, and can stop after any of them. -- */

static uint64_t rank_pair(const struct etcd_range *request, const struct pair *pair, size_t position) {
    struct kv kv = kv_of(pair);
    uint64_t rank = position;
    if (request->sort_target == ETCD_BY_VALUE) {
        rank = 0;
        memcpy(&rank, kv.value.data, MIN(kv.value.size, sizeof rank));
        rank = be64toh(rank);
    } else if (request->sort_target != ETCD_BY_KEY) {
        int64_t number = request->sort_target == ETCD_BY_VERSION  ? kv.version
                         : request->sort_target == ETCD_BY_CREATE ? kv.create_revision
                                                                  : kv.mod_revision;
        rank = (uint64_t)number - (uint64_t)INT64_MIN;
    }
    return request->sort_order == ETCD_DESCEND ? ~rank : rank;
}

static bool precedes(const struct etcd_range *request, const struct selected *left, const struct selected *right) {
    if (left->rank != right->rank) {
        return left->rank < right->rank;
    }
    int order = 0;
    if (request->sort_target == ETCD_BY_VALUE) {
        order = key_compare(kv_of(left->pair).value, kv_of(right->pair).value);
        work_count(2, left->pair->value_size);
    }
    return order != 0 ? (order < 0) != (request->sort_order == ETCD_DESCEND) : left->position < right->position;
}

/* Fills the vacant place `at` of the heap. The vacancy sinks to the bottom, and the pair rises from there. */
static void place_in_heap(struct etcd_listing *listing, size_t at, struct selected pair) {
    struct selected *heap = listing->selected;
    for (size_t child = (2 * at) + 1; child < listing->heap_size; at = child, child = (2 * at) + 1) {
        child += child + 1 < listing->heap_size && precedes(&listing->request, &heap[child], &heap[child + 1]);
        heap[at] = heap[child];
        work_count(1, 0);
    }
    for (; at > 0 && precedes(&listing->request, &heap[(at - 1) / 2], &pair); at = (at - 1) / 2) {
        heap[at] = heap[(at - 1) / 2];
        work_count(1, 0);
    }
    heap[at] = pair;
}

/* Returns true if the pair is, so far, among the first that the limit allows. */
static bool select_pair(struct etcd_listing *listing, const struct pair *pair) {
    const struct etcd_range *request = &listing->request;
    const struct selected selected = {rank_pair(request, pair, listing->visited), listing->visited, pair};
    if (request->limit <= 0 || listing->count < (uint64_t)request->limit) {
        listing->selected = memory_grow(listing->selected, &listing->capacity, listing->count + 1, sizeof selected);
        listing->selected[listing->count++] = selected;
        if (listing->sorts) {
            place_in_heap(listing, listing->heap_size++, selected);
        }
        return true;
    }
    listing->head.more = true;
    listing->span = listing->sorts ? listing->span : listing->visited;
    bool displaces = listing->sorts && precedes(request, &selected, &listing->selected[0]);
    if (displaces) {
        place_in_heap(listing, 0, selected);
    }
    return displaces;
}

/* Returns the units that a budget is charged for visiting a pair, and for sorting it if it was selected. */
static uint64_t price_pair(const struct etcd_listing *listing, const struct pair *pair, bool is_selected) {
    if (listing->sorts && listing->request.sort_target == ETCD_BY_VALUE) {
        return (is_selected && listing->count > 1 ? VALUE_SORT_UNITS : 1) * work_units(1, pair->value_size);
    }
    size_t heap_size = is_selected ? listing->heap_size : 0;
    if (heap_size > SHORT_HEAP_PAIRS) {
        return SORT_UNITS;
    }
    bool is_slow = heap_size > TINY_HEAP_PAIRS || kv_size(pair) > LARGE_PAIR_BYTES;
    return is_slow && listing->visited <= SLOW_PAIRS_MAX ? SLOW_UNITS : 1;
}

/* Charges the budget for a pair. Returns false if the request must be rejected. */
static bool spend_on_pair(const struct etcd_listing *listing, const struct pair *pair, bool is_selected,
                          struct work_budget *budget) {
    uint64_t price = price_pair(listing, pair, is_selected);
    uint64_t units = MAX(price, FURTHER_UNITS_MIN);
    if (is_selected && listing->count > 1 && price >= SORT_UNITS && units <= budget->sort_units) {
        budget->sort_units -= units;
        price = 1;
    }
    return work_spend(budget, price, 0);
}

/* -- The listing -- */

static struct key_range range_of(const struct etcd_listing *listing) {
    return key_range_of(listing->request.key, listing->request.range_end);
}

static void seek_first(struct etcd_listing *listing) {
    listing->cursor = cow_cursor_seek(&listing->view.keys, listing->request.key.data, listing->request.key.size, false);
}

static const struct pair *visit_pair(struct etcd_listing *listing) {
    const struct pair *pair = cow_cursor_next(&listing->cursor);
    listing->visited++;
    listing->visited_bytes += STORE_KEY_OVERHEAD_BYTES + kv_size(pair);
    return pair;
}

/* Counts the keys of the rewound tree, and decides which of them the listing needs. */
static void plan_listing(struct etcd_listing *listing) {
    const struct etcd_range *request = &listing->request;
    const struct key_range range = range_of(listing);
    seek_first(listing);
    struct cow_cursor first = listing->cursor; /* Saves the read of one key a second search. */
    size_t count = range.kind == KEY_RANGE_ONE ? etcd_range_next(&first, &range) != NULL
                                               : (size_t)key_range_count(&range, &listing->view.keys);
    listing->head.count = (int64_t)count;
    listing->is_rewound = true;
    listing->sorts = needs_sorting(listing->store, request);
    listing->selects = listing->sorts || etcd_range_is_filtered(request);
    listing->span = request->count_only ? 0 : count;
    bool is_cut = request->limit > 0 && listing->span > (uint64_t)request->limit;
    if (!listing->selects) {
        listing->count = listing->span = is_cut ? (size_t)request->limit : listing->span;
        listing->head.more = is_cut;
    } else if (is_cut && request->sort_order == ETCD_UNSORTED && !etcd_range_is_filtered(request)) {
        /* As in etcd, a limit without a sort order applies before sorting. One extra pair shows whether there are more. */
        listing->span = (size_t)request->limit + 1;
    } else if (is_cut && request->sort_target == ETCD_BY_KEY && !etcd_range_is_filtered(request)) {
        /* The order is descending, so the range may begin at the extra pair before its last keys. */
        listing->span = (size_t)request->limit + 1;
        uint64_t at = cow_tree_count_below(&listing->view.keys, range.begin.data, range.begin.size) + count - listing->span;
        listing->request.key = kv_key(cow_least_find(&listing->view.keys, at, at + 1, rank_by_creation));
        seek_first(listing);
    }
}

/* Prepares the listing until it is ready, or the budget is exceeded. If it `yields`, it also stops after a slice. */
static void prepare_listing(struct etcd_listing *listing, struct work_budget *budget, bool yields) {
    uint64_t slice = work_done;
    if (listing->view.distance != 0) {
        const struct key_range range = range_of(listing);
        rewind_continue(&listing->view, &listing->store->history, listing->request.revision, &range, budget);
    }
    if (work_is_exceeded(budget)) {
        return;
    }
    if (!listing->is_rewound) {
        plan_listing(listing);
    }
    while (listing->selects && listing->visited < listing->span) {
        const struct pair *pair = visit_pair(listing);
        bool is_selected = passes_filters(&listing->request, pair) && select_pair(listing, pair);
        if (yields ? work_slice_is_over(slice) : !spend_on_pair(listing, pair, is_selected, budget)) {
            return;
        }
    }
    while (listing->heap_size > 1) {
        struct selected last = listing->selected[--listing->heap_size];
        listing->selected[listing->heap_size] = listing->selected[0];
        place_in_heap(listing, 0, last);
        if (yields && work_slice_is_over(slice)) {
            return;
        }
    }
    listing->head.is_ready = true;
}

/* Returns the tree from which the requested revision is reached. */
static struct rewind begin_view(const struct store *store, const struct etcd_range *request,
                                const struct checkpoints *checkpoints) {
    const struct pair *pair = request->revision > 0 && request->range_end.size == 0 ? store_get(store, request->key) : NULL;
    if (request->revision <= 0 || (pair != NULL && kv_of(pair).mod_revision <= request->revision)) {
        return (struct rewind){.keys = cow_tree_share(&store->keys)};
    }
    return rewind_begin(checkpoints, &store->keys, &store->history, request->revision);
}

static struct etcd_listing begin_listing(const struct store *store, const struct etcd_range *request,
                                         const struct checkpoints *checkpoints) {
    return (struct etcd_listing){.store = store,
                                 .request = *request,
                                 .head.revision = store_revision(store),
                                 .view = begin_view(store, request, checkpoints)};
}

size_t etcd_listing_sort_bytes(const void *state, const struct etcd_range *request) {
    const struct store *store = state;
    if (!needs_sorting(store, request) || request->count_only || etcd_range_is_filtered(request)) {
        return 0;
    }
    const struct key_range range = key_range_of(request->key, request->range_end);
    const uint64_t count = key_range_count(&range, &store->keys);
    size_t capacity = 1;
    while (capacity < count && (request->limit <= 0 || capacity < (uint64_t)request->limit)) {
        capacity *= 2;
    }
    return capacity * sizeof(struct selected);
}

const struct etcd_error *etcd_listing_open(const void *state, const struct etcd_range *request,
                                           struct etcd_listing **out_listing, struct etcd_listing_head *out_head) {
    const struct store *store = state;
    const struct etcd_error *error = etcd_listing_check_revision(store, request);
    if (error != NULL) {
        return error;
    }
    *out_listing = memory_alloc(sizeof **out_listing);
    **out_listing = begin_listing(store, request, &store->checkpoints);
    return etcd_listing_resume(*out_listing, out_head);
}

const struct etcd_error *etcd_listing_resume(struct etcd_listing *listing, struct etcd_listing_head *out_head) {
    const struct store *store = listing->store;
    if (listing->view.distance != 0 && listing->request.revision < store->compacted) {
        return &etcd_error_compacted;
    }
    if (listing->view.distance != 0 && listing->view.from < store->compacted) {
        cow_tree_clear(&listing->view.keys);
        listing->view = begin_view(store, &listing->request, &store->checkpoints);
    }
    prepare_listing(listing, &(struct work_budget){.limit = work_slice}, true);
    *out_head = listing->head;
    return NULL;
}

static void release_view(struct etcd_listing *listing) {
    struct cow_garbage *garbage = (struct cow_garbage *)&listing->store->garbage; /* It is not part of the contents. */
    size_t count = garbage->count;
    cow_garbage_add(garbage, &listing->view.keys);
    if (garbage->count > count) { /* A reader frees at least the nodes that it has copied. */
        cow_garbage_collect(garbage, FREED_NODES + (2 * listing->view.changed));
    }
}

void etcd_listing_trim(struct etcd_listing *listing) {
    struct cow_tree *keys = &listing->view.keys;
    if (listing->span <= COPIED_PAIRS_MAX) {
        struct cow_tree copy = {0};
        seek_first(listing);
        for (size_t i = 0; i < listing->span; i++) { /* The reference count is not part of the contents. */
            cow_tree_append(&copy, pair_retain((struct pair *)cow_cursor_next(&listing->cursor)));
        }
        release_view(listing);
        *keys = copy;
    } else {
        uint64_t first = cow_tree_count_below(keys, listing->request.key.data, listing->request.key.size);
        cow_tree_remove_run(keys, first + listing->span, cow_tree_count(keys) - first - listing->span);
        cow_tree_remove_run(keys, 0, first);
    }
    listing->request.key = (struct json_span){"", 0};
    listing->position = 0;
    listing->is_trimmed = true;
    size_t nodes_max = (listing->span / COW_NODE_PAIRS_MIN) + COW_NODE_LEVELS_MAX;
    listing->view.changed = MIN(listing->view.changed, nodes_max);
    seek_first(listing);
}

struct etcd_listing_memory etcd_listing_memory(const struct etcd_listing *listing) {
    bool is_known = listing->is_trimmed && listing->visited == listing->span;
    return (struct etcd_listing_memory){
        .own_bytes = sizeof *listing + (listing->capacity * sizeof *listing->selected) +
                     (listing->view.changed * sizeof(struct cow_node)),
        .history_bytes = listing->request.revision > 0 ? history_memory_bytes(&listing->store->history) : 0,
        .shared_bytes = is_known ? listing->visited_bytes : SIZE_MAX};
}

void etcd_listing_close(struct etcd_listing *listing) {
    if (listing != NULL) {
        release_view(listing);
        free(listing->selected);
        free(listing);
    }
}

bool etcd_listing_has_next(const struct etcd_listing *listing) {
    return listing->position < listing->count;
}

const struct pair *etcd_listing_next(struct etcd_listing *listing) {
    if (listing->position == listing->count) {
        return NULL;
    }
    size_t at = listing->position++;
    return listing->selects         ? listing->selected[at].pair
           : at == listing->visited ? visit_pair(listing)
                                    : cow_cursor_next(&listing->cursor);
}

/* -- JSON -- */

static const struct etcd_error *write_pairs(struct etcd_listing *listing, struct json_writer *writer) {
    const struct pair *pair = etcd_listing_next(listing);
    if (pair == NULL) {
        return NULL;
    }
    json_write_member_array_begin(writer, "kvs");
    for (; pair != NULL; pair = etcd_listing_next(listing)) {
        reply_kv(writer, pair, listing->request.keys_only);
        if (writer->size > REPLY_BYTES_MAX) {
            return &etcd_error_too_large;
        }
    }
    json_write_array_end(writer);
    return NULL;
}

const struct etcd_error *etcd_listing_write(struct etcd_listing *listing, struct json_writer *writer) {
    const struct etcd_listing_head *head = &listing->head;
    json_write_object_begin(writer);
    reply_header(writer, head->revision);
    const struct etcd_error *error = write_pairs(listing, writer);
    if (error == NULL) {
        json_write_optional_bool(writer, "more", head->more);
        reply_int64(writer, "count", head->count);
        json_write_object_end(writer);
    }
    return error;
}

const struct etcd_error *etcd_range_write(const struct store *store, const struct etcd_range *request,
                                          struct store_budget *budget, struct json_writer *writer) {
    const struct etcd_error *error = etcd_listing_check_revision(store, request);
    if (error != NULL) {
        return error;
    }
    struct etcd_listing listing = begin_listing(store, request, budget->checkpoints);
    prepare_listing(&listing, &budget->work, false);
    error = listing.head.is_ready ? etcd_listing_write(&listing, writer) : &etcd_error_too_much_work;
    cow_tree_clear(&listing.view.keys);
    free(listing.selected);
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
    json_write_member_array_begin(writer, "entries");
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
    json_write_optional_bool(writer, "more", state != KEY_WALK_ENDED);
    if (state != KEY_WALK_ENDED) {
        reply_bytes(writer, "after", state == KEY_WALK_PAUSED ? key_walk_name(&walk) : last);
    }
    reply_int64(writer, "count", (int64_t)key_walk_count(&store->keys, request->prefix));
    json_write_object_end(writer);
}
