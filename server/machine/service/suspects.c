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

bool suspects_take(struct suspects *suspects, struct json_span request, uint64_t now_ms) {
    if (!suspects_exist(suspects, now_ms)) {
        return false;
    }
    const uint64_t hash = fnv_add(FNV_BASIS, request.data, request.size);
    for (size_t i = 0; i < suspects->count; i++) {
        if (suspects->hashes[i] == hash) {
            suspects->hashes[i] = suspects->hashes[--suspects->count];
            return true;
        }
    }
    return false;
}
