/* GET /v1/status: this node. */
#ifndef RAFTD_API_STATUS_H
#define RAFTD_API_STATUS_H

#include "api/http/internal.h"

struct request;

void status_handle(struct request *request);

/* The status object alone, as /v1/cluster shows this node. `status` is node_status of now. */
void status_write(const struct api *api, const struct node_status *status, struct json_writer *writer);

const char *status_peer_state_name(enum raft_progress_state state);

/* Whether a status that came from the address of node `id` is that node's: not another one's, and none of another cluster.
 * Id 0 and cluster "" are not known, and fit. */
bool status_is_of(struct json_span status, raft_node_id id, const char *cluster_id);

#endif
