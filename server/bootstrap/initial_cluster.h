/* Derives the members that a named node begins with (named_member.h), and their IDs: from its options, or from a backup.
 * All functions return false with a message if the options are invalid. */
#ifndef RAFTD_INITIAL_CLUSTER_H
#define RAFTD_INITIAL_CLUSTER_H

#include "server/bootstrap/restore.h"
#include "server/options/options.h"

/* Sets `given->self`. Call it before the other functions. */
bool initial_cluster_derive_self(struct options_member *given, struct storage_message *out_message);
/* Sets the list and the ID that the options imply. If the initial cluster is invalid, lists only this node. */
bool initial_cluster_derive(struct options *options, struct storage_message *out_message);
/* Like initial_cluster_derive, for a restore whose file has been checked. Logs which list it takes, and sets in `request`
 * whether this node may found the cluster. */
bool initial_cluster_derive_restored(struct options *options, struct restore_request *request,
                                     const struct diagnostics *diagnostics, struct storage_message *out_message);

#endif
