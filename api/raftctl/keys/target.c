#include "api/raftctl/keys/target.h"

#include "api/raftctl/formats/entry.h"

#include <stdlib.h>

/* The defaults of nodes that do not report their limits. */
enum { COMMAND_BYTES = 1 << 20, ETCD_COMMAND_BYTES = 2112 << 10, TXN_OPERATIONS = 128, MACHINE_NAME_SIZE = 64 };

static struct prefixes *parse_prefixes(struct json_span list) {
    struct prefixes *prefixes = prefixes_create();
    struct entry_bytes storage = {0};
    struct json_span element, bytes;
    for (struct json_cursor cursor = json_open(list); json_next_element(&cursor, &element);) {
        if (entry_decode_base64(element, &storage, &bytes) && bytes.size > 0) {
            prefixes_add(prefixes, bytes, true);
        }
    }
    free(storage.data);
    return prefixes;
}

int target_fetch(const struct ctl *ctl, struct target *out_target) {
    const struct raftclient_answer *response;
    struct json_span status, member;
    char machine[MACHINE_NAME_SIZE];
    size_t offset;
    *out_target = (struct target){.operations_max = TXN_OPERATIONS};
    int code = ctl_get(ctl, "/v1/status", &response);
    if (code != CTL_DONE) {
        return code;
    }
    if (!json_scan(response->body, response->body_size, &status, &offset) ||
        json_member_text(status, "machine", machine, sizeof machine) == 0) {
        fprintf(stderr, "raftctl: the response of %s is not a raftd response\n", response->node_url);
        return CTL_UNAVAILABLE;
    }
    out_target->is_etcd = strcmp(machine, "etcd") == 0;
    if (!out_target->is_etcd && strcmp(machine, "hashmap") != 0) {
        fprintf(stderr, "raftctl: %s needs the state machine hashmap or etcd, but the cluster runs %s; use %s\n",
                options_command_name(ctl->options->command), machine,
                ctl->options->command == OPTIONS_IMPORT ? "propose --file" : "query, or snapshot save");
        return CTL_FAILED;
    }
    out_target->command_max = out_target->is_etcd ? ETCD_COMMAND_BYTES : COMMAND_BYTES;
    if (json_member(status, "level", &member)) {
        json_member_uint64(member, "reached", UINT64_MAX, &out_target->level);
    }
    if (json_member(status, "state", &member)) {
        json_member_uint64(member, "bytes", UINT64_MAX, &out_target->state_bytes);
        json_member_uint64(member, "max_bytes", UINT64_MAX, &out_target->state_max);
    }
    if (json_member(status, "accepts", &member)) {
        json_member_uint64(member, "command_bytes", UINT32_MAX, &out_target->command_max);
        json_member_uint64(member, "txn_operations", UINT32_MAX, &out_target->operations_max);
        if (json_member(member, "writable_prefixes", &member) && json_type(member) == JSON_ARRAY) {
            out_target->writable = parse_prefixes(member);
        }
    }
    return CTL_DONE;
}

void target_free(struct target *target) {
    prefixes_destroy(target->writable);
    target->writable = NULL;
}
