/* GET /v1/failover: the last unplanned leader change, as all members recorded it (server/node/failovers.h).
 * GET /raft/v1/failover: this node's record, for the node that gathers the records. */
#ifndef RAFTD_API_FAILOVER_H
#define RAFTD_API_FAILOVER_H

struct request;

void failover_handle(struct request *request);
void failover_handle_own(struct request *request);

#endif
