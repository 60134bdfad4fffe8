#include "server/node/clients/arrivals.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/node/node_state.h"

/* -- The time of an arrival -- */

void arrivals_on_elected(struct node *node) {
    node->arrivals->settled_ms = node->now_ms + node->options.election_timeout_ms;
}

void arrivals_on_tick(struct node *node) {
    struct arrivals *arrivals = node->arrivals;
    arrivals->turn_ms = node_is_leader(node) && node->now_ms >= arrivals->settled_ms ? node->now_ms : 0;
}

/* Returns the arrival of a request that this node receives now, from a node that has kept it for `waited_ms`. A wait
 * that began while this leader was new may have followed one at the previous leader. */
static uint64_t find_arrival_ms(const struct node *node, uint64_t waited_ms) {
    const struct arrivals *arrivals = node->arrivals;
    const bool was_settled = node->now_ms >= arrivals->settled_ms + waited_ms;
    return was_settled ? arrivals->turn_ms - MIN(arrivals->turn_ms, waited_ms) : 0;
}

/* -- The queue -- */

/* Inserts the proposal before the first one that has arrived later. */
static void insert_by_arrival(struct proposal_list *list, struct proposal *proposal) {
    struct proposal **link = &list->head;
    while (*link != NULL && (*link)->arrived_ms <= proposal->arrived_ms) {
        link = &(*link)->next;
    }
    proposal->next = *link;
    *link = proposal;
    list->tail = proposal->next == NULL ? proposal : list->tail;
}

void arrivals_add(struct node *node, struct proposal_list *list, struct proposal *proposal, uint64_t waited_ms) {
    proposal->arrived_ms = find_arrival_ms(node, waited_ms);
    (waited_ms > 0 ? insert_by_arrival : proposal_list_push)(list, proposal);
}

void arrivals_requeue(struct node *node, struct proposal *proposal) {
    if (node->is_service && proposal->resolved > 0 && proposal_begins_request(proposal, proposal->resolved)) {
        insert_by_arrival(&node->proposals->queued, proposal); /* The other clients of a forward keep their place. */
    } else {
        proposal_list_push(&node->proposals->queued, proposal);
    }
}

void arrivals_put_back(struct node *node, struct proposal_list *taken) {
    struct proposal_list *queued = &node->proposals->queued;
    struct proposal_list later = *queued;
    *queued = (struct proposal_list){0};
    while (taken->head != NULL) {
        const bool goes_first =
            later.head != NULL && later.head->resolved == 0 && later.head->arrived_ms < taken->head->arrived_ms;
        proposal_list_push(queued, proposal_list_pop(goes_first ? &later : taken));
    }
    while (later.head != NULL) {
        proposal_list_push(queued, proposal_list_pop(&later));
    }
}

/* -- Kept places -- */

static void add_place(struct arrivals *arrivals, struct kept_place place) {
    if (arrivals->place_count < KEPT_PLACES_MAX) {
        arrivals->places[arrivals->place_count++] = place;
    }
}

/* Returns the place of the command at `line`, or NULL. */
static struct kept_place *find_place(struct arrivals *arrivals, const struct proposal *proposal, size_t line) {
    const uint64_t origin = origin_identify(&proposal->origins[line]);
    for (size_t i = 0; origin != 0 && i < arrivals->place_count; i++) {
        if (arrivals->places[i].origin == origin) {
            return &arrivals->places[i];
        }
    }
    return NULL;
}

void arrivals_on_timeout(struct node *node, const struct proposal *proposal) {
    struct arrivals *arrivals = node->arrivals;
    const uint64_t until_ms = node->now_ms + KEPT_PLACES_MS;
    for (size_t line = proposal->resolved; proposal->origins != NULL && line < proposal->count; line++) {
        const uint64_t origin = origin_identify(&proposal->origins[line]);
        const uint64_t arrived_ms = proposal->arrivals_ms != NULL ? proposal->arrivals_ms[line] : proposal->arrived_ms;
        struct kept_place *place = find_place(arrivals, proposal, line); /* No retry takes its place during a handler. */
        if (place != NULL) {
            *place = (struct kept_place){origin, MIN(place->arrived_ms, arrived_ms), until_ms};
        } else if (origin != 0) {
            add_place(arrivals, (struct kept_place){origin, arrived_ms, until_ms});
        }
    }
}

static bool has_place(const struct node *node, const struct proposal *proposal) {
    for (size_t line = proposal->resolved; proposal->origins != NULL && line < proposal->count; line++) {
        if (find_place(node->arrivals, proposal, line) != NULL) {
            return true;
        }
    }
    return false;
}

/* A forward moves as a whole. Its other commands keep their own arrivals, which would otherwise pass from one forward to
 * the next for as long as an overload lasts. */
static void take_place(struct node *node, struct proposal *proposal) {
    struct arrivals *arrivals = node->arrivals;
    if (proposal->arrivals_ms == NULL) {
        proposal->arrivals_ms = memory_alloc(proposal->count * sizeof *proposal->arrivals_ms);
        for (size_t line = 0; line < proposal->count; line++) {
            proposal->arrivals_ms[line] = proposal->arrived_ms;
        }
    }
    for (size_t line = proposal->resolved; line < proposal->count; line++) {
        struct kept_place *place = find_place(arrivals, proposal, line);
        if (place != NULL) {
            proposal->arrivals_ms[line] = MIN(proposal->arrivals_ms[line], place->arrived_ms);
            proposal->arrived_ms = MIN(proposal->arrived_ms, place->arrived_ms);
            *place = arrivals->places[--arrivals->place_count];
        }
    }
    insert_by_arrival(&node->proposals->queued, proposal);
}

void arrivals_turn(struct node *node) {
    struct arrivals *arrivals = node->arrivals;
    if (arrivals->place_count == 0) {
        return;
    }
    proposal_list_take_if(node, &node->proposals->queued, has_place, take_place);
    size_t kept = 0;
    for (size_t i = 0; i < arrivals->place_count; i++) {
        if (!node_is_due(node, arrivals->places[i].until_ms)) {
            arrivals->places[kept++] = arrivals->places[i];
        }
    }
    arrivals->place_count = kept;
}

static uint64_t find_first_place_ms(const struct arrivals *arrivals) {
    uint64_t first_ms = UINT64_MAX;
    for (size_t i = 0; i < arrivals->place_count; i++) {
        first_ms = MIN(first_ms, arrivals->places[i].arrived_ms);
    }
    return first_ms;
}

/* -- Blocked followers -- */

static uint64_t find_transit_end_ms(const struct node *node) {
    return node->now_ms + (node->options.election_timeout_ms / 2);
}

void arrivals_on_new_sender(struct node *node, size_t position) {
    node->arrivals->senders[position] = (struct arrivals_sender){0};
}

void arrivals_on_overtaken(struct node *node, size_t position) {
    const struct arrivals_sender *sender = &node->arrivals->senders[position];
    if (node->now_ms < sender->blocked_until_ms) {
        add_place(node->arrivals, (struct kept_place){0, sender->arrived_ms, find_transit_end_ms(node)});
    }
}

void arrivals_on_forward(struct node *node, size_t position, uint64_t waited_ms) {
    struct arrivals_sender *sender = &node->arrivals->senders[position];
    sender->arrived_ms = find_arrival_ms(node, waited_ms);
    if (++sender->pending >= node->forwards->at_once) {
        sender->blocked_until_ms = UINT64_MAX;
    }
}

void arrivals_on_response(struct node *node, size_t position) {
    struct arrivals_sender *sender = &node->arrivals->senders[position];
    sender->pending -= MIN(sender->pending, 1); /* Another sender may have taken that position. */
    if (sender->pending < node->forwards->at_once) {
        sender->blocked_until_ms = MIN(sender->blocked_until_ms, find_transit_end_ms(node));
    }
}

static uint64_t find_first_blocked_ms(const struct node *node) {
    uint64_t first_ms = UINT64_MAX;
    for (size_t i = 0; i < node->forwards->sender_count; i++) {
        const struct arrivals_sender *sender = &node->arrivals->senders[i];
        first_ms = node->now_ms < sender->blocked_until_ms ? MIN(first_ms, sender->arrived_ms) : first_ms;
    }
    return first_ms;
}

/* -- What has run -- */

/* Returns true if the proposal's commands from `line` on all belong to one client's batch. */
static bool is_batch(const struct proposal *proposal, size_t line) {
    if (line + 1 == proposal->count) {
        return line > 0 && !proposal_begins_request(proposal, line);
    }
    return proposal_request_end(proposal, line) == proposal->count;
}

/* Returns the earliest arrival of a proposal in the list that still has commands to prepare, or UINT64_MAX. */
static uint64_t find_first_arrival_ms(const struct proposal_list *list, bool skips_batches) {
    uint64_t arrived_ms = UINT64_MAX;
    for (const struct proposal *proposal = list->head; proposal != NULL; proposal = proposal->next) {
        const size_t line = proposal->resolved + proposal->in_log;
        if (line < proposal->count && proposal->arrived_ms < arrived_ms && !(skips_batches && is_batch(proposal, line))) {
            arrived_ms = proposal->arrived_ms;
        }
    }
    return arrived_ms;
}

/* Returns the longest wait of a command that is still to be prepared, or UINT64_MAX if that is unknown. */
static uint64_t find_longest_wait_ms(const struct node *node, bool skips_batches) {
    const uint64_t queued_ms = find_first_arrival_ms(&node->proposals->queued, skips_batches);
    const uint64_t appended_ms = find_first_arrival_ms(&node->proposals->appended, skips_batches);
    const uint64_t blocked_ms = find_first_blocked_ms(node);
    const uint64_t kept_ms = find_first_place_ms(node->arrivals);
    const uint64_t first_ms = MIN(MIN(MIN(queued_ms, appended_ms), MIN(blocked_ms, kept_ms)), node->arrivals->turn_ms);
    return first_ms != 0 ? node->now_ms - first_ms : UINT64_MAX;
}

/* Cluster time may pause, but never runs faster than the node's time. So no such command has arrived before the result. */
uint64_t arrivals_find_prepared_until_ms(const struct node *node) {
    const uint64_t time_ms = cluster_clock_now(&node->clock);
    return time_ms - MIN(time_ms, find_longest_wait_ms(node, false));
}

uint64_t arrivals_find_longest_wait_ms(const struct node *node) {
    return find_longest_wait_ms(node, true);
}
