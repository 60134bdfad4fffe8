/* The places in a service's queue of the commands that have timed out there, by their idempotency key or session.
 *
 * Clients give each attempt a short timeout, so that they notice a dead node. If the queue takes longer than that, a retry
 * at its back would time out again, and a renewal would lose its lease. So a retry counts as having arrived with the first
 * attempt. */
#ifndef RAFTD_KEPT_PLACES_H
#define RAFTD_KEPT_PLACES_H

#include "server/node/clients/proposals.h"

enum {
    KEPT_PLACES_MAX = 1024, /* Further commands lose their places. */
    KEPT_PLACES_MS = 3000   /* Longer than a client's attempt at a node that does not respond. */
};

struct kept_place {
    uint64_t origin;     /* See origin_identify. */
    uint64_t arrived_ms; /* As in struct proposal. */
    uint64_t until_ms;   /* The node's time at which the place is dropped. */
};

struct kept_places {
    struct kept_place list[KEPT_PLACES_MAX];
    size_t count;
};

/* Keeps the places of the proposal's commands that have no outcome. */
void kept_places_add(struct node *node, const struct proposal *proposal);
/* Moves the queued retries to their places, and drops the places that are too old. */
void kept_places_turn(struct node *node);
/* Returns the earliest arrival among the places, or UINT64_MAX. */
uint64_t kept_places_find_first_ms(const struct kept_places *places);

#endif
