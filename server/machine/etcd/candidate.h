/* The keys of locks and elections. Each candidate has the key NAME/LEASE, and the oldest key below NAME/ is the holder's.
 */
#ifndef RAFTD_MACHINE_ETCD_CANDIDATE_H
#define RAFTD_MACHINE_ETCD_CANDIDATE_H

#include "server/machine/etcd/store.h"
#include "server/machine/etcd/watcher_index.h"

enum { ETCD_CANDIDATE_SUFFIX_SIZE = sizeof "/-0123456789abcdef" };

/* Formats the part of a candidate's key that follows the name, as etcd's clients do. */
void etcd_candidate_format_suffix(int64_t lease, char out_suffix[ETCD_CANDIDATE_SUFFIX_SIZE]);
/* Returns the oldest key in `range`, or NULL if there is none. */
const struct pair *etcd_candidate_find_holder(const struct store *store, const struct key_range *range);

/* Writes a command that deletes `key` if it still has the create revision `created`. The command may arrive after a retry
 * with the same lease has acquired the lock. So it spares the holder's key, unless the cancelled call created that key
 * (`is_creator`) and it was not put again. */
void etcd_candidate_write_removal(struct json_span key, int64_t created, bool is_creator, struct json_writer *writer);
/* Returns true if a removal by its creator could still delete the holder's key. Another call must then put the key again
 * before it reports that it has the lock. */
bool etcd_candidate_is_removable(const struct store *store, const struct key_range *range, const struct kv *holder);
/* Writes a command that only reads `key`. Unlike a query, it is ordered after the commands that precede it. */
void etcd_candidate_write_lookup(struct json_span key, struct json_writer *writer);
/* Writes a command that deletes the key in `lookup_result`, unless that key is the holder's when the command is applied.
 * Returns false, and writes nothing, if the lookup found no key. */
bool etcd_candidate_write_withdrawal(struct json_span lookup_result, struct json_writer *writer);

/* -- An index of the calls that wait for a lock or for leadership, and of the observers of elections. It finds the calls
 * that a revision affects, at a cost that does not grow with the calls that keep waiting.
 *
 * A candidate becomes ready when its own key changes or becomes the holder's. An observer becomes ready when the holder or
 * its value changes. Use it like watcher_index.h: call etcd_candidate_index_update, and then etcd_candidate_index_next
 * until that returns NULL. The caller then either adds the returned waiter again, or removes it. -- */

struct etcd_election;

/* Zero-initialise, then set `watcher.owner`. Only the index changes the other members. */
struct etcd_waiter {
    struct etcd_watcher watcher;    /* Watches the candidate's key. An observer's is only ever idle or ready. */
    struct etcd_election *election; /* NULL unless the waiter is in the index. */
    struct etcd_waiter *next;       /* In the election's list of observers. */
    struct etcd_waiter *previous;
};

/* Zero-initialise before use. It owns no memory once all waiters are removed. */
struct etcd_candidate_index {
    struct etcd_watcher_index waiters;
    struct etcd_watcher_index prefixes; /* One watcher for each election. */
    void *elections;                    /* A table (server/base/table.h), ordered by prefix. */
};

/* Makes the waiter wait for changes after the store's revision. `range` has all keys of the lock or election. `key` is the
 * candidate's key, borrowed until the waiter is removed; it is empty for an observer. The waiter may be in the index
 * already, with the same range and key. */
void etcd_candidate_index_add(struct etcd_candidate_index *index, const struct store *store, struct etcd_waiter *waiter,
                              const struct key_range *range, struct json_span key);
/* Removes a waiter, which must be in the index. */
void etcd_candidate_index_remove(struct etcd_candidate_index *index, struct etcd_waiter *waiter);

/* Processes the changes since the last update, and marks the affected waiters as ready. Returns false if it has yielded
 * before it has finished. */
bool etcd_candidate_index_update(struct etcd_candidate_index *index, const struct store *store);
/* Returns the owner of a ready waiter, or NULL if there is none. */
void *etcd_candidate_index_next(struct etcd_candidate_index *index);

#endif
