/* The order of a service's requests: the place of each in the leader's queue, and the time before which all have run.
 *
 * An arrival is the earliest time at which a request may have reached a node, by the leader's monotonic clock. Expiries and
 * timers wait for the requests that arrived before they fell due. Such a request may be in four places:
 *
 * - In the leader's queue, which is in the order of arrival. Only a client's own batch goes to the back after each chunk.
 * - At a blocked follower (forwards.h). It has then arrived no earlier than that follower's last forward.
 * - At a client whose attempt has timed out in the queue. Clients use short timeouts, so that they notice a dead node, and
 *   a retry at the back of a long queue would time out again. So the leader keeps the place, by idempotency key or session.
 * - On its way from the previous leader. During a new leader's first election timeout, every arrival is therefore 0. */
#ifndef RAFTD_ARRIVALS_H
#define RAFTD_ARRIVALS_H

#include "server/node/clients/forwards.h"

enum {
    KEPT_PLACES_MAX = 1024, /* Further commands lose their places. */
    KEPT_PLACES_MS = 3000   /* Longer than a client's attempt at a node that does not respond. */
};

struct kept_place {
    uint64_t origin; /* See origin_identify; 0 for a forward that was overtaken. */
    uint64_t arrived_ms;
    uint64_t until_ms; /* The node's time at which the place is dropped. */
};

struct arrivals_sender {
    size_t pending;            /* The number of accepted forwards without a response. */
    uint64_t arrived_ms;       /* No request that the sender still keeps has arrived earlier. */
    uint64_t blocked_until_ms; /* The node's time until which the sender may be blocked, or its next forward in transit. */
};

struct arrivals {
    uint64_t settled_ms; /* The node's time one election timeout after it became the leader. */
    uint64_t turn_ms;    /* The node's time of the last turn; 0 before `settled_ms`, and on a follower. */

    struct arrivals_sender senders[FORWARDS_SENDERS]; /* In the order of `senders` in struct forwards. */
    struct kept_place places[KEPT_PLACES_MAX];
    size_t place_count;
};

/* -- Events -- */

void arrivals_on_elected(struct node *node);
/* Call it in each turn, after arrivals_on_elected. */
void arrivals_on_tick(struct node *node);
void arrivals_on_new_sender(struct node *node, size_t position);
/* One of the sender's forwards is lost or still in transit, although a later one is here. */
void arrivals_on_overtaken(struct node *node, size_t position);
/* The leader has accepted a forward that its sender has kept for `waited_ms`. */
void arrivals_on_forward(struct node *node, size_t position, uint64_t waited_ms);
void arrivals_on_response(struct node *node, size_t position);
/* Keeps the places of the proposal's commands that have no outcome. */
void arrivals_on_timeout(struct node *node, const struct proposal *proposal);

/* -- The queue -- */

/* Sets the arrival of a new proposal, which a follower has kept for `waited_ms`, and adds it to the list. */
void arrivals_add(struct node *node, struct proposal_list *list, struct proposal *proposal, uint64_t waited_ms);
/* Queues a proposal again, for its next chunk or another attempt. */
void arrivals_requeue(struct node *node, struct proposal *proposal);
/* Returns proposals to the front of the queue, except that new ones with an earlier arrival go first. */
void arrivals_put_back(struct node *node, struct proposal_list *taken);
/* Moves the queued retries to their places, and drops the places that are too old. */
void arrivals_turn(struct node *node);

/* -- What has run -- */

/* Returns the cluster time before which no command has arrived that is still to be prepared, at any node. */
uint64_t arrivals_find_prepared_until_ms(const struct node *node);
/* Returns the longest time that such a command may have waited, or UINT64_MAX if that is unknown. A client's batch does
 * not count. */
uint64_t arrivals_find_longest_wait_ms(const struct node *node);

#endif
