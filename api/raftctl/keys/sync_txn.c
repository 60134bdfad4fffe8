#include "api/raftctl/keys/sync_txn.h"

#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/target.h"
#include "server/json/base64.h"

#include <inttypes.h>
#include <stdlib.h>

static void write_hashmap_txn(const struct sync_plan *plan, struct json_writer *command) {
    const struct sync_change *end = plan->changes + plan->count;
    json_write_member_text(command, "op", "txn");
    json_write_member_array_begin(command, "if");
    for (const struct sync_change *change = plan->changes; change < end; change++) {
        json_write_object_begin(command);
        json_write_member_string(command, "key", change->before.key.data, change->before.key.size);
        if (sync_is_addition(change)) {
            json_write_member_bool(command, "absent", true);
        } else {
            json_write_member_uint64(command, "modified", change->before.modified);
            /* `touch` gives a key a TTL, but leaves `modified` as it is. */
            json_write_optional_bool(command, "unless_ttl", plan->target->has_guards);
        }
        json_write_object_end(command);
    }
    json_write_array_end(command);
    json_write_member_array_begin(command, "then");
    for (const struct sync_change *change = plan->changes; change < end; change++) {
        json_write_object_begin(command);
        if (sync_is_deletion(change)) {
            json_write_member_text(command, "op", "delete");
            json_write_member_string(command, "key", change->before.key.data, change->before.key.size);
            json_write_member_bool(command, "quiet", true);
        } else {
            batch_write_set_members(command, &change->after);
        }
        json_write_object_end(command);
    }
    json_write_array_end(command);
}

static void write_etcd_txn(const struct sync_plan *plan, struct json_writer *command) {
    const struct sync_change *end = plan->changes + plan->count;
    struct entry_bytes storage = {};
    json_write_member_object_begin(command, "txn");
    json_write_member_array_begin(command, "compare");
    for (const struct sync_change *change = plan->changes; change < end; change++) {
        json_write_object_begin(command);
        json_write_name(command, "key");
        base64_write(command, change->before.key);
        json_write_member_text(command, "target", "MOD");
        json_write_member_uint64(command, "mod_revision", change->before.modified); /* 0: the key does not exist. */
        json_write_object_end(command);
    }
    json_write_array_end(command);
    json_write_member_array_begin(command, "success");
    for (const struct sync_change *change = plan->changes; change < end; change++) {
        if (sync_is_deletion(change)) {
            json_write_object_begin(command);
            json_write_member_object_begin(command, "request_delete_range");
            json_write_name(command, "key");
            base64_write(command, change->before.key);
            json_write_object_end(command);
            json_write_object_end(command);
        } else {
            batch_write_put_request(command, &change->after, 0, &storage);
        }
    }
    json_write_array_end(command);
    json_write_object_end(command);
    free(storage.data);
}

void sync_txn_report_limit(const struct sync_plan *plan, const char *limit) {
    ctl_fail("the change of %zu key%s is too large for one transaction: %s; raftctl import writes any number of keys, but "
             "not atomically, and deletes none",
             plan->count, output_choose_plural(plan->count), limit);
}

/* Rejects a value that no command could store, for which `import` is no alternative. */
static bool check_values(const struct sync_plan *plan) {
    struct entry_bytes storage = {};
    const struct entry *large = nullptr;
    for (size_t i = 0; large == nullptr && i < plan->count; i++) {
        const struct entry *entry = &plan->changes[i].after;
        large = entry_value_bytes(entry, &storage).size > plan->target->command_max ? entry : nullptr;
    }
    free(storage.data);
    return large == nullptr || input_fail(plan->input, large->line, &large->key,
                                          "the value is too large (--max-command-bytes), with sync as with import");
}

bool sync_txn_write(const struct sync_plan *plan, struct json_writer *command) {
    const struct target *target = plan->target;
    if (!check_values(plan)) {
        return false;
    }
    /* A full cluster rejects a txn in which any key grows, whatever else it deletes. */
    if (target_exceeds_quota(target, plan->growth) || target_exceeds_quota(target, plan->has_growing_key ? 1 : 0)) {
        return input_fail(
            plan->input, 0, nullptr,
            "the keys do not fit beside the present ones; delete keys, or raise the quota (--max-state-bytes)");
    }
    json_write_object_begin(command);
    (target->is_etcd ? write_etcd_txn : write_hashmap_txn)(plan, command);
    json_write_object_end(command);
    char limit[BATCH_CAUSE_SIZE];
    struct json_span scanned;
    if (target->is_etcd && plan->count > target->operations_max) {
        (void)snprintf(limit, sizeof limit, "the cluster accepts %" PRIu64 " operations (--max-txn-ops)",
                       target->operations_max);
    } else if (command->size > target->command_max) {
        (void)snprintf(limit, sizeof limit, "it takes %zu bytes, and the cluster accepts %" PRIu64 " (--max-command-bytes)",
                       command->size, target->command_max);
    } else if (!json_scan(command->data, command->size, &scanned, nullptr)) {
        (void)snprintf(limit, sizeof limit, "a value nests arrays and objects too deeply");
    } else {
        return true;
    }
    sync_txn_report_limit(plan, limit);
    return false;
}
