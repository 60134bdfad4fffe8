/* Loads the state and the log when a node starts. */
#ifndef RAFTD_STARTUP_H
#define RAFTD_STARTUP_H

#include "server/node/node.h"

/* Loads the snapshot or the checkpoint, and then reads the log. Returns the consensus core, or NULL with a message. */
struct raft *startup_load(struct node *node, struct storage *storage, const struct storage_state *state,
                          struct storage_message *out_message);

/* Makes the checks of startup_load that need no state: it reads the snapshot and the log, but neither loads nor applies
 * them. `storage` is a copy of the store in `original`. Returns an error with a message. */
enum storage_error startup_verify(struct storage *storage, const char *original, const struct machine *machine,
                                  struct storage_message *out_message);

#endif
