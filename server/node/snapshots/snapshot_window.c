#include "server/node/snapshots/snapshot_window.h"

#include "server/base/min_max.h"
#include "server/node/node.h"

#include <assert.h>

uint64_t snapshot_window_chunk_bytes(const struct node_options *options) {
    return options->piece_bytes != 0 ? options->piece_bytes : MESSAGE_CHUNK_BYTES_MAX;
}

uint64_t snapshot_window_limit(const struct node_options *options) {
    const uint64_t bytes = options->limits.queued_bytes_max / SNAPSHOT_WINDOW_QUEUE_DIVISOR;
    return MAX(1U, MIN(bytes / snapshot_window_chunk_bytes(options), (uint64_t)SNAPSHOT_WINDOW_MAX));
}

void snapshot_window_record(struct snapshot_window *window, uint64_t chunk_us, uint64_t depth, uint64_t round_trip_us,
                            uint64_t now_ms) {
    assert(round_trip_us <= chunk_us);
    const uint64_t transmission_us = MAX(1U, chunk_us - round_trip_us);
    const uint64_t most = MIN(1 + (round_trip_us / transmission_us), MIN(2 * depth, (uint64_t)SNAPSHOT_WINDOW_MAX));
    uint64_t chunks = 1;
    while (2 * chunks <= most) { /* Few steps, because each one stalls the transfer until its new connections are warm. */
        chunks *= 2;
    }
    if (chunks >= window->chunks || now_ms >= window->expires_ms) {
        window->chunks = chunks;
        window->expires_ms = now_ms + (SNAPSHOT_WINDOW_MEMORY_ROUND_TRIPS * round_trip_us / 1000);
    }
}
