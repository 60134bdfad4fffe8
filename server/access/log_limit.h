/* Limits the log lines that clients without credentials can cause: in each minute, a line appears once, and only
 * LOG_LIMIT_LINES different ones appear. */
#ifndef RAFTD_LOG_LIMIT_H
#define RAFTD_LOG_LIMIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { LOG_LIMIT_LINES = 10, LOG_LIMIT_WINDOW_MS = 60000 };

/* Zero-initialise to begin. */
struct log_limit {
    uint64_t window_end_ms;
    size_t count;
    uint64_t hashes[LOG_LIMIT_LINES]; /* Hashes of the lines logged in this window. */
};

/* Returns true if the caller may log this line now. */
bool log_limit_allow(struct log_limit *limit, const char *line, uint64_t now_ms);

#endif
