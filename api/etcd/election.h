/* Locks and elections, as etcd has them: who wants one puts a key below its name, under a lease, and has it once no key
 * there is older. They are the same but for what they answer. */
#ifndef RAFTD_API_GATEWAY_ELECTION_H
#define RAFTD_API_GATEWAY_ELECTION_H

#include "api/etcd/internal.h"

void gateway_lock(struct gateway_call *call, const void *message);
void gateway_unlock(struct gateway_call *call, const void *message);
void gateway_campaign(struct gateway_call *call, const void *message);
void gateway_proclaim(struct gateway_call *call, const void *message);
void gateway_resign(struct gateway_call *call, const void *message);
void gateway_leader(struct gateway_call *call, const void *message);
/* A stream of who leads. */
void gateway_observe(struct gateway_call *call, const void *message);

/* Looks whose turn it is. `end`: all who wait are told so; NULL: they may wait. */
void gateway_elections_turn(struct gateway *gateway, const struct gateway_error *end);

#endif
