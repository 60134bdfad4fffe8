#include "api/routes/node_requests.h"

#include "api/routes/relay.h"
#include "api/routes/status.h"

#include "server/base/memory.h"
#include "server/base/now.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct node_requests *node_requests_create(struct api *api, size_t capacity, void (*done)(void *context), void *context) {
    struct node_requests *requests = memory_zalloc(sizeof *requests + capacity * sizeof *requests->list);
    requests->api = api;
    requests->done = done;
    requests->context = context;
    requests->capacity = capacity;
    return requests;
}

void node_requests_destroy(struct node_requests *requests) {
    for (size_t i = 0; requests != NULL && i < requests->count; i++) {
        if (requests->list[i].ticket != 0) {
            peers_cancel(requests->api->peers, requests->list[i].ticket);
        }
        if (requests->list[i].connect_ticket != 0) {
            peers_cancel(requests->api->peers, requests->list[i].connect_ticket);
        }
        free(requests->list[i].body);
    }
    free(requests);
}

/* Parses the body and checks the sender's identity, because another node may have the URL by now. */
static void parse_body(struct node_request *request) {
    struct api *api = request->requests->api;
    struct json_span value;
    char client_url[MEMBERS_URL_SIZE];
    struct node_brief brief;
    node_brief(api->node, &brief);
    if (!json_scan(request->body, request->size, &value, NULL) || json_type(value) != JSON_OBJECT) {
        return;
    }
    request->wrong_node = !status_is_of(value, request->id, brief.cluster_id);
    if (request->wrong_node) {
        request->why = (struct peers_why){"another node responds", PEERS_WRONG_NODE};
        return;
    }
    request->object = value;
    if (client_urls_read(value, client_url)) {
        client_urls_remember(&api->client_urls, request->id, request->url, client_url, api->now_ms);
    }
}

static void count_completion(struct node_requests *requests) {
    assert(requests->pending > 0);
    if (--requests->pending == 0) {
        requests->done(requests->context);
    }
}

static void on_response(void *context, unsigned status, const char *body, size_t size, struct peers_why why) {
    struct node_request *request = context;
    request->ticket = 0;
    request->status = status;
    request->got_us = now_us(CLOCK_BOOTTIME);
    request->got_wall_ms = now_us(CLOCK_REALTIME) / 1000;
    request->why = why;
    if (status == 200) {
        request->body = memory_copy(body, size);
        request->size = size;
        parse_body(request);
    }
    count_completion(request->requests);
}

static void on_connect(void *context, unsigned status, const char *body, size_t size, struct peers_why why) {
    (void)status, (void)body, (void)size;
    struct node_request *request = context;
    request->connect_ticket = 0;
    if (why.text[0] != '\0') {
        request->connect_why = (struct peers_why){"new connections fail, although an open one works", why.failure};
    }
    count_completion(request->requests);
}

static struct node_request *add_entry(struct node_requests *requests, raft_node_id id, const char *url) {
    assert(requests->count < requests->capacity);
    struct node_request *request = &requests->list[requests->count++];
    request->requests = requests;
    request->id = id;
    request->why.text = request->connect_why.text = "";
    snprintf(request->url, sizeof request->url, "%s", url);
    return request;
}

void node_requests_add(struct node_requests *requests, raft_node_id id, const char *url, const char *path,
                       uint32_t timeout_ms) {
    char buffer[MEMBERS_URL_SIZE];
    struct node_request *request = add_entry(requests, id, node_secure_url(requests->api->node, id, url, buffer));
    char full_url[MEMBERS_URL_SIZE + NODE_REQUESTS_PATH_SIZE + RELAY_PARAMETER_SIZE];
    snprintf(request->path, sizeof request->path, "%s", path);
    snprintf(full_url, sizeof full_url, "%s%s?%s", request->url, request->path, relay_make_parameter(requests->api).text);
    request->sent_us = now_us(CLOCK_BOOTTIME);
    request->ticket = peers_get(requests->api->peers, full_url, timeout_ms, on_response, request);
    requests->pending++;
}

void node_requests_add_all(struct node_requests *requests, const char *path) {
    struct node_status *status = api_read_status(requests->api);
    for (size_t i = 0; i < status->members.count; i++) {
        const struct members_member *member = &status->members.list[i];
        if (member->id == status->id) {
            add_entry(requests, member->id, member->url);
        } else if (!member->unstarted) {
            node_requests_add(requests, member->id, member->url, path, API_NODE_REQUEST_TIMEOUT_MS);
        }
    }
    if (members_find(&status->members, status->id) == NULL) {
        add_entry(requests, status->id, requests->api->options.advertise_url);
    }
    for (size_t i = 0; status->members.count == 0 && i < status->waiting_count; i++) {
        if (status->waiting[i].id != status->id) {
            node_requests_add(requests, status->waiting[i].id, status->waiting[i].url, path, API_NODE_REQUEST_TIMEOUT_MS);
        }
    }
    free(status);
}

void node_requests_check_ports(struct node_requests *requests, const char *path) {
    for (struct node_request *request = requests->list; request < requests->list + requests->count; request++) {
        if (strcmp(request->path, path) == 0) {
            request->connect_ticket =
                peers_connect(requests->api->peers, request->url, API_NODE_REQUEST_TIMEOUT_MS, on_connect, request);
            requests->pending++;
        }
    }
}
