/* POST /v1/query and GET /v1/query?q=: reads that do not write to the log.
 *
 * Every result has an ETag, a hash of its bytes. GET responds with 304 if the client already has the result. With wait=, it
 * responds when the result changes. */
#ifndef RAFTD_API_QUERY_H
#define RAFTD_API_QUERY_H

#include "api/http/request.h"

void query_handle_post(struct request *request);
void query_handle_get(struct request *request);

/* Parses the query in the parameter q. The caller owns one reference to `out_body`. If q is missing or invalid, responds
 * with an error and returns false. */
bool query_read(struct request *request, struct buffer **out_body, struct json_span *out_query);

const char *query_consistency_name(enum node_consistency consistency);

#endif
