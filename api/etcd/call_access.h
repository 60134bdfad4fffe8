/* Permissions by prefix and the audit of writes, for a call on either transport. */
#ifndef RAFTD_API_ETCD_CALL_ACCESS_H
#define RAFTD_API_ETCD_CALL_ACCESS_H

#include "api/etcd/internal.h"
#include "api/permission/write_audit.h"

/* Returns true if the client may access this range of keys by the present token file. */
bool gateway_allows_range(const struct gateway_call *call, struct json_span key, struct json_span range_end, bool written,
                          struct problem *out_problem);
/* Like gateway_allows_range, but fails the call if the client may not. */
bool gateway_check_range(struct gateway_call *call, struct json_span key, struct json_span range_end, bool written);
/* Audits the denial of one message of a stream that continues. */
void gateway_rpc_audit_denial(const struct grpc_call *rpc, const struct problem *problem);

/* Returns the client of the call, for write_audit_propose. */
struct write_source gateway_write_source(const struct gateway_call *call);
struct write_source gateway_rpc_write_source(const struct grpc_call *rpc);

/* Ends the streams that have a watch outside their token's present prefixes. In streams/watch.c. */
void gateway_watches_recheck(struct gateway *gateway);

#endif
