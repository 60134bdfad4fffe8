#include "server/machine/etcd/store.h"

#include "server/base/memory.h"
#include "server/machine/btree/cow_cursor.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { AGED_REVISIONS_MAX = 100 /* Limit for the revisions that one transaction drops because of their age. */ };

/* The limits below STORE_LEVEL, and from that level on. The latter cover more than ten minutes at 1,000 changes a
 * second. */
static const struct store_limits limits[] = {
    {.changes = 20000, .change_bytes = 16 * 1024 * 1024, .lease_keys = 10000},
    {.changes = 1000000, .change_bytes = 256 * 1024 * 1024, .lease_keys = 100000},
};

const struct store_limits *store_limits(const struct store *store) {
    return &limits[store->level >= STORE_LEVEL];
}

void store_raise(struct store *store, uint32_t level) {
    if (level < STORE_LEVEL || level <= store->level) {
        return;
    }
    if (store->level < MACHINE_LEVEL_EVENTS && level >= MACHINE_LEVEL_EVENTS) {
        /* The flag becomes replicated state. A node that restored a snapshot must assume that the compaction dropped
         * events, so every node assumes it. */
        store->compacted_lossy = store->compacted > 0;
    }
    store->level = level;
    store_attach_orphans(store);
}

struct store *store_create(void) {
    struct store *store = memory_zalloc(sizeof *store);
    store->revision = 1;
    store->compacted = -1;
    return store;
}

void store_destroy(struct store *store) {
    if (store != NULL) {
        cow_tree_clear(&store->keys);
        history_clear(&store->history);
        history_clear(&store->tail.changes);
        checkpoints_clear(&store->checkpoints);
        leases_clear(&store->leases);
        free(store);
    }
}

/* -- Changes -- */

void store_begin(struct store *store) {
    store->txn_start = store->history.count;
}

static bool has_changed(const struct store *store) {
    return store->history.count > store->txn_start;
}

int64_t store_revision(const struct store *store) {
    return store->revision + has_changed(store);
}

/* Sets the key to `pair_take`, or removes it if that is NULL, and updates the leases. Returns the previous pair or NULL.
 * The caller owns its reference. */
static struct pair *replace_pair(struct store *store, struct json_span key, struct pair *pair_take) {
    struct pair *previous =
        pair_take != NULL ? cow_tree_put(&store->keys, pair_take) : cow_tree_remove(&store->keys, key.data, key.size);
    int64_t lease_before = previous != NULL ? kv_of(previous).lease : 0;
    int64_t lease = pair_take != NULL ? kv_of(pair_take).lease : 0;
    if (lease != lease_before) {
        leases_detach(&store->leases, lease_before, key);
        leases_attach(&store->leases, lease, key);
    }
    return previous;
}

const struct pair *store_put(struct store *store, struct json_span key, struct json_span value, int64_t lease) {
    const struct pair *before = store_get(store, key);
    int64_t revision = store->revision + 1;
    struct kv kv = {
        .create_revision = revision, .mod_revision = revision, .version = 1, .lease = lease, .key = key, .value = value};
    if (before != NULL) {
        struct kv old = kv_of(before);
        kv.create_revision = old.create_revision;
        kv.version = old.version + 1;
    }
    struct pair *pair = kv_pair(&kv);
    struct pair *previous = replace_pair(store, key, pair);
    history_add(&store->history,
                (struct etcd_change){.revision = revision, .pair = pair_retain(pair), .previous = previous});
    return previous;
}

bool store_delete(struct store *store, struct json_span key) {
    struct pair *previous = replace_pair(store, key, NULL);
    if (previous != NULL) {
        history_add(&store->history, (struct etcd_change){.revision = store->revision + 1, .previous = previous});
    }
    return previous != NULL;
}

void store_undo(struct store *store) {
    while (has_changed(store)) {
        struct etcd_change change = history_pop(&store->history);
        struct json_span key = change_key(&change);
        pair_release(replace_pair(store, key, change.previous));
        pair_release(change.pair);
    }
}

static void drop_oldest_revision(struct store *store) {
    int64_t revision = history_at(&store->history, 0)->revision;
    while (store->history.count > 0 && history_at(&store->history, 0)->revision == revision) {
        history_drop_oldest(&store->history, 1);
    }
    store->compacted = revision + 1;
    store->compacted_lossy = false;
    checkpoints_drop_before(&store->checkpoints, store->compacted);
}

static bool exceeds_limits(const struct history *history, const struct store_limits *bounds) {
    return history->count > bounds->changes || history->bytes > bounds->change_bytes;
}

/* Drops the revisions that exceed the limits. Always keeps the newest revision, however large it is. */
static void trim_history(struct store *store) {
    const struct history *history = &store->history;
    while (exceeds_limits(history, store_limits(store)) && history_at(history, 0)->revision < store->revision) {
        drop_oldest_revision(store);
    }
    /* Revisions older than HISTORY_OLD_MS are kept only within the limits that apply below STORE_LEVEL. After a quiet hour
     * many may be old at once, so each call drops only a few. */
    int64_t old = history_newest_old_revision(history, store->now_ms);
    for (int i = 0;
         i < AGED_REVISIONS_MAX && exceeds_limits(history, &limits[0]) && history_at(history, 0)->revision <= old; i++) {
        drop_oldest_revision(store);
    }
}

void store_end(struct store *store) {
    if (has_changed(store)) {
        store->revision++;
        if (store->level >= STORE_LEVEL) {
            history_record_time(&store->history, store->now_ms, store->revision);
        }
        checkpoints_record(&store->checkpoints, store->history.count - store->txn_start, store->revision, &store->keys);
        trim_history(store);
    }
    store->txn_start = store->history.count;
}

void store_attach_keys(struct store *store) {
    store->leases.has_orphans = false;
    struct cow_cursor cursor = cow_cursor_seek(&store->keys, "", 0, false);
    const struct pair *pair;
    while ((pair = cow_cursor_next(&cursor)) != NULL) {
        leases_attach(&store->leases, kv_of(pair).lease, kv_key(pair));
    }
}

void store_attach_orphans(struct store *store) {
    if (store->level >= MACHINE_LEVEL_EVENTS && store->leases.has_orphans) {
        store_attach_keys(store);
    }
}

void store_revoke(struct store *store, int64_t lease) {
    char key[PAIR_KEY_SIZE_MAX];
    size_t size;
    store_begin(store);
    while (leases_first_key(&store->leases, lease, key, &size)) {
        bool deleted = store_delete(store, (struct json_span){.data = key, .size = size});
        assert(deleted);
        (void)deleted;
    }
    store_end(store);
    leases_remove(&store->leases, lease);
}

/* -- Compaction and adoption -- */

void store_compact(struct store *store, int64_t revision) {
    assert(revision > store->compacted && revision <= store->revision);
    history_tail_extend(&store->tail, &store->history, store_first_watchable(store), revision);
    history_drop_oldest(&store->history, history_find(&store->history, revision));
    store->compacted_lossy = store->level < MACHINE_LEVEL_EVENTS && history_keep_puts(&store->history, revision) > 0;
    store->txn_start = store->history.count;
    store->compacted = revision;
    checkpoints_drop_before(&store->checkpoints, revision);
}

void store_adopt(struct store *store, struct json_span cluster) {
    assert(cluster.size <= sizeof store->cluster);
    bool same = store->cluster_size == cluster.size && memcmp(store->cluster, cluster.data, cluster.size) == 0;
    if (store->cluster_size > 0 && !same) {
        history_clear(&store->history);
        checkpoints_clear(&store->checkpoints);
        store->txn_start = 0;
        store->revision += STORE_REVISION_JUMP;
        store->compacted = store->revision;
        store->compacted_lossy = false;
    }
    memcpy(store->cluster, cluster.data, cluster.size);
    store->cluster_size = cluster.size;
}

/* -- Reading -- */

struct cow_tree store_view(const struct store *store, int64_t revision, const struct key_range *range) {
    return checkpoints_view(&store->checkpoints, &store->keys, &store->history, revision, range);
}
