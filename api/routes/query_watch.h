/* GET /v1/query/watch?q=: streams the result of a query, and each newer result, as Server-Sent Events.
 *
 * An event id is INDEX-HASH-CLUSTER: the index at which the result was read, its hash, and the first digits of the cluster
 * id. With that id a client can reconnect to any node. It then gets neither an older state nor the result that it already
 * has. */
#ifndef RAFTD_API_QUERY_WATCH_H
#define RAFTD_API_QUERY_WATCH_H

struct request;

enum { QUERY_WATCH_OPEN_MS = 1000 /* The stream opens after this time even if there is no result yet. */ };

void query_watch_handle(struct request *request);

#endif
