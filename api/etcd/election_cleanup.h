/* Commands that undo a cancelled Lock or Campaign. No client waits for them, and they are not repeated if they fail: the
 * key then ends with its lease. */
#ifndef RAFTD_API_ETCD_ELECTION_CLEANUP_H
#define RAFTD_API_ETCD_ELECTION_CLEANUP_H

#include "api/etcd/internal.h"

/* Deletes the key of a call that was waiting. See etcd_candidate_write_removal. */
void gateway_remove_candidate(struct node *node, struct json_span key, int64_t created, bool is_creator);
/* Deletes the key of a call that has not yet read it, unless that key holds the lock. */
void gateway_withdraw_candidate(struct node *node, struct json_span key);
/* Revokes the lease that a call granted for itself. */
void gateway_revoke_candidate_lease(struct node *node, int64_t lease);

#endif
