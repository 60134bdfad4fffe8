#include "api/metrics/latency_window.h"

#include "server/base/min_max.h"

#include <stddef.h>

enum { STEPS = 1 << LATENCY_WINDOW_BITS };

/* The bucket is a floating-point number: the exponent, followed by the leading bits of the value. */
void latency_window_add(struct latency_window *window, uint64_t taken_us) {
    const uint32_t value = (uint32_t)MIN(taken_us, UINT32_MAX);
    const unsigned shift = 31 - LATENCY_WINDOW_BITS - (unsigned)__builtin_clz(value | STEPS);
    window->buckets[(shift * STEPS) + (value >> shift)]++;
    window->count++;
}

/* Returns the middle of the bucket that holds the request of this rank. The fastest request has rank 1. */
static double find_latency_ms(const struct latency_window *window, uint64_t rank) {
    size_t bucket = 0;
    for (uint64_t passed = window->buckets[0]; passed < rank; passed += window->buckets[bucket]) {
        bucket++;
    }
    const size_t shift = bucket < STEPS ? 0 : (bucket / STEPS) - 1;
    const uint64_t middle_us = ((uint64_t)(bucket - (shift * STEPS)) << shift) + ((UINT64_C(1) << shift) / 2);
    return (double)middle_us / 1000;
}

void latency_window_take(struct latency_window *window, double out_ms[2]) {
    if (window->count == 0) {
        out_ms[0] = out_ms[1] = -1;
        return;
    }
    out_ms[0] = find_latency_ms(window, window->count - (window->count / 2));
    out_ms[1] = find_latency_ms(window, window->count - (window->count / 100));
    *window = (struct latency_window){0};
}
