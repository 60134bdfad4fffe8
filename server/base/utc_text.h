/* Formats timestamps for logs and responses: 2026-01-31T12:00:00.000Z */
#ifndef RAFTD_UTC_TEXT_H
#define RAFTD_UTC_TEXT_H

#include <stdint.h>
#include <stdio.h>
#include <time.h>

enum { UTC_TEXT_SIZE = 32 };

/* Formats `wall_ms`, in milliseconds since 1970, as UTC. */
static inline void utc_text(uint64_t wall_ms, char out[UTC_TEXT_SIZE]) {
    const time_t seconds = (time_t)(wall_ms / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    size_t size = strftime(out, UTC_TEXT_SIZE, "%Y-%m-%dT%H:%M:%S", &parts);
    snprintf(out + size, UTC_TEXT_SIZE - size, ".%03uZ", (unsigned)(wall_ms % 1000));
}

#endif
