/* The keys of locks and elections. Each candidate has the key NAME/LEASE, and the oldest key below NAME/ is the holder's.
 */
#ifndef RAFTD_MACHINE_ETCD_CANDIDATE_H
#define RAFTD_MACHINE_ETCD_CANDIDATE_H

#include "server/machine/etcd/store.h"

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

#endif
