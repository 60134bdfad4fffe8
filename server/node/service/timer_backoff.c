#include "server/node/service/timer_backoff.h"

#include "server/base/min_max.h"
#include "server/machine/service/quarantine.h"

enum {
    FAILURES_TO_PASS = 3,
    COST_US_TO_PASS = 3000000, /* That of one hang. */
    SHARE_DIVISOR = 10,
    PERIOD_MS_MAX = 1000 /* From the start of a round to the end of its rest. */
};

/* Returns the lane that was last assigned to the operation, or TIMER_LANE_NEW. */
static unsigned find_assigned_lane(const struct timer_backoff *backoff, uint64_t operation_hash) {
    for (unsigned lane = TIMER_LANE_OPERATIONS; lane < HASHMAP_TIMER_LANES; lane++) {
        if (backoff->lanes[lane].operation_hash == operation_hash) {
            return lane;
        }
    }
    return TIMER_LANE_NEW;
}

/* Assigns the empty lane with the fewest failures. Returns it, or TIMER_LANE_NEW if none is empty. */
static unsigned assign_lane(struct timer_backoff *backoff, uint64_t operation_hash, uint32_t occupied) {
    for (unsigned failures = 0; failures <= FAILURES_TO_PASS; failures++) {
        for (unsigned lane = TIMER_LANE_OPERATIONS; lane < HASHMAP_TIMER_LANES; lane++) {
            if ((occupied >> lane & 1) == 0 && backoff->lanes[lane].failures == failures) {
                backoff->lanes[lane] = (struct timer_lane){.operation_hash = operation_hash};
                return lane;
            }
        }
    }
    return TIMER_LANE_NEW;
}

unsigned timer_backoff_find_lane(const struct timer_backoff *backoff, struct json_span command) {
    if (backoff->failing == 0) {
        return TIMER_LANE_NEW;
    }
    const unsigned lane = find_assigned_lane(backoff, quarantine_hash_operation(command));
    return backoff->lanes[lane].failures > 0 ? lane : TIMER_LANE_NEW;
}

uint32_t timer_backoff_find_passable(const struct timer_backoff *backoff) {
    uint32_t lanes = 1U << TIMER_LANE_FAILED | 1U << TIMER_LANE_DELAYED;
    for (uint32_t rest = backoff->failing; rest != 0; rest &= rest - 1) {
        const int lane = __builtin_ctz(rest);
        const struct timer_lane *own = &backoff->lanes[lane];
        lanes |= own->failures == FAILURES_TO_PASS && own->cost_us >= COST_US_TO_PASS ? 1U << lane : 0;
    }
    return lanes;
}

void timer_backoff_record_failure(struct timer_backoff *backoff, const struct timer_failure *failure, uint32_t occupied) {
    const uint64_t operation_hash = quarantine_hash_operation(failure->command);
    unsigned lane = find_assigned_lane(backoff, operation_hash);
    if (lane == TIMER_LANE_NEW) {
        lane = assign_lane(backoff, operation_hash, occupied);
    }
    if (lane != TIMER_LANE_NEW) {
        struct timer_lane *own = &backoff->lanes[lane];
        const unsigned weight = failure->was_quarantined ? FAILURES_TO_PASS : 1;
        own->failures = MIN(own->failures + weight, (unsigned)FAILURES_TO_PASS);
        own->cost_us += failure->was_quarantined || failure->has_ended_process ? COST_US_TO_PASS : failure->cost_us;
        backoff->failing |= 1U << lane;
    }
}

void timer_backoff_record_success(struct timer_backoff *backoff, struct json_span command) {
    const unsigned lane = timer_backoff_find_lane(backoff, command);
    backoff->lanes[lane].failures = 0;
    backoff->lanes[lane].cost_us = 0;
    backoff->failing &= ~(1U << lane);
}

void timer_backoff_begin_rest(struct timer_backoff *backoff, uint32_t lanes, uint32_t occupied, uint64_t begun_ms,
                              uint64_t cost_us) {
    const uint32_t passable = timer_backoff_find_passable(backoff);
    const uint64_t sharers = (uint64_t)__builtin_popcount(passable & (lanes | occupied));
    const uint64_t period_ms = MIN(1 + (SHARE_DIVISOR * sharers * cost_us / 1000), PERIOD_MS_MAX);
    for (uint32_t rest = lanes & passable; rest != 0; rest &= rest - 1) {
        backoff->lanes[__builtin_ctz(rest)].rest_until_ms = begun_ms + period_ms;
    }
}
