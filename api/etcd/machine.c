/* Calls that the machine answers: the request goes to it as JSON, under the name of what is asked. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"
#include "server/machine/etcd/etcd.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* What goes to the machine. */
struct question {
    struct buffer *body; /* One reference. */
    bool reads;
};

static void release(void *state) {
    struct question *question = state;
    buffer_release(question->body);
    free(question);
}

static void answer_result(struct gateway_call *call, struct json_span result) {
    char text[PROBLEM_DETAIL_SIZE];
    struct gateway_error error;
    if (gateway_read_error(result, text, &error)) {
        call->way->fail(call, &error);
    } else {
        call->way->answer_result(call, result);
    }
}

/* -- Commands -- */

void gateway_count(struct api *api, uint64_t begun_us, const struct message_outcome *outcomes, size_t count) {
    for (size_t i = 0; i < count; i++) {
        api->http_metrics.commands[http_metrics_outcome(&outcomes[i].problem, false)]++;
    }
    if (outcomes[0].problem.code == PROBLEM_NONE) {
        uint64_t taken_us = propose_latency_now_us() - begun_us;
        propose_latency_add(&api->propose_latency, api->now_ms, taken_us);
        histogram_add(&api->http_metrics.propose, taken_us);
    }
}

static void applied(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_call *call = context;
    assert(count == 1);
    gateway_count(call->api, call->begun_us, outcomes, count);
    if (outcomes[0].problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &outcomes[0].problem);
    } else if (outcomes[0].omitted) {
        call->way->fail(call, &gateway_no_room);
    } else {
        answer_result(call, outcomes[0].result);
    }
}

/* -- Queries -- */

static void found(void *context, const struct node_query_answer *answer) {
    struct gateway_call *call = context;
    if (answer->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &answer->problem);
        return;
    }
    histogram_add(&call->api->http_metrics.query[NODE_LINEARIZABLE], propose_latency_now_us() - call->begun_us);
    answer_result(call, answer->result);
}

/* -- The request -- */

static void go_on(void *context, const struct problem *problem, raft_index min_index) {
    struct gateway_call *call = context;
    const struct question *question = call->state;
    struct node *node = call->api->node;
    if (problem->code != PROBLEM_NONE) {
        gateway_fail_problem(call, problem);
        return;
    }
    const struct json_span text = {.data = question->body->data, .size = question->body->size};
    if (question->reads) {
        const struct node_query query = {
            .body = question->body, .query = text, .min_index = min_index, .wait = call->pending.wait};
        call->pending.ticket = node_query(node, &query, found, call);
    } else { /* What the state waits for stands in the log before this. */
        const struct node_proposal proposal = {.body = question->body, .commands = &text, .count = 1};
        call->pending.ticket = node_propose(node, &proposal, call->pending.wait, applied, call);
    }
}

/* As it was sent where that was JSON: members that nobody knows stay in the log. */
static struct buffer *write_question(const struct gateway_call *call, const struct etcd_request *request) {
    struct json_writer writer = {0};
    if (call->sent.size > 0) {
        const char *name = etcd_call_name(request->call);
        json_writer_reserve(&writer, strlen(name) + call->sent.size + sizeof "{\"\":}");
        json_write_object_begin(&writer);
        json_write_name(&writer, name);
        json_write_value(&writer, call->sent);
        json_write_object_end(&writer);
    } else {
        etcd_request_write(request, &writer);
    }
    size_t size;
    char *text = json_writer_take(&writer, &size);
    return buffer_take(text, size);
}

void gateway_ask_machine(struct gateway_call *call, const void *message) {
    const struct gateway_method *method = call->method;
    const struct etcd_message *shape = etcd_request_shape(method->asks);
    struct etcd_request request = {.call = method->asks};
    struct problem problem;
    memcpy(&request.range, message, shape->size);
    const char *fault = etcd_request_fault(&request);
    bool reads = etcd_reads(node_machine_state(call->api->node), &request);
    if (fault != NULL) { /* What the machine would refuse by itself is not worth an entry. */
        gateway_fail_invalid(call, fault);
        return;
    }
    if (!reads && !access_check_role(call->api->options.tokens, &call->who, method->writer, &problem)) {
        gateway_fail_problem(call, &problem);
        return;
    }
    struct question *question = memory_alloc(sizeof *question);
    *question = (struct question){.body = write_question(call, &request), .reads = reads};
    call->state = question;
    call->release = release;
    gateway_call_adopt(call, reads, go_on);
}
