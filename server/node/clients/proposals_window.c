/* Backpressure: rejects proposals that exceed the limits of the queue.
 *
 * Throughput depends on disks, network and state machine, so the window of commands adapts. A proposal that completes
 * quickly grows the window by its own size, which doubles it per round trip. A slow one shrinks it at once. The bytes need
 * no such window, because the API makes large requests wait before they get here (node_has_capacity). */
#include "server/node/clients/forwards.h"
#include "server/base/min_max.h"
#include "server/node/node_state.h"
#include "server/node/clients/proposals.h"

#include <assert.h>

/* Returns `limit / parts`, but at least `minimum` and at most `limit`. */
static uint64_t fraction_of(uint64_t limit, unsigned parts, uint64_t minimum) {
    uint64_t window = MAX(limit / parts, minimum);
    return MIN(window, limit);
}

static uint64_t min_commands_window(const struct node *node) {
    return fraction_of(node->options.limits.queued_commands_max, PROPOSALS_SLOW_PART, PROPOSALS_COMMANDS_MIN);
}

size_t proposals_piece_commands(const struct node *node) {
    return (size_t)fraction_of(node->options.limits.queued_commands_max, PROPOSALS_PIECE_PART, PROPOSALS_COMMANDS_MIN);
}

uint64_t proposals_piece_bytes(const struct node *node) {
    return fraction_of(node->options.limits.queued_bytes_max, PROPOSALS_PIECE_PART, PROPOSALS_PIECE_BYTES_MIN);
}

void proposals_init(struct node *node) {
    uint64_t deliverable = node->options.limits.account_bytes / 4 * 3; /* More would not fit into the responses. */
    node->proposals->results_max = MIN(deliverable != 0 ? deliverable : UINT64_MAX, 3 * (uint64_t)PROPOSALS_RESULTS_MAX);
    node->proposals->free_memory_bytes = node->io.free_memory_bytes;
    node->proposals->commands_window = node->options.limits.queued_commands_max;
}

/* Returns true if the oldest appended proposal is already slow. While nothing is applied, no proposal finishes that could
 * shrink the window. */
static bool is_stuck(const struct node *node) {
    const struct proposal *oldest = node->proposals->appended.head;
    return oldest != NULL && !oldest->lost && node->now_ms > oldest->moved_ms + PROPOSALS_SLOW_MS;
}

/* Returns true if the request fits the window. At most one chunk of it counts, and an empty queue admits any request. */
static bool fits_window(uint64_t ahead, uint64_t more, uint64_t chunk, uint64_t window) {
    return ahead == 0 || ahead + MIN(more, chunk) <= window;
}

/* Returns true if the request fits the queue's hard limit. A single request may exceed the limit if at most a chunk is
 * waiting; otherwise it could never be admitted. The caller skips this check for short requests, so that such an oversized
 * request does not lock them out. */
static bool fits_limit(uint64_t waiting, uint64_t more, uint64_t chunk, uint64_t limit) {
    return waiting <= chunk || waiting + more <= limit;
}

bool proposals_has_capacity(const struct node *node, size_t commands, uint64_t bytes) {
    const struct proposals *proposals = node->proposals;
    uint64_t commands_window = is_stuck(node) ? min_commands_window(node) : proposals->commands_window;
    uint64_t chunk_commands = proposals_piece_commands(node);
    uint64_t chunk_bytes = proposals_piece_bytes(node);
    return fits_window(proposals->commands_ahead, commands, chunk_commands, commands_window) &&
           fits_window(proposals->bytes_ahead, bytes, chunk_bytes, node->options.limits.queued_bytes_max) &&
           (commands <= chunk_commands ||
            fits_limit(proposals->commands_waiting, commands, chunk_commands, node->options.limits.queued_commands_max)) &&
           (bytes <= PROPOSALS_SMALL_BYTES ||
            fits_limit(proposals->bytes_waiting, bytes, chunk_bytes, node->options.limits.queued_bytes_max));
}

void proposals_count_in(struct node *node, const struct proposal *proposal) {
    struct proposals *proposals = node->proposals;
    proposals->commands_waiting += proposal->count;
    proposals->bytes_waiting += proposal->bytes;
    proposals->commands_ahead += MIN(proposal->count, proposals_piece_commands(node));
    proposals->bytes_ahead += MIN(proposal->bytes, proposals_piece_bytes(node));
}

void proposals_count_out(struct node *node, const struct proposal *proposal) {
    struct proposals *proposals = node->proposals;
    assert(proposals->commands_waiting >= proposal->count);
    proposals->commands_waiting -= proposal->count;
    proposals->bytes_waiting -= proposal->bytes;
    proposals->commands_ahead -= MIN(proposal->count, proposals_piece_commands(node));
    proposals->bytes_ahead -= MIN(proposal->bytes, proposals_piece_bytes(node));
}

void proposals_learn(struct node *node, const struct proposal *proposal) {
    struct proposals *proposals = node->proposals;
    uint64_t took_ms = node->now_ms - proposal->moved_ms;
    bool rejected = proposal->outcomes[0].problem.code == PROBLEM_OVERLOADED; /* Rejected by the leader. */
    if (proposal->moved_ms == 0) {
        return;
    }
    if (rejected || took_ms > PROPOSALS_SLOW_MS) {
        proposals->commands_window = min_commands_window(node);
    } else if (took_ms <= PROPOSALS_QUICK_MS) {
        proposals->commands_window +=
            MIN(proposal->count, node->options.limits.queued_commands_max - proposals->commands_window);
    }
}

/* Returns true if the current leader is slow to respond to a forwarded request. */
static bool is_leader_slow(const struct node *node) {
    for (const struct forward *forward = node->forwards->list; forward != NULL; forward = forward->next) {
        if (node->now_ms > forward->proposals.head->moved_ms + PROPOSALS_SLOW_MS && forward->to == node_leader(node)) {
            return true;
        }
    }
    return false;
}

bool node_has_capacity(const struct node *node, uint64_t bytes) {
    uint64_t slow_window = fraction_of(node->options.limits.queued_bytes_max, PROPOSALS_SLOW_PART, PROPOSALS_BYTES_MIN);
    return proposals_has_capacity(node, 1, bytes) &&
           (fits_window(node->proposals->bytes_ahead, bytes, proposals_piece_bytes(node), slow_window) ||
            !(is_stuck(node) || is_leader_slow(node)));
}

uint64_t node_queued_bytes_max(const struct node *node) {
    return node->options.limits.queued_bytes_max;
}
