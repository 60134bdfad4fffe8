#include "api/raftctl/keys/lease_plan.h"

#include "server/machine/etcd/lease_id.h"

#include <endian.h>

#define FIRST_ID    UINT64_C(1000000000000000000)
#define OFFSETS_MAX UINT64_C(8000000000000000000) /* The highest ID stays below 2^63. */

enum { LOOSE_KEYS_PER_LEASE = 8192 /* Below the limit for a lease at every feature level. */ };

void lease_plan_free(struct lease_plan *plan) {
    cow_tree_clear(&plan->groups);
}

static void hash_number(struct lease_plan *plan, uint64_t number) {
    uint64_t bits = (plan->hash ^ number) * UINT64_C(0x9E3779B97F4A7C15) + 1;
    plan->hash = bits ^ bits >> 32;
}

static void hash_bytes(struct lease_plan *plan, struct json_span bytes) {
    hash_number(plan, bytes.size);
    for (size_t i = 0; i < bytes.size; i++) {
        hash_number(plan, (unsigned char)bytes.data[i]);
    }
}

struct planned_lease lease_plan_assign(struct lease_plan *plan, const struct entry *entry) {
    struct planned_lease lease = {FIRST_ID + plan->count, (entry->ttl_ms + 999) / 1000};
    uint64_t group[2] = {entry->lease, 0};
    if (entry->lease == 0) {
        group[0] = plan->loose_keys++ / LOOSE_KEYS_PER_LEASE;
        group[1] = lease.ttl_s;
    }
    const struct pair *known = cow_tree_get(&plan->groups, (const char *)group, sizeof group);
    if (known != NULL) {
        memcpy(&lease, pair_value(known).data, sizeof lease);
    } else {
        struct json_span value = {(const char *)&lease, sizeof lease};
        pair_release(cow_tree_put(&plan->groups, pair_create((const char *)group, sizeof group, value)));
        plan->count++;
    }
    hash_bytes(plan, entry->key);
    hash_bytes(plan, entry->value);
    hash_number(plan, lease.id);
    hash_number(plan, entry->ttl_ms);
    return lease;
}

uint64_t lease_plan_final_id(uint64_t id, uint64_t secret) {
    const uint64_t key = htobe64(secret);
    return FIRST_ID +
           (lease_id_hmac((struct json_span){(const char *)&key, sizeof key}, id, json_span_of("")) % OFFSETS_MAX);
}

void lease_plan_finalize(char *command, size_t size, uint64_t secret) {
    static const char name[] = "\"lease\":\"";
    const char *end = command + size;
    for (char *at = command; (at = memmem(at, (size_t)(end - at), name, sizeof name - 1)) != NULL;) {
        at += sizeof name - 1;
        uint64_t id = 0;
        json_number_uint64((struct json_span){at, LEASE_PLAN_ID_DIGITS}, UINT64_MAX, &id);
        id = lease_plan_final_id(id, secret);
        for (size_t i = LEASE_PLAN_ID_DIGITS; i-- > 0; id /= 10) {
            at[i] = (char)('0' + id % 10);
        }
    }
}
