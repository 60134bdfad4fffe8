/* The one way to run a query on the applied state. The caller has checked that this state is recent enough.
 *
 * A state machine responds within the call, during which the node is busy (applier_begin_call). A service's program runs
 * one query at a time, which may last across turns (service_queries.h). */
#ifndef RAFTD_QUERIES_H
#define RAFTD_QUERIES_H

#include "server/node/node.h"

/* The end of a query. The spans are borrowed for the call. Only a service's program sets more than `response`. */
struct query_end {
    bool must_repeat;                    /* The process or the state was lost. The response is meaningless. */
    struct node_query_response response; /* With a problem, the result is empty or a deliberate refusal. */
    struct json_span reads;              /* The reads that a watched query has reported; empty if it has reported none. */
    uint64_t elapsed_ms;                 /* The whole time, without any in which the node stood still. */
    uint64_t duration_ms;                /* The part of that time that has passed between turns. */
    bool is_timeout;                     /* It has failed at the time limit of a handler. */
};

struct query_request {
    struct buffer *body;
    struct json_span text; /* It lies in the body. An empty query succeeds with an empty result. */
    bool reads_keys;       /* As in struct node_query. */
    bool is_watched;
};

typedef void (*query_on_end)(struct node *node, uint64_t ticket, const struct query_end *end);

/* Returns true if the query must wait. A turn follows once it may run. The node must not be busy. */
bool queries_must_wait(struct node *node, const struct query_request *query);
/* Begins a query that need not wait. `on_end` is called once, with the ticket: during this call, or in a later turn.
 * `query` must not move or change during the call, in which other turns may run. */
void queries_begin(struct node *node, const struct query_request *query, query_on_end on_end, uint64_t ticket);

/* Returns true while a query lasts across turns. */
bool queries_is_pending(const struct node *node);
/* Returns true if the last query that could block others was a watched one. */
bool queries_was_watched(const struct node *node);
/* Returns true if the query cannot begin before the pending one has ended. */
bool queries_is_blocked(const struct node *node, const struct query_request *query);
/* Sets the error of a query that has waited until its timeout. Returns false if the state machine is not the cause. */
bool queries_explain_wait(const struct node *node, const struct query_request *query, struct problem *out_problem);

#endif
