/* After `raftd recover` the log would go on with indexes that the lost majority may have given to other entries: sessions,
 * watches, and the tokens by which locks fence off an earlier holder would take the one for the other. So the first start
 * moves the log far ahead, as a restored cluster's is (server/bootstrap/new_cluster.h): it applies all that there is, and
 * begins anew with a snapshot of that under a higher index. Only a start knows the state machine.
 *
 * MARK_RENUMBER (server/bootstrap/marks.h) says that this is still to be done. To do it twice does no harm. */
#ifndef RAFTD_RENUMBER_H
#define RAFTD_RENUMBER_H

#include "server/node/node.h"

/* Does it, if it is due; before the node is made, with its options and its io. The store is that of a formed cluster whose
 * only voter this node is. False with a sentence. */
bool renumber_run(const struct node_options *options, const struct node_io *io, struct storage *storage,
                  struct storage_message *out_message);

#endif
