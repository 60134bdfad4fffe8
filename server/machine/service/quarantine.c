#include "server/machine/service/quarantine.h"

#include "server/base/fnv.h"
#include "server/base/min_max.h"
#include "server/base/text.h"

#include <stdio.h>

#define ERROR_PREFIX "not run again so soon after it failed: "

enum {
    REJECTION_FACTOR = 10,
    DELAY_FACTOR = 2,
    DELAY_MS_MAX = 1000 /* A delayed handler can still use all its time within a client's default timeout. */
};

static uint64_t hash_text(struct json_span text) {
    return fnv_add(FNV_BASIS, text.data, text.size);
}

static uint64_t hash_operation(struct json_span request) {
    struct json_span operation;
    return json_member(request, "op", &operation) ? hash_text(operation) : 0;
}

void quarantine_add(struct quarantine *quarantine, struct json_span request, const char *error, uint64_t now_ms,
                    uint64_t cost_ms) {
    struct quarantined *slot = &quarantine->requests[quarantine->next++ % QUARANTINE_REQUESTS];
    const size_t size = text_without_partial_character(error, strnlen(error, sizeof slot->error - sizeof ERROR_PREFIX));
    snprintf(slot->error, sizeof slot->error, ERROR_PREFIX "%.*s", (int)size, error);
    slot->request_hash = hash_text(request);
    slot->operation_hash = hash_operation(request);
    slot->until_ms = now_ms + (REJECTION_FACTOR * cost_ms);
    quarantine->until_ms = MAX(quarantine->until_ms, slot->until_ms);
    quarantine->delay_until_ms = now_ms + MIN(DELAY_FACTOR * cost_ms, DELAY_MS_MAX);
}

const char *quarantine_find_error(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms) {
    if (now_ms >= quarantine->until_ms) {
        return NULL;
    }
    const uint64_t hash = hash_text(request);
    for (size_t i = 0; i < QUARANTINE_REQUESTS; i++) {
        if (quarantine->requests[i].request_hash == hash && now_ms < quarantine->requests[i].until_ms) {
            return quarantine->requests[i].error;
        }
    }
    return NULL;
}

bool quarantine_has_operation(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms) {
    if (now_ms >= quarantine->until_ms) {
        return false;
    }
    const uint64_t hash = hash_operation(request);
    for (size_t i = 0; i < QUARANTINE_REQUESTS; i++) {
        if (quarantine->requests[i].operation_hash == hash && now_ms < quarantine->requests[i].until_ms) {
            return true;
        }
    }
    return false;
}

bool quarantine_delays(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms) {
    return now_ms < quarantine->delay_until_ms && quarantine_has_operation(quarantine, request, now_ms) &&
           quarantine_find_error(quarantine, request, now_ms) == NULL;
}
