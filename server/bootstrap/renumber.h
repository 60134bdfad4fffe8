/* Moves the log's indexes far ahead at the first start after `raftd recover`. Otherwise the log would reuse indexes that
 * the lost majority may have given to other entries, and sessions, watches and the fencing tokens of locks would confuse
 * the two. The node applies its whole log and continues from a snapshot with a higher index, as a restored cluster does
 * (server/bootstrap/new_cluster.h). This happens at startup because only then is the state machine known.
 *
 * MARK_RENUMBER (server/bootstrap/marks.h) records that it is pending. Doing it twice is harmless. */
#ifndef RAFTD_RENUMBER_H
#define RAFTD_RENUMBER_H

#include "server/node/node.h"

/* Renumbers the log if that is pending. Call it before creating the node, with the node's options and I/O. The store must
 * belong to a formed cluster. If this node is not its only member and a voter, only removes the marker. Returns false with
 * a message. */
bool renumber_run(const struct node_options *options, const struct node_io *io, struct storage *storage,
                  struct storage_message *out_message);

#endif
