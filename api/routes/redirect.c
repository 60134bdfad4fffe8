#include "api/routes/redirect.h"

#include "api/http/answer.h"
#include "api/http/http.h"
#include "api/routes/node_requests.h"
#include "server/base/min_max.h"
#include "server/members/urls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool has_dot_segment(const char *path, size_t size) {
    for (size_t begin = 0, end = 0; end <= size; end++) {
        if (end < size && path[end] != '/') {
            continue;
        }
        if (end > begin && end - begin <= 2 && memcmp(path + begin, "..", end - begin) == 0) {
            return true;
        }
        begin = end + 1;
    }
    return false;
}

/* Writes the path as it was sent. Clients resolve "." and ".." in a Location, and some take a backslash for a slash. So a
 * key that has one of these becomes a single, encoded segment. */
static void write_path(const struct target *target, struct json_writer *writer) {
    const char *path = target->raw_path;
    size_t size = target->raw_path_size;
    bool is_ambiguous = route_has_key(path, size) && (has_dot_segment(target->path, target->path_size) ||
                                                      memchr(path, '\\', size) != NULL || memchr(path, '#', size) != NULL);
    for (size_t i = 0; i < size; i++) {
        char escape[sizeof "%2F"];
        if (is_ambiguous && i >= strlen(ROUTE_KEY_PREFIX) && strchr("/.\\#", path[i]) != NULL) {
            json_write_bytes(writer, escape, (size_t)snprintf(escape, sizeof escape, "%%%02X", (unsigned char)path[i]));
        } else {
            json_write_bytes(writer, path + i, 1);
        }
    }
}

/* Writes the path and the query as they were sent, but omits `forward`, so that the leader does not redirect again. */
static void write_target(const struct target *target, struct json_writer *writer) {
    write_path(target, writer);
    const char *at = target->query;
    struct target_pair pair;
    bool first = true;
    while (target_next_pair(&at, target->query + target->query_size, &pair)) {
        if (target_is(pair.name, pair.name_size, "forward")) {
            continue;
        }
        json_write_bytes(writer, first ? "?" : "&", 1);
        json_write_bytes(writer, pair.name, (size_t)(pair.value + pair.value_size - pair.name));
        first = false;
    }
}

static void send_redirect(struct request *request, raft_node_id leader, const char *member_url, const char *client_url) {
    char listed[MEMBERS_URL_SIZE];
    client_url = client_urls_choose(client_url, members_find(node_members(request->api->node), leader), listed);
    const char *url = request_member_url(request, member_url, client_url);
    /* Behind a proxy for TLS, the peer URL is no substitute for the client URL. */
    const bool is_downgrade =
        client_url == NULL && !request_is_inside(request) && url_is_downgrade(request->api->options.client_url, url);
    if (url[0] == '\0' || is_downgrade) {
        answer_reject(request, PROBLEM_NOT_LEADER, "node %llu is the leader, but its client URL is not known yet",
                      (unsigned long long)leader);
        return;
    }
    struct json_writer location = {0};
    json_write_bytes(&location, url, strlen(url));
    write_target(&request->target, &location);
    size_t size;
    char *text = json_writer_take(&location, &size);
    struct problem problem;
    problem_set(&problem, PROBLEM_NOT_LEADER, false, "node %llu is the leader, at %s", (unsigned long long)leader, url);
    if (!http_has_room(request, size)) {
        free(text);
        answer_problem(request, &problem); /* The Location does not fit, so a 503 only names the leader. */
        return;
    }
    struct json_writer body = {0};
    answer_problem_body(request, &problem, 307, NULL, 0, &body);
    answer_written(request,
                   &(struct answer){.status = 307, .content_type = ANSWER_PROBLEM, .code = "not_leader", .location = text},
                   &body);
    free(text);
}

static void finish(struct node_requests *ask) {
    ask->api->redirects--;
    node_requests_destroy(ask);
}

static void undo(struct request *request) {
    finish(request->state);
}

static void told(void *context) {
    struct request *request = context;
    struct node_requests *ask = request->state;
    const struct node_request *leader = &ask->list[0];
    if (leader->wrong_node) {
        answer_reject(request, PROBLEM_NOT_LEADER, "node %llu leads, but another node or cluster answers at its URL, %s",
                      (unsigned long long)leader->id, leader->url);
    } else {
        /* Uses the client URL that the leader has reported, now or earlier, or else its peer URL. The client finds out by
         * itself whether it can reach that. */
        send_redirect(request, leader->id, leader->url,
                      client_urls_find(&request->api->client_urls, leader->id, leader->url, 0));
    }
    finish(ask);
}

static void ask(struct request *request, raft_node_id leader, const char *url) {
    uint32_t timeout_ms = request->parameters.wait.timeout_ms;
    struct node_requests *ask = node_requests_create(request->api, 1, told, request);
    request->api->redirects++;
    request_wait(request, undo, ask);
    node_requests_add(ask, leader, url, "/raft/v1/status", MIN(timeout_ms, API_NODE_REQUEST_TIMEOUT_MS));
}

void redirect_or_problem(struct request *request, const struct problem *problem) {
    /* A redirect makes the client send the request again, so it promises that this one has no effect. */
    if (problem->code != PROBLEM_NOT_LEADER || problem->outcome_unknown || request->parameters.wait.forward) {
        answer_problem(request, problem);
        return;
    }
    struct api *api = request->api;
    struct node_brief brief;
    node_brief(api->node, &brief);
    const char *url = brief.leader != 0 ? node_member_url(api->node, brief.leader) : NULL;
    if (url == NULL) {
        answer_reject(request, PROBLEM_NO_LEADER, "there is no leader; an election may be under way");
        return;
    }
    const char *client_url = brief.leader == brief.id ? api->options.client_url
                                                      : client_urls_find(&api->client_urls, brief.leader, url, api->now_ms);
    if (client_url != NULL) {
        send_redirect(request, brief.leader, url, client_url);
    } else if (api->redirects == API_REDIRECTS_MAX) {
        api_record_limit(api, LIMIT_REDIRECTS);
        answer_problem(request, problem); /* 503: a leader that hangs shall not cost a descriptor for each client. */
    } else {
        ask(request, brief.leader, url);
    }
}
