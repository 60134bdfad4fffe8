/* POST /v1/query and GET /v1/query?q=: reads that do not write to the log.
 *
 * Every result has an ETag, a hash of its bytes. GET responds with 304 if the client already has the result. With wait=, it
 * responds when the result changes. */
#ifndef RAFTD_API_QUERY_H
#define RAFTD_API_QUERY_H

#include "api/http/request.h"

void query_handle_post(struct request *request);
void query_handle_get(struct request *request);

/* Returns true if the client's permission cannot be checked during a long call. The route's handler then runs again. */
bool query_defer(struct request *request);

/* Parses the query in the parameter q. The caller owns one reference to `out_body`. If q is missing or invalid, responds
 * with an error and returns false. */
bool query_read(struct request *request, struct buffer **out_body, struct json_span *out_query);

enum { QUERY_ETAG_SIZE = sizeof "W/\"0123456789abcdef0123456789abcdef\"" };

/* The facts about a result that a conditional request needs. */
struct query_version {
    char etag[QUERY_ETAG_SIZE];
    bool missing; /* The response is an error, such as 404. A 304 never replaces it. */
};

/* The form in which a route returns the result of its query. */
struct query_format {
    struct query_version (*describe)(const struct request *request, const struct node_query_result *result);
    /* If the version is `missing`, `result` may have no bytes. */
    void (*respond)(struct request *request, const struct node_query_result *result);
    bool uses_hash; /* The functions read the hash of the result. Otherwise it may be zero. */
    /* The functions read node_machine_state, and the result has no bytes. There is no body, and the query is the one key
     * that they read. Not for a request that waits. */
    bool reads_state;
    bool is_prefix; /* With `reads_state`: the functions read all keys that begin with the query. */
};

/* Returns true if a GET request waits for its result to change. */
bool query_waits(const struct request *request);

/* Runs the query of a GET request, with its parameters and If-None-Match, and responds to every failure. `query` lies in
 * `body`, of which the caller's reference is released. `format` must outlive the request. */
void query_run(struct request *request, struct buffer *body, struct json_span query, const struct query_format *format);

/* Writes {"index","term","result"}. With `one_line`, line ends in the result become spaces. */
void query_write_result(struct json_writer *writer, const struct node_query_result *result, bool one_line);

/* Writes a weak ETag that is a hash of the bytes. */
void query_write_etag(struct json_span bytes, char out_etag[QUERY_ETAG_SIZE]);

const char *query_consistency_name(enum node_consistency consistency);

#endif
