/* POST /v3/lease/keepalive: a stream of messages, each of which renews a lease, and a line in answer to each. As in etcd,
 * the stream ends without a word at a message that is wrong, unless that is the first.
 *
 * They are proposed together, so that many leases cost one write to the disk. */
#include "api/etcd/internal.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

enum { LINE_BYTES = 320 /* An answer, at most. */ };
_Static_assert(API_NDJSON_LINES_MAX == 100000, "the sentence below names the limit");

struct renewals {
    struct gateway_pending pending;
    struct gateway_adoption adoption;
    struct request *request;
    struct json_writer text;    /* The commands, one after the other. */
    struct json_span *commands; /* Owned array; where they lie is known when the text is whole. */
    size_t count;
    size_t capacity;
};

static void release(void *state) {
    struct renewals *renewals = state;
    json_writer_discard(&renewals->text);
    free(renewals->commands);
    free(renewals);
}

/* -- Answers -- */

static void write_line(const struct request *request, const struct message_outcome *outcome, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_name(writer, "result");
    gateway_json_result(request->api, outcome->result, writer);
    json_write_object_end(writer);
    json_write_bytes(writer, "\n", 1);
    writer->need_comma = false;
}

static void fail(struct request *request, const struct problem *problem) {
    if (gateway_leaves_to_others(request->api, problem)) {
        request_close(request);
    } else {
        gateway_json_problem(request, problem);
    }
}

static void renewed(void *context, const struct message_outcome *outcomes, size_t count) {
    struct request *request = context;
    gateway_count(request->api, request->begun_us, outcomes, count);
    if (outcomes[0].problem.code != PROBLEM_NONE) {
        fail(request, &outcomes[0].problem);
        return;
    }
    if (outcomes[0].omitted) {
        gateway_json_fail(request, &gateway_no_room);
        return;
    }
    struct json_writer writer = {0};
    size_t done = 0;
    while (done < count && outcomes[done].problem.code == PROBLEM_NONE && !outcomes[done].omitted) {
        write_line(request, &outcomes[done++], &writer);
    }
    if (done < count) {
        struct gateway_error error =
            outcomes[done].omitted ? gateway_no_room : gateway_error_of(&outcomes[done].problem, &request->who, true);
        gateway_json_stream_error(&error, &writer);
    }
    gateway_json_answer(request, &writer);
}

/* -- The request -- */

static void withdraw(struct request *request) {
    node_withdraw(request->api->node, request->ticket);
}

static void propose(void *context, const struct problem *problem, raft_index min_index) {
    (void)min_index; /* What the state waits for stands in the log before this. */
    struct renewals *renewals = context;
    struct request *request = renewals->request;
    if (problem->code != PROBLEM_NONE) {
        fail(request, problem);
        release(renewals);
        return;
    }
    size_t size;
    char *text = json_writer_take(&renewals->text, &size);
    struct buffer *body = buffer_take(text, size);
    for (size_t i = 0; i < renewals->count; i++) {
        renewals->commands[i].data = text;
        text += renewals->commands[i].size;
    }
    request_wait(request, withdraw, NULL);
    const struct node_proposal proposal = {.body = body, .commands = renewals->commands, .count = renewals->count};
    request->ticket = node_propose(request->api->node, &proposal, renewals->pending.wait, renewed, request);
    buffer_release(body);
    release(renewals);
}

static void undo(struct request *request) {
    struct renewals *renewals = request->state;
    node_withdraw(request->api->node, renewals->pending.ticket);
    release(renewals);
}

/* False: the machine would refuse it, `why` says why. */
static bool take(struct request *request, struct json_span message, struct renewals *renewals,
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

/* Reads messages up to the end, or to one that is wrong: false, and `why` says why. */
static bool read_messages(struct request *request, const struct buffer *sent, struct renewals *renewals,
                          char why[PROBLEM_DETAIL_SIZE]) {
    struct json_span message;
    size_t size;
    for (size_t at = 0; renewals->count <= API_NDJSON_LINES_MAX; at += size) {
        if (!gateway_scan(sent->data + at, sent->size - at, &message, &size, why)) {
            return false;
        }
        if (size == 0) {
            return true;
        }
        if (!take(request, message, renewals, why)) {
            return false;
        }
    }
    return true;
}

void gateway_keepalive(struct request *request) {
    if (gateway_is_lost(request->api)) {
        request_close(request);
        return;
    }
    struct buffer *sent = request_take_body(request);
    struct renewals *renewals = memory_zalloc(sizeof *renewals);
    char why[PROBLEM_DETAIL_SIZE];
    bool whole = read_messages(request, sent, renewals, why);
    buffer_release(sent);
    struct gateway_error error = {.code = 0};
    if (renewals->count == 0 && whole) { /* Nothing asked, nothing answered. */
        answer_send(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON});
        release(renewals);
        return;
    }
    if (renewals->count == 0) { /* Streams of etcd do not know what kind of error it is. */
        error = (struct gateway_error){.code = 2, .text = why};
    } else if (renewals->count > API_NDJSON_LINES_MAX) {
        error = (struct gateway_error){.code = 3, .text = "etcdserver: one request may renew at most 100000 leases"};
    } else if (!answer_has_room(request, renewals->count * LINE_BYTES)) {
        error = (struct gateway_error){.code = 14, .text = "etcdserver: too many requests"};
    }
    if (error.code != 0) {
        gateway_json_fail(request, &error);
        release(renewals);
        return;
    }
    renewals->request = request;
    renewals->pending = (struct gateway_pending){.wait = {GATEWAY_TIMEOUT_MS, true}};
    renewals->adoption =
        (struct gateway_adoption){.api = request->api, .pending = &renewals->pending, .context = renewals, .done = propose};
    request_wait(request, undo, renewals);
    gateway_adopt(&renewals->adoption, false);
}
