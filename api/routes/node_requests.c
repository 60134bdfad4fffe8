#include "api/routes/node_requests.h"

#include "api/routes/status.h"

#include "server/base/memory.h"
#include "server/base/now.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

struct ask_nodes *ask_nodes_create(struct api *api, size_t capacity, void (*done)(void *context), void *context) {
    struct ask_nodes *ask = memory_zalloc(sizeof *ask + capacity * sizeof *ask->list);
    ask->api = api;
    ask->done = done;
    ask->context = context;
    ask->capacity = capacity;
    return ask;
}

void ask_nodes_destroy(struct ask_nodes *ask) {
    for (size_t i = 0; ask != NULL && i < ask->count; i++) {
        if (ask->list[i].ticket != 0) {
            peers_cancel(ask->api->peers, ask->list[i].ticket);
        }
        free(ask->list[i].body);
    }
    free(ask);
}

/* Somebody else may be there by now. */
static void read_object(struct ask_nodes_one *one) {
    struct api *api = one->ask->api;
    struct json_span value;
    size_t offset;
    char client_url[MEMBERS_URL_SIZE];
    struct node_brief brief;
    node_brief(api->node, &brief);
    if (!json_scan(one->body, one->size, &value, &offset) || json_type(value) != JSON_OBJECT) {
        return;
    }
    one->stranger = !status_is_of(value, one->id, brief.cluster_id);
    if (one->stranger) {
        return;
    }
    one->object = value;
    if (client_urls_read(value, client_url)) {
        client_urls_remember(&api->client_urls, one->id, one->url, client_url, api->now_ms);
    }
}

static void got(void *context, unsigned status, const char *body, size_t size, const char *why) {
    struct ask_nodes_one *one = context;
    struct ask_nodes *ask = one->ask;
    one->ticket = 0;
    one->status = status;
    one->got_us = now_us(CLOCK_BOOTTIME);
    one->got_wall_ms = now_us(CLOCK_REALTIME) / 1000;
    snprintf(one->why, sizeof one->why, "%s", why);
    if (status == 200) {
        one->body = memory_copy(body, size);
        one->size = size;
        read_object(one);
    }
    assert(ask->open > 0);
    if (--ask->open == 0) {
        ask->done(ask->context);
    }
}

static struct ask_nodes_one *include(struct ask_nodes *ask, raft_node_id id, const char *url) {
    assert(ask->count < ask->capacity);
    struct ask_nodes_one *one = &ask->list[ask->count++];
    one->ask = ask;
    one->id = id;
    snprintf(one->url, sizeof one->url, "%s", url);
    return one;
}

void ask_nodes_add(struct ask_nodes *ask, raft_node_id id, const char *url, const char *path, uint32_t timeout_ms) {
    struct ask_nodes_one *one = include(ask, id, url);
    char whole[MEMBERS_URL_SIZE + ASK_NODES_PATH_SIZE];
    snprintf(one->path, sizeof one->path, "%s", path);
    snprintf(whole, sizeof whole, "%s%s", one->url, one->path);
    one->sent_us = now_us(CLOCK_BOOTTIME);
    one->ticket = peers_get(ask->api->peers, whole, timeout_ms, got, one);
    ask->open++;
}

void ask_nodes_all(struct ask_nodes *ask, const char *path) {
    struct node_status *status = memory_alloc(sizeof *status);
    node_status(ask->api->node, status);
    for (size_t i = 0; i < status->members.count; i++) {
        const struct members_member *member = &status->members.list[i];
        if (member->id == status->id) {
            include(ask, member->id, member->url);
        } else {
            ask_nodes_add(ask, member->id, member->url, path, API_ASK_TIMEOUT_MS);
        }
    }
    if (members_find(&status->members, status->id) == NULL) {
        include(ask, status->id, ask->api->options.advertise_url);
    }
    for (size_t i = 0; status->members.count == 0 && i < status->waiting_count; i++) {
        if (status->waiting[i].id != status->id) {
            ask_nodes_add(ask, status->waiting[i].id, status->waiting[i].url, path, API_ASK_TIMEOUT_MS);
        }
    }
    free(status);
}
