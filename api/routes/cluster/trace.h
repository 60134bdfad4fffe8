/* GET /v1/trace/{id}: what all members noted of the traced write at that index (server/node/traces.h). GET
 * /raft/v1/trace/{id}: what this node did, for a node that gathers it. */
#ifndef RAFTD_API_TRACE_H
#define RAFTD_API_TRACE_H

struct request;

void trace_handle(struct request *request);
void trace_handle_own(struct request *request);

#endif
