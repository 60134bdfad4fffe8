/* Derives the ID and the cluster of a node that has a name instead (struct options_member).
 *
 *     data directory     state       ID                                       start
 *     in a cluster       any         the directory's                          the initial cluster only supplies hints
 *     blank              new         a hash of the token and the peer URLs    founds the cluster with the listed nodes
 *     blank              existing    the cluster's, for these peer URLs       claims that unstarted member
 *
 * A backup is restored unless a listed node is in a cluster. etcd ignores the initial cluster after its first start, so the
 * lists are often missing, or outdated and different. If the backup has a member at this node's peer URL, the members there
 * replace its list. If it has this node at another URL, the list must name them all. Otherwise a node with the state
 * existing cannot trust its list, and waits for another node to restore.
 *
 * The store is opened before the ID is final, so a blank store with another ID is replaced. Blocks, and uses only the
 * caller's thread. */
#ifndef RAFTD_NAMED_MEMBER_H
#define RAFTD_NAMED_MEMBER_H

#include "server/bootstrap/restore.h"
#include "server/options/options.h"

/* Replaces each of the peer URLs in `given` with its alias in the initial cluster, if that has one under the same name. */
void named_member_adopt_listed_urls(struct options_member *given);

/* Sets the profile, the URL, the cluster list, and the ID to open the store with. Returns false if an option is invalid. An
 * invalid initial cluster is tolerated if the data directory has a store, or if a backup may replace it. */
bool named_member_prepare(struct options *options, struct storage_message *out_message);

/* Sets the list and the ID for a restore whose file has been checked. Logs which list it takes, and sets in `request`
 * whether this node may found the cluster. Returns false with a message if the options are invalid. */
bool named_member_derive_restored(struct options *options, struct restore_request *request,
                                  const struct diagnostics *diagnostics, struct storage_message *out_message);

/* Replaces `*storage` with a blank store for the ID in `options`. Returns false with a message, and sets it to NULL. */
bool named_member_renew_store(const struct options *options, struct storage **storage, struct diagnostics *diagnostics,
                              struct storage_message *out_message);

/* Calls restore_begin. If the node has a name and the store is blank, also sets the
 * final ID and how to join, and may replace `*storage`; that is NULL after some failures. */
enum restore_end named_member_start(struct options *options, struct restore_request request, struct storage **storage,
                                    struct diagnostics *diagnostics, struct storage_message *out_message);

#endif
