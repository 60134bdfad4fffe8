#include "api/client/call.h"

#include "api/client/clock.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEY_PATH      "/v1/kv/"
#define LOGIN_PATH    "/v3/auth/authenticate"
#define FRAGILE_BYTES "/.\\;%?# \t\r\n"

/* A node gets a slightly shorter timeout than the client's, so that its response arrives before the client gives up. */
enum { GRACE_MS = 500, GRACE_DIVISOR = 10, ATTEMPT_MAX_MS = 60000, LOGIN_TOKEN_SIZE = 8192 };

/* Returns the timeout to send to the node: `left_ms` minus a margin for the response to arrive, but at most
 * ATTEMPT_MAX_MS. */
static uint32_t node_timeout_ms(uint64_t left_ms) {
    uint64_t grace = MIN(left_ms / GRACE_DIVISOR, GRACE_MS);
    return (uint32_t)MAX(MIN(left_ms - grace, ATTEMPT_MAX_MS), 1);
}

/* Replaces the 401 in `exchange` with the problem `not_ready`, and the reason from the login's response. */
static void report_login_failure(const struct exchange_answer *login, struct exchange_answer *exchange) {
    char reason[256] = "";
    char detail[sizeof "cannot log in: " + sizeof reason];
    struct json_span object;
    if (login->end == EXCHANGE_ANSWERED && json_scan(login->body, login->body_size, &object, NULL) &&
        json_type(object) == JSON_OBJECT) {
        (void)json_member_text(object, "message", reason, sizeof reason);
    }
    (void)snprintf(
        detail, sizeof detail, "cannot log in: %s",
        reason[0] != '\0' ? reason : "the node has no leader, or is overloaded (docs/etcd-users.md: \"Without a leader\")");
    struct json_writer problem = {0};
    json_write_object_begin(&problem);
    json_write_member_text(&problem, "code", "not_ready");
    json_write_member_text(&problem, "detail", detail);
    json_write_member_text(&problem, "outcome", "rejected");
    json_write_object_end(&problem);
    free(exchange->body);
    exchange->status = 503;
    exchange->body = memory_text(problem.data, problem.size);
    exchange->body_size = problem.size;
    exchange->body_capacity = problem.size + 1;
    json_writer_discard(&problem);
}

/* Fetches a token from the node that has just responded with 401. Returns true if the request should be sent again. If the
 * node cannot check the password now, the request fails with `not_ready`, so that the call tries other nodes. */
static bool log_in(struct raftclient *client, const struct nodes_entry *node, uint64_t deadline_ms) {
    struct verdict_problem problem;
    verdict_read_problem(client->exchange.body, client->exchange.body_size, &problem);
    if (problem.outcome_unknown) {
        return false;
    }
    const size_t name_size = strcspn(client->login, ":");
    struct json_writer body = {0};
    json_write_object_begin(&body);
    json_write_member_string(&body, "name", client->login, name_size);
    json_write_member_text(&body, "password", client->login + name_size + 1);
    json_write_object_end(&body);
    char url[RAFTCLIENT_URL_MAX + sizeof LOGIN_PATH];
    stpcpy(stpcpy(url, node->url), LOGIN_PATH);
    const struct exchange_request request = {
        .method = "POST", .url = url, .body = body.data, .body_size = body.size, .deadline_ms = deadline_ms};
    struct exchange_answer response = {0};
    exchange_run(&client->setting, &request, &response);
    json_writer_discard(&body);

    struct json_span object;
    char token[LOGIN_TOKEN_SIZE] = "";
    const bool has_token = response.status == 200 && json_scan(response.body, response.body_size, &object, NULL) &&
                           json_member_text(object, "token", token, sizeof token) < sizeof token &&
                           text_is_visible(token, strlen(token));
    if (has_token) {
        exchange_set_token(&client->setting, token);
    } else if (verdict_of(&response, &(struct verdict_problem){0}, VERDICT_READ, false).next != VERDICT_FINAL) {
        report_login_failure(&response, &client->exchange);
    }
    free(response.body);
    return has_token;
}

static void send_call(struct raftclient *client, struct nodes_entry *node, const struct call *call, uint64_t deadline_ms) {
    size_t capacity = strlen(node->url) + strlen(call->path) + sizeof "&timeout=60000ms";
    char *url = memory_alloc(capacity);
    uint64_t now = clock_ms();
    uint64_t left = deadline_ms > now ? deadline_ms - now : 1;
    snprintf(url, capacity, "%s%s", node->url, call->path);
    if (call->takes_timeout) {
        text_append(url, capacity, "%ctimeout=%" PRIu32 "ms", strchr(call->path, '?') ? '&' : '?', node_timeout_ms(left));
    }
    struct exchange_request request = {
        .method = call->method,
        .url = url,
        .body = call->body,
        .body_size = call->body_size,
        .headers = {call->header, call->cluster != NULL && call->cluster[0] != '\0' ? call->cluster : client->cluster,
                    call->extra_headers[0], call->extra_headers[1]},
        .content_type = call->content_type,
        .deadline_ms = deadline_ms,
        .moving_deadline_ms = client->has_fixed_attempts ? 0 : call->deadline_ms,
        .silence_ms = call->silence_ms,
        .sink = call->sink,
        .sink_context = call->sink_context};
    struct exchange_answer *exchange = &client->exchange;
    exchange_run(&client->setting, &request, exchange);
    if (client->login != NULL && exchange->end == EXCHANGE_ANSWERED && exchange->status == 401 &&
        log_in(client, node, deadline_ms)) {
        exchange_run(&client->setting, &request, exchange);
    }
    free(url);
    if (exchange->end == EXCHANGE_ANSWERED && exchange->has_leader) {
        client->answered = true;
        nodes_answered(&client->nodes, node, exchange->node, exchange->leader);
    }
}

/* -- Keys -- */

/* Returns the target with the key as a parameter. `key` is the rest of the path. The caller frees the result. */
static char *move_key_to_query(const char *key, size_t key_size) {
    char *target = memory_alloc(sizeof KEY_PATH "?key=" + 3 * strlen(key));
    char *at = stpcpy(target, KEY_PATH "?key=");
    for (size_t i = 0; i < key_size; i++) {
        at += snprintf(at, sizeof "%2B", strchr("+&;", key[i]) != NULL ? "%%%02X" : "%c", key[i]);
    }
    stpcpy(at, key + key_size);
    *at = *at == '?' ? '&' : '\0';
    return target;
}

/* Returns the target with plain slashes and other harmless punctuation in the key, because some proxies match their rules
 * without decoding the path. `key` is the rest of the path. The caller frees the result. */
static char *unescape_punctuation(const char *key, size_t key_size) {
    char *target = memory_alloc(sizeof KEY_PATH + strlen(key));
    char *at = stpcpy(target, KEY_PATH);
    for (size_t i = 0; i < key_size; i++, at++) {
        *at = key[i];
        long byte = *at == '%' && i + 2 < key_size ? strtol((char[]){key[i + 1], key[i + 2], '\0'}, NULL, 16) : 0;
        if (byte > 0 && strchr("/.:@,~", (int)byte) != NULL) {
            *at = (char)byte;
            i += 2;
        }
    }
    stpcpy(at, key + key_size);
    return target;
}

/* Returns true if the response may come from a proxy that admits only some paths. */
static bool rejects_key_parameter(const struct exchange_answer *response) {
    return response->end == EXCHANGE_ANSWERED && !response->has_leader &&
           (response->status == 403 || response->status == 404);
}

/* Sends a GET to which a node responds with `changed_status` if a proxy has changed the path. Returns true if the path has
 * arrived unchanged. Otherwise sets the end of the exchange. */
static bool probe_path(struct raftclient *client, struct nodes_entry *node, const char *path, unsigned changed_status,
                       uint64_t deadline_ms) {
    struct exchange_answer *response = &client->exchange;
    const bool reads_key = strncmp(path, KEY_PATH, strlen(KEY_PATH)) == 0;
    send_call(client, node, &(struct call){.method = "GET", .path = path, .takes_timeout = reads_key}, deadline_ms);
    if (response->end != EXCHANGE_ANSWERED) {
        response->end = response->end == EXCHANGE_REFUSED ? EXCHANGE_REFUSED : EXCHANGE_NOT_SENT;
    } else if (!response->has_leader && (response->status >= 500 || response->status == 429)) {
        response->end = EXCHANGE_NOT_SENT;
        stpcpy(response->why, "a proxy has not forwarded the request");
    } else if (response->status == changed_status || (!response->has_leader && changed_status == 400)) {
        response->end = EXCHANGE_REFUSED;
        stpcpy(response->why, "a proxy would change this key; bypass it, or let /v1/kv/?key= pass");
    }
    return response->end == EXCHANGE_ANSWERED;
}

/* Reads a key of one byte, which is empty or malformed once a proxy has changed it. */
static bool probe_byte(struct raftclient *client, struct nodes_entry *node, char byte, uint64_t deadline_ms) {
    char path[sizeof KEY_PATH "%2F?consistency=stale"];
    (void)snprintf(path, sizeof path, KEY_PATH "%%%02X?consistency=stale", (unsigned char)byte);
    return probe_path(client, node, path, 400, deadline_ms);
}

/* Returns true if proxies are known to change `byte` where it stands in `text`, a decoded key after a slash. */
static bool is_fragile(const char *text, char byte) {
    switch (byte) {
    case '/':
        return strstr(text, "//") != NULL;
    case ' ':
        return text[strlen(text) - 1] == ' ';
    case '.':
        for (const char *at = text; (at = strstr(at, "/.")) != NULL; at++) {
            char next = at[at[2] == '.' ? 3 : 2];
            if (next == '/' || next == '\0') {
                return true;
            }
        }
        return false;
    default:
        return strchr(text, byte) != NULL;
    }
}

/* Sends the call to `target` instead of its path, and frees `target`. */
static void send_to_target(struct raftclient *client, struct nodes_entry *node, struct call call, char *target,
                           uint64_t deadline_ms) {
    call.path = target;
    send_call(client, node, &call, deadline_ms);
    free(target);
}

void call_exchange(struct raftclient *client, struct nodes_entry *node, const struct call *call, uint64_t deadline_ms) {
    const char *key = strncmp(call->path, KEY_PATH, strlen(KEY_PATH)) == 0 ? call->path + strlen(KEY_PATH) : "";
    size_t key_size = strcspn(key, "?");
    if (key_size == 0) {
        send_call(client, node, call, deadline_ms);
        return;
    }
    char *text = curl_easy_unescape(NULL, key - 1, (int)key_size + 1, NULL);
    exchange_check_memory(text);
    char fragile[sizeof FRAGILE_BYTES] = "";
    for (const char *byte = FRAGILE_BYTES; *byte != '\0'; byte++) {
        if (is_fragile(text, *byte)) {
            fragile[strlen(fragile)] = *byte;
        }
    }
    const bool ends_with_slash = text[strlen(text) - 1] == '/';
    curl_free(text);

    if (fragile[0] == '\0') {
        /* Most prefixes end with a slash. A few proxies drop it, and a deletion would then reach more keys. */
        if (!ends_with_slash ||
            (probe_path(client, node, "/v1/whoami/", 200, deadline_ms) && client->exchange.status / 100 != 3)) {
            send_to_target(client, node, *call, unescape_punctuation(key, key_size), deadline_ms);
            return;
        }
        if (client->exchange.end == EXCHANGE_NOT_SENT) {
            return;
        }
    }
    send_to_target(client, node, *call, move_key_to_query(key, key_size), deadline_ms);
    bool uses_path = rejects_key_parameter(&client->exchange);
    for (const char *byte = fragile; uses_path && *byte != '\0'; byte++) {
        uses_path = probe_byte(client, node, *byte, deadline_ms);
    }
    if (uses_path && (!ends_with_slash || probe_path(client, node, "/v1/whoami%2F", 200, deadline_ms))) {
        send_call(client, node, call, deadline_ms);
    }
}
