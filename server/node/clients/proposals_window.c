/* Backpressure: rejects proposals before those in the queue have to wait long.
 *
 * Throughput depends on disks, network and command size, so the window adapts. A proposal that completes quickly grows the
 * window by its own size, which doubles it per round trip. A slow one shrinks it at once. Small commands cause little
 * delay, so they are still admitted when large ones have filled the window. */
#include "server/node/node_state.h"
#include "server/node/clients/proposals.h"

#include <assert.h>

static uint64_t smaller_of(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* Returns `limit / parts`, but at least `minimum` and at most `limit`. */
static uint64_t fraction_of(uint64_t limit, unsigned parts, uint64_t minimum) {
    uint64_t window = limit / parts > minimum ? limit / parts : minimum;
    return window < limit ? window : limit;
}

static uint64_t min_commands_window(const struct node *node) {
    return fraction_of(node->options.queued_commands_max, PROPOSALS_SLOW_PART, PROPOSALS_COMMANDS_MIN);
}

static uint64_t min_bytes_window(const struct node *node) {
    return fraction_of(node->options.queued_bytes_max, PROPOSALS_SLOW_PART, PROPOSALS_BYTES_MIN);
}

size_t proposals_piece_commands(const struct node *node) {
    return (size_t)fraction_of(node->options.queued_commands_max, PROPOSALS_PIECE_PART, PROPOSALS_COMMANDS_MIN);
}

uint64_t proposals_piece_bytes(const struct node *node) {
    return fraction_of(node->options.queued_bytes_max, PROPOSALS_PIECE_PART, PROPOSALS_PIECE_BYTES_MIN);
}

static uint64_t grow_window(uint64_t window, uint64_t more, uint64_t limit) {
    return more < limit - window ? window + more : limit;
}

void proposals_init(struct node *node) {
    node->proposals->commands_window = node->options.queued_commands_max;
    node->proposals->bytes_window = fraction_of(node->options.queued_bytes_max, PROPOSALS_FIRST_PART, PROPOSALS_BYTES_MIN);
}

/* Returns true if the oldest appended proposal is already slow. While nothing is applied, no proposal finishes that could
 * shrink the window. */
static bool is_stuck(const struct node *node) {
    const struct proposal *oldest = node->proposals->appended.head;
    return oldest != NULL && !oldest->lost && node->now_ms > oldest->moved_ms + PROPOSALS_SLOW_MS;
}

/* Returns true if the request fits the window. At most one chunk of it counts, and an empty queue admits any request. */
static bool fits_window(uint64_t ahead, uint64_t more, uint64_t chunk, uint64_t window) {
    return ahead == 0 || ahead + smaller_of(more, chunk) <= window;
}

/* Returns true if the request fits the queue's hard limit. A single request may exceed the limit if at most a chunk is
 * waiting; otherwise it could never be admitted. The caller skips this check for short requests, so that such an oversized
 * request does not lock them out. */
static bool fits_limit(uint64_t waiting, uint64_t more, uint64_t chunk, uint64_t limit) {
    return waiting <= chunk || waiting + more <= limit;
}

bool proposals_has_room(const struct node *node, size_t commands, uint64_t bytes, uint64_t coming) {
    const struct proposals *proposals = node->proposals;
    bool stuck = is_stuck(node);
    uint64_t commands_window = stuck ? min_commands_window(node) : proposals->commands_window;
    uint64_t bytes_window = stuck ? min_bytes_window(node) : proposals->bytes_window;
    bool small = bytes <= PROPOSALS_SMALL_BYTES;
    if (small) {
        uint64_t twice = 2 * bytes_window;
        bytes_window = twice < node->options.queued_bytes_max ? twice : node->options.queued_bytes_max;
    }
    uint64_t chunk_commands = proposals_piece_commands(node);
    uint64_t chunk_bytes = proposals_piece_bytes(node);
    return fits_window(proposals->commands_ahead, commands, chunk_commands, commands_window) &&
           fits_window(proposals->bytes_ahead + coming, bytes, chunk_bytes, bytes_window) &&
           (commands <= chunk_commands ||
            fits_limit(proposals->commands_waiting, commands, chunk_commands, node->options.queued_commands_max)) &&
           (small || fits_limit(proposals->bytes_waiting + coming, bytes, chunk_bytes, node->options.queued_bytes_max));
}

void proposals_count_in(struct node *node, const struct proposal *proposal) {
    struct proposals *proposals = node->proposals;
    proposals->commands_waiting += proposal->count;
    proposals->bytes_waiting += proposal->bytes;
    proposals->commands_ahead += smaller_of(proposal->count, proposals_piece_commands(node));
    proposals->bytes_ahead += smaller_of(proposal->bytes, proposals_piece_bytes(node));
}

void proposals_count_out(struct node *node, const struct proposal *proposal) {
    struct proposals *proposals = node->proposals;
    assert(proposals->commands_waiting >= proposal->count);
    proposals->commands_waiting -= proposal->count;
    proposals->bytes_waiting -= proposal->bytes;
    proposals->commands_ahead -= smaller_of(proposal->count, proposals_piece_commands(node));
    proposals->bytes_ahead -= smaller_of(proposal->bytes, proposals_piece_bytes(node));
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
        proposals->bytes_window = min_bytes_window(node);
    } else if (took_ms <= PROPOSALS_QUICK_MS) {
        proposals->commands_window =
            grow_window(proposals->commands_window, proposal->count, node->options.queued_commands_max);
        proposals->bytes_window = grow_window(proposals->bytes_window, proposal->bytes, node->options.queued_bytes_max);
    }
}

bool node_has_room(const struct node *node, uint64_t bytes, uint64_t coming) {
    return proposals_has_room(node, 1, bytes, coming);
}
