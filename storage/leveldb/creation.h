/* Making a store in an empty directory so that a crash at any moment leaves either nothing promised or everything there.
 *
 *     1  the file `creating`, synced                 from here on what is found is ours to clear away
 *     2  LevelDB with its first batch, synced
 *     3  the file `floor`, synced
 *     4  the file `identity`, synced and renamed     from here on this is a store
 *     5  `creating` removed
 */
#ifndef RAFTD_CREATION_H
#define RAFTD_CREATION_H

#include "storage/directory.h"

/* Finds out if the directory has a store. Returns an error if it has none, and none may be created in it. */
enum storage_error creation_find_store(const struct directory *directory, bool *out_has_store,
                                       struct storage_message *out_message);

/* Creates a store if the directory has none. Returns an error if the directory holds anything else. */
enum storage_error creation_ensure(const struct directory *directory, raft_node_id node_id,
                                   struct storage_message *out_message);

/* Reads the file identity. Returns STORAGE_WRONG_NODE if the store was made for another node. */
enum storage_error creation_check_identity(const struct directory *directory, raft_node_id node_id,
                                           struct storage_identity *out_identity, struct storage_message *out_message);

#endif
