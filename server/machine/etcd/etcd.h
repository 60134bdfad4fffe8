/* The API's view of the state machine `etcd`: its revision, and the cluster that it belongs to. */
#ifndef RAFTD_MACHINE_ETCD_H
#define RAFTD_MACHINE_ETCD_H

#include "server/json/json.h"

#include <stdbool.h>

struct etcd_request;

uint64_t etcd_revision(const void *state);
/* Returns true if `cluster` has adopted the state. */
bool etcd_belongs_to(const void *state, const char *cluster);
/* Returns true if no key was ever written and no cluster has adopted the state. */
bool etcd_is_new(const void *state);
/* Returns the revision that clients of `cluster` see. If the state belongs to another cluster, this is the revision that it
 * will have after the adoption. */
uint64_t etcd_revision_in(const void *state, const char *cluster);
/* Returns true if the request can run as a query: a read-only call, a transaction without a write in any branch, or
 * TimeToLive on a new state (etcd_is_new), in which the API has not granted any lease. */
bool etcd_is_query(const void *state, const struct etcd_request *request);
/* Writes the command with which `cluster` adopts the state. The command is idempotent. */
void etcd_write_adoption(const char *cluster, struct json_writer *writer);

#endif
