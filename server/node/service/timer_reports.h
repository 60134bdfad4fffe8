/* Reports the failures, refusals and lateness of timers, which no client sees, in the log and the status. */
#ifndef RAFTD_TIMER_REPORTS_H
#define RAFTD_TIMER_REPORTS_H

#include "server/machine/service/effects.h"
#include "server/node/node.h"

/* Zero-initialise before use. */
struct timer_reports {
    struct json_writer failed_key; /* The last timer that has failed. */
    uint64_t failed_modified;      /* The last change of its key; 0 if no timer has failed. */
    char error[NODE_FAILURE_SIZE];

    uint64_t oldest_failed_ms; /* The earliest time of a failed timer at the last scan, or UINT64_MAX. */
    uint64_t next_scan_ms;

    uint64_t logged_second; /* The node's time at the last report, in seconds. */
    unsigned logged_lines;  /* The number of lines in that second. */
};

void timer_reports_clear(struct timer_reports *reports);
/* Reports a timer's failure, or its refusal if the problem is deliberate. A failed retry is logged only if its cause is
 * new. */
void timer_reports_add(struct timer_reports *reports, const struct node *node, const struct pair *timer,
                       const struct problem *problem, bool is_retry);
/* Sets `timer_error` and `timer_lateness_ms`. Only the leader of a service has either. */
void timer_reports_describe(struct timer_reports *reports, const struct node *node, struct node_machine_status *out_status);

#endif
