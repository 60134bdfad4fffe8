#include "server/node/program/queries.h"

#include "server/base/work.h"
#include "server/machine/operation.h"
#include "server/machine/registry.h"
#include "server/node/program/service_queries.h"
#include "server/node/program/machine_failures.h"
#include "server/node/node_state.h"
#include "server/node/program/service_program.h"

#include <inttypes.h>

static bool needs_program(const struct node *node, const struct query_request *query) {
    return node->is_service && query->text.size > 0 && !query->reads_keys;
}

/* -- Waiting -- */

bool queries_is_pending(const struct node *node) {
    return service_queries_is_running(node->service_queries);
}

bool queries_was_watched(const struct node *node) {
    return node->service_queries->query.is_watched;
}

bool queries_is_blocked(const struct node *node, const struct query_request *query) {
    return needs_program(node, query) && queries_is_pending(node);
}

bool queries_must_wait(struct node *node, const struct query_request *query) {
    if (needs_program(node, query)) {
        return service_queries_delay(node, query->text);
    }
    return node->has_custom_machine && !machine_failures_admits_query(node, query->text);
}

bool queries_explain_wait(const struct node *node, const struct query_request *query, struct problem *out_problem) {
    if (machine_failures_delays_query(node, query->text)) {
        machine_failures_set_delay_problem(node, query->text, out_problem);
    } else if (needs_program(node, query) && service_program_is_absent_for_queries(node)) {
        service_program_set_problem(node, out_problem);
    } else if (node_is_busy(node) || queries_is_blocked(node, query)) {
        problem_set(out_problem, PROBLEM_TIMEOUT, false,
                    "the state machine of node %" PRIu64 " is busy with a long request", node->options.id);
    } else {
        return false;
    }
    return true;
}

/* -- Running -- */

/* Sets the problem of the response, or its result, which lies in `writer`. */
static void query_machine(struct node *node, struct json_span text, struct json_writer *writer,
                          struct node_query_response *response) {
    struct operation_reply reply = {.writer = writer};
    enum machine_verdict verdict = machine_check_operations(
        node->options.machine, text, (uint32_t)node->options.limits.txn_operations_max, operation_output(&reply));
    if (verdict == MACHINE_DONE) {
        const uint64_t begun_ms = node->now_ms;
        applier_begin_call(node);
        verdict = machine_query(node->options.machine, node->applier.state, text, operation_output(&reply));
        applier_end_call(node);
        if (node->has_custom_machine && !applier_check(&node->applier)) {
            machine_failures_record_query(node, text, begun_ms);
            machine_failures_set_request_problem(node, &response->problem);
            return;
        }
    }
    work_count(1, text.size + writer->size);
    if (verdict == MACHINE_REFUSED) {
        problem_set_invalid(&response->problem, reply.cause, writer->data, writer->size);
    } else {
        response->result = (struct json_span){writer->data, writer->size};
    }
}

void queries_begin(struct node *node, const struct query_request *query, query_on_end on_end, uint64_t ticket) {
    if (needs_program(node, query)) {
        service_queries_begin(node, query, on_end, ticket);
        return;
    }
    struct buffer *body = buffer_retain(query->body); /* The client may cancel the query during the call. */
    struct json_writer writer = {0};
    struct query_end end = {.response = {.index = node->applier.applied.index, .term = node->applier.applied.term}};
    if (query->text.size > 0) {
        query_machine(node, query->text, &writer, &end.response);
    }
    on_end(node, ticket, &end);
    json_writer_discard(&writer);
    buffer_release(body);
}
