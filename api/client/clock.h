/* The time and the chance that a client lives by. */
#ifndef RAFTCLIENT_CLOCK_H
#define RAFTCLIENT_CLOCK_H

#include <stddef.h>
#include <stdint.h>

enum { CLOCK_ID_SIZE = 33 };

/* Milliseconds of the monotonic clock. */
uint64_t clock_ms(void);
/* As many milliseconds later; the end of time when that is no more. */
uint64_t clock_after(uint64_t now_ms, uint64_t milliseconds);

/* Fills `bytes` from the system's source of randomness. */
void clock_random(void *bytes, size_t size);
/* Writes 128 random bits as hexadecimal digits, such as for an idempotency key. Returns `out_id`. */
const char *clock_random_id(char out_id[CLOCK_ID_SIZE]);
/* The next of a sequence that begins with a seed, and is no secret. */
uint64_t clock_draw(uint64_t *state);

#endif
