#include "api/limits/throttle.h"

#include "server/base/list.h"
#include "server/base/min_max.h"

enum {
    SHARES_MIN = 4, /* A lane has space for this many requests of any size, so an import does not fill it. */
    BUFFER_GROWTH = 8,
    BUFFER_AHEAD_BYTES = 1024 * 1024 /* Beyond this size a buffer only doubles. */
};

static size_t share_of(const struct throttle *throttle, size_t size) {
    return MIN(size, throttle->capacity / SHARES_MIN);
}

/* Returns true if the request can be admitted, once it is first in line. */
static bool has_capacity(const struct throttle *throttle, const struct throttle_lane *lane, size_t size, bool complete) {
    if (!node_has_capacity(throttle->node, size + size / 3)) { /* The command may hold the request in base64. */
        return false;
    }
    /* A node that cannot serve the request has a better error for it, and sends the client elsewhere. */
    if (lane->used == 0 || throttle->draining || node_outage(throttle->node) != NULL) {
        return true;
    }
    return lane->used + share_of(throttle, size) <= throttle->capacity &&
           (complete || throttle->account->used <= throttle->account->size / 4 * 3);
}

/* Returns true if a new request may wait. The waiting ones must leave memory for those that are admitted. Watches
 * and responses do not count: if they fill the account, it turns against the client that holds them. */
static bool accepts_waiting(const struct throttle *throttle, const struct throttle_lane *lane, uint64_t now_ms) {
    const struct account *account = throttle->account;
    return !lane->stalled && now_ms >= lane->reject_until_ms &&
           account->requests + account->excess <= account->size / 3 * 2;
}

static uint64_t deadline_of(const struct throttle_entry *entry) {
    return entry->since_ms + (entry->timeout_ms > 0 ? MIN(entry->timeout_ms, THROTTLE_WAIT_MS) : THROTTLE_WAIT_MS);
}

void throttle_leave(struct throttle *throttle, struct throttle_entry *entry) {
    struct throttle_lane *lane = entry->lane;
    if (entry->state == THROTTLE_WAITING) {
        QUEUE_UNLINK(lane->waiting.first, lane->waiting.last, entry);
    }
    if (entry->state == THROTTLE_ARRIVING) {
        QUEUE_UNLINK(lane->arriving.first, lane->arriving.last, entry);
    }
    if (entry->state == THROTTLE_ARRIVING || entry->state == THROTTLE_RUNNING) {
        lane->used -= share_of(throttle, entry->size);
    }
    entry->state = THROTTLE_NONE;
}

static void admit_entry(const struct throttle *throttle, struct throttle_entry *entry, uint64_t now_ms) {
    struct throttle_lane *lane = entry->lane;
    lane->used += share_of(throttle, entry->size);
    lane->moved_ms = now_ms;
    lane->stalled = false;
    entry->state = entry->complete ? THROTTLE_RUNNING : THROTTLE_ARRIVING;
    if (!entry->complete) {
        entry->since_ms = now_ms;
        QUEUE_APPEND(lane->arriving.first, lane->arriving.last, entry);
    }
}

static void enqueue_entry(struct throttle_entry *entry, bool at_front, uint64_t now_ms) {
    struct throttle_lane *lane = entry->lane;
    entry->state = THROTTLE_WAITING;
    entry->since_ms = now_ms;
    if (lane->waiting.first == NULL) {
        lane->moved_ms = now_ms;
        lane->sweep_ms = UINT64_MAX;
    }
    lane->sweep_ms = MIN(lane->sweep_ms, deadline_of(entry));
    if (at_front && lane->waiting.first != NULL) {
        LIST_PUSH(lane->waiting.first, entry);
    } else {
        QUEUE_APPEND(lane->waiting.first, lane->waiting.last, entry);
    }
}

/* Admits, enqueues or rejects the entry. One that `was_admitted` has had its turn, and goes to the front of the line. */
static void enter_lane(struct throttle *throttle, struct throttle_entry *entry, bool was_admitted, uint64_t now_ms) {
    struct throttle_lane *lane = entry->size > THROTTLE_MEDIUM_BYTES ? &throttle->large : &throttle->medium;
    entry->lane = lane;
    if ((was_admitted || lane->waiting.first == NULL) && has_capacity(throttle, lane, entry->size, entry->complete)) {
        admit_entry(throttle, entry, now_ms);
    } else if (was_admitted || accepts_waiting(throttle, lane, now_ms)) {
        enqueue_entry(entry, was_admitted, now_ms);
    } else {
        entry->state = THROTTLE_REJECTED;
    }
}

bool throttle_rejects(const struct throttle *throttle, size_t size, uint64_t now_ms) {
    const struct throttle_lane *lane = &throttle->large;
    return size > THROTTLE_MEDIUM_BYTES && !accepts_waiting(throttle, lane, now_ms) &&
           (lane->waiting.first != NULL || !has_capacity(throttle, lane, size, false));
}

enum throttle_state throttle_receive(struct throttle *throttle, struct throttle_entry *entry, size_t received, size_t size,
                                     uint64_t now_ms) {
    if (entry->state == THROTTLE_NONE && size > THROTTLE_MEDIUM_BYTES && received >= THROTTLE_FIRST_BYTES) {
        entry->size = size;
        entry->received = received;
        enter_lane(throttle, entry, false, now_ms);
    } else if (entry->state == THROTTLE_ARRIVING && received >= entry->received + THROTTLE_STEP_BYTES) {
        struct throttle_queue *arriving = &entry->lane->arriving;
        entry->received = received;
        entry->since_ms = now_ms;
        QUEUE_UNLINK(arriving->first, arriving->last, entry);
        QUEUE_APPEND(arriving->first, arriving->last, entry);
    }
    return entry->state;
}

enum throttle_state throttle_complete(struct throttle *throttle, struct throttle_entry *entry, size_t size,
                                      uint64_t now_ms) {
    entry->complete = true;
    if (size > THROTTLE_SMALL_BYTES && entry->state != THROTTLE_REJECTED) {
        bool was_admitted = entry->state == THROTTLE_ARRIVING || entry->state == THROTTLE_SLOW;
        throttle_leave(throttle, entry);
        entry->size = size;
        enter_lane(throttle, entry, was_admitted, now_ms);
    }
    return entry->state;
}

size_t throttle_buffer_size(bool waits, size_t needed, size_t size) {
    uint64_t grown = (uint64_t)BUFFER_GROWTH * needed;
    uint64_t limit = needed <= THROTTLE_MEDIUM_BYTES ? THROTTLE_MEDIUM_BYTES
                     : waits                         ? needed + THROTTLE_STEP_BYTES
                                                     : 2 * (uint64_t)needed + BUFFER_AHEAD_BYTES;
    return MIN(MIN(grown, limit), size);
}

/* Rejects the entries that have waited too long, or all of them if the lane has stalled. One that is held up only by
 * larger ones before it, such as an import, keeps its place. */
static void reject_overdue(struct throttle *throttle, struct throttle_lane *lane, uint64_t now_ms) {
    bool stalled = now_ms >= lane->moved_ms + THROTTLE_STALL_MS;
    if (lane->waiting.first == NULL || (!stalled && now_ms < lane->sweep_ms)) {
        return;
    }
    lane->stalled = lane->stalled || stalled;
    lane->sweep_ms = UINT64_MAX;
    struct throttle_entry *following;
    for (struct throttle_entry *entry = lane->waiting.first; entry != NULL; entry = following) {
        following = entry->next;
        if ((!stalled || has_capacity(throttle, lane, entry->size, entry->complete)) && now_ms < deadline_of(entry)) {
            lane->sweep_ms = MIN(lane->sweep_ms, deadline_of(entry));
            continue;
        }
        if (now_ms >= entry->since_ms + THROTTLE_WAIT_MS) {
            lane->reject_until_ms = now_ms + THROTTLE_REJECT_MS;
        }
        throttle_leave(throttle, entry);
        entry->state = THROTTLE_REJECTED;
        entry->on_decided(entry);
    }
}

static bool can_admit_first(const struct throttle *throttle, const struct throttle_lane *lane) {
    const struct throttle_entry *first = lane->waiting.first;
    return first != NULL && has_capacity(throttle, lane, first->size, first->complete);
}

static void run_lane(struct throttle *throttle, struct throttle_lane *lane, uint64_t now_ms) {
    struct throttle_entry *entry;
    while ((entry = lane->arriving.first) != NULL && now_ms >= entry->since_ms + THROTTLE_STEP_MS) {
        throttle_leave(throttle, entry);
        entry->state = THROTTLE_SLOW;
    }
    while (can_admit_first(throttle, lane)) {
        entry = lane->waiting.first;
        entry->waited_ms = now_ms - entry->since_ms;
        throttle_leave(throttle, entry);
        admit_entry(throttle, entry, now_ms);
        entry->on_decided(entry);
    }
    reject_overdue(throttle, lane, now_ms);
}

void throttle_run(struct throttle *throttle, uint64_t now_ms) {
    run_lane(throttle, &throttle->medium, now_ms);
    run_lane(throttle, &throttle->large, now_ms);
}

static uint64_t lane_timeout_ms(const struct throttle *throttle, const struct throttle_lane *lane, uint64_t now_ms) {
    if (lane->waiting.first == NULL) {
        return UINT64_MAX;
    }
    uint64_t due_ms = MIN(lane->sweep_ms, lane->moved_ms + THROTTLE_STALL_MS);
    if (lane->arriving.first != NULL) {
        due_ms = MIN(due_ms, lane->arriving.first->since_ms + THROTTLE_STEP_MS);
    }
    return due_ms <= now_ms || can_admit_first(throttle, lane) ? 0 : due_ms - now_ms;
}

uint64_t throttle_timeout_ms(const struct throttle *throttle, uint64_t now_ms) {
    return MIN(lane_timeout_ms(throttle, &throttle->medium, now_ms), lane_timeout_ms(throttle, &throttle->large, now_ms));
}
