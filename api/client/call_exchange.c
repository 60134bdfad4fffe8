#include "api/client/call.h"

#include "api/client/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A node gets a slightly shorter timeout than the client's, so that its response arrives before the client gives up. */
enum { GRACE_MS = 500, GRACE_DIVISOR = 10, ATTEMPT_MAX_MS = 60000, PATH_MAX_SIZE = 32 * 1024 };

/* Returns the timeout to send to the node: `left_ms` minus a margin for the response to arrive, but at most
 * ATTEMPT_MAX_MS. */
static uint32_t node_timeout_ms(uint64_t left_ms) {
    uint64_t grace = left_ms / GRACE_DIVISOR < GRACE_MS ? left_ms / GRACE_DIVISOR : GRACE_MS;
    uint64_t timeout_ms = left_ms - grace < ATTEMPT_MAX_MS ? left_ms - grace : ATTEMPT_MAX_MS;
    return timeout_ms > 0 ? (uint32_t)timeout_ms : 1;
}

void call_exchange(struct raftclient *client, struct nodes_entry *node, const struct call *call, uint64_t deadline_ms) {
    char url[RAFTCLIENT_URL_MAX + PATH_MAX_SIZE + 64];
    uint64_t now = clock_ms();
    uint64_t left = deadline_ms > now ? deadline_ms - now : 1;
    int size = snprintf(url, sizeof url, "%s%s", node->url, call->path);
    if (call->takes_timeout) {
        snprintf(url + size, sizeof url - (size_t)size, "%ctimeout=%" PRIu32 "ms", strchr(call->path, '?') ? '&' : '?',
                 node_timeout_ms(left));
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
        .silence_ms = call->silence_ms,
        .sink = call->sink,
        .sink_context = call->sink_context};
    struct exchange_answer *exchange = &client->exchange;
    exchange_run(&client->setting, &request, exchange);
    if (exchange->end == EXCHANGE_ANSWERED && exchange->has_leader) {
        client->answered = true;
        nodes_answered(&client->nodes, node, exchange->node, exchange->leader);
    }
}
