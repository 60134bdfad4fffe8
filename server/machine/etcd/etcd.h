/* The API's view of the state machine `etcd`: its revision, and the cluster that it belongs to. */
#ifndef RAFTD_MACHINE_ETCD_H
#define RAFTD_MACHINE_ETCD_H

#include "server/json/json.h"

#include <stdbool.h>

struct etcd_request;

uint64_t etcd_revision(const void *state);
/* Returns the revision that clients of `cluster` see. If the state belongs to another cluster, this is the revision that it
 * will have after the adoption. */
uint64_t etcd_revision_in(const void *state, const char *cluster);
/* Returns true if the request can run as a query: a read-only call, a transaction without a write in any branch, or
 * TimeToLive on a state that was never written or adopted, in which the API has not granted any lease. */
bool etcd_is_query(const void *state, const struct etcd_request *request);

#endif
