#include "api/client/call.h"

#include "api/client/clock.h"
#include "api/client/learn.h"
#include "api/client/pause.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/now.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SLOW_LOOKUP_MS = 10000 /* A resolver needs 5 s to skip a dead name server. */ };

uint64_t call_deadline(const struct raftclient *client) {
    return clock_after(clock_ms(), client->timeout_ms);
}

void call_begin(struct raftclient *client) {
    struct exchange_answer *exchange = &client->exchange;
    free(client->last_body);
    client->last_body = exchange->body;
    exchange->body = NULL;
    exchange->body_size = exchange->body_capacity = 0;
    free(client->refusal);
    client->refusal = NULL;
    client->node_url[0] = '\0';
    client->problem = (struct verdict_problem){.code = ""};
    client->answer = (struct raftclient_answer){
        .code = client->problem.code, .detail = client->problem.detail, .body = "", .node_url = client->node_url};
}

void call_read_problem(struct raftclient *client, const char *body, size_t size) {
    const struct json_span refusal = verdict_read_problem(body, size, &client->problem);
    free(client->refusal);
    client->refusal = refusal.data != NULL ? memory_text(refusal.data, refusal.size) : NULL;
}

const struct raftclient_answer *call_say(struct raftclient *client, enum raftclient_outcome outcome, const char *code,
                                         const char *format, ...) {
    client->answer.outcome = outcome;
    snprintf(client->problem.code, sizeof client->problem.code, "%s", code);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(client->problem.detail, sizeof client->problem.detail, format, arguments);
    va_end(arguments);
    return &client->answer;
}

static uint32_t attempt_ms(const struct raftclient *client, const struct call *call) {
    return call->attempt_ms != 0 ? call->attempt_ms : client->options.attempt_ms;
}

/* -- The answer -- */

static void take_answer(struct raftclient *client, const struct nodes_entry *node) {
    const struct exchange_answer *exchange = &client->exchange;
    struct raftclient_answer *answer = &client->answer;
    answer->status = exchange->status;
    answer->node = exchange->node;
    answer->leader = exchange->leader;
    answer->index = exchange->index;
    answer->body = exchange->body;
    answer->body_size = exchange->body_size;
    snprintf(client->node_url, sizeof client->node_url, "%s", node->url);
    if (exchange->end == EXCHANGE_ANSWERED && (exchange->status < 200 || exchange->status > 299)) {
        call_read_problem(client, exchange->body, exchange->body_size);
        if (client->problem.code[0] == '\0') {
            /* A node's HTTP library rejects a very long header by itself, without a problem document. */
            const bool is_too_long = exchange->status == 414 || exchange->status == 431;
            snprintf(client->problem.code, sizeof client->problem.code, "bad_answer");
            snprintf(client->problem.detail, sizeof client->problem.detail, "%.400s answered %u, %s", node->url,
                     exchange->status,
                     is_too_long ? "because the URL or header is too long: shorten the key, or raise --max-header-bytes"
                                 : "which is not a raftd response");
        }
    } else {
        client->problem = (struct verdict_problem){.code = ""};
        if (exchange->end != EXCHANGE_ANSWERED && exchange->end != EXCHANGE_ENOUGH) {
            snprintf(client->problem.code, sizeof client->problem.code, "unreachable");
            snprintf(client->problem.detail, sizeof client->problem.detail, "%.190s: %.319s", node->url, exchange->why);
            client->problem.distrust = exchange->distrust;
        }
    }
    answer->first_index = client->problem.first_index;
}

/* The call ends without having been done. */
static const struct raftclient_answer *give_up(struct raftclient *client, bool doubtful, bool refused) {
    if (strcmp(client->problem.code, "wrong_cluster") == 0) {
        client->cluster[0] = '\0'; /* It was restored or recovered: the next call learns anew. */
        client->learnt = false;
    }
    client->answer.outcome = doubtful ? RAFTCLIENT_UNKNOWN : refused ? RAFTCLIENT_REJECTED : RAFTCLIENT_UNAVAILABLE;
    if (atomic_load(&client->setting.stopped)) {
        return call_say(client, client->answer.outcome, "stopped", "the client was stopped");
    }
    if (client->problem.code[0] == '\0') {
        return call_say(client, client->answer.outcome, "unreachable",
                        "timed out before the request could be sent to any node");
    }
    return &client->answer;
}

/* -- Attempts -- */

struct attempts {
    const struct call *call;
    bool doubtful;                        /* One of them may have taken effect. */
    uint64_t doubt_ms;                    /* The start of the first such attempt, by CLOCK_BOOTTIME. */
    bool rested;                          /* Since the last one. */
    unsigned rounds;                      /* That failed. */
    char bad_url[RAFTCLIENT_URL_MAX + 1]; /* The last node with a bad certificate; "": none. */
    struct verdict_problem bad_certificate;
};

static struct nodes_entry *choose(struct raftclient *client, const struct call *call) {
    if (call->only == NULL) {
        return nodes_choose(&client->nodes, call->spread, clock_ms());
    }
    if (call->only->tried || call->only->barred) {
        return NULL;
    }
    call->only->tried = true;
    return call->only;
}

static void begin_round(struct raftclient *client, const struct call *call) {
    nodes_begin_round(&client->nodes);
    if (call->only != NULL) {
        call->only->tried = false;
    }
}

static bool any_left(const struct raftclient *client, const struct call *call) {
    return call->only != NULL ? !call->only->barred : nodes_any(&client->nodes);
}

static bool are_all_lookups_slow(const struct nodes *nodes, const struct call *call) {
    if (call->only != NULL) {
        return call->only->lookup_timed_out;
    }
    for (size_t i = 0; i < nodes->count; i++) {
        if (!nodes->list[i].barred && !nodes->list[i].lookup_timed_out) {
            return false;
        }
    }
    return true;
}

void call_attempt(struct raftclient *client, struct nodes_entry *node, const struct call *call, uint64_t deadline_ms) {
    /* libcurl discards a lookup that outlasts its request, so short attempts would never get an address. */
    const uint64_t extra_ms = are_all_lookups_slow(&client->nodes, call) ? SLOW_LOOKUP_MS : 0;
    const uint64_t until = clock_after(clock_ms(), attempt_ms(client, call) + extra_ms);
    client->setting.connect_ms = (uint32_t)MIN(client->options.connect_ms + extra_ms, UINT32_MAX);
    call_exchange(client, node, call, MIN(until, deadline_ms));
    client->setting.connect_ms = client->options.connect_ms;
    node->lookup_timed_out = client->exchange.lookup_timed_out;
}

static bool has_idempotency_key(const struct call *call) {
    static constexpr char name[] = "Idempotency-Key:";
    return call->header != nullptr && strncmp(call->header, name, sizeof name - 1) == 0;
}

static struct verdict attempt(struct raftclient *client, struct attempts *attempts, struct nodes_entry *node) {
    struct call call = *attempts->call;
    char age[sizeof "Raft-Retry-Age: 18446744073709551615"];
    const uint64_t now_ms = now_us(CLOCK_BOOTTIME) / 1000; /* An idempotency key also expires during a suspension. */
    if (!attempts->doubtful) {
        attempts->doubt_ms = now_ms;
    } else if (has_idempotency_key(&call)) {
        (void)snprintf(age, sizeof age, "Raft-Retry-Age: %" PRIu64, now_ms - attempts->doubt_ms);
        call.extra_headers[1] = age;
    }
    call_attempt(client, node, &call, call.deadline_ms);
    attempts->rested = false;
    client->answer.attempts++;
    take_answer(client, node);
    struct verdict_problem problem = client->problem;
    if (strcmp(problem.code, "bad_answer") == 0) {
        problem.code[0] = '\0';
    }
    struct verdict verdict = verdict_of(&client->exchange, &problem, call.kind, attempts->doubtful);
    attempts->doubtful = attempts->doubtful || verdict.took_effect_perhaps;
    if (verdict.node_failed) {
        nodes_failed(&client->nodes, node, clock_ms());
    }
    node->barred = verdict.next == VERDICT_NOT_HERE;
    if (node->barred && client->problem.distrust != EXCHANGE_NO_DISTRUST) {
        attempts->bad_certificate = client->problem;
        stpcpy(attempts->bad_url, node->url);
    }
    return verdict;
}

/* Waits, as long as the last node asked for at least. False: the time of the call would be over. */
static bool rest(struct raftclient *client, struct attempts *attempts) {
    if (attempts->rested) {
        return true;
    }
    attempts->rested = true;
    uint32_t pause = pause_ms(attempts->rounds++, client->exchange.retry_after_ms, clock_draw(&client->random));
    uint64_t until = clock_after(clock_ms(), pause);
    if (until >= attempts->call->deadline_ms) {
        return false;
    }
    exchange_sleep(&client->setting, until);
    return !atomic_load(&client->setting.stopped);
}

const struct raftclient_answer *call_run(struct raftclient *client, const struct call *call) {
    struct attempts attempts = {.call = call};
    bool patient = attempt_ms(client, call) > client->options.attempt_ms;
    if (call->only == NULL) {
        learn_members(client, patient, call->deadline_ms);
    }
    nodes_begin_call(&client->nodes);
    while (!atomic_load(&client->setting.stopped) && clock_ms() < call->deadline_ms) {
        struct nodes_entry *node = choose(client, call);
        if (node == NULL) {
            if (!rest(client, &attempts)) {
                break;
            }
            if (call->only == NULL) {
                learn_members(client, patient, call->deadline_ms);
            }
            begin_round(client, call);
            continue;
        }
        struct verdict verdict = attempt(client, &attempts, node);
        if (verdict.next == VERDICT_DONE || client->exchange.end == EXCHANGE_ENOUGH) {
            client->answer.outcome = RAFTCLIENT_DONE;
            return &client->answer;
        }
        if (verdict.next == VERDICT_FINAL || !any_left(client, call)) {
            return give_up(client, attempts.doubtful, client->exchange.end == EXCHANGE_ANSWERED);
        }
        if (!call->once && verdict.next == VERDICT_LATER && client->on_retry != NULL) {
            client->on_retry(client);
        }
        if (call->once || (verdict.next == VERDICT_LATER && !rest(client, &attempts))) {
            break;
        }
    }
    /* A bad certificate explains a timeout better than a dead node does. */
    if (attempts.bad_url[0] != '\0' && client->answer.status == 0) {
        client->problem = attempts.bad_certificate;
        stpcpy(client->node_url, attempts.bad_url);
    }
    return give_up(client, attempts.doubtful, false);
}
