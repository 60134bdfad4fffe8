/* A watch of commands or of a query goes from node to node: whenever a stream ends it goes on elsewhere behind the last
 * event that was told of, so that nothing is left out or told twice, whoever dies. */
#include "api/client/call.h"

#include "api/client/clock.h"
#include "api/client/learn.h"
#include "api/client/pause.h"
#include "api/client/sse.h"
#include "api/client/tls_failure.h"

#include "server/json/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A stream that lived so long, or told of a command, was a good one. */
enum { PATH_SIZE = 64, HEADER_SIZE = SSE_ID_SIZE + 32, GOOD_STREAM_MS = 1000 };

struct watch {
    struct raftclient *client;
    const char *query_path; /* NULL: of commands. */
    raftclient_on_event on_event;
    raftclient_on_change on_change;
    sse_on_event on_key_event; /* Set if `query_path` is a stream of /v1/kv. */
    void *context;
    struct sse sse;
    uint64_t next;        /* The first index that was not told of. */
    uint64_t give_up_ms;  /* When nothing was heard until then. */
    uint64_t first_index; /* The smallest that a log which is too short begins with; 0: none has said so in this round. */
    unsigned rounds;      /* That failed, since something was heard. */
    bool enough;          /* The callback wants no more. */
    bool heard;           /* The stream told of something. */
    bool bad;             /* The stream told what makes no sense. */
    char cluster[EXCHANGE_CLUSTER_SIZE];    /* Header line: whose indexes these are; "": not known yet. */
    struct verdict_problem cause;           /* The last problem that a node which is still reachable has reported. */
    char cause_url[RAFTCLIENT_URL_MAX + 1]; /* That node; "": none. */
};

/* Passes on a command, or the result of a query. The event has it in the member `name`. */
static bool deliver_event(struct watch *watch, const char *name, const char *data, size_t size) {
    struct json_span object, value;
    uint64_t index, term;
    if (!json_scan_message(data, size, &object, NULL) || !json_member_uint64(object, "index", UINT64_MAX - 1, &index) ||
        !json_member_uint64(object, "term", UINT64_MAX - 1, &term) || !json_member(object, name, &value)) {
        watch->bad = true;
        return false;
    }
    if (watch->query_path == NULL && index < watch->next) {
        return true;
    }
    const struct raftclient_event event = {index, term, value.data, value.size, data, size};
    const struct raftclient_change change = {index, term, value.data, value.size, data, size};
    watch->next = index + 1;
    watch->heard = true;
    watch->enough =
        watch->query_path == NULL ? !watch->on_event(watch->context, &event) : !watch->on_change(watch->context, &change);
    return !watch->enough;
}

static bool on_event(void *context, const char *name, const char *data, size_t size) {
    struct watch *watch = context;
    if ((watch->query_path == NULL && strcmp(name, "command") == 0) ||
        (watch->on_change != NULL && strcmp(name, "result") == 0)) {
        return deliver_event(watch, name, data, size);
    }
    if (strcmp(name, "end") == 0) {
        call_read_problem(watch->client, data, size);
        return false; /* Whatever it is, another node may do better. */
    }
    if (watch->on_key_event != NULL) {
        watch->heard = watch->heard || strcmp(name, "reset") != 0;
        watch->enough = !watch->on_key_event(watch->context, name, data, size);
        return !watch->enough;
    }
    return true; /* From a later version. */
}

static bool sink(void *context, const char *bytes, size_t size, uint64_t total) {
    struct watch *watch = context;
    (void)total;
    if (bytes == NULL) {
        sse_begin(&watch->sse, watch->client->options.answer_max);
        return true;
    }
    return sse_read(&watch->sse, bytes, size, on_event, watch);
}

/* One stream, from its beginning to its end. */
static void follow(struct watch *watch, struct nodes_entry *node) {
    struct raftclient *client = watch->client;
    char path[PATH_SIZE], header[HEADER_SIZE];
    snprintf(path, sizeof path, "/v1/watch?from=%" PRIu64, watch->next);
    snprintf(header, sizeof header, "Last-Event-ID: %" PRIu64, watch->next - 1);
    if (watch->query_path != NULL) {
        snprintf(header, sizeof header, "Last-Event-ID: %s", watch->sse.id);
    }
    const struct call call = {.method = "GET",
                              .path = watch->query_path != NULL ? watch->query_path : path,
                              .header = watch->query_path != NULL && watch->sse.id[0] == '\0' ? NULL : header,
                              .cluster = watch->cluster,
                              .takes_timeout = watch->on_key_event != NULL, /* Limits the wait for the first read. */
                              .silence_ms =
                                  client->watch_silence_ms != 0 ? client->watch_silence_ms : RAFTCLIENT_SILENCE_MS,
                              .sink = sink,
                              .sink_context = watch};
    uint64_t begun = clock_ms();
    watch->bad = watch->heard = false;
    client->problem = (struct verdict_problem){.code = ""};
    call_attempt(client, node, &call, watch->give_up_ms);
    if (watch->cluster[0] == '\0' && client->exchange.status == 200) {
        memcpy(watch->cluster, client->exchange.cluster, sizeof watch->cluster);
    }
    client->answer.attempts++;
    client->answer.status = client->exchange.status;
    client->answer.node = client->exchange.node;
    client->answer.leader = client->exchange.leader;
    snprintf(client->node_url, sizeof client->node_url, "%s", node->url);
    /* A node without a leader opens a stream, too. A working stream of keys always has an event. */
    if (watch->heard || (watch->on_key_event == NULL && client->exchange.sunk && clock_ms() - begun >= GOOD_STREAM_MS)) {
        watch->rounds = 0;
        watch->first_index = 0;
        watch->give_up_ms = call_deadline(client);
        nodes_begin_call(&client->nodes);
        node->tried = true;
    }
}

/* What the end of a stream, or a refusal to begin one, means. False: the watch is over. */
static bool judge(struct watch *watch, struct nodes_entry *node) {
    struct raftclient *client = watch->client;
    const struct exchange_answer *exchange = &client->exchange;
    if (watch->enough || atomic_load(&client->setting.stopped)) {
        return false;
    }
    if (exchange->end == EXCHANGE_ANSWERED && exchange->status != 200) {
        call_read_problem(client, exchange->body, exchange->body_size);
    }
    if (strcmp(client->problem.code, "compacted") == 0) {
        uint64_t first = client->problem.first_index;
        watch->first_index = watch->first_index == 0 || first < watch->first_index ? first : watch->first_index;
        return true;
    }
    if (strcmp(client->problem.code, "invalid_command") == 0) {
        return false;
    }
    if (exchange->end == EXCHANGE_ANSWERED && exchange->status != 200) {
        struct verdict verdict = verdict_of(exchange, &client->problem, VERDICT_READ, false);
        node->barred = verdict.next == VERDICT_NOT_HERE;
        if (verdict.node_failed) {
            nodes_failed(&client->nodes, node, clock_ms());
        }
        return verdict.next != VERDICT_FINAL;
    }
    if (exchange->end != EXCHANGE_ANSWERED) {
        node->barred = exchange->end == EXCHANGE_REFUSED;
        nodes_failed(&client->nodes, node, clock_ms());
        if (client->problem.code[0] == '\0') {
            call_say(client, RAFTCLIENT_UNAVAILABLE, "unreachable", "%s: %s", node->url,
                     watch->bad ? "an event cannot be understood" : exchange->why);
            client->problem.distrust = exchange->distrust;
        }
    }
    return !tls_failure_is_local(exchange->distrust);
}

/* Keeps a node's own problem, such as no_leader or a bad certificate, as the cause of a failure while the other nodes are
 * unreachable. */
static void record_cause(struct watch *watch, const struct nodes_entry *node) {
    struct raftclient *client = watch->client;
    if (strcmp(client->problem.code, "unreachable") != 0 || (node->barred && watch->cause_url[0] == '\0')) {
        watch->cause = client->problem;
        snprintf(watch->cause_url, sizeof watch->cause_url, "%s", client->problem.code[0] != '\0' ? node->url : "");
    } else if (strcmp(watch->cause_url, node->url) == 0 && clock_ms() < watch->give_up_ms) {
        watch->cause_url[0] = '\0';
    } else if (watch->cause_url[0] != '\0') {
        client->problem = watch->cause;
        snprintf(client->node_url, sizeof client->node_url, "%s", watch->cause_url);
    }
}

/* Who is asked next, after a pause when all were. NULL: the watch is over. */
static struct nodes_entry *choose(struct watch *watch) {
    struct raftclient *client = watch->client;
    for (;;) {
        struct nodes_entry *node = nodes_choose(&client->nodes, false, clock_ms());
        if (node != NULL || !nodes_any(&client->nodes) || watch->first_index != 0) {
            return node;
        }
        uint64_t until = clock_after(
            clock_ms(), pause_ms(watch->rounds++, client->exchange.retry_after_ms, clock_draw(&client->random)));
        if (until >= watch->give_up_ms) {
            return NULL;
        }
        exchange_sleep(&client->setting, until);
        if (atomic_load(&client->setting.stopped)) {
            return NULL;
        }
        learn_members(client, false, watch->give_up_ms);
        nodes_begin_call(&client->nodes);
    }
}

/* The next command from now on: the first one behind all that was committed when this was asked. A node's status would only
 * tell how far that node is, which may have been away for long, or wait to get into the cluster. A linearizable query tells
 * it of the cluster, also when the state machine makes nothing of it. */
static bool find_now(struct raftclient *client, uint64_t *out_next) {
    const struct call call = {.method = "POST",
                              .path = "/v1/query",
                              .body = "null",
                              .body_size = 4,
                              .header = CALL_PROBE_HEADER,
                              .kind = VERDICT_READ,
                              .takes_timeout = true,
                              .deadline_ms = call_deadline(client)};
    const struct raftclient_answer *answer = call_run(client, &call);
    if (answer->outcome != RAFTCLIENT_DONE && strcmp(answer->code, "invalid_command") != 0) {
        return false;
    }
    *out_next = answer->index + 1;
    return true;
}

static const struct raftclient_answer *finish(struct watch *watch) {
    struct raftclient *client = watch->client;
    client->answer.index = watch->next - 1;
    client->answer.first_index = watch->first_index;
    client->answer.body = "";
    client->answer.body_size = 0;
    if (watch->enough) {
        return call_say(client, RAFTCLIENT_DONE, "", "%s", "");
    }
    if (atomic_load(&client->setting.stopped)) {
        return call_say(client, RAFTCLIENT_UNAVAILABLE, "stopped", "the client was stopped");
    }
    if (watch->first_index != 0) {
        return call_say(client, RAFTCLIENT_REJECTED, "compacted",
                        "no node's log goes back to index %" PRIu64 "; the longest begins at index %" PRIu64, watch->next,
                        watch->first_index);
    }
    const struct exchange_answer *exchange = &client->exchange;
    bool refused = exchange->end == EXCHANGE_ANSWERED && exchange->status >= 400 && exchange->status < 500;
    refused = refused || strcmp(client->problem.code, "invalid_command") == 0;
    client->answer.outcome = refused ? RAFTCLIENT_REJECTED : RAFTCLIENT_UNAVAILABLE;
    return &client->answer;
}

static const struct raftclient_answer *run(struct watch *watch) {
    struct raftclient *client = watch->client;
    watch->give_up_ms = call_deadline(client);
    learn_members(client, false, watch->give_up_ms);
    nodes_begin_call(&client->nodes);
    for (struct nodes_entry *node; (node = choose(watch)) != NULL;) {
        follow(watch, node);
        if (!judge(watch, node)) {
            break;
        }
        record_cause(watch, node);
        if (clock_ms() >= watch->give_up_ms) {
            break;
        }
    }
    sse_end(&watch->sse);
    return finish(watch);
}

const struct raftclient_answer *raftclient_watch(struct raftclient *client, uint64_t from, raftclient_on_event callback,
                                                 void *context) {
    struct watch watch = {.client = client, .on_event = callback, .context = context, .next = from != 0 ? from : 1};
    call_begin(client);
    if (from == RAFTCLIENT_FROM_NOW && !find_now(client, &watch.next)) {
        return &client->answer;
    }
    return run(&watch);
}

const struct raftclient_answer *raftclient_watch_query(struct raftclient *client, const char *query, size_t size,
                                                       enum raftclient_consistency consistency,
                                                       raftclient_on_change on_change, void *context) {
    static const char *const names[] = {"linearizable", "lease", "stale"};
    char path[RAFTCLIENT_WATCHED_QUERY_MAX + PATH_SIZE];
    struct watch watch = {.client = client, .query_path = path, .on_change = on_change, .context = context, .next = 1};
    call_begin(client);
    char *encoded = size <= RAFTCLIENT_WATCHED_QUERY_MAX ? curl_easy_escape(client->setting.easy, query, (int)size) : NULL;
    bool fits = encoded != NULL && strlen(encoded) <= RAFTCLIENT_WATCHED_QUERY_MAX;
    snprintf(path, sizeof path, "/v1/query/watch?consistency=%s&q=%s", names[consistency], fits ? encoded : "");
    curl_free(encoded);
    return fits ? run(&watch) : call_say(client, RAFTCLIENT_REJECTED, "too_large", "the query is too long for a URL");
}

const struct raftclient_answer *watch_keys(struct raftclient *client, const char *path, sse_on_event on_key_event,
                                           void *context) {
    struct watch watch = {
        .client = client, .query_path = path, .on_key_event = on_key_event, .context = context, .next = 1};
    call_begin(client);
    return run(&watch);
}
