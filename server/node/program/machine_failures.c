#include "server/node/program/machine_failures.h"

#include "server/base/text.h"
#include "server/node/node_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A quarantine lasts this many rebuilds, and up to QUARANTINE_SHIFTS - 1 more by the node's ID. So nodes that have failed
 * together do not fail together again. */
enum { QUARANTINE_REBUILDS = 8, QUARANTINE_SHIFTS = 4 };
enum { QUARANTINE_ALL_REBUILDS = 3 /* A leader applies commands for at least three quarters of the time. */ };

void machine_failures_record_error(struct node *node, const char *error) {
    struct machine_failures *failures = node->machine_failures;
    size_t size = text_without_partial_character(error, strnlen(error, sizeof failures->error - 1));
    snprintf(failures->error, sizeof failures->error, "%.*s", (int)size, error);
    failures->count++;
}

uint64_t machine_failures_find_deadline_ms(const struct node *node) {
    return node->now_ms + node->options.election_timeout_ms;
}

void machine_failures_set_request_problem(const struct node *node, struct problem *out_problem) {
    problem_set(out_problem, PROBLEM_INVALID_COMMAND, false, "the state machine of node %" PRIu64 " failed: %s",
                node->options.id, node->applier.failure(node->applier.state));
}

static bool has_failed(const struct machine_failures *failures, struct json_span query) {
    const struct sessions_hash hash = sessions_hash_of(query);
    for (size_t i = 0; i < MACHINE_FAILURES_QUERIES; i++) {
        if (sessions_hash_equal(failures->queries[i], hash)) {
            return true;
        }
    }
    return false;
}

void machine_failures_record_query(struct node *node, struct json_span query, uint64_t begun_ms) {
    struct machine_failures *failures = node->machine_failures;
    const bool is_new = !has_failed(failures, query);
    if (is_new) {
        failures->queries[failures->next_query++ % MACHINE_FAILURES_QUERIES] = sessions_hash_of(query);
    }
    failures->quarantines_all = is_new && begun_ms < failures->quarantine_ms;
    failures->query_ms = begun_ms;
    node->work = true;
}

void machine_failures_record_recovery(struct node *node) {
    struct machine_failures *failures = node->machine_failures;
    if (failures->query_ms != 0) {
        const uint64_t rebuild_ms = node->now_ms - failures->query_ms + 1;
        const uint64_t duration_ms = rebuild_ms * (QUARANTINE_REBUILDS + (node->options.id % QUARANTINE_SHIFTS));
        failures->quarantine_ms = node->now_ms + duration_ms;
        failures->quarantine_all_ms = failures->quarantines_all ? node->now_ms + (QUARANTINE_ALL_REBUILDS * rebuild_ms) : 0;
    }
    failures->query_ms = 0;
}

bool machine_failures_delays_query(const struct node *node, struct json_span query) {
    const struct machine_failures *failures = node->machine_failures;
    if (query.size == 0) {
        return false;
    }
    if (node->applier.is_lost) {
        return true;
    }
    return !node_is_due(node, failures->quarantine_ms) &&
           ((node_is_leader(node) && !node_is_due(node, failures->quarantine_all_ms)) || has_failed(failures, query));
}

bool machine_failures_admits_query(struct node *node, struct json_span query) {
    return query.size == 0 || (!machine_failures_delays_query(node, query) && applier_poll(node));
}

void machine_failures_set_delay_problem(const struct node *node, struct json_span query, struct problem *out_problem) {
    if (has_failed(node->machine_failures, query)) {
        problem_set(out_problem, PROBLEM_INVALID_COMMAND, false,
                    "this query has recently crashed the state machine of node %" PRIu64 ", and was not run again",
                    node->options.id);
    } else {
        problem_set(out_problem, PROBLEM_NOT_READY, false,
                    "node %" PRIu64 " is recovering from a failure of its state machine", node->options.id);
    }
}
