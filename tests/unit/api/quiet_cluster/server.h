/* The real API on one real node of a cluster in memory, with one HTTP client. The API has the cluster's clock. It runs only
 * when the event loop would run it: after a turn of its node, if a descriptor is ready, or if its timeout is over. So a
 * missing wake-up leaves the client without a response. */
#ifndef RAFTD_TESTS_QUIET_CLUSTER_SERVER_H
#define RAFTD_TESTS_QUIET_CLUSTER_SERVER_H

#include "tests/unit/server/cluster.h"

struct server;

/* Starts the API on member `at`, and connects the client. A cluster has at most one server at a time. */
struct server *server_start(struct cluster *cluster, size_t at);
/* Disconnects the client, and frees the server. */
void server_stop(struct server *server);

/* Runs the cluster and the API until both are idle. No time passes. */
void server_settle(struct server *server);
/* Advances the clock by `ms`, and settles after each millisecond. */
void server_run(struct server *server, uint64_t ms);

/* Sends the client's request, and settles. It is a POST, or a GET if `body` is NULL. Each line of `headers` ends with CRLF.
 */
void server_send_request(struct server *server, const char *target, const char *headers, const char *body);
/* Returns all that the client has received so far, as a borrowed string. Runs neither the API nor a node. */
const char *server_read_response(struct server *server);

#endif
