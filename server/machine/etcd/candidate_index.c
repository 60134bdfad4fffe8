#include "server/machine/etcd/candidate_index.h"

#include "server/base/fatal_message.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/machine/etcd/candidate.h"

#include <search.h>
#include <stdlib.h>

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
    struct etcd_election *const *found =
        tfind(&(struct etcd_election){.watcher.range = *range}, &index->elections, compare_elections);
    if (found != NULL) {
        return *found;
    }
    struct etcd_election *election = memory_zalloc(sizeof *election + range->begin.size + range->end.size);
    char *end = election->bytes + range->begin.size;
    memcpy(election->bytes, range->begin.data, range->begin.size);
    memcpy(end, range->end.data, range->end.size);
    election->watcher.range = (struct key_range){range->kind, {election->bytes, range->begin.size}, {end, range->end.size}};
    election->watcher.owner = election;
    election->holder_revision = revision_of(etcd_candidate_find_holder(store, range));
    if (tsearch(election, &index->elections, compare_elections) == NULL) {
        fatal_message_print("raftd: out of memory for a lock\n");
        abort();
    }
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
        (void)tdelete(election, &index->elections, compare_elections);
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

void etcd_candidate_index_update(struct etcd_candidate_index *index, const struct store *store) {
    struct etcd_watcher *watcher;
    etcd_watcher_index_update(&index->waiters, store);
    etcd_watcher_index_update(&index->prefixes, store);
    while ((watcher = etcd_watcher_index_next(&index->prefixes)) != NULL) {
        wake_for_holder(index, watcher->owner, etcd_candidate_find_holder(store, &watcher->range));
        etcd_watcher_index_add(&index->prefixes, store, watcher, store->revision + 1);
    }
}

void *etcd_candidate_index_next(struct etcd_candidate_index *index) {
    const struct etcd_watcher *watcher = etcd_watcher_index_next(&index->waiters);
    return watcher != NULL ? watcher->owner : NULL;
}
