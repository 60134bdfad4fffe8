#include "server/node/service_program.h"

#include "server/base/min_max.h"
#include "server/node/machine_failures.h"
#include "server/node/node_state.h"
#include "server/node/outcomes.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    CHECK_MS = 1000,
    STUCK_MS = RUNNER_DEADLINE_MS + 1500,
    BACKOFF_STARTS = 4 /* The pause after a failed start also lasts this many times as long as that start. */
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

bool service_program_is_stuck(const struct node *node) {
    return node->is_service && node_is_busy(node) && node->now_ms >= node->service_program->call_ms + STUCK_MS;
}

bool service_program_is_down(const struct node *node) {
    return node->is_service && node->machine_failures->lost_ms != 0;
}

void service_program_set_problem(const struct node *node, struct problem *out_problem) {
    problem_set(out_problem, PROBLEM_NOT_READY, false, "node %" PRIu64 " cannot start its service: %s", node->options.id,
                node->machine_failures->error);
}

/* -- Calls -- */

static void report_failure(struct node *node) {
    const struct runner *runner = &node->service_program->runner;
    if (node->machine_failures->count == runner->failures) {
        return;
    }
    char error[sizeof "the program " + PROGRAM_MESSAGE_SIZE];
    snprintf(error, sizeof error, "the program %s", runner->failure.text);
    machine_failures_record_error(node, error);
    node->machine_failures->count = runner->failures;
    diagnostics_write(node->io.diagnostics, node_log_level(node, DIAGNOSTICS_ERROR, "machine", error), "machine",
                      "the service failed, so this node starts it again: %s", error);
    node->work = true;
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

static void start_process(struct node *node) {
    struct service_program *program = node->service_program;
    struct machine_failures *failures = node->machine_failures;
    service_program_begin_call(node);
    const bool is_running = runner_start(&program->runner);
    service_program_end_call(node);
    if (!is_running) {
        failures->lost_ms = failures->lost_ms != 0 ? failures->lost_ms : node->now_ms;
        program->check_ms = node->now_ms + MAX(CHECK_MS, BACKOFF_STARTS * program->runner.start_ms);
    } else if (failures->lost_ms != 0) {
        failures->lost_ms = 0;
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "machine", "the service runs again");
    }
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
    if (program->runner.process == NULL && (is_due || !service_program_is_down(node))) {
        start_process(node);
    }
}

/* -- Requests -- */

bool service_program_delays(const struct node *node, struct json_span request) {
    const struct quarantine *quarantine = &node->service_program->runner.quarantine;
    return request.size > 0 && quarantine_delays(quarantine, request, node->now_ms) &&
           !node_is_due(node, quarantine->delay_until_ms);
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
    bool has_run = false;
    if (!service_program_is_down(node)) {
        service_program_begin_call(node);
        has_run = runner_query(&node->service_program->runner, query, &client);
        service_program_end_call(node);
    }
    if (!has_run) {
        service_program_set_problem(node, &outcome.problem);
    }
    *out_problem = outcome.problem;
    return outcome.problem.code == PROBLEM_NONE;
}
