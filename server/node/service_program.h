/* Keeps the program of a service running, and passes queries to it.
 *
 * While a new process starts, only the requests for it wait. If the start fails or takes long, as after a faulty edit, the
 * service is down: the node still applies entries and takes snapshots, but is not ready, leaves leadership to others
 * (fitness.h), and keeps trying. */
#ifndef RAFTD_SERVICE_PROGRAM_H
#define RAFTD_SERVICE_PROGRAM_H

#include "server/machine/service/runner.h"
#include "server/node/node.h"

struct service_program {
    struct runner runner; /* While the node is busy, only the call may use it. */
    uint64_t check_ms;    /* The time of the next poll, or of the next start after a failed one. */
    uint64_t replaced;    /* `replaced` of the applier at the last call. */
    uint64_t call_ms;     /* The node's time at the start of the last call. */
    uint64_t call_us;     /* The measuring clock at that moment. */
};

void service_program_init(struct node *node);
/* Replaces a process that has failed. The node must not be busy. */
void service_program_turn(struct node *node);

/* These enclose all uses of the runner that wait for the program, like applier_begin_call and applier_end_call. */
void service_program_begin_call(struct node *node);
void service_program_end_call(struct node *node);

/* Returns true, and schedules a turn, if the command or query must wait. */
bool service_program_delays(const struct node *node, struct json_span request);
/* Runs a query that need not wait, and writes its result. If it fails, returns false with a problem, and writes only a
 * deliberate refusal. If it must run again, returns false with PROBLEM_NONE. */
bool service_program_query(struct node *node, struct json_span query, struct json_writer *out_result,
                           struct problem *out_problem);

/* Returns true if the node runs a service, and has no process that is ready. */
bool service_program_is_absent(const struct node *node);
/* Returns true if the node runs a service whose program it cannot start. */
bool service_program_is_down(const struct node *node);
/* Returns true if cluster time must pause, because the service is down, or starts so slowly that renewals time out in
 * the queue. */
bool service_program_stops_time(const struct node *node);
/* Sets the error of a request that has found the service down, or has waited in vain for a new process. */
void service_program_set_problem(const struct node *node, struct problem *out_problem);

#endif
