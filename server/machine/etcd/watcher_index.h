/* An index of watched key ranges, which finds the watchers that a revision affects. The cost of a write depends on the
 * watchers of its key, not on the watchers of other keys.
 *
 * A watch queries the state machine for events until it has caught up, that is, until `next` in the result is above the
 * store's revision. Then it waits in the index and sends no queries. Whenever the node has applied entries, the API calls
 * etcd_watcher_index_update, and then etcd_watcher_index_next until that returns NULL. A returned watcher is no longer in
 * the index. Its watch queries the state machine again, starting at `from`, and may add the watcher again once it has
 * caught up.
 *
 *     etcd_watcher_index_update(&index, state);
 *     while ((watcher = etcd_watcher_index_next(&index)) != NULL) {
 *         query_events(watcher->owner, watcher->from);
 *     }
 *
 * An update yields after one slice of work (server/base/work.h), so the index can lag behind the store. A waiting watcher
 * has no pending events up to the index's `revision`, so a progress notification can report that revision. If changes have
 * left the history and its tail unseen, or the state was replaced, all watchers that may have missed a change become ready.
 * Their queries then return the missed events, or report the compaction. The tail cannot keep a large deletion, so an
 * update must not lag for its size alone: it skips each block of deleted keys that no watcher overlaps.
 *
 * The caller owns all memory. The index borrows the keys in `range` while the watcher waits. */
#ifndef RAFTD_MACHINE_ETCD_WATCHER_INDEX_H
#define RAFTD_MACHINE_ETCD_WATCHER_INDEX_H

#include "server/machine/etcd/key_range.h"

#include <stdint.h>

/* Zero-initialise, then set `range` and `owner`. */
struct etcd_watcher {
    struct key_range range; /* A result of key_range_of. */
    void *owner;
    int64_t from; /* The first revision that may affect the watcher. */

    /* Only the index changes the members below. Waiting watchers form a treap, ordered by the start of their ranges, with
     * higher priorities nearer the root. Ready watchers form a queue. */
    enum { ETCD_WATCHER_IDLE, ETCD_WATCHER_WAITING, ETCD_WATCHER_READY } status;
    uint32_t priority;
    uint64_t number; /* Unique among the waiting watchers. */
    struct etcd_watcher *left;
    struct etcd_watcher *right;
    const struct etcd_watcher *farthest; /* The watcher in this subtree whose range ends last. */
    int64_t earliest;                    /* The lowest `from` in this subtree. */
    struct etcd_watcher *next;
    struct etcd_watcher *previous;
};

/* Zero-initialise before use. */
struct etcd_watcher_index {
    struct etcd_watcher *root;
    struct etcd_watcher *ready;
    struct etcd_watcher *last_ready;
    uint32_t seed;
    uint64_t insertions;
    int64_t revision; /* The last revision that the index has processed. */
    size_t processed; /* The number of changes of the following revision that it has processed. */
};

/* Adds a watcher, which must be idle. `state` is the state machine's state. `from` is `next` in the result with which the
 * watch caught up. */
void etcd_watcher_index_add(struct etcd_watcher_index *index, const void *state, struct etcd_watcher *watcher,
                            int64_t from);
/* Removes a watcher. Does nothing if it is idle. */
void etcd_watcher_index_remove(struct etcd_watcher_index *index, struct etcd_watcher *watcher);

/* Processes the changes since the last update, and marks the affected watchers as ready. Returns false if some changes are
 * left for the next update. */
bool etcd_watcher_index_update(struct etcd_watcher_index *index, const void *state);
/* Marks the waiting watchers of `key` as ready, although it has not changed. Their `from` becomes meaningless. */
void etcd_watcher_index_wake_key(struct etcd_watcher_index *index, struct json_span key);
/* Marks a watcher as ready, whatever its status. A ready one keeps its place. */
void etcd_watcher_index_wake(struct etcd_watcher_index *index, struct etcd_watcher *watcher);
/* Removes and returns a ready watcher. Returns NULL if there is none. */
struct etcd_watcher *etcd_watcher_index_next(struct etcd_watcher_index *index);

#endif
