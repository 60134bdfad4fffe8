/* Handles client requests for a leadership transfer (§3.10) on any node. The leader performs the transfer and responds once
 * another node leads. Other nodes forward the request and relay the response. */
#ifndef RAFTD_LEADER_TRANSFER_H
#define RAFTD_LEADER_TRANSFER_H

#include "server/node/links/pending.h"

struct leader_transfer {
    struct pending_list requests;
};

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
