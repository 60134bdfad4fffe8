#include "server/machine/registry.h"

#include "server/base/fatal_message.h"
#include "server/machine/ignored_members.h"
#include "server/machine/operation.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

const struct machine *machine_by_name(const char *name) {
    const struct machine *shipped[] = {machine_hashmap(), machine_register(), machine_etcd()};
    for (size_t i = 0; i < sizeof shipped / sizeof shipped[0]; i++) {
        if (strcmp(name, shipped[i]->name) == 0) {
            return shipped[i];
        }
    }
    return NULL;
}

/* Returns 0 for a state machine that is not built in. `create` determines the type of the state. */
static uint64_t revision_of(const struct machine *machine, const void *state) {
    if (machine->create == machine_hashmap()->create) {
        return hashmap_revision(state);
    }
    if (machine->create == machine_register()->create) {
        return register_revision(state);
    }
    return machine->create == machine_etcd()->create ? etcd_revision(state) : 0;
}

enum machine_verdict machine_query(const struct machine *machine, const void *state, struct json_span query,
                                   struct machine_output result) {
    uint64_t before = revision_of(machine, state);
    enum machine_verdict verdict = machine->query(state, query.data, query.size, result);
    uint64_t after = revision_of(machine, state);
    if (after != before) {
        fatal_message_print(
            "raftd: a query changed the state machine %s from revision %" PRIu64 " to %" PRIu64
            " without a log entry. This is a bug in raftd. The node stops, and a restart discards the change\n",
            machine->name, before, after);
        abort();
    }
    return verdict;
}

static bool is_etcd(const struct machine *machine) {
    return machine->create == machine_etcd()->create;
}

const struct key_source *machine_key_source(const struct machine *machine) {
    if (machine->create == machine_hashmap()->create) {
        return &hashmap_key_source;
    }
    return is_etcd(machine) ? &etcd_key_source : NULL;
}

struct json_span machine_skip_scope(const struct machine *machine, struct json_span command) {
    return is_etcd(machine) ? etcd_skip_scope(command) : command;
}

enum machine_verdict machine_check_operations(const struct machine *machine, struct json_span request, uint32_t limit,
                                              struct machine_output why) {
    return is_etcd(machine) ? etcd_check_operations(request, limit, why) : MACHINE_DONE;
}

uint64_t machine_history_bytes(const struct machine *machine, const void *state) {
    return is_etcd(machine) ? etcd_history_bytes(state) : 0;
}

bool machine_write_compaction(const struct machine *machine, const void *state, uint64_t keep_bytes,
                              struct json_writer *writer) {
    return is_etcd(machine) && etcd_write_compaction(state, keep_bytes, writer);
}

void machine_list_ignored(const char *machine_name, struct json_span request, struct ignored_members *ignored) {
    bool is_hashmap = strcmp(machine_name, machine_hashmap()->name) == 0;
    struct operation operation;
    if ((is_hashmap || strcmp(machine_name, machine_register()->name) == 0) &&
        operation_read(request.data, request.size, &operation)) {
        (is_hashmap ? hashmap_list_ignored : register_list_ignored)(&operation, ignored);
    }
}

uint32_t machine_founding_level(const struct machine *machine) {
    return machine == machine_etcd() ? 1 : 0;
}

bool machine_name_valid(const char *name) {
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return size >= 1 && size <= MACHINE_NAME_SIZE_MAX && name[size] == '\0';
}
