/* The functions for `etcd` in server/machine/registry.h. */
#include "server/machine/etcd/store.h"
#include "server/machine/etcd/txn_check.h"
#include "server/machine/operation.h"
#include "server/machine/registry.h"

enum {
    OPERATION_BYTES_MIN = 3 /* "{}," */
};

/* -- The history -- */

uint64_t etcd_history_bytes(const void *state) {
    const struct store *store = state;
    return history_memory_bytes(&store->history);
}

bool etcd_write_compaction(const void *state, uint64_t keep_bytes, struct json_writer *writer) {
    const struct store *store = state;
    const struct history *history = &store->history;
    /* A compaction keeps the revision that it names, and cannot name a future one. */
    if (history_memory_bytes(history) <= keep_bytes || history_at(history, 0)->revision == store->revision) {
        return false;
    }
    int64_t revision = history_at(history, history_count_excess(history, keep_bytes) - 1)->revision + 1;
    const struct etcd_request request = {.call = ETCD_CALL_COMPACT,
                                         .compaction.revision = revision < store->revision ? revision : store->revision};
    etcd_request_write(&request, writer);
    return true;
}

/* -- Operations in a txn -- */

enum machine_verdict etcd_check_operations(struct json_span request, uint32_t limit, struct machine_output why) {
    limit = limit > 0 ? limit : MACHINE_TXN_OPERATIONS_DEFAULT;
    struct json_span ignored;
    if (request.size <= (size_t)limit * OPERATION_BYTES_MIN || json_type(request) != JSON_OBJECT ||
        !json_member(request, "txn", &ignored)) {
        return MACHINE_DONE;
    }
    struct etcd_arena arena = {0};
    struct etcd_request parsed;
    struct etcd_why text;
    const char *error = NULL; /* The state machine reports any other error itself. */
    if (etcd_request_read(request.data, request.size, &parsed, &arena, &text) && parsed.call == ETCD_CALL_TXN) {
        error = etcd_txn_validate(&parsed.txn, limit);
    }
    etcd_arena_free(&arena);
    return error != NULL ? operation_refuse(why, error) : MACHINE_DONE;
}
