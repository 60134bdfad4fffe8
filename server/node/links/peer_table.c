#include "server/node/links/peer_table.h"

#include "server/base/memory.h"
#include "server/node/node_state.h"
#include "server/node/requests_in_flight.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void free_row(struct peer *peer) {
    free((void *)peer->response.machine);
    free(peer);
}

void peer_table_clear(struct peer_table *table) {
    for (size_t i = 0; i < table->count; i++) {
        free_row(table->list[i]);
    }
    free(table->list);
    *table = (struct peer_table){0};
}

static struct peer *find_row(const struct peer_table *table, const char *url) {
    for (size_t i = 0; i < table->count; i++) {
        if (strcmp(table->list[i]->url, url) == 0) {
            return table->list[i];
        }
    }
    return NULL;
}

const struct peer *peer_table_find(const struct node *node, const char *url) {
    return find_row(node->peer_table, url);
}

bool peer_table_is_member(const struct peer *row, const struct members_member *member) {
    return row->why[0] == '\0' && row->id == member->id && strcmp(row->incarnation, member->incarnation) == 0;
}

static struct peer *add_row(struct peer_table *table, const char *url) {
    struct peer *peer = memory_zalloc(sizeof *peer);
    snprintf(peer->url, sizeof peer->url, "%s", url);
    table->list = memory_grow(table->list, &table->capacity, table->count + 1, sizeof(void *));
    table->list[table->count++] = peer;
    return peer;
}

static void send_probe(struct node *node, struct peer *peer) {
    struct members_member recipient = {.id = 0};
    struct message_request request;
    request.kind = MESSAGE_PROBE;
    request.round = 0;
    request.probe = (struct message_probe){
        .list = node->options.cluster, .machine = node->options.machine->name, .level = cluster_level_known(node)};
    memcpy(recipient.url, peer->url, sizeof recipient.url);
    peer->probe_number = node_new_number(node);
    peer->sent_ms = node->now_ms;
    requests_in_flight_send(node, &recipient, &request, peer->probe_number, PEER_TABLE_TIMEOUT_MS);
}

const struct peer *peer_table_probe(struct node *node, const char *url, uint64_t since, uint64_t every_ms) {
    struct peer *peer = find_row(node->peer_table, url);
    peer = peer != NULL ? peer : add_row(node->peer_table, url);
    peer->wanted = true;
    if (peer->probe_number <= since ||
        (peer->ended_number == peer->probe_number && node_is_due(node, peer->sent_ms + every_ms))) {
        send_probe(node, peer);
    }
    return peer;
}

void peer_table_on_response(struct node *node, uint64_t number, const struct message_answer *response, const char *why) {
    struct peer *peer = NULL;
    for (size_t i = 0; i < node->peer_table->count; i++) {
        struct peer *other = node->peer_table->list[i];
        peer = other->probe_number == number ? other : peer;
    }
    if (peer == NULL) {
        return; /* The row was dropped, or a newer probe has replaced this one. */
    }
    peer->ended_number = number;
    peer->just_ended = true;
    bool responded = response != NULL && response->problem.code == PROBLEM_NONE;
    const char *reason = response == NULL ? why : response->problem.detail;
    snprintf(peer->why, sizeof peer->why, "%s", responded ? "" : reason[0] != '\0' ? reason : "refuses to answer");
    if (responded) {
        free((void *)peer->response.machine);
        peer->response_number = number;
        peer->response_ms = node->now_ms;
        peer->id = response->from;
        peer->term = response->term;
        memcpy(peer->incarnation, response->incarnation, sizeof peer->incarnation);
        peer->response = response->probe;
        peer->response.machine = memory_copy(response->probe.machine, strlen(response->probe.machine) + 1);
    }
}

void peer_table_turn(struct node *node) {
    struct peer_table *table = node->peer_table;
    size_t kept = 0;
    for (size_t i = 0; i < table->count; i++) {
        struct peer *peer = table->list[i];
        if (peer->wanted) {
            peer->wanted = peer->just_ended = false;
            table->list[kept++] = peer;
        } else {
            free_row(peer);
        }
    }
    table->count = kept;
}
