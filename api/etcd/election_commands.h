/* Proposes the commands of locks and elections for a client. */
#ifndef RAFTD_API_ETCD_ELECTION_COMMANDS_H
#define RAFTD_API_ETCD_ELECTION_COMMANDS_H

#include "api/etcd/internal.h"

/* Proposes the request. If this cluster has not adopted the state (gateway.h), the adoption precedes it in the same
 * proposal. The request's outcome is therefore the last one that `done` receives. If this node has no cluster yet, or the
 * client may not send the request, fails the call and does not call `done`. */
void gateway_propose_request(struct gateway_call *call, const struct etcd_request *request, node_propose_done done,
                             void *context);

/* Proposes an operation that runs only if `key` has the create revision `created` (0: if the key does not exist). */
void gateway_propose_if(struct gateway_call *call, struct json_span key, int64_t created, struct etcd_operation operation,
                        node_propose_done done, void *context);

/* Returns true if the command was applied and its result is no error or was omitted; otherwise fails the call. State
 * machine errors get the code Unknown, as in etcd, which calls itself as a client here and loses the code. */
bool gateway_check_outcome(struct gateway_call *call, const struct message_outcome *outcome);

#endif
