#include "api/raftctl/keys/target.h"

#include "server/machine/registry.h"

#include <stdlib.h>

constexpr size_t MACHINE_NAME_SIZE = 64;

static struct prefixes *parse_prefixes(struct json_span list) {
    struct prefixes *prefixes = prefixes_create();
    struct entry_bytes storage = {};
    struct json_span element, bytes;
    for (struct json_cursor cursor = json_open(list); json_next_element(&cursor, &element);) {
        if (entry_decode_base64(element, &storage, &bytes) && bytes.size > 0) {
            prefixes_add(prefixes, bytes, true);
        }
    }
    free(storage.data);
    return prefixes;
}

int target_fetch(const struct ctl *ctl, const char *command, struct target *out_target) {
    const struct raftclient_answer *response;
    struct json_span status, accepts, member;
    char machine[MACHINE_NAME_SIZE];
    *out_target = (struct target){};
    int code = ctl_get(ctl, "/v1/status", &response);
    if (code != CTL_DONE) {
        return code;
    }
    if (!json_scan(response->body, response->body_size, &status, nullptr) ||
        json_member_text(status, "machine", machine, sizeof machine) == 0 || !json_member(status, "accepts", &accepts) ||
        !json_member_uint64(accepts, "command_bytes", UINT32_MAX, &out_target->command_max) ||
        !json_member_uint64(accepts, "txn_operations", UINT32_MAX, &out_target->operations_max)) {
        return ctl_error(CTL_UNAVAILABLE, "the response of %s is not a raftd response", response->node_url);
    }
    if (json_member(status, "service", &member) && json_type(member) == JSON_TRUE) {
        return ctl_fail("only a service's own commands change its keys; send them with propose --file");
    }
    out_target->is_etcd = strcmp(machine, "etcd") == 0;
    if (!out_target->is_etcd && strcmp(machine, "hashmap") != 0) {
        return ctl_fail("%s needs the state machine hashmap or etcd, but the cluster runs %s; use propose --file", command,
                        machine);
    }
    uint64_t known, reached; /* A node that is still starting has reached no level. */
    out_target->has_guards = json_member(status, "level", &member) &&
                             json_member_uint64(member, "known", UINT32_MAX, &known) &&
                             json_member_uint64(member, "reached", UINT32_MAX, &reached) && known >= MACHINE_LEVEL_STRICT &&
                             (reached >= MACHINE_LEVEL_STRICT || reached == 0);
    if (json_member(status, "state", &member)) {
        json_member_uint64(member, "bytes", UINT64_MAX, &out_target->state_bytes);
        json_member_uint64(member, "max_bytes", UINT64_MAX, &out_target->state_max);
    }
    if (json_member(accepts, "writable_prefixes", &member) && json_type(member) == JSON_ARRAY) {
        out_target->writable = parse_prefixes(member);
    }
    return CTL_DONE;
}

bool target_exceeds_quota(const struct target *target, int64_t growth) {
    return target->state_max > 0 && growth > 0 && target->state_bytes + (uint64_t)growth > target->state_max;
}
