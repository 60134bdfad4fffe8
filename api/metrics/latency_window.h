/* Latencies of the requests between two samples (samples.h). Every request counts, however many there are, so a short stall
 * shows in the 99th percentile. */
#ifndef RAFTD_API_LATENCY_WINDOW_H
#define RAFTD_API_LATENCY_WINDOW_H

#include <stdint.h>

enum {
    LATENCY_WINDOW_BITS = 4, /* Each power of two has 16 buckets, so a percentile is off by about 3 % at most. */
    LATENCY_WINDOW_BUCKETS = (32 - LATENCY_WINDOW_BITS + 1) << LATENCY_WINDOW_BITS
};

/* Must be zero-initialized. */
struct latency_window {
    uint64_t count;
    uint32_t buckets[LATENCY_WINDOW_BUCKETS];
};

void latency_window_add(struct latency_window *window, uint64_t taken_us);
/* Stores the median and the 99th percentile, or -1 for both if the window is empty. Then empties the window. */
void latency_window_take(struct latency_window *window, double out_ms[2]);

#endif
