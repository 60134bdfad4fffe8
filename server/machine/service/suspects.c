#include "server/machine/service/suspects.h"

#include "server/base/fnv.h"

void suspects_add(struct suspects *suspects, const struct json_span *requests, size_t count, uint64_t now_ms) {
    if (!suspects_exist(suspects, now_ms) || suspects->count + count > SUSPECTS_MAX) {
        suspects->count = 0;
    }
    for (size_t i = 0; i < count && suspects->count < SUSPECTS_MAX; i++) {
        suspects->hashes[suspects->count++] = fnv_add(FNV_BASIS, requests[i].data, requests[i].size);
    }
    suspects->until_ms = now_ms + SUSPECTS_DURATION_MS;
}

/* Returns the position of the request, or `count` if it is no suspect. */
static size_t find_suspect(const struct suspects *suspects, struct json_span request, uint64_t now_ms) {
    if (!suspects_exist(suspects, now_ms)) {
        return suspects->count;
    }
    const uint64_t hash = fnv_add(FNV_BASIS, request.data, request.size);
    size_t position = 0;
    while (position < suspects->count && suspects->hashes[position] != hash) {
        position++;
    }
    return position;
}

bool suspects_contain(const struct suspects *suspects, struct json_span request, uint64_t now_ms) {
    return find_suspect(suspects, request, now_ms) < suspects->count;
}

bool suspects_take(struct suspects *suspects, struct json_span request, uint64_t now_ms) {
    const size_t position = find_suspect(suspects, request, now_ms);
    if (position == suspects->count) {
        return false;
    }
    suspects->hashes[position] = suspects->hashes[--suspects->count];
    return true;
}
