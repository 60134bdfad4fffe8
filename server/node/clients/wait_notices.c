#include "server/node/clients/wait_notices.h"

#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/node/node_state.h"
#include "server/node/requests_in_flight.h"

#include <stdlib.h>

constexpr uint32_t TIMEOUT_ELECTIONS = 2;

static void remove_outbox(struct wait_notices *notices, struct notice_outbox *outbox) {
    LIST_UNLINK(notices->outboxes, outbox);
    json_writer_discard(&outbox->pending);
    json_writer_discard(&outbox->sent);
    free(outbox);
}

void wait_notices_clear(struct wait_notices *notices) {
    while (notices->outboxes != nullptr) {
        remove_outbox(notices, notices->outboxes);
    }
}

static struct notice_outbox *find_outbox(const struct node *node, raft_node_id to) {
    struct notice_outbox *outbox = node->wait_notices->outboxes;
    while (outbox != nullptr && (outbox->to != to || outbox->term != raft_current_term(node->core))) {
        outbox = outbox->next;
    }
    return outbox;
}

void wait_notices_post(struct node *node, raft_node_id to, const struct wait_notice *notice) {
    struct notice_outbox *outbox = find_outbox(node, to);
    if (outbox == nullptr) {
        outbox = memory_zalloc(sizeof *outbox);
        outbox->to = to;
        outbox->term = raft_current_term(node->core);
        LIST_PUSH(node->wait_notices->outboxes, outbox);
    }
    if (outbox->pending.size == 0) {
        json_write_array_begin(&outbox->pending);
    }
    if (outbox->pending.size < WAIT_NOTICES_BYTES_MAX) {
        wait_notice_write(notice, &outbox->pending);
    }
}

static struct json_writer take_pending(struct notice_outbox *outbox) {
    json_write_array_end(&outbox->pending);
    const struct json_writer array = outbox->pending;
    outbox->pending = (struct json_writer){};
    return array;
}

bool wait_notices_take_own(struct node *node, struct json_writer *out_array) {
    struct notice_outbox *outbox = find_outbox(node, node->options.id);
    if (outbox == nullptr) {
        return false;
    }
    *out_array = take_pending(outbox);
    remove_outbox(node->wait_notices, outbox);
    return true;
}

static void send_outbox(struct node *node, const struct members_member *to, struct notice_outbox *outbox) {
    if (outbox->sent.size == 0) {
        outbox->sent = take_pending(outbox);
    }
    struct message_request request = {.kind = MESSAGE_WAITERS,
                                      .waiters = {.term = outbox->term, .notices = {outbox->sent.data, outbox->sent.size}}};
    outbox->request = node_new_number(node);
    requests_in_flight_send(node, to, &request, outbox->request, TIMEOUT_ELECTIONS * node->options.election_timeout_ms);
}

void wait_notices_send(struct node *node) {
    for (struct notice_outbox *outbox = node->wait_notices->outboxes, *next; outbox != nullptr; outbox = next) {
        next = outbox->next;
        const struct members_member *to = members_history_find(&node->members_history, outbox->to);
        if (to == nullptr || outbox->term != raft_current_term(node->core)) {
            remove_outbox(node->wait_notices, outbox);
        } else if (outbox->to != node->options.id && outbox->request == 0 && node_is_due(node, outbox->retry_ms)) {
            send_outbox(node, to, outbox);
        }
    }
}

void wait_notices_on_response(struct node *node, uint64_t request, const struct message_answer *response) {
    struct notice_outbox *outbox = node->wait_notices->outboxes;
    while (outbox != nullptr && outbox->request != request) {
        outbox = outbox->next;
    }
    if (outbox == nullptr) {
        return;
    }
    outbox->request = 0;
    if (response == nullptr || response->problem.code != PROBLEM_NONE) {
        outbox->retry_ms = node->now_ms + node->options.heartbeat_ms;
    } else if (outbox->pending.size == 0) {
        remove_outbox(node->wait_notices, outbox);
    } else {
        json_writer_discard(&outbox->sent);
    }
}
