/* Runs the queries of a service, one at a time, on a frozen view of the keys. They do not block the event loop.
 *
 * Most queries take less than a turn. So the node waits a moment for the response to each message that it sends, but for no
 * longer in a turn than it has spent on other work. A slower response wakes it (node_get_query_event). The standby serves
 * a query's reads, too, but only an idle node begins a query or delivers its result. */
#ifndef RAFTD_SERVICE_QUERIES_H
#define RAFTD_SERVICE_QUERIES_H

#include "server/machine/service/runner.h"
#include "server/node/program/queries.h"

struct service_queries {
    struct runner *runner; /* The runner of the current query; NULL if there is no query. */
    struct query_request query;
    query_on_end on_end;
    uint64_t ticket;
    struct runner_client client;
    uint64_t begun_ms;

    struct draft draft;           /* It reads `view`. */
    struct hashmap_view *view;    /* Owned. */
    struct service_state *state;  /* The state of the view. */
    struct node_state_hold *hold; /* Owned. */
    struct raft_entry_id applied; /* The view's last entry. */
    uint64_t replaced;            /* `replaced` of the applier at that time. */
    uint64_t replaced_bytes;      /* The node's `replaced_bytes` at that time. */

    bool has_outcome;
    struct problem problem;
    struct json_writer result;
    struct json_writer reads;

    uint64_t budget_us;  /* The time for which this turn may still wait for the program. */
    uint64_t stepped_us; /* The end of the last wait, on the measuring clock. */
};

/* Drops the current query, without its `on_end`. */
void service_queries_clear(struct service_queries *queries);

static inline bool service_queries_is_running(const struct service_queries *queries) {
    return queries->runner != NULL;
}

/* These implement queries_must_wait and queries_begin for the program. */
bool service_queries_delay(struct node *node, struct json_span text);
void service_queries_begin(struct node *node, const struct query_request *query, query_on_end on_end, uint64_t ticket);
/* Continues the current query. Call it before preparer_turn, so that commands go before the next query. */
void service_queries_turn(struct node *node);
/* Returns true if entries must wait, because the view keeps what they replace, and memory is short. */
bool service_queries_block_applier(const struct node *node);

void service_queries_check_invariants(const struct service_queries *queries);

#endif
