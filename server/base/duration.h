/* Durations in query strings and options: `250ms`, `1.5s`, `1h30m`, `7d`. */
#ifndef RAFTD_DURATION_H
#define RAFTD_DURATION_H

#include <stddef.h>
#include <stdint.h>

/* Parses one or more numbers, each with a unit, and rounds fractions of a millisecond up. Returns the milliseconds, or 0
 * for a bare number, zero, more than `maximum_ms` and any other text. `maximum_ms` is below 2^60. */
uint64_t duration_parse(const char *text, size_t size, uint64_t maximum_ms);

#endif
