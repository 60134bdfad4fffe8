#include "server/access/log_limit.h"

/* FNV-1a. */
static uint64_t hash_line(const char *line) {
    uint64_t hash = UINT64_C(0xCBF29CE484222325);
    for (; *line != '\0'; line++) {
        hash = (hash ^ (unsigned char)*line) * UINT64_C(0x100000001B3);
    }
    return hash;
}

bool log_limit_allow(struct log_limit *limit, const char *line, uint64_t now_ms) {
    if (now_ms >= limit->window_end_ms) {
        *limit = (struct log_limit){.window_end_ms = now_ms + LOG_LIMIT_WINDOW_MS};
    }
    if (limit->count == LOG_LIMIT_LINES) {
        return false;
    }
    uint64_t hash = hash_line(line);
    for (size_t i = 0; i < limit->count; i++) {
        if (limit->hashes[i] == hash) {
            return false;
        }
    }
    limit->hashes[limit->count++] = hash;
    return true;
}
