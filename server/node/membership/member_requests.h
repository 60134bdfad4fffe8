/* Handles requests for membership changes (ch. 4) from clients and from nodes themselves, on any node. The leader performs
 * the change (server/node/membership/member_change_leader) and responds once the new configuration is committed. Other
 * nodes forward the request and relay the response.
 *
 * After a change of leader, a request is retried with the next leader, which continues the change.
 * A retry is safe, because a change that is already done is a no-op. But if the retry fails, the problem reports an unknown
 * outcome. */
#ifndef RAFTD_MEMBER_REQUESTS_H
#define RAFTD_MEMBER_REQUESTS_H

#include "server/node/membership/member_change_leader.h"
#include "server/node/links/pending.h"

struct member_requests {
    struct pending_list requests;
};

void member_requests_init(struct node *node);
/* Returns this node as a member, according to its options. */
struct members_member member_requests_self(const struct node *node);
/* Returns a request about this node itself: to add it, to replace its old disk, or to update its URL. */
struct message_request member_requests_own_request(const struct node *node, enum change_kind kind, uint32_t timeout_ms);
/* Starts, forwards or ends each pending request. */
void member_requests_turn(struct node *node);
/* Checks whether the running change is complete, then calls the callbacks of all ended requests. Call it after the turn's
 * actions. */
void member_requests_deliver(struct node *node);
/* Handles the end of a forwarded request. `response` is NULL if none arrived. */
void member_requests_on_response(struct node *node, uint64_t ticket, enum transport_end end,
                                 const struct message_answer *response, const char *why);
/* Handles a peer's MESSAGE_CHANGE. */
void member_requests_receive(struct node *node, const struct message_request *request, uint64_t ticket);

#endif
