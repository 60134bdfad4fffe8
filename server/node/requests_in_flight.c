#include "server/node/requests_in_flight.h"

#include "server/base/memory.h"
#include "server/node/contacts.h"
#include "server/node/node_state.h"
#include "server/node/traces.h"

#include <stdlib.h>
#include <string.h>

void requests_in_flight_clear(struct requests_in_flight *calls) {
    free(calls->list);
    *calls = (struct requests_in_flight){0};
}

void requests_in_flight_send(struct node *node, const struct members_member *to, struct message_request *request,
                             uint64_t context, uint32_t timeout_ms) {
    struct requests_in_flight *calls = node->requests_in_flight;
    node_address(node, to, &request->address);
    calls->list = memory_grow(calls->list, &calls->capacity, calls->count + 1, sizeof *calls->list);
    struct call *call = &calls->list[calls->count++];
    uint64_t token = node_new_number(node);
    if (request->round == 0) {
        request->round = token; /* Not one of the consensus module's: any number that is not used again will do. */
    }
    *call = (struct call){
        .token = token,
        .kind = request->kind,
        .to = to->id,
        .round = request->round,
        .context = context,
        .sent_ms = node->now_ms,
        .begun_us = node_metrics_now_us(node),
        .heartbeat = request->kind == MESSAGE_APPEND_ENTRIES && request->raft.append_entries.entry_count == 0,
        .pre_vote = request->kind == MESSAGE_REQUEST_VOTE && request->raft.request_vote.pre_vote,
    };
    memcpy(call->incarnation, to->incarnation, sizeof call->incarnation);
    const char *elsewhere = NULL;
    if (to->id != 0) {
        contacts_record_request(node, to->id);
        /* A node requests a change for itself at a URL that has just responded to a probe. */
        bool is_probed = request->kind == MESSAGE_CHANGE && request->change.forward;
        elsewhere = is_probed ? NULL : contacts_elsewhere(node, to);
    }
    call->elsewhere = elsewhere != NULL;
    traces_sent(node, to->id, request, context);
    char buffer[MEMBERS_URL_SIZE];
    const char *url = node_secure_url(node, to->id, elsewhere != NULL ? elsewhere : to->url, buffer);
    node->io.transport.send(node->io.transport.context, url, request, timeout_ms, token);
}

void requests_in_flight_forward(struct node *node, const struct members_member *leader, struct message_request *request,
                                uint64_t context, uint32_t timeout_ms, raft_index first_index) {
    requests_in_flight_send(node, leader, request, context, timeout_ms);
    struct call *call = &node->requests_in_flight->list[node->requests_in_flight->count - 1];
    call->leader_term = node_leader(node) != 0 ? raft_current_term(node->core) : 0; /* A removed node follows no leader. */
    call->first_index = first_index;
}

void requests_in_flight_connect(struct node *node, const struct members_member *to, uint32_t timeout_ms) {
    struct requests_in_flight *calls = node->requests_in_flight;
    const uint64_t token = node_new_number(node);
    const char *elsewhere = contacts_elsewhere(node, to);
    calls->list = memory_grow(calls->list, &calls->capacity, calls->count + 1, sizeof *calls->list);
    calls->list[calls->count++] = (struct call){.token = token, .kind = MESSAGE_PROBE, .to = to->id, .is_connect = true};
    char buffer[MEMBERS_URL_SIZE];
    const char *url = node_secure_url(node, to->id, elsewhere != NULL ? elsewhere : to->url, buffer);
    node->io.transport.connect(node->io.transport.context, url, timeout_ms, token);
}

bool requests_in_flight_take(struct requests_in_flight *calls, uint64_t token, struct call *out_call) {
    for (size_t i = 0; i < calls->count; i++) {
        if (calls->list[i].token == token) {
            *out_call = calls->list[i];
            calls->list[i] = calls->list[--calls->count];
            return true;
        }
    }
    return false;
}

size_t requests_in_flight_count(const struct requests_in_flight *calls, enum message_kind kind) {
    size_t count = 0;
    for (size_t i = 0; i < calls->count; i++) {
        count += calls->list[i].kind == kind ? 1 : 0;
    }
    return count;
}

bool requests_in_flight_has(const struct requests_in_flight *calls, enum message_kind kind, uint64_t context) {
    for (size_t i = 0; i < calls->count; i++) {
        if (calls->list[i].kind == kind && calls->list[i].context == context) {
            return true;
        }
    }
    return false;
}
