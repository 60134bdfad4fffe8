/* The record of a library's or program's failures, and their effect on clients. versions/rebuild.h recovers from them.
 *
 * A query that crashes a program costs a rebuild, during which the node applies nothing. So that repeating it cannot stop
 * the writes, such a query is quarantined: it waits for several times the duration of that rebuild. If different queries
 * fail in close succession, a leader delays all queries for a part of that time. */
#ifndef RAFTD_MACHINE_FAILURES_H
#define RAFTD_MACHINE_FAILURES_H

#include "server/node/node.h"

enum { MACHINE_FAILURES_QUERIES = 16 };

struct machine_failures {
    uint64_t count;
    char error[NODE_FAILURE_SIZE]; /* The last failure. */

    struct sessions_hash queries[MACHINE_FAILURES_QUERIES]; /* A ring of the queries that have failed last. */
    size_t next_query;
    uint64_t query_ms;          /* The start of the query that has caused the current rebuild; 0 if none has. */
    uint64_t quarantine_ms;     /* The end of the quarantine. */
    bool quarantines_all;       /* The last query that has failed was a new one, and ran during a quarantine. */
    uint64_t quarantine_all_ms; /* The end of the quarantine for queries that have not failed. */
};

/* Counts a failure, and keeps its text for the status. */
void machine_failures_record_error(struct node *node, const char *error);
/* Returns the time from which another node should lead and serve, unless this one recovers from the failure that begins
 * now. */
uint64_t machine_failures_find_deadline_ms(const struct node *node);
/* Sets the error of a request that has just lost the state. Clients do not retry it. */
void machine_failures_set_request_problem(const struct node *node, struct problem *out_problem);

/* Records that the query, which began at `begun_ms`, has lost the state. */
void machine_failures_record_query(struct node *node, struct json_span query, uint64_t begun_ms);
/* Records that the node has a state again, which begins the quarantine. */
void machine_failures_record_recovery(struct node *node);
/* Returns true if the query must wait for a rebuild, or for the end of the quarantine. */
bool machine_failures_delays_query(const struct node *node, struct json_span query);
/* Returns true if the query may run now. It checks that the program lives, lest the query be blamed for an earlier end. */
bool machine_failures_admits_query(struct node *node, struct json_span query);
/* Sets the error of a query that was delayed until its timeout. */
void machine_failures_set_delay_problem(const struct node *node, struct json_span query, struct problem *out_problem);

#endif
