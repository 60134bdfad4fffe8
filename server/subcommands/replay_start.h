/* Decides which entries `raftd replay` applies, and loads the state before them. */
#ifndef RAFTD_REPLAY_START_H
#define RAFTD_REPLAY_START_H

#include "server/node/node.h"
#include "server/subcommands/replay.h"
#include "storage/leveldb/store_copy.h"

/* Gives `node`, whose applier is still empty, its identity, its first state and the members up to `*out_last`. The entries
 * up to that index are committed, intact and known to this version. Warns if other code has applied them. Returns false
 * with a message. */
bool replay_start_load(struct node *node, const struct store_copy *copy, const struct replay_request *request,
                       raft_index *out_last, struct storage_message *out_message);

#endif
