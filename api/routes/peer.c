#include "api/routes/peer.h"

#include "api/http/access.h"
#include "api/http/answer.h"
#include "api/http/connections.h"
#include "api/http/http.h"

/* The node may do what it was asked; nobody is left to hear of it. The ticket finds no request any more. */
static void undo(struct request *request) {
    request->ticket = 0;
}

static bool check_release(struct request *request, const struct message_address *address, struct problem *out_problem) {
    struct api *api = request->api;
    size_t size;
    if (peer_releases_check(&api->peer_releases, address, http_field(request, "User-Agent", &size), out_problem)) {
        return true;
    }
    if (log_limit_allow(&api->release_log, out_problem->detail, api->now_ms)) {
        diagnostics_write(api->options.diagnostics, DIAGNOSTICS_WARNING, "upgrade", "%s", out_problem->detail);
    }
    return false;
}

static void hand_over(struct request *request, const struct message_request *message, struct buffer *body) {
    struct problem problem;
    if (!access_check_node(request, message, &problem) || !check_release(request, &message->address, &problem)) {
        answer_problem(request, &problem);
        return;
    }
    http_mark_peer(request, message->address.from);
    peer_traffic_add(peers_traffic(request->api->peers), message->address.from, 0, body->size);
    request_wait(request, undo, NULL);
    node_receive(request->api->node, message, body, http_ticket(request));
}

void peer_handle(struct request *request) {
    struct buffer *body = request_take_body(request);
    struct json_span value;
    struct problem problem;
    struct message_request message;
    size_t offset;
    if (message_request_read(request->route->kind, (struct json_span){body->data, body->size}, body, &message, &problem)) {
        message_traced_read(request->target.query, request->target.query_size, &message);
        hand_over(request, &message, body);
        message_request_clear(&message);
    } else if (json_scan_message(body->data, body->size, &value, &offset)) {
        answer_problem(request, &problem);
    } else {
        answer_bad_json(request, body->data, body->size, offset);
    }
    buffer_release(body);
}

void peer_handle_chunk(struct request *request) {
    struct buffer *body = request_take_body(request);
    struct problem problem;
    struct message_request message;
    const struct target *target = &request->target;
    if (message_query_read(target->query, target->query_size, body, &message, &problem)) {
        hand_over(request, &message, body);
    } else {
        answer_problem(request, &problem);
    }
    buffer_release(body);
}

void peer_reply(void *context, uint64_t ticket, const struct message_answer *answer) {
    struct api *api = context;
    struct request *request = http_find(api->http, ticket);
    if (request == NULL) {
        return;
    }
    bool refused = answer->problem.code != PROBLEM_NONE;
    struct json_writer writer = {0};
    message_answer_write(answer, &writer);
    peer_traffic_add(peers_traffic(api->peers), request->connection->peer_id, writer.size, 0);
    answer_written(request,
                   &(struct answer){
                       .status = refused ? problem_status(answer->problem.code) : 200,
                       .content_type = refused ? ANSWER_PROBLEM : ANSWER_JSON,
                       .retry = answer_retry(answer->problem.code),
                   },
                   &writer);
}
