/* Decides how many chunks of a snapshot are in flight to a follower.
 *
 * A chunk takes a round trip, plus the time in which the link carries its bytes. The window has as many chunks as the link
 * carries in that total time, rounded down to a power of two. So a fast and distant link stays busy. While its rate is
 * steady, heartbeats queue for at most a round trip longer than behind one chunk. On a slow or a short link, the window is
 * one chunk.
 *
 * A chunk can be late for other reasons, such as a new connection, so the quickest recent chunk counts. It can also be
 * quick on a slow link, if a traffic shaper allows bursts. So the window grows only to twice the number of chunks that the
 * link has carried together. */
#ifndef RAFTD_SNAPSHOT_WINDOW_H
#define RAFTD_SNAPSHOT_WINDOW_H

#include <stdint.h>

struct node_options;

enum {
    SNAPSHOT_WINDOW_MAX = 16,
    SNAPSHOT_WINDOW_QUEUE_DIVISOR = 16, /* Chunks may take --max-queued-bytes divided by this. */
    /* Round trips for which a measurement counts. A new connection needs about ten for handshakes and slow start. */
    SNAPSHOT_WINDOW_MEMORY_ROUND_TRIPS = 16
};

struct snapshot_window {
    uint64_t chunks;     /* The size of the window; 0 before the first measurement. */
    uint64_t expires_ms; /* From this time on, a slower chunk shrinks the window. */
};

uint64_t snapshot_window_chunk_bytes(const struct node_options *options);
/* Returns the number of chunks that a node may keep in memory, from 1 to SNAPSHOT_WINDOW_MAX. */
uint64_t snapshot_window_limit(const struct node_options *options);

/* Records the time from sending a chunk to its response. `depth` is the number of chunks that were in flight when it was
 * sent, including itself. `round_trip_us` is the time of the link's quickest request. */
void snapshot_window_record(struct snapshot_window *window, uint64_t chunk_us, uint64_t depth, uint64_t round_trip_us,
                            uint64_t now_ms);

#endif
