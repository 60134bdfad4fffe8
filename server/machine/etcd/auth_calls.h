/* The calls of etcd's Auth service, with etcd's order of checks and its errors. Each function writes the response, or
 * returns an error and changes nothing. The caller has checked the permission (scope.h). No response contains a hash. */
#ifndef RAFTD_MACHINE_ETCD_AUTH_CALLS_H
#define RAFTD_MACHINE_ETCD_AUTH_CALLS_H

#include "server/machine/etcd/reply.h"
#include "server/machine/etcd/store.h"

extern const struct etcd_error etcd_error_user_empty;
extern const struct etcd_error etcd_error_user_not_found;

const struct etcd_error *auth_calls_run(struct store *store, const struct etcd_request *request,
                                        struct json_writer *writer);
const struct etcd_error *auth_calls_query(const struct store *store, const struct etcd_request *request,
                                          struct json_writer *writer);
/* Returns the growth of the state by a command. It is 0 for those that can withdraw access, so a full quota admits them. */
uint64_t auth_calls_growth(const struct users *users, const struct etcd_request *request);

#endif
