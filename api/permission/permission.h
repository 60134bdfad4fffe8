/* Permissions by prefix (docs/access.md). A principal with `prefixes` is limited: it may use only the routes and calls that
 * have `allows_limited`, and their handlers check each command, query or range of keys here. permission_check_keys decides
 * in every case, except for a list of operations (operation_check.h). All functions allow everything if the principal is
 * not limited. */
#ifndef RAFTD_API_PERMISSION_H
#define RAFTD_API_PERMISSION_H

#include "api/http/request.h"

/* Returns true if the principal may access these keys. Otherwise sets `out_problem` to `forbidden`, and names the keys. */
bool permission_check_keys(const struct api *api, const struct access_principal *principal, const struct machine_keys *keys,
                           struct problem *out_problem);

/* Returns true if permission_check_request must wait, because it would call a busy state machine. */
bool permission_awaits_machine(const struct api *api, const struct access_principal *principal);
/* Checks the keys that the state machine reports for a command or query, and the role write for a command. Before the
 * request goes to the node, the caller must also pass it to permission_confine. The problem is `forbidden`, or
 * `invalid_command` for a malformed query. */
bool permission_check_request(const struct api *api, const struct access_principal *principal, struct json_span request,
                              bool is_query, struct problem *out_problem);

/* Adds one of etcd's users to each request, for the state machine to check, and rejects a query that names one itself.
 * Adds a token's prefixes to those of the requests that use a lease of `etcd`. Only the state knows the keys of a
 * lease, so the state machine checks them when it runs the request. If any request changes, replaces the caller's
 * reference in `io_body`, and all spans. Returns false if the requests would become too large. */
bool permission_confine(const struct api *api, const struct access_principal *principal, struct buffer **io_body,
                        struct json_span *io_requests, size_t count, bool are_queries, struct problem *out_problem);

/* Redacts the statuses that `writer` has from the offset `begin` on:
 * - "state_hash" becomes null. It covers all commands, so a client that knows the others could guess a short value.
 * - "machine_error" is removed. It may quote any command or value. */
void permission_remove_secrets(struct json_writer *writer, size_t begin);
/* Does that if the principal is limited. */
void permission_redact_status(const struct access_principal *principal, struct json_writer *writer, size_t begin);

/* -- Requests that stay open. They are checked again whenever permissions change, and end through their `revoke`. -- */

/* Like permission_check_keys, for a stream of these keys. Copies them. */
bool permission_hold_keys(struct request *request, const struct machine_keys *keys, struct problem *out_problem);
/* Like permission_check_request, for a query that is watched. Copies it. */
bool permission_hold_query(struct request *request, struct json_span query, struct problem *out_problem);

#endif
