#include "server/machine/etcd/candidate.h"

#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/table.h"
#include "server/base/work.h"
#include "server/machine/etcd/listing.h"
#include "server/machine/etcd/response.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void etcd_candidate_format_suffix(int64_t lease, char out_suffix[ETCD_CANDIDATE_SUFFIX_SIZE]) {
    uint64_t magnitude = lease < 0 ? 0 - (uint64_t)lease : (uint64_t)lease;
    (void)snprintf(out_suffix, ETCD_CANDIDATE_SUFFIX_SIZE, "/%s%" PRIx64, lease < 0 ? "-" : "", magnitude);
}

const struct pair *etcd_candidate_find_holder(const struct store *store, const struct key_range *range) {
    return etcd_range_find_oldest(&store->keys, range);
}

bool etcd_candidate_is_removable(const struct store *store, const struct key_range *range, const struct kv *holder) {
    if (holder->version > 1) {
        return false;
    }
    if (holder->create_revision < store->compacted) {
        return true;
    }
    /* A creator that never had to wait sends no such removal. */
    struct cow_tree keys = store_view(store, holder->create_revision, range);
    const struct pair *oldest = etcd_range_find_oldest(&keys, range);
    bool waited = oldest == NULL || key_compare(kv_key(oldest), holder->key) != 0;
    cow_tree_clear(&keys);
    return waited;
}

/* -- Commands for a candidate whose client has disconnected -- */

/* The parts of a transaction that deletes one key if it has a given create revision. */
struct removal {
    struct etcd_compare compare;
    struct etcd_delete deletion;
    struct etcd_operation operation;
};

/* Returns the transaction, which borrows `parts`. */
static struct etcd_txn build_removal(struct json_span key, int64_t created, struct removal *parts) {
    parts->compare = (struct etcd_compare){.target = ETCD_CREATE, .key = key, .create_revision = created};
    parts->deletion = (struct etcd_delete){.key = key};
    parts->operation = (struct etcd_operation){.delete_range = &parts->deletion};
    return (struct etcd_txn){.compare = {.items = &parts->compare, .count = 1},
                             .success = {.items = &parts->operation, .count = 1}};
}

void etcd_candidate_write_lookup(struct json_span key, struct json_writer *writer) {
    struct etcd_range range = {.key = key, .keys_only = true};
    struct etcd_operation operation = {.range = &range};
    etcd_request_write(&(struct etcd_request){.call = ETCD_CALL_TXN, .txn = {.success = {.items = &operation, .count = 1}}},
                       writer);
}

/* Returns the key that a lookup found, or NULL. */
static const struct kv *read_lookup(struct json_span result, struct etcd_arena *arena) {
    struct json_span responses;
    struct json_span first;
    struct json_span text;
    struct etcd_range_response range;
    struct etcd_why why;
    if (!json_member(result, "responses", &responses)) {
        return NULL;
    }
    struct json_cursor cursor = json_open(responses);
    bool found = json_next_element(&cursor, &first) && json_member(first, "response_range", &text) &&
                 etcd_message_read(&etcd_range_response_schema, text, &range, arena, &why) && range.kvs.count > 0;
    return found ? range.kvs.items : NULL;
}

void etcd_candidate_write_removal(struct json_span key, int64_t created, bool is_creator, struct json_writer *writer) {
    size_t size = key.size;
    while (size > 1 && key.data[size - 1] != '/') {
        size--;
    }
    char *end = memory_copy(key.data, size);
    end[size - 1] = '/' + 1;
    struct etcd_compare must_stay[] = {
        /* The key is the oldest. */
        {.result = ETCD_GREATER,
         .target = ETCD_CREATE,
         .key = {key.data, size},
         .range_end = {end, size},
         .create_revision = created - 1},
        /* Another call has put the key since its creation. */
        {.result = ETCD_GREATER, .target = ETCD_VERSION, .key = key, .version = 1},
    };
    struct removal parts;
    struct etcd_txn removal = build_removal(key, created, &parts);
    struct etcd_operation operation = {.txn = &removal};
    const struct etcd_request request = {.call = ETCD_CALL_TXN,
                                         .txn = {.compare = {.items = must_stay, .count = is_creator ? 2 : 1},
                                                 .failure = {.items = &operation, .count = 1}}};
    etcd_request_write(&request, writer);
    free(end);
}

bool etcd_candidate_write_withdrawal(struct json_span lookup_result, struct json_writer *writer) {
    struct etcd_arena arena = {0};
    const struct kv *own = read_lookup(lookup_result, &arena);
    bool found = own != NULL;
    if (found) {
        etcd_candidate_write_removal(own->key, own->create_revision, false, writer);
    }
    etcd_arena_free(&arena);
    return found;
}

/* -- The index of waiters -- */

/* A lock or an election that has waiters on this node. */
struct etcd_election {
    struct etcd_watcher watcher; /* Watches all of its keys. */
    size_t waiter_count;         /* Candidates and observers. */
    struct etcd_waiter *observers;
    int64_t holder_revision; /* The mod revision of the holder's key at the last update; 0 if there was none. */
    char bytes[];            /* The bounds of the range. */
};

static int compare_elections(const void *left, const void *right) {
    return key_compare(((const struct etcd_election *)left)->watcher.range.begin,
                       ((const struct etcd_election *)right)->watcher.range.begin);
}

/* Returns the mod revision of the holder's key, or 0 if there is no holder. */
static int64_t revision_of(const struct pair *holder) {
    return holder != NULL ? kv_of(holder).mod_revision : 0;
}

static struct etcd_election *find_or_add_election(struct etcd_candidate_index *index, const struct store *store,
                                                  const struct key_range *range) {
    struct etcd_election *election =
        table_find(&index->elections, &(struct etcd_election){.watcher.range = *range}, compare_elections);
    if (election != NULL) {
        return election;
    }
    election = memory_zalloc(sizeof *election + range->begin.size + range->end.size);
    char *end = election->bytes + range->begin.size;
    memcpy(election->bytes, range->begin.data, range->begin.size);
    memcpy(end, range->end.data, range->end.size);
    election->watcher.range = (struct key_range){range->kind, {election->bytes, range->begin.size}, {end, range->end.size}};
    election->watcher.owner = election;
    election->holder_revision = revision_of(etcd_candidate_find_holder(store, range));
    table_add(&index->elections, election, compare_elections);
    etcd_watcher_index_add(&index->prefixes, store, &election->watcher, store->revision + 1);
    return election;
}

static bool is_observer(const struct etcd_waiter *waiter) {
    return waiter->watcher.range.begin.size == 0;
}

void etcd_candidate_index_add(struct etcd_candidate_index *index, const struct store *store, struct etcd_waiter *waiter,
                              const struct key_range *range, struct json_span key) {
    if (waiter->election == NULL) {
        waiter->watcher.range = (struct key_range){.kind = KEY_RANGE_ONE, .begin = key};
        waiter->election = find_or_add_election(index, store, range);
        waiter->election->waiter_count++;
        if (is_observer(waiter)) {
            LIST_PUSH(waiter->election->observers, waiter);
        }
    }
    if (!is_observer(waiter) && waiter->watcher.status == ETCD_WATCHER_IDLE) {
        etcd_watcher_index_add(&index->waiters, store, &waiter->watcher, store->revision + 1);
    }
}

void etcd_candidate_index_remove(struct etcd_candidate_index *index, struct etcd_waiter *waiter) {
    struct etcd_election *election = waiter->election;
    waiter->election = NULL;
    etcd_watcher_index_remove(&index->waiters, &waiter->watcher);
    if (is_observer(waiter)) {
        LIST_UNLINK(election->observers, waiter);
    }
    if (--election->waiter_count == 0) {
        etcd_watcher_index_remove(&index->prefixes, &election->watcher);
        table_remove(&index->elections, election, compare_elections);
        free(election);
    }
}

static void wake_for_holder(struct etcd_candidate_index *index, struct etcd_election *election, const struct pair *holder) {
    bool has_changed = revision_of(holder) != election->holder_revision;
    election->holder_revision = revision_of(holder);
    if (holder == NULL) {
        return;
    }
    etcd_watcher_index_wake_key(&index->waiters, kv_key(holder));
    for (struct etcd_waiter *at = election->observers; has_changed && at != NULL; at = at->next) {
        etcd_watcher_index_wake(&index->waiters, &at->watcher);
    }
}

bool etcd_candidate_index_update(struct etcd_candidate_index *index, const struct store *store) {
    struct etcd_watcher *watcher;
    bool has_all_keys = etcd_watcher_index_update(&index->waiters, store);
    bool has_all_prefixes = etcd_watcher_index_update(&index->prefixes, store);
    uint64_t slice = work_done;
    while (!work_slice_is_over(slice) && (watcher = etcd_watcher_index_next(&index->prefixes)) != NULL) {
        wake_for_holder(index, watcher->owner, etcd_candidate_find_holder(store, &watcher->range));
        etcd_watcher_index_add(&index->prefixes, store, watcher, store->revision + 1);
    }
    return has_all_keys && has_all_prefixes && index->prefixes.ready == NULL;
}

void *etcd_candidate_index_next(struct etcd_candidate_index *index) {
    const struct etcd_watcher *watcher = etcd_watcher_index_next(&index->waiters);
    return watcher != NULL ? watcher->owner : NULL;
}
