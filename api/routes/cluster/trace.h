/* GET /v1/trace/{id}: the steps that all members recorded for the traced write at that index (server/node/traces.h).
 * GET /raft/v1/trace/{id}: this node's steps, for the node that gathers them. */
#ifndef RAFTD_API_TRACE_H
#define RAFTD_API_TRACE_H

struct request;

void trace_handle(struct request *request);
void trace_handle_own(struct request *request);

#endif
