/* Handles client requests for a leadership transfer (§3.10) on any node. The leader performs the transfer and responds once
 * another node leads. Other nodes forward the request and relay the response. */
#ifndef RAFTD_LEADER_TRANSFER_H
#define RAFTD_LEADER_TRANSFER_H

#include "server/node/node.h"

enum leader_transfer_state {
    LEADER_TRANSFER_NEW,       /* Waits for a leader to be known. */
    LEADER_TRANSFER_FORWARDED, /* Forwarded to the leader. */
    LEADER_TRANSFER_STARTED,   /* This leader started the transfer in `term`. */
    LEADER_TRANSFER_ENDED      /* `response` is ready for delivery. */
};

struct leader_transfer_request {
    uint64_t ticket;
    enum leader_transfer_state state;
    raft_node_id to; /* The target; 0 selects the most up-to-date voter. */
    bool forward;
    uint64_t deadline_ms;
    uint64_t retry_ms; /* The earliest time to forward the request again. */
    raft_term term;
    struct node_transfer_answer response;
    node_transfer_done done; /* NULL if the client is gone. */
    void *context;
};

struct leader_transfer {
    struct leader_transfer_request *list; /* Owned. */
    size_t count;
    size_t capacity;
};

void leader_transfer_clear(struct leader_transfer *transfers);
bool leader_transfer_cancel(struct leader_transfer *transfers, uint64_t ticket);
/* Starts, forwards or ends each pending request. */
void leader_transfer_turn(struct node *node);
/* Calls the callbacks of all ended requests. */
void leader_transfer_deliver(struct node *node);
/* Handles the end of a forwarded request. `response` is NULL if none arrived. */
void leader_transfer_on_response(struct node *node, uint64_t ticket, enum transport_end end,
                                 const struct message_answer *response, const char *why);
/* Handles a peer's MESSAGE_TRANSFER. */
void leader_transfer_receive(struct node *node, const struct message_request *request, uint64_t ticket);

#endif
