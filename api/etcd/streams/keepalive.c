/* POST /v3/lease/keepalive: each message in the body renews a lease and gets one line in the response. As in etcd, a
 * malformed message ends the stream silently, unless it is the first.
 *
 * All renewals are proposed together, so that many leases cost one disk write. */
#include "api/etcd/internal.h"

#include "api/permission/permission.h"
#include "api/permission/write_audit.h"
#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

enum { LINE_BYTES = 320 /* Upper bound of one response line. */ };
_Static_assert(API_NDJSON_LINES_MAX == 100000, "the error message below names the limit");

struct renewals {
    struct gateway_pending pending;
    struct gateway_adoption adoption;
    struct request *request;
    struct json_writer text;    /* The commands, concatenated. */
    struct json_span *commands; /* Owned array; the pointers are set once `text` is complete. */
    size_t count;
    size_t capacity;
};

static void free_renewals(void *state) {
    struct renewals *renewals = state;
    json_writer_discard(&renewals->text);
    free(renewals->commands);
    free(renewals);
}

/* -- Responses -- */

static void write_line(const struct request *request, const struct message_outcome *outcome, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_name(writer, "result");
    gateway_json_result(request->api, outcome->result, writer);
    json_write_object_end(writer);
    json_write_bytes(writer, "\n", 1);
    writer->need_comma = false;
}

static void fail_request(struct request *request, const struct problem *problem) {
    if (gateway_should_disconnect(request->api, problem)) {
        request_close(request);
    } else {
        gateway_json_problem(request, problem);
    }
}

static void on_renewed(void *context, const struct message_outcome *outcomes, size_t count) {
    struct request *request = context;
    gateway_count_commands(request->api, request->begun_us, outcomes, count);
    if (outcomes[0].problem.code != PROBLEM_NONE) {
        fail_request(request, &outcomes[0].problem);
        return;
    }
    if (outcomes[0].omitted) {
        gateway_json_fail(request, &gateway_response_dropped);
        return;
    }
    struct json_writer writer = {0};
    size_t done = 0;
    while (done < count && outcomes[done].problem.code == PROBLEM_NONE && !outcomes[done].omitted) {
        write_line(request, &outcomes[done++], &writer);
    }
    if (done < count) {
        api_record_limit_of_problem(request->api, &outcomes[done].problem);
        struct gateway_error error = outcomes[done].omitted
                                         ? gateway_response_dropped
                                         : gateway_error_of(&outcomes[done].problem, &request->who, true);
        gateway_json_stream_error(&error, &writer);
    }
    gateway_json_respond(request, &writer);
}

/* -- The request -- */

static void withdraw_renewals(struct request *request) {
    node_withdraw(request->api->node, request->ticket);
}

static void on_adopted(void *context, const struct problem *problem, raft_index min_index) {
    (void)min_index; /* The adoption precedes this proposal in the log. */
    struct renewals *renewals = context;
    struct request *request = renewals->request;
    if (problem->code != PROBLEM_NONE) {
        fail_request(request, problem);
        free_renewals(renewals);
        return;
    }
    size_t size;
    char *text = json_writer_take(&renewals->text, &size);
    struct buffer *body = buffer_take(text, size);
    for (size_t i = 0; i < renewals->count; i++) {
        renewals->commands[i].data = text;
        text += renewals->commands[i].size;
    }
    struct problem too_large; /* A renewal has no keys but those of its lease, which the state machine checks. */
    if (permission_confine(request->api, &request->who, &body, renewals->commands, renewals->count, &too_large)) {
        request_wait(request, withdraw_renewals, NULL);
        const struct node_proposal proposal = {.body = body, .commands = renewals->commands, .count = renewals->count};
        request->ticket = write_audit_propose(request->api, write_source_of(request), &proposal, renewals->pending.wait,
                                              on_renewed, request);
    } else {
        fail_request(request, &too_large);
    }
    buffer_release(body);
    free_renewals(renewals);
}

static void cancel_adoption(struct request *request) {
    struct renewals *renewals = request->state;
    node_withdraw(request->api->node, renewals->pending.ticket);
    free_renewals(renewals);
}

/* Adds the message's command to `renewals`. Returns false, with the reason in `why`, if the state machine would reject
 * it. */
static bool add_renewal(struct request *request, struct json_span message, struct renewals *renewals,
                        char why[PROBLEM_DETAIL_SIZE]) {
    struct json_writer *text = &renewals->text;
    size_t begin = text->size;
    json_write_object_begin(text);
    json_write_name(text, "keepalive");
    json_write_value(text, message);
    json_write_object_end(text);
    text->need_comma = false;
    struct json_span command = {.data = text->data + begin, .size = text->size - begin};
    struct problem problem;
    if (!node_check(request->api->node, command, &problem)) {
        request->api->http_metrics.commands[HTTP_METRICS_INVALID]++;
        memcpy(why, problem.detail, PROBLEM_DETAIL_SIZE);
        text->size = begin;
        return false;
    }
    renewals->commands =
        memory_grow(renewals->commands, &renewals->capacity, renewals->count + 1, sizeof *renewals->commands);
    renewals->commands[renewals->count++] = command;
    return true;
}

/* Adds the messages of the body to `renewals`. Stops at the first malformed one and returns false, with the reason in
 * `why`. */
static bool read_messages(struct request *request, const struct buffer *input, struct renewals *renewals,
                          char why[PROBLEM_DETAIL_SIZE]) {
    struct json_span message;
    size_t size;
    for (size_t at = 0; renewals->count <= API_NDJSON_LINES_MAX; at += size) {
        if (!gateway_scan_json(input->data + at, input->size - at, &message, &size, why)) {
            return false;
        }
        if (size == 0) {
            return true;
        }
        if (!add_renewal(request, message, renewals, why)) {
            return false;
        }
    }
    return true;
}

void gateway_keepalive(struct request *request) {
    struct problem denial;
    if (!access_check_role(request->api->options.tokens, &request->who, TOKENS_WRITE, &denial)) {
        gateway_json_problem(request, &denial);
        return;
    }
    if (gateway_blocking_outage(request->api) != NULL) {
        request_close(request);
        return;
    }
    struct buffer *input = request_take_body(request);
    struct renewals *renewals = memory_zalloc(sizeof *renewals);
    char why[PROBLEM_DETAIL_SIZE];
    bool all_valid = read_messages(request, input, renewals, why);
    buffer_release(input);
    struct gateway_error error = {.code = 0};
    if (renewals->count == 0 && all_valid) { /* An empty request gets an empty response. */
        answer_send(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON});
        free_renewals(renewals);
        return;
    }
    if (renewals->count == 0) { /* etcd's streams report such errors as Unknown. */
        error = (struct gateway_error){.code = 2, .text = why};
    } else if (renewals->count > API_NDJSON_LINES_MAX) {
        api_record_limit(request->api, LIMIT_RENEWED_LEASES);
        error = (struct gateway_error){.code = 3, .text = "etcdserver: one request may renew at most 100000 leases"};
    } else if (!answer_has_room(request, renewals->count * LINE_BYTES)) {
        error = (struct gateway_error){.code = 14, .text = "etcdserver: too many requests"};
    }
    if (error.code != 0) {
        gateway_json_fail(request, &error);
        free_renewals(renewals);
        return;
    }
    renewals->request = request;
    renewals->pending = (struct gateway_pending){.wait = {GATEWAY_TIMEOUT_MS, true}};
    renewals->adoption = (struct gateway_adoption){
        .api = request->api, .pending = &renewals->pending, .context = renewals, .done = on_adopted};
    request_wait(request, cancel_adoption, renewals);
    gateway_adopt(&renewals->adoption, GATEWAY_WRITE);
}
