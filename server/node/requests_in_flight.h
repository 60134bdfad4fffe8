/* Tracks outgoing requests that have no response yet, by transport token. */
#ifndef RAFTD_REQUESTS_IN_FLIGHT_H
#define RAFTD_REQUESTS_IN_FLIGHT_H

#include "server/peers/message.h"

struct node;

struct call {
    uint64_t token;
    enum message_kind kind;
    raft_node_id to;
    char incarnation[STORAGE_INCARNATION_SIZE + 1]; /* The expected recipient; empty if any will do. */
    raft_round round;                               /* The round that the response must echo. */
    uint64_t context;                               /* The caller's own number for a request that is not the core's. */
    uint64_t sent_ms;                               /* The time at which the request was sent. */
    uint64_t begun_us;                              /* 0 if the request is not timed (server/node/node_metrics). */
    uint64_t elapsed_us;                            /* The time that the request took; 0 until it has ended. */
    bool heartbeat;                                 /* An AppendEntries without entries. */
    bool pre_vote;                                  /* A RequestVote that is a pre-vote. */
    bool is_connect;                                /* No request: see requests_in_flight_connect. */
    bool elsewhere;                                 /* Sent to an alternative URL (server/node/contacts). */

    raft_term leader_term;  /* The term of the leader that the request was forwarded to; 0 for other requests. */
    raft_index first_index; /* The lowest index that forwarded commands can get; 0 if there is no such bound. */
    uint64_t replaced_ms;   /* The time at which this node detected a later leader, or 0. */
    uint64_t contact_ms;    /* The last contact with the recipient before `replaced_ms`. */
};

struct requests_in_flight {
    struct call *list; /* Owned. */
    size_t count;
    size_t capacity;
    raft_term settled_term; /* No call waits for the leader of an earlier term (server/node/links/replaced_leader.h). */
};

void requests_in_flight_clear(struct requests_in_flight *calls);

/* Sends the request to `to` and records it. Fills in `request->address`. */
void requests_in_flight_send(struct node *node, const struct members_member *to, struct message_request *request,
                             uint64_t context, uint32_t timeout_ms);
/* Like requests_in_flight_send, for a request that ends early if the leader is replaced. See struct call for
 * `first_index`. */
void requests_in_flight_forward(struct node *node, const struct members_member *leader, struct message_request *request,
                                uint64_t context, uint32_t timeout_ms, raft_index first_index);
/* Opens a new connection to `to` and closes it again (struct transport). */
void requests_in_flight_connect(struct node *node, const struct members_member *to, uint32_t timeout_ms);
/* Removes the call with `token` and copies it out. Returns false if there is none. */
bool requests_in_flight_take(struct requests_in_flight *calls, uint64_t token, struct call *out_call);
/* Returns the number of requests of this kind. */
size_t requests_in_flight_count(const struct requests_in_flight *calls, enum message_kind kind);
/* Returns true if a request of this kind was sent with `context`. */
bool requests_in_flight_has(const struct requests_in_flight *calls, enum message_kind kind, uint64_t context);

#endif
