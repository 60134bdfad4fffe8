#include "server/node/clients/kept_places.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/node/node_state.h"

void kept_places_add(struct node *node, const struct proposal *proposal) {
    struct kept_places *places = node->kept_places;
    for (size_t line = proposal->resolved; proposal->origins != NULL && line < proposal->count; line++) {
        const uint64_t origin = origin_identify(&proposal->origins[line]);
        if (origin != 0 && places->count < KEPT_PLACES_MAX) {
            const uint64_t arrived_ms = proposal->arrivals_ms != NULL ? proposal->arrivals_ms[line] : proposal->arrived_ms;
            places->list[places->count++] = (struct kept_place){origin, arrived_ms, node->now_ms + KEPT_PLACES_MS};
        }
    }
}

/* Returns the place of the command at `line`, or NULL. */
static struct kept_place *find_place(struct kept_places *places, const struct proposal *proposal, size_t line) {
    const uint64_t origin = origin_identify(&proposal->origins[line]);
    for (size_t i = 0; origin != 0 && i < places->count; i++) {
        if (places->list[i].origin == origin) {
            return &places->list[i];
        }
    }
    return NULL;
}

static bool has_place(const struct node *node, const struct proposal *proposal) {
    for (size_t line = proposal->resolved; proposal->origins != NULL && line < proposal->count; line++) {
        if (find_place(node->kept_places, proposal, line) != NULL) {
            return true;
        }
    }
    return false;
}

/* A forward moves as a whole. Its other commands keep their own arrivals, which would otherwise pass from one forward to
 * the next for as long as an overload lasts. */
static void take_place(struct node *node, struct proposal *proposal) {
    struct kept_places *places = node->kept_places;
    if (proposal->arrivals_ms == NULL) {
        proposal->arrivals_ms = memory_alloc(proposal->count * sizeof *proposal->arrivals_ms);
        for (size_t line = 0; line < proposal->count; line++) {
            proposal->arrivals_ms[line] = proposal->arrived_ms;
        }
    }
    for (size_t line = proposal->resolved; line < proposal->count; line++) {
        for (struct kept_place *place; (place = find_place(places, proposal, line)) != NULL;) {
            proposal->arrivals_ms[line] = MIN(proposal->arrivals_ms[line], place->arrived_ms);
            proposal->arrived_ms = MIN(proposal->arrived_ms, place->arrived_ms);
            *place = places->list[--places->count];
        }
    }
    proposal_list_insert(&node->proposals->queued, proposal);
}

void kept_places_turn(struct node *node) {
    struct kept_places *places = node->kept_places;
    if (places->count == 0) {
        return;
    }
    proposal_list_take_if(node, &node->proposals->queued, has_place, take_place);
    size_t kept = 0;
    for (size_t i = 0; i < places->count; i++) {
        if (!node_is_due(node, places->list[i].until_ms)) {
            places->list[kept++] = places->list[i];
        }
    }
    places->count = kept;
}

uint64_t kept_places_find_first_ms(const struct kept_places *places) {
    uint64_t first_ms = UINT64_MAX;
    for (size_t i = 0; i < places->count; i++) {
        first_ms = MIN(first_ms, places->list[i].arrived_ms);
    }
    return first_ms;
}
