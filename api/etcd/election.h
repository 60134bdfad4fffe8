/* etcd's Lock and Election services. A candidate puts a key with a lease under the name of the lock or election, and wins
 * once its key is the oldest there. The two services differ only in their responses. */
#ifndef RAFTD_API_ETCD_ELECTION_H
#define RAFTD_API_ETCD_ELECTION_H

#include "api/etcd/internal.h"

void gateway_lock(struct gateway_call *call, const void *message);
void gateway_unlock(struct gateway_call *call, const void *message);
void gateway_campaign(struct gateway_call *call, const void *message);
void gateway_proclaim(struct gateway_call *call, const void *message);
void gateway_resign(struct gateway_call *call, const void *message);
void gateway_leader(struct gateway_call *call, const void *message);
/* Streams the changes of an election's leader. */
void gateway_observe(struct gateway_call *call, const void *message);

/* Checks the candidates and observers whose keys have changed. First fails those to which `ending` applies, unless
 * it is NULL. */
void gateway_elections_turn(struct gateway *gateway, const struct gateway_ending *ending);
/* Fails the waiting calls and observers whose keys lie outside their token's present prefixes. */
void gateway_elections_recheck(struct gateway *gateway);

#endif
