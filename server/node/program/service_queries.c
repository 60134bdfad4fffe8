#include "server/node/program/service_queries.h"

#include "server/base/invariant.h"
#include "server/base/min_max.h"
#include "server/base/work.h"
#include "server/node/node_state.h"
#include "server/node/outcomes.h"
#include "server/node/program/service_program.h"

#include <assert.h>

enum {
    WAIT_MS = 1, /* The longest wait for one response. */
    BUDGET_US_MIN = 2000,
    SMALL_VIEW_BYTES = 1024 * 1024 /* A view may always keep this much. */
};

/* -- The view -- */

static void freeze_view(struct node *node) {
    struct service_queries *queries = node->service_queries;
    queries->state = node->applier.state;
    queries->view = service_state_freeze_keys(queries->state);
    queries->hold = node_hold_state(node);
    queries->draft = draft_of(queries->state);
    queries->draft.applied = &queries->view->tree;
    queries->applied = node->applier.applied;
    queries->replaced = node->applier.replaced;
    queries->replaced_bytes = node->replaced_bytes;
}

bool service_queries_block_applier(const struct node *node) {
    const struct service_queries *queries = node->service_queries;
    return service_queries_is_running(queries) && node->replaced_bytes - queries->replaced_bytes > SMALL_VIEW_BYTES &&
           node->io.is_memory_short != NULL && node->io.is_memory_short();
}

void service_queries_clear(struct service_queries *queries) {
    if (service_queries_is_running(queries)) {
        service_state_release_keys(queries->state, queries->view);
        node_release_state(queries->hold);
        buffer_release(queries->query.body);
        json_writer_discard(&queries->result);
        json_writer_discard(&queries->reads);
        queries->runner = NULL;
    }
}

/* -- A query -- */

bool service_queries_delay(struct node *node, struct json_span text) {
    return service_queries_is_running(node->service_queries) ||
           (!service_program_is_down(node) && service_program_find_runner(node, text) == NULL);
}

static void on_outcome(void *context, struct effects *effects) {
    struct service_queries *queries = context;
    const struct json_span result = outcomes_read_effects(effects, &queries->problem);
    json_write_bytes(&queries->result, result.data, result.size);
    queries->has_outcome = true;
}

static void end_query(struct node *node) {
    struct service_queries *queries = node->service_queries;
    const uint64_t elapsed_ms = queries->runner->query.elapsed_ms;
    const struct query_end end = {/* A replaced state may have differed from the majority's. */
                                  .must_repeat = !queries->has_outcome || queries->replaced != node->applier.replaced ||
                                                 !fitness_is_usable(&node->fitness),
                                  .response = {.problem = queries->problem,
                                               .index = queries->applied.index,
                                               .term = queries->applied.term,
                                               .result = {queries->result.data, queries->result.size}},
                                  .reads = {queries->reads.data, queries->reads.size},
                                  .elapsed_ms = elapsed_ms,
                                  .duration_ms = MIN(node->now_ms - queries->begun_ms, elapsed_ms),
                                  .is_timeout = queries->problem.code != PROBLEM_NONE && elapsed_ms >= RUNNER_HANDLER_MS};
    service_program_report_failure(node, queries->runner);
    work_count(1, queries->query.text.size + queries->result.size);
    node->work |= end.must_repeat;
    queries->on_end(node, queries->ticket, &end);
    service_queries_clear(queries);
}

/* Handles the program's responses for as long as they come quickly, and ends the query if it is done. */
static void run_query(struct node *node, uint32_t wait_ms) {
    struct service_queries *queries = node->service_queries;
    struct runner *runner = queries->runner;
    queries->stepped_us = node_metrics_now_us(node);
    for (bool goes_on = true; goes_on && runner->is_querying; wait_ms = WAIT_MS) {
        const uint64_t begun_us = queries->stepped_us;
        goes_on = runner_continue_query(runner, queries->budget_us > 0 ? wait_ms : 0);
        queries->stepped_us = node_metrics_now_us(node);
        queries->budget_us -= MIN(queries->budget_us, queries->stepped_us - begun_us);
        goes_on &= queries->budget_us > 0;
    }
    if (runner->is_querying) {
        node_wake(node, node->now_ms + RUNNER_STEP_MS);
    } else if (!node_is_busy(node)) {
        end_query(node);
    }
}

void service_queries_begin(struct node *node, const struct query_request *query, query_on_end on_end, uint64_t ticket) {
    struct service_queries *queries = node->service_queries;
    if (service_program_is_down(node)) {
        struct query_end end = {.response = {.index = node->applier.applied.index, .term = node->applier.applied.term}};
        service_program_set_problem(node, &end.response.problem);
        on_end(node, ticket, &end);
        return;
    }
    assert(!service_queries_is_running(queries));
    queries->runner = service_program_find_runner(node, query->text);
    queries->query = *query;
    queries->on_end = on_end;
    queries->ticket = ticket;
    buffer_retain(query->body);
    queries->client = (struct runner_client){.draft = &queries->draft,
                                             .on_outcome = on_outcome,
                                             .context = queries,
                                             .reads = query->is_watched ? &queries->reads : NULL};
    queries->begun_ms = node->now_ms;
    queries->has_outcome = false;
    queries->problem = (struct problem){.code = PROBLEM_NONE};
    freeze_view(node);
    service_program_sync(node);
    runner_begin_query(queries->runner, &queries->query.text, &queries->client);
    run_query(node, WAIT_MS);
}

void service_queries_turn(struct node *node) {
    struct service_queries *queries = node->service_queries;
    queries->budget_us = MIN(MAX(node_metrics_now_us(node) - queries->stepped_us, BUDGET_US_MIN), APPLIER_TURN_US);
    if (service_queries_is_running(queries)) {
        run_query(node, 0);
    }
}

struct pollfd node_get_query_event(const struct node *node) {
    const struct runner *runner = node->service_queries->runner;
    return runner != NULL && runner->is_querying ? runner->driver->get_event(runner->process) : (struct pollfd){.fd = -1};
}

/* -- Invariants -- */

void service_queries_check_invariants(const struct service_queries *queries) {
    INVARIANT("only a running query of a service holds buffers",
              service_queries_is_running(queries) || (queries->result.data == NULL && queries->reads.data == NULL));
}
