#include "api/submit/waiting_write.h"

#include "api/http/http.h"
#include "api/http/revocation.h"
#include "api/permission/ownership.h"
#include "api/permission/permission.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/node/waiter.h"

#include <stdlib.h>
#include <string.h>

/* The longest wait at a node that has no space for another stream. It suffices to try a lock. */
constexpr uint32_t SHORT_WAIT_MS = 250;

struct waiting_write {
    struct request *request;
    struct api_write write; /* Owns a reference to the body. */
    struct json_span command;
    struct write_condition condition;
    struct origin origin;
    struct buffer *origin_buffer; /* Owned; has the origin's key. */
    struct node_waiter *waiter;   /* nullptr once it has left the queue. */
    uint64_t begun_ms;
    uint32_t wait_ms;
    bool is_stream; /* It counts as a stream. */
    char key[];
};

bool waiting_write_check(struct request *request, const struct api_write *write, const struct write_condition *condition) {
    const struct json_span key = condition->awaited.key;
    const struct machine_keys read = {.extent = MACHINE_KEY, .key = key.data, .key_size = key.size};
    const struct machine_keys written = {.extent = MACHINE_KEY, .written = true, .key = key.data, .key_size = key.size};
    struct problem unused;
    /* The state machine checks the commands of etcd's users, but only once they are proposed. */
    return api_check_command(api_prepare_submission(request), write->commands[0], &unused) &&
           (!request->who.is_user || permission_check_keys(request->api, &request->who, &written, &unused)) &&
           permission_hold_keys(request, &read, &unused);
}

static void leave_queue(struct waiting_write *waiting, bool has_taken_effect) {
    if (waiting->waiter != nullptr) {
        node_leave_queue(waiting->request->api->node, waiting->waiter, has_taken_effect);
        waiting->waiter = nullptr;
    }
}

static void destroy(struct waiting_write *waiting) {
    leave_queue(waiting, false);
    if (waiting->is_stream) {
        http_release_stream(waiting->request->api->http);
    }
    buffer_release(waiting->origin_buffer);
    buffer_release(waiting->write.body);
    free(waiting);
}

static void finish(struct waiting_write *waiting, const struct message_outcome *outcome) {
    const struct api_write write = waiting->write;
    destroy(waiting);
    write.done(write.context, outcome, 1);
}

static void on_cancelled(struct request *request) {
    request->api->http_metrics.commands[HTTP_METRICS_GONE]++;
    (void)api_withdraw(&request->submission);
    destroy(request->state);
}

static void on_revoked(struct request *request, const struct problem *problem) {
    struct problem rejection = *problem;
    rejection.outcome_unknown = false;
    revocation_abort(request, &rejection);
}

static uint32_t get_time_left_ms(const struct waiting_write *waiting) {
    const struct request *request = waiting->request;
    const uint64_t until_ms = waiting->begun_ms + waiting->wait_ms;
    return until_ms > request->api->now_ms ? (uint32_t)(until_ms - request->api->now_ms) : 0;
}

static void on_decided(void *context, const struct problem *problem);

static void join_queue(struct waiting_write *waiting) {
    struct request *request = waiting->request;
    const struct node_waiting_write write = {.condition = waiting->condition.awaited,
                                             .command = waiting->command,
                                             .origin = origin_is_plain(&waiting->origin) ? nullptr : &waiting->origin,
                                             .wait_ms = MAX(get_time_left_ms(waiting), 1),
                                             .wait = request->parameters.wait};
    request->revoke = on_revoked;
    waiting->waiter = node_join_queue(request->api->node, &write, on_decided, waiting);
}

/* A write without `wait` may have come first. With an idempotency key or a session, that result is final. */
static void on_proposed(void *context, const struct message_outcome *outcome, size_t) {
    struct waiting_write *waiting = context;
    const bool is_applied = outcome->problem.code == PROBLEM_NONE;
    const bool has_failed =
        is_applied && !outcome->omitted && waiting->condition.has_failed(waiting->request, waiting->command, outcome);
    leave_queue(waiting, is_applied && !has_failed);
    if (has_failed && origin_is_plain(&waiting->origin) && get_time_left_ms(waiting) > 0) {
        join_queue(waiting);
    } else {
        finish(waiting, outcome);
    }
}

/* With a rejection, only a retry gets a result: that of its first attempt. */
static void propose(struct waiting_write *waiting, const struct problem *rejection) {
    struct json_span command = waiting->command;
    struct api_write write = waiting->write;
    write.body = buffer_retain(write.body);
    write.commands = &command;
    write.rejection = rejection;
    write.waited_ms = waiting->request->api->now_ms - waiting->begun_ms;
    write.done = on_proposed;
    write.context = waiting;
    struct message_outcome failure = {};
    if (!api_propose(api_prepare_submission(waiting->request), write, &failure.problem)) {
        finish(waiting, &failure);
    }
}

static void on_decided(void *context, const struct problem *problem) {
    struct waiting_write *waiting = context;
    struct request *request = waiting->request;
    request->revoke = nullptr;
    request->begun_us = propose_latency_now_us(); /* The wait is no latency. */
    if (problem->code == PROBLEM_NONE) {
        propose(waiting, nullptr);
    } else if (problem->code == PROBLEM_CONDITION_FAILED) {
        struct problem rejection = *problem;
        if (waiting->wait_ms < request->parameters.poll_ms) {
            problem_set(&rejection, PROBLEM_OVERLOADED, false, "too many watches and waiting writes are open at once");
        }
        leave_queue(waiting, false);
        propose(waiting, &rejection);
    } else {
        request->api->http_metrics.commands[http_metrics_outcome(problem, false)]++;
        finish(waiting, &(struct message_outcome){.problem = *problem});
    }
}

void waiting_write_begin(struct request *request, struct api_write write, const struct write_condition *condition) {
    const struct json_span key = condition->awaited.key;
    struct waiting_write *waiting = memory_alloc(sizeof *waiting + key.size);
    *waiting = (struct waiting_write){.request = request,
                                      .write = write,
                                      .command = write.commands[0],
                                      .condition = *condition,
                                      .begun_ms = request->api->now_ms,
                                      .is_stream = http_reserve_stream(request)};
    waiting->wait_ms = waiting->is_stream ? request->parameters.poll_ms : MIN(request->parameters.poll_ms, SHORT_WAIT_MS);
    waiting->condition.awaited.key.data = memcpy(waiting->key, key.data, key.size);
    struct json_span no_command = {"", 0}; /* The origin's buffer would otherwise have a copy. */
    waiting->origin_buffer = ownership_build_origin(request, write.body, &no_command, &waiting->origin);
    throttle_leave(&request->api->throttle, &request->throttled); /* Other large writes need its share. */
    request_wait(request, on_cancelled, waiting);
    join_queue(waiting);
}
