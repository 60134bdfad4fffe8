/* Sends a follower's queries to the leader, while the two run different versions of the state machine (lineage.h). The
 * follower's state may then have drifted from the results that clients have seen. peer_queries.h is the leader's side.
 *
 *     READS_NEW --- sent ---> READS_FORWARDED --- response ---> READS_RETURNED --- delivered
 *         ^                          |
 *         +--- no response, or ------+
 *              another leader */
#ifndef RAFTD_QUERY_FORWARDS_H
#define RAFTD_QUERY_FORWARDS_H

#include "server/node/node.h"

/* The limit for requests in flight. Each takes a connection, and up to MACHINE_RESULT_BYTES_MAX on both nodes. */
enum { QUERY_FORWARDS_MAX = 4 };

struct reads_query;

struct query_forwards {
    uint64_t tickets[QUERY_FORWARDS_MAX]; /* The queries in flight, including those that have ended here. */
    size_t count;
    uint64_t retry_ms; /* The earliest time for a request after one has failed. */
};

/* Returns true if the leader can run the query in place of this node. */
bool query_forwards_accepts(const struct reads_query *query);
/* Sends a query in the state READS_NEW, unless it has to wait. */
void query_forwards_send(struct node *node, struct reads_query *query);
/* Frees the slot of a request that has ended. Returns false if `ticket` is not that of a forwarded query. */
bool query_forwards_release(struct query_forwards *forwards, uint64_t ticket);
/* Stores the leader's response in the query, or prepares a retry. `response` is NULL if there was none. */
void query_forwards_on_response(struct node *node, struct reads_query *query, const struct message_answer *response);

#endif
