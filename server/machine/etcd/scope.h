/* The keys that a request touches, and the scope of a request from a limited token.
 *
 * The API checks a request's keys before the log. It cannot do so for the keys of a lease, which may change until the
 * request is applied. Such a request therefore carries the token's prefixes, in base64, as its first member:
 *
 *     {"within":{"write":["YS8="],"read":["Yi8="]},"revoke":{"ID":"7"}}
 *
 * It is rejected if one of its leases has a key outside them. Below MACHINE_LEVEL_EVENTS, "within" is an unknown call.
 *
 * While etcd's Auth is enabled, every request carries its caller instead, and is checked here as a whole:
 *
 *     {"as":{"user":"Ym9i","revision":"7"},"put":{"key":"YQ=="}}
 *     {"as":{"node":true},"compaction":{"revision":"9"}}
 *
 * Only a node may write "as". `check` rejects a client's command with it, and the API must reject such a query. While Auth
 * is disabled, the caller is ignored. A denial is not stored for retries, so a retry is checked again. */
#ifndef RAFTD_MACHINE_ETCD_SCOPE_H
#define RAFTD_MACHINE_ETCD_SCOPE_H

#include "server/machine/etcd/key_range.h"
#include "server/machine/etcd/request.h"
#include "server/machine/prefixes.h"

struct etcd_error;
struct store;

/* The functions `keys` and `level` of machine.h. A lease is a MACHINE_GROUP. */
bool etcd_keys(const char *text, size_t size, bool is_query, struct machine_keys_output output);
uint32_t etcd_level(const char *command, size_t size);
/* Reports the keys of a lease, as etcd_keys does. */
void etcd_report_lease(int64_t id, bool written, struct machine_keys_output output);

/* Returns the keys that etcd's `key` and `range_end` select. They borrow both. */
struct machine_keys etcd_keys_of_range(struct json_span key, struct json_span range_end, bool written);

/* Returns true if a valid request uses the keys of a lease. */
bool etcd_needs_scope(struct json_span text);
/* Like etcd_needs_scope, for a request that only reads. From MACHINE_LEVEL_LEASES on, every TimeToLive needs a scope. */
bool etcd_read_needs_scope(const void *state, struct json_span text);
/* Appends a valid request, with the prefixes as its scope. */
void etcd_write_with_scope(struct json_span text, const struct prefixes *prefixes, struct json_writer *writer);
/* Appends a request with its caller. The result is invalid if `text` is, or if that has a scope or a caller. */
void etcd_write_with_caller(struct json_span text, const struct etcd_caller *caller, struct json_writer *writer);
/* Writes a request of the node itself. It has a caller only while Auth is enabled. */
void etcd_write_as_node(const void *state, struct etcd_request request, struct json_writer *writer);
/* Returns the bytes of a command that follow its scope or caller. */
struct json_span etcd_skip_scope(struct json_span command);
/* Returns true if the request has no scope, or its leases have no key outside it. Otherwise the reason is in `out_why`; it
 * begins with PREFIXES_DENIED, and names the lease, not the key.
 *
 * A lease from below MACHINE_LEVEL_LEASES may have an ID that follows from its key. If that key is outside the scope, marks
 * a TimeToLive with `is_hidden` instead.
 *
 * While Auth is enabled, returns true if the caller may send the request. Otherwise the reason is etcd's message. */
bool etcd_check_scope(const struct store *store, struct etcd_request *request, struct etcd_why *out_why);
/* Returns the error with that message of etcd_check_scope, or NULL. */
const struct etcd_error *etcd_find_denial(const char *text);

#endif
