#include "server/node/service_program.h"

#include "server/base/min_max.h"
#include "server/node/machine_failures.h"
#include "server/node/node_state.h"
#include "server/node/outcomes.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    CHECK_MS = 1000,
    START_CHECK_MS = 5,
    SLOW_START_MS = 5000 /* After this long, a process that is still starting counts as down. */
};

/* The standby thread may change `node->now_ms` during a call. */
static uint64_t read_clock_ms(void *context) {
    const struct node *node = context;
    const struct service_program *program = node->service_program;
    return program->call_ms + (node_metrics_now_us(node) / 1000) - (program->call_us / 1000);
}

void service_program_init(struct node *node) {
    node->service_program->runner = (struct runner){
        .driver = machine_traits_of(node->options.machine)->driver, .read_clock_ms = read_clock_ms, .clock_context = node};
}

bool service_program_is_down(const struct node *node) {
    return node->fitness.service.is_down;
}

bool service_program_is_absent(const struct node *node) {
    return node->is_service && !node_is_busy(node) && node->service_program->runner.process == NULL;
}

bool service_program_stops_time(const struct node *node) {
    const struct runner *runner = &node->service_program->runner;
    return service_program_is_down(node) || (service_program_is_absent(node) && runner->starting != NULL &&
                                             node->now_ms >= runner->begun_ms + SLOW_START_MS);
}

void service_program_set_problem(const struct node *node, struct problem *out_problem) {
    if (service_program_is_down(node)) {
        fitness_describe_reason(&node->fitness, FITNESS_SERVICE_DOWN, node->options.id, out_problem);
    } else {
        problem_set(out_problem, PROBLEM_TIMEOUT, false, "node %" PRIu64 " is restarting its service: %s", node->options.id,
                    node->machine_failures->error);
    }
}

/* -- Calls -- */

static void record_error(struct node *node, const char *text) {
    char error[sizeof "the program " + PROGRAM_MESSAGE_SIZE];
    snprintf(error, sizeof error, "the program %s", text);
    machine_failures_record_error(node, error);
    node->machine_failures->count = node->service_program->runner.failures;
    node->work = true;
}

static void report_failure(struct node *node) {
    const struct runner *runner = &node->service_program->runner;
    const struct machine_failures *failures = node->machine_failures;
    if (failures->count != runner->failures) {
        record_error(node, runner->failure.text);
        diagnostics_write(node->io.diagnostics, node_log_level(node, DIAGNOSTICS_ERROR, "machine", failures->error),
                          "machine", "the service failed, so this node starts it again: %s", failures->error);
    }
}

void service_program_begin_call(struct node *node) {
    struct service_program *program = node->service_program;
    if (program->replaced != node->applier.replaced) {
        program->replaced = node->applier.replaced;
        runner_invalidate_caches(&program->runner);
    }
    program->call_ms = node->now_ms;
    program->call_us = node_metrics_now_us(node);
    applier_begin_wait(node);
}

void service_program_end_call(struct node *node) {
    applier_end_call(node);
    report_failure(node);
}

/* -- Starts -- */

/* Returns true if the start takes too long. If requests must run again, the node also waits for the program's usual start:
 * otherwise they would go to the next leader, and might end the programs of all nodes in turn. */
static bool is_start_overdue(const struct node *node) {
    const struct runner *runner = &node->service_program->runner;
    const uint64_t usual_ms = MAX(runner->driver->first_start_ms, runner->start_ms);
    const uint64_t extra_ms = suspects_exist(&runner->suspects, node->now_ms) ? 2 * usual_ms : 0;
    return node->now_ms >= runner->begun_ms + SLOW_START_MS + extra_ms;
}

static void record_down(struct node *node) {
    fitness_record_service_down(&node->fitness, machine_failures_find_deadline_ms(node), node->machine_failures->error);
}

static void await_start(struct node *node) {
    node_wake(node, node->now_ms + START_CHECK_MS);
    if (!service_program_is_down(node) && is_start_overdue(node)) {
        record_down(node);
        record_error(node, "has not finished its start; an import may be slow, or hang");
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_WARNING, "machine", "the service is down: %s",
                          node->machine_failures->error);
    }
}

static void start_process(struct node *node) {
    struct service_program *program = node->service_program;
    service_program_begin_call(node);
    const bool is_ready = runner_start(&program->runner);
    service_program_end_call(node);
    if (program->runner.starting != NULL) {
        await_start(node);
        return;
    }
    if (!is_ready) {
        record_down(node);
    } else if (service_program_is_down(node)) {
        node->fitness.service.is_down = false;
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "machine", "the service runs again");
    }
    program->check_ms = node->now_ms + CHECK_MS;
    node->work = true;
}

void service_program_turn(struct node *node) {
    struct service_program *program = node->service_program;
    const bool is_due = !node->shutting_down && node_is_due(node, program->check_ms);
    if (is_due) {
        program->check_ms = node->now_ms + CHECK_MS;
        node_wake(node, program->check_ms);
        runner_poll(&program->runner);
        report_failure(node);
    }
    const bool may_start = is_due || program->runner.starting != NULL || !service_program_is_down(node);
    if (program->runner.process == NULL && may_start) {
        start_process(node);
    }
}

/* -- Requests -- */

bool service_program_delays(const struct node *node, struct json_span request) {
    const struct quarantine *quarantine = &node->service_program->runner.quarantine;
    if (request.size == 0 || service_program_is_down(node)) {
        return false;
    }
    return service_program_is_absent(node) ||
           (quarantine_delays(quarantine, request, node->now_ms) && !node_is_due(node, quarantine->delay_until_ms));
}

struct query_outcome {
    struct json_writer *result;
    struct problem problem;
};

static void on_query_outcome(void *context, struct effects *effects) {
    struct query_outcome *query = context;
    const struct json_span result = outcomes_read_effects(effects, &query->problem);
    json_write_bytes(query->result, result.data, result.size);
}

bool service_program_query(struct node *node, struct json_span query, struct json_writer *out_result,
                           struct problem *out_problem) {
    const struct draft applied = draft_of(node->applier.state);
    struct query_outcome outcome = {.result = out_result};
    const struct runner_client client = {&applied, on_query_outcome, &outcome};
    if (service_program_is_down(node)) {
        service_program_set_problem(node, out_problem);
        return false;
    }
    service_program_begin_call(node);
    const bool has_outcome = runner_query(&node->service_program->runner, query, &client);
    service_program_end_call(node);
    node->work |= !has_outcome;
    *out_problem = outcome.problem;
    return has_outcome && outcome.problem.code == PROBLEM_NONE;
}
