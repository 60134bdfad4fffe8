#include "api/routes/cluster/cluster.h"

#include "api/http/answer.h"
#include "api/permission/permission.h"
#include "api/routes/status.h"
#include "api/routes/cluster/members_status.h"

#include <stdio.h>
#include <stdlib.h>

static void write_node(const struct request *request, const struct node_request *node, const struct node_status *status,
                       struct json_writer *writer) {
    const struct api *api = request->api;
    bool self = node->id == status->id;
    const char *url = self ? api->options.advertise_url : node->url;
    /* Accepts a cached URL of any age, so that an unreachable node keeps its client URL. */
    const char *client_url = self ? api->options.client_url : client_urls_find(&api->client_urls, node->id, node->url, 0);
    char listed_url[MEMBERS_URL_SIZE];
    client_url = self ? client_url : client_urls_choose(client_url, members_find(&status->members, node->id), listed_url);
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", node->id);
    json_write_member_text(writer, "url", url);
    json_write_member_text(writer, "client_url", request_member_url(request, url, client_url));
    json_write_member_bool(writer, "reachable", self || node->object.size > 0);
    json_write_name(writer, "status");
    if (self) {
        status_write(api, status, writer);
    } else if (node->object.size > 0) {
        json_write_value(writer, node->object);
    } else {
        json_write_null(writer);
    }
    json_write_object_end(writer);
}

static void respond_with_cluster(struct request *request, const struct node_requests *requests) {
    struct node_status *status = api_read_status(request->api);
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "leader", status->raft.leader);
    json_write_member_uint64(&writer, "term", status->raft.hard_state.term);
    members_write_names(&status->members, &writer);
    json_write_member_array_begin(&writer, "nodes");
    for (size_t i = 0; i < requests->count; i++) {
        write_node(request, &requests->list[i], status, &writer);
    }
    json_write_array_end(&writer);
    json_write_object_end(&writer);
    free(status);
    permission_redact_status(&request->who, &writer, 0);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

void cluster_handle(struct request *request) {
    members_status_wait(request, false, respond_with_cluster);
}

static void write_reach(const struct node_request *node, struct json_writer *writer) {
    const bool has_responded = node->object.size > 0;
    const struct peers_why why = has_responded ? node->connect_why : node->why;
    const bool reachable = has_responded && why.text[0] == '\0';
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", node->id);
    json_write_member_bool(writer, "reachable", reachable);
    if (!reachable) {
        char status_text[24];
        snprintf(status_text, sizeof status_text, "answers %u", node->status);
        json_write_member_text(writer, "why", why.text[0] != '\0' ? why.text : status_text);
        json_write_member_uint64(writer, "failure", why.failure);
    }
    char problem[RESOLVER_PROBLEM_SIZE];
    if (has_responded && peers_format_lookup_problem(node->requests->api->peers, node->url, problem)) {
        json_write_member_text(writer, "lookup", problem);
    }
    json_write_object_end(writer);
}

static void respond_with_reach(struct request *request, const struct node_requests *requests) {
    const struct node *node = request->api->node;
    struct node_brief brief;
    node_brief(node, &brief);
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "id", brief.id);
    json_write_member_array_begin(&writer, "reach");
    for (size_t i = 0; i < requests->count; i++) {
        if (requests->list[i].id != brief.id && node_member_url(node, requests->list[i].id) != NULL) {
            write_reach(&requests->list[i], &writer);
        }
    }
    json_write_array_end(&writer);
    json_write_object_end(&writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

void peers_reached_handle(struct request *request) {
    members_status_wait(request, true, respond_with_reach);
}
