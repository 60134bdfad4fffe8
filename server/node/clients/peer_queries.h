/* Runs the queries that followers forward to the leader (query_forwards.h). */
#ifndef RAFTD_PEER_QUERIES_H
#define RAFTD_PEER_QUERIES_H

#include "server/node/clients/query_forwards.h"

/* The limit for the waiting queries of all followers together. */
enum { PEER_QUERIES_MAX = QUERY_FORWARDS_MAX * RAFT_MEMBERS_MAX };

/* Handles a MESSAGE_READ_INDEX that has a query or a session. */
void peer_queries_receive(struct node *node, const struct message_request *request, uint64_t ticket);

void peer_queries_check_invariants(const struct node *node);

#endif
