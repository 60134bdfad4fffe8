/* GET /v1/doctor: what is wrong with the cluster, as seen from this node, with the evidence and what to do. All members are
 * asked at once, and again after CHECKUP_APART_MS; a dead one costs API_NODE_REQUEST_TIMEOUT_MS more each time. */
#ifndef RAFTD_API_DOCTOR_H
#define RAFTD_API_DOCTOR_H

struct api;
struct checkup;
struct checkup_finding;
struct checkup_findings;
struct json_writer;
struct node_status;
struct request;

void doctor_handle(struct request *request);
/* GET /v1/doctor/steps: the steps of a task, such as adding a node. It sends no request to another node. */
void doctor_handle_steps(struct request *request);

/* All that is wrong, the worst first. */
void checkup_judge(const struct checkup *checkup, struct checkup_findings *out_findings);

/* -- The parts that both routes have -- */

/* Records what this node knows without a request to another. */
void doctor_list_nodes(struct checkup *checkup, const struct api *api, const struct node_status *status);
/* Records the facts that depend on the caller. Call it after doctor_list_nodes. */
void doctor_take_caller(struct checkup *checkup, const struct request *request);
/* Returns true if the client is still an admin, or if the node needs no credentials. */
bool doctor_is_admin(const struct request *request);
/* Writes the member `steps`. */
void doctor_write_steps(const struct checkup_finding *finding, struct json_writer *writer);

#endif
