/* GET /v1/failover: the last change of leader that nobody asked for, as all members recorded it (server/node/failovers.h).
 * GET /raft/v1/failover: what this node recorded, for a node that gathers it. */
#ifndef RAFTD_API_FAILOVER_H
#define RAFTD_API_FAILOVER_H

struct request;

void failover_handle(struct request *request);
void failover_handle_own(struct request *request);

#endif
