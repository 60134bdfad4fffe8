#include "server/machine/service/quarantine.h"

#include "server/base/fnv.h"
#include "server/base/min_max.h"
#include "server/base/text.h"

#include <stdio.h>

#define ERROR_PREFIX "not run again so soon after it failed: "

enum {
    DURATION_FACTOR = 10,
    DELAY_FACTOR = 2,
    DELAY_MS_MAX = 1000 /* A delayed handler can still use all its time within a client's default timeout. */
};

static uint64_t hash_text(struct json_span text) {
    return fnv_add(FNV_BASIS, text.data, text.size);
}

uint64_t quarantine_hash_operation(struct json_span request) {
    struct json_span operation;
    return json_member(request, "op", &operation) ? hash_text(operation) : 0;
}

/* The recent failures of a request's operation. */
struct history {
    bool has_operation;
    bool has_request;
    const char *rejection;
};

static struct history find_history(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms) {
    struct history history = {0};
    if (now_ms >= quarantine->until_ms) {
        return history;
    }
    const uint64_t operation_hash = quarantine_hash_operation(request);
    const uint64_t request_hash = hash_text(request);
    for (size_t i = 0; i < QUARANTINE_REQUESTS; i++) {
        const struct quarantined *slot = &quarantine->requests[i];
        if (slot->operation_hash != operation_hash || now_ms >= slot->until_ms) {
            continue;
        }
        history.has_operation = true;
        history.has_request |= slot->request_hash == request_hash;
        if (slot->request_hash == request_hash && slot->rejects_request) {
            history.rejection = slot->error;
        }
    }
    return history;
}

struct quarantined *quarantine_add_operation(struct quarantine *quarantine, struct json_span request, uint64_t now_ms,
                                             uint64_t cost_ms) {
    struct quarantined *slot = &quarantine->requests[quarantine->next++ % QUARANTINE_REQUESTS];
    *slot = (struct quarantined){
        .operation_hash = quarantine_hash_operation(request),
        .until_ms = now_ms + (DURATION_FACTOR * cost_ms),
    };
    quarantine->until_ms = MAX(quarantine->until_ms, slot->until_ms);
    quarantine->delay_until_ms = now_ms + MIN(DELAY_FACTOR * cost_ms, DELAY_MS_MAX);
    return slot;
}

void quarantine_add(struct quarantine *quarantine, struct json_span request, const char *error, uint64_t now_ms,
                    uint64_t cost_ms) {
    const struct history history = find_history(quarantine, request, now_ms);
    struct quarantined *slot = quarantine_add_operation(quarantine, request, now_ms, cost_ms);
    slot->request_hash = hash_text(request);
    slot->rejects_request = history.has_request;
    const size_t size = text_without_partial_character(error, strnlen(error, sizeof slot->error - sizeof ERROR_PREFIX));
    snprintf(slot->error, sizeof slot->error, ERROR_PREFIX "%.*s", (int)size, error);
}

const char *quarantine_find_error(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms) {
    return find_history(quarantine, request, now_ms).rejection;
}

bool quarantine_has_operation(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms) {
    return find_history(quarantine, request, now_ms).has_operation;
}

bool quarantine_delays(const struct quarantine *quarantine, struct json_span request, uint64_t now_ms) {
    return now_ms < quarantine->delay_until_ms && quarantine_has_operation(quarantine, request, now_ms) &&
           quarantine_find_error(quarantine, request, now_ms) == NULL;
}
