#include "server/access/log_limit.h"

#include "server/base/fnv.h"

#include <string.h>

bool log_limit_allow(struct log_limit *limit, const char *line, uint64_t now_ms) {
    if (now_ms >= limit->window_end_ms) {
        *limit = (struct log_limit){.window_end_ms = now_ms + LOG_LIMIT_WINDOW_MS};
    }
    if (limit->count == LOG_LIMIT_LINES) {
        return false;
    }
    uint64_t hash = fnv_add(FNV_BASIS, line, strlen(line));
    for (size_t i = 0; i < limit->count; i++) {
        if (limit->hashes[i] == hash) {
            return false;
        }
    }
    limit->hashes[limit->count++] = hash;
    return true;
}
