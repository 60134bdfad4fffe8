#include "api/client/clock.h"

#include "server/base/now.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

uint64_t clock_ms(void) {
    return now_us(CLOCK_MONOTONIC) / 1000;
}

uint64_t clock_after(uint64_t now_ms, uint64_t milliseconds) {
    uint64_t after_ms;
    return ckd_add(&after_ms, now_ms, milliseconds) ? UINT64_MAX : after_ms;
}

void clock_random(void *bytes, size_t size) {
    /* Up to 256 bytes come whole, or not at all where the system has no such source. */
    if (getrandom(bytes, size, 0) != (ssize_t)size) {
        perror("raftclient: getrandom");
        abort();
    }
}

const char *clock_random_id(char out_id[CLOCK_ID_SIZE]) {
    uint64_t random[2];
    clock_random(random, sizeof random);
    snprintf(out_id, CLOCK_ID_SIZE, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    return out_id;
}

/* splitmix64 */
uint64_t clock_draw(uint64_t *state) {
    uint64_t z = *state += UINT64_C(0x9E3779B97F4A7C15);
    z = (z ^ (z >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94D049BB133111EB);
    return z ^ (z >> 31);
}
