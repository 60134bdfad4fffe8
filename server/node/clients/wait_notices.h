/* Delivers the notices about waiting writes (server/peers/wait_notice.h), in order for each receiver. All that is pending
 * goes in one request, which is repeated until it has a response. A new term drops them, since all waiters then join again.
 * Notices to this node itself take the same form, but no request. */
#ifndef RAFTD_WAIT_NOTICES_H
#define RAFTD_WAIT_NOTICES_H

#include "server/peers/message.h"
#include "server/peers/wait_notice.h"

struct node;

/* The pending notices for one receiver. Further ones are dropped, and their waiters time out. */
constexpr size_t WAIT_NOTICES_BYTES_MAX = 4 * 1024 * 1024;

struct notice_outbox {
    struct notice_outbox *next;
    struct notice_outbox *previous;
    raft_node_id to;
    raft_term term;
    struct json_writer pending; /* An array that is not closed yet, or empty. */
    struct json_writer sent;    /* The array that has no response yet, or empty. */
    uint64_t request;           /* The context of the request in flight; 0: none. */
    uint64_t retry_ms;
};

struct wait_notices {
    struct notice_outbox *outboxes; /* Owned; only for receivers with notices. */
};

void wait_notices_clear(struct wait_notices *notices);
/* Queues a notice of the current term. */
void wait_notices_post(struct node *node, raft_node_id to, const struct wait_notice *notice);
/* Moves the array of notices that this node has posted to itself into `out_array`. Returns false if there are none. */
bool wait_notices_take_own(struct node *node, struct json_writer *out_array);
/* Sends the notices for other nodes. */
void wait_notices_send(struct node *node);
/* Handles the end of a request. `response` is nullptr if there was none. */
void wait_notices_on_response(struct node *node, uint64_t request, const struct message_answer *response);

#endif
