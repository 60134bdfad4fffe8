#include "model.h"

#include "server/base/memory.h"

#include <check.h>
#include <endian.h>
#include <gnutls/crypto.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <stdlib.h>

enum { TTL_MIN_S = 2, KEYS_MAX = 512, EVENTS_MAX = 512 };

enum { COMPACTED, FUTURE, NO_LEASE, LEASE_EXISTS, NO_KEY, NO_LEADER, ERROR_COUNT };
static const struct model_error errors[ERROR_COUNT] = {
    [COMPACTED] = {CODE_OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted"},
    [FUTURE] = {CODE_OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision"},
    [NO_LEASE] = {CODE_NOT_FOUND, "etcdserver: requested lease not found"},
    [LEASE_EXISTS] = {CODE_FAILED_PRECONDITION, "etcdserver: lease already exists"},
    [NO_KEY] = {CODE_INVALID_ARGUMENT, "etcdserver: key not found"},
    [NO_LEADER] = {CODE_UNKNOWN, "election: no leader"},
};

/* One request in progress. It changes a copy of the state, so an error needs no rollback. */
struct run {
    const struct model *model;
    struct model *writable; /* The same model; NULL in a read. */
    const struct model_state *before;
    struct model_state state;
    struct model_kv *events; /* Space for EVENTS_MAX; NULL in a read. */
    size_t event_count;
    const struct model_error *error; /* The first error. */
};

const struct model_error *model_find_error(int code, const char *text) {
    for (size_t i = 0; i < ERROR_COUNT; i++) {
        if (errors[i].code == code && strcmp(errors[i].text, text) == 0) {
            return &errors[i];
        }
    }
    return NULL;
}

static void fail_run(struct run *run, size_t error) {
    run->error = run->error != NULL ? run->error : &errors[error];
}

/* -- Memory -- */

static void *allocate(struct model *model, size_t size) {
    model->allocations = (void **)memory_grow((void *)model->allocations, &model->allocation_capacity,
                                              model->allocation_count + 1, sizeof(void *));
    model->allocations[model->allocation_count] = memory_alloc(size + 1);
    return model->allocations[model->allocation_count++];
}

struct bytes model_keep(struct model *model, struct bytes bytes) {
    char *copy = allocate(model, bytes.size);
    if (bytes.size > 0) {
        memcpy(copy, bytes.data, bytes.size);
    }
    return (struct bytes){copy, bytes.size};
}

void model_init(struct model *model) {
    *model = (struct model){.state_count = 1};
    model->states = memory_grow(NULL, &model->state_capacity, 1, sizeof *model->states);
    model->states[0] = (struct model_state){.revision = 1, .compacted = -1};
    model->revisions = memory_grow(NULL, &model->revision_capacity, 2, sizeof *model->revisions);
    model->revisions[0] = model->revisions[1] = (struct model_revision){0};
}

void model_free(struct model *model) {
    for (size_t i = 0; i < model->allocation_count; i++) {
        free(model->allocations[i]);
    }
    free((void *)model->allocations);
    free(model->states);
    free(model->revisions);
}

/* -- Lookups -- */

const struct model_state *model_latest(const struct model *model) {
    return &model->states[model->state_count - 1];
}

bool model_in_range(struct bytes key, struct bytes begin, struct bytes end) {
    if (end.size == 0) {
        return bytes_equal(key, begin);
    }
    bool unbounded = end.size == 1 && end.data[0] == '\0';
    return bytes_compare(key, begin) >= 0 && (unbounded || bytes_compare(key, end) < 0);
}

const struct model_kv *model_find_key(struct model_keys keys, struct bytes key) {
    for (size_t i = 0; i < keys.count; i++) {
        if (bytes_equal(keys.list[i].key, key)) {
            return &keys.list[i];
        }
    }
    return NULL;
}

const struct model_lease *model_find_lease(const struct model_state *state, int64_t id) {
    for (size_t i = 0; i < state->lease_count; i++) {
        if (state->leases[i].id == id) {
            return &state->leases[i];
        }
    }
    return NULL;
}

const struct model_kv *model_find_owner(struct model_keys keys, struct bytes name) {
    const struct model_kv *owner = NULL;
    for (size_t i = 0; i < keys.count; i++) {
        const struct model_kv *kv = &keys.list[i];
        bool below = kv->key.size > name.size && kv->key.data[name.size] == '/' &&
                     bytes_equal((struct bytes){kv->key.data, name.size}, name);
        owner = below && (owner == NULL || kv->create < owner->create) ? kv : owner;
    }
    return owner;
}

void model_write_kv(struct wire *wire, unsigned number, const struct model_kv *kv) {
    size_t mark = wire_begin(wire, number);
    wire_put_bytes(wire, KV_KEY, kv->key);
    wire_put_int(wire, KV_CREATE, kv->create);
    wire_put_int(wire, KV_MOD, kv->mod);
    wire_put_int(wire, KV_VERSION, kv->version);
    wire_put_bytes(wire, KV_VALUE, kv->value);
    wire_put_int(wire, KV_LEASE, kv->lease);
    wire_end(wire, mark);
}

static int compare_ints(int64_t left, int64_t right) {
    return (left > right) - (left < right);
}

/* -- Range -- */

static bool is_within(int64_t value, int64_t min, int64_t max) {
    return value >= min && (max == 0 || value <= max);
}

static int compare_kvs(const struct model_kv *left, const struct model_kv *right, int64_t target) {
    switch (target) {
    case SORT_VERSION:
        return compare_ints(left->version, right->version);
    case SORT_CREATE:
        return compare_ints(left->create, right->create);
    case SORT_MOD:
        return compare_ints(left->mod, right->mod);
    case SORT_VALUE:
        return bytes_compare(left->value, right->value);
    default:
        return bytes_compare(left->key, right->key);
    }
}

static void check_range(struct run *run, struct bytes request) {
    int64_t revision = wire_int(request, RANGE_REVISION);
    if (revision > run->before->revision) {
        fail_run(run, FUTURE);
    } else if (revision > 0 && revision < run->before->compacted) {
        fail_run(run, COMPACTED);
    }
}

static void run_range(struct run *run, struct bytes request, struct wire *out) {
    int64_t revision = wire_int(request, RANGE_REVISION);
    struct model_keys keys = revision > 0 ? run->model->revisions[revision].keys : run->state.keys;
    struct bytes begin = wire_bytes(request, RANGE_KEY);
    struct bytes end = wire_bytes(request, RANGE_END);
    int64_t target = wire_int(request, RANGE_TARGET);
    int sign = wire_int(request, RANGE_ORDER) == ORDER_DESCEND ? -1 : 1;
    const struct model_kv *sorted[KEYS_MAX];
    int64_t selected = 0;
    int64_t count = 0; /* Filters and the limit do not affect it. */
    for (size_t i = 0; i < keys.count; i++) {
        const struct model_kv *kv = &keys.list[i];
        if (!model_in_range(kv->key, begin, end)) {
            continue;
        }
        count++;
        if (wire_int(request, RANGE_COUNT_ONLY) == 0 &&
            is_within(kv->mod, wire_int(request, RANGE_MIN_MOD), wire_int(request, RANGE_MAX_MOD)) &&
            is_within(kv->create, wire_int(request, RANGE_MIN_CREATE), wire_int(request, RANGE_MAX_CREATE))) {
            int64_t at = selected++;
            for (; at > 0 && sign * compare_kvs(sorted[at - 1], kv, target) > 0; at--) {
                sorted[at] = sorted[at - 1];
            }
            sorted[at] = kv;
        }
    }
    int64_t limit = wire_int(request, RANGE_LIMIT);
    bool more = limit > 0 && selected > limit;
    for (int64_t i = 0; i < (more ? limit : selected); i++) {
        struct model_kv kv = *sorted[i];
        kv.value.size = wire_int(request, RANGE_KEYS_ONLY) != 0 ? 0 : kv.value.size;
        model_write_kv(out, RANGED_KVS, &kv);
    }
    wire_put_int(out, RANGED_MORE, more);
    wire_put_int(out, RANGED_COUNT, count);
}

/* -- Put and DeleteRange -- */

/* Records the event, and stores the pair or, if its version is 0, removes its key. */
static void change_key(struct run *run, struct model_kv kv) {
    struct model_keys old = run->state.keys;
    ck_assert(run->writable != NULL && run->event_count < EVENTS_MAX && old.count < KEYS_MAX);
    run->state.revision = kv.mod;
    run->events[run->event_count++] = kv;
    struct model_kv *list = allocate(run->writable, (old.count + 1) * sizeof *list);
    size_t count = 0;
    size_t i = 0;
    for (; i < old.count && bytes_compare(old.list[i].key, kv.key) < 0; i++) {
        list[count++] = old.list[i];
    }
    if (kv.version > 0) {
        list[count++] = kv;
    }
    for (; i < old.count; i++) {
        if (!bytes_equal(old.list[i].key, kv.key)) {
            list[count++] = old.list[i];
        }
    }
    run->state.keys = (struct model_keys){list, count};
}

static void delete_key(struct run *run, struct bytes key) {
    change_key(run, (struct model_kv){.key = key, .mod = run->before->revision + 1});
}

static void check_put(struct run *run, struct bytes request) {
    int64_t lease = wire_int(request, PUT_LEASE);
    bool needs_key = wire_int(request, PUT_IGNORE_VALUE) != 0 || wire_int(request, PUT_IGNORE_LEASE) != 0;
    if (needs_key && model_find_key(run->before->keys, wire_bytes(request, PUT_KEY)) == NULL) {
        fail_run(run, NO_KEY);
    } else if (lease != 0 && model_find_lease(run->before, lease) == NULL) {
        fail_run(run, NO_LEASE);
    }
}

static void run_put(struct run *run, struct bytes request, struct wire *out) {
    int64_t revision = run->before->revision + 1;
    struct model_kv kv = {.key = wire_bytes(request, PUT_KEY),
                          .value = wire_bytes(request, PUT_VALUE),
                          .create = revision,
                          .mod = revision,
                          .version = 1,
                          .lease = wire_int(request, PUT_LEASE)};
    const struct model_kv *old = model_find_key(run->state.keys, kv.key);
    if (old != NULL) {
        kv.create = old->create;
        kv.version = old->version + 1;
        kv.value = wire_int(request, PUT_IGNORE_VALUE) != 0 ? old->value : kv.value;
        kv.lease = wire_int(request, PUT_IGNORE_LEASE) != 0 ? old->lease : kv.lease;
        if (wire_int(request, PUT_PREV_KV) != 0) {
            model_write_kv(out, PUT_RESPONSE_PREV_KV, old);
        }
    }
    change_key(run, kv);
}

static void run_delete(struct run *run, struct bytes request, struct wire *out) {
    struct model_keys keys = run->state.keys;
    struct wire previous = {0};
    for (size_t i = 0; i < keys.count; i++) {
        if (model_in_range(keys.list[i].key, wire_bytes(request, DELETE_KEY), wire_bytes(request, DELETE_END))) {
            model_write_kv(&previous, DELETED_PREV_KVS, &keys.list[i]);
            delete_key(run, keys.list[i].key);
        }
    }
    wire_put_int(out, DELETED_COUNT, (int64_t)(keys.count - run->state.keys.count));
    if (wire_int(request, DELETE_PREV_KV) != 0) {
        wire_append(out, wire_view(&previous));
    }
    free(previous.data);
}

/* -- Txn -- */

static bool satisfies(const struct model_kv *kv, struct bytes compare) {
    int64_t target = wire_int(compare, COMPARE_TARGET);
    unsigned operand = COMPARE_OPERAND + (unsigned)target;
    const int64_t numbers[TARGET_COUNT] = {
        [TARGET_VERSION] = kv->version, [TARGET_CREATE] = kv->create, [TARGET_MOD] = kv->mod, [TARGET_LEASE] = kv->lease};
    int order = target == TARGET_VALUE ? bytes_compare(kv->value, wire_bytes(compare, operand))
                                       : compare_ints(numbers[target], wire_int(compare, operand));
    const bool results[RESULT_COUNT] = {order == 0, order > 0, order < 0, order != 0};
    return results[wire_int(compare, COMPARE_RESULT)];
}

/* Returns true if all comparisons hold. Those of nested transactions, too, see the state before the request. */
static bool txn_succeeds(const struct run *run, struct bytes txn) {
    struct model_keys keys = run->before->keys;
    bool holds = true;
    for (struct bytes compare; holds && wire_next(&txn, TXN_COMPARE, &compare);) {
        bool found = false;
        for (size_t i = 0; i < keys.count; i++) {
            if (model_in_range(keys.list[i].key, wire_bytes(compare, COMPARE_KEY), wire_bytes(compare, COMPARE_END))) {
                found = true;
                holds = holds && satisfies(&keys.list[i], compare);
            }
        }
        if (!found) {
            holds = wire_int(compare, COMPARE_TARGET) != TARGET_VALUE && satisfies(&(struct model_kv){0}, compare);
        }
    }
    return holds;
}

/* Calls `check` for each operation of one kind that the transaction would run. */
static void check_txn(struct run *run, struct bytes txn, unsigned kind, void (*check)(struct run *, struct bytes)) {
    unsigned branch = txn_succeeds(run, txn) ? TXN_SUCCESS : TXN_FAILURE;
    for (struct bytes operation; wire_next(&txn, branch, &operation);) {
        if (wire_bytes(operation, kind).data != NULL) {
            check(run, wire_bytes(operation, kind));
        } else if (wire_bytes(operation, OP_TXN).data != NULL) {
            check_txn(run, wire_bytes(operation, OP_TXN), kind, check);
        }
    }
}

static void run_txn(struct run *run, struct bytes txn, struct wire *out) {
    static void (*const runners[])(struct run *, struct bytes, struct wire *) = {
        [OP_RANGE] = run_range, [OP_PUT] = run_put, [OP_DELETE] = run_delete, [OP_TXN] = run_txn};
    bool succeeded = txn_succeeds(run, txn);
    wire_put_int(out, TXN_SUCCEEDED, succeeded);
    for (struct bytes operation; wire_next(&txn, succeeded ? TXN_SUCCESS : TXN_FAILURE, &operation);) {
        unsigned kind = OP_RANGE;
        while (kind < OP_TXN && wire_bytes(operation, kind).data == NULL) {
            kind++;
        }
        struct wire body = {0};
        runners[kind](run, wire_bytes(operation, kind), &body);
        size_t item = wire_begin(out, TXN_RESPONSES);
        size_t response = wire_begin(out, kind);
        size_t header = wire_begin(out, RESPONSE_HEADER);
        wire_put_int(out, HEADER_REVISION, kind == OP_TXN ? 0 : run->state.revision);
        wire_end(out, header);
        wire_append(out, wire_view(&body));
        wire_end(out, response);
        wire_end(out, item);
        free(body.data);
    }
}

static bool txn_writes(struct bytes txn) {
    for (unsigned branch = TXN_SUCCESS; branch <= TXN_FAILURE; branch++) {
        struct bytes rest = txn;
        for (struct bytes operation; wire_next(&rest, branch, &operation);) {
            if (wire_bytes(operation, OP_PUT).data != NULL || wire_bytes(operation, OP_DELETE).data != NULL ||
                txn_writes(wire_bytes(operation, OP_TXN))) {
                return true;
            }
        }
    }
    return false;
}

/* -- Leases -- */

/* Removes the lease with this ID, and adds `lease` unless it is NULL. */
static void replace_lease(struct run *run, int64_t id, const struct model_lease *lease) {
    ck_assert(run->writable != NULL);
    struct model_lease *list = allocate(run->writable, (run->state.lease_count + 1) * sizeof *list);
    size_t count = 0;
    for (size_t i = 0; i < run->state.lease_count; i++) {
        const struct model_lease *other = &run->state.leases[i];
        if (lease != NULL && (other->deadline_ms > lease->deadline_ms ||
                              (other->deadline_ms == lease->deadline_ms && other->id > lease->id))) {
            list[count++] = *lease;
            lease = NULL;
        }
        if (other->id != id) {
            list[count++] = *other;
        }
    }
    if (lease != NULL) {
        list[count++] = *lease;
    }
    run->state.leases = list;
    run->state.lease_count = count;
}

static void start_lease(struct run *run, struct model_lease lease, struct wire *out) {
    lease.deadline_ms = run->state.time_ms + (uint64_t)lease.ttl_s * 1000;
    lease.renewed_index = run->model->state_count - 1;
    replace_lease(run, lease.id, &lease);
    wire_put_int(out, LEASED_ID, lease.id);
    wire_put_int(out, LEASED_TTL, lease.ttl_s);
}

static void run_grant(struct run *run, struct bytes request, int64_t generated_id, struct wire *out) {
    int64_t id = wire_int(request, GRANT_ID);
    int64_t ttl_s = wire_int(request, GRANT_TTL);
    if (id == 0) {
        ck_assert_msg(generated_id > 0 && model_find_lease(run->before, generated_id) == NULL,
                      "the generated lease ID %" PRId64 " is not a new one", generated_id);
        id = generated_id;
    }
    if (model_find_lease(run->before, id) != NULL) {
        fail_run(run, LEASE_EXISTS);
        return;
    }
    const struct model_lease lease = {
        .id = id, .ttl_s = ttl_s < TTL_MIN_S ? TTL_MIN_S : ttl_s, .granted_index = run->model->state_count - 1};
    start_lease(run, lease, out);
}

static void run_keepalive(struct run *run, int64_t id, struct wire *out) {
    const struct model_lease *lease = model_find_lease(run->before, id);
    if (lease != NULL) {
        start_lease(run, *lease, out);
    } else {
        wire_put_int(out, LEASED_ID, id);
    }
}

static void run_revoke(struct run *run, int64_t id) {
    if (model_find_lease(run->before, id) == NULL) {
        fail_run(run, NO_LEASE);
        return;
    }
    for (size_t i = 0; i < run->before->keys.count; i++) {
        if (run->before->keys.list[i].lease == id) {
            delete_key(run, run->before->keys.list[i].key);
        }
    }
    replace_lease(run, id, NULL);
}

static void run_time_to_live(const struct model_state *state, struct bytes request, struct wire *out) {
    int64_t id = wire_int(request, LEASE_ID);
    const struct model_lease *lease = model_find_lease(state, id);
    wire_put_int(out, LEASED_ID, id);
    if (lease == NULL) {
        wire_put_int(out, LEASED_TTL, -1);
        return;
    }
    /* etcd rounds down, and some time has always passed since the renewal. */
    uint64_t left_ms = lease->deadline_ms > state->time_ms ? lease->deadline_ms - state->time_ms - 1 : 0;
    wire_put_int(out, LEASED_TTL, (int64_t)(left_ms / 1000));
    wire_put_int(out, LEASED_GRANTED_TTL, lease->ttl_s);
    for (size_t i = 0; wire_int(request, LEASE_WITH_KEYS) != 0 && i < state->keys.count; i++) {
        if (state->keys.list[i].lease == id) {
            wire_put_bytes(out, LEASED_KEYS, state->keys.list[i].key);
        }
    }
}

static void run_leases(const struct model_state *state, struct wire *out) {
    for (size_t i = 0; i < state->lease_count; i++) {
        size_t mark = wire_begin(out, LEASES_LIST);
        wire_put_int(out, LEASE_ID, state->leases[i].id);
        wire_end(out, mark);
    }
}

/* -- Requests -- */

static void run_compact(struct run *run, int64_t revision) {
    if (revision <= run->before->compacted) {
        fail_run(run, COMPACTED);
    } else if (revision > run->before->revision) {
        fail_run(run, FUTURE);
    }
    run->state.compacted = revision;
}

static void run_leader(struct run *run, struct bytes request, struct wire *out) {
    const struct model_kv *owner = model_find_owner(run->state.keys, wire_bytes(request, LOCK_NAME));
    if (owner == NULL) {
        fail_run(run, NO_LEADER);
    } else {
        model_write_kv(out, LEADER_KV, owner);
    }
}

static void check_request(struct run *run, enum method method, struct bytes request) {
    if (method == METHOD_RANGE) {
        check_range(run, request);
    } else if (method == METHOD_PUT) {
        check_put(run, request);
    } else if (method == METHOD_TXN) {
        check_txn(run, request, OP_PUT, check_put);
        check_txn(run, request, OP_RANGE, check_range);
    }
}

static void dispatch_request(struct run *run, enum method method, struct bytes request, int64_t generated_id,
                             struct wire *out) {
    switch (method) {
    case METHOD_RANGE:
        run_range(run, request, out);
        break;
    case METHOD_PUT:
        run_put(run, request, out);
        break;
    case METHOD_DELETE:
        run_delete(run, request, out);
        break;
    case METHOD_TXN:
        run_txn(run, request, out);
        break;
    case METHOD_COMPACT:
        run_compact(run, wire_int(request, COMPACT_REVISION));
        break;
    case METHOD_GRANT:
        run_grant(run, request, generated_id, out);
        break;
    case METHOD_REVOKE:
        run_revoke(run, wire_int(request, LEASE_ID));
        break;
    case METHOD_KEEPALIVE:
        run_keepalive(run, wire_int(request, LEASE_ID), out);
        break;
    case METHOD_TIME_TO_LIVE:
        run_time_to_live(run->before, request, out);
        break;
    case METHOD_LEASES:
        run_leases(run->before, out);
        break;
    default:
        ck_assert(method == METHOD_LEADER || method == METHOD_OBSERVE);
        run_leader(run, request, out);
    }
}

static struct model_result run_request(struct run *run, enum method method, struct bytes request, int64_t generated_id) {
    struct wire body = {0};
    check_request(run, method, request);
    if (run->error == NULL) {
        dispatch_request(run, method, request, generated_id, &body);
    }
    if (run->error != NULL) {
        free(body.data);
        return (struct model_result){.error = run->error};
    }
    return (struct model_result){.revision = run->state.revision, .body = body};
}

bool model_is_write(enum method method, struct bytes request) {
    return method == METHOD_TXN ? txn_writes(request) : method >= METHOD_PUT && method <= METHOD_KEEPALIVE;
}

struct model_result model_read(const struct model *model, const struct model_state *state, enum method method,
                               struct bytes request) {
    struct run run = {.model = model, .before = state, .state = *state};
    return run_request(&run, method, request, 0);
}

void model_begin_entry(struct model *model, uint64_t time_ms) {
    struct model_state state = *model_latest(model);
    state.time_ms = time_ms > state.time_ms ? time_ms : state.time_ms;
    model->states = memory_grow(model->states, &model->state_capacity, model->state_count + 1, sizeof state);
    model->states[model->state_count++] = state;
}

struct model_result model_apply(struct model *model, enum method method, struct bytes request, int64_t generated_id) {
    struct model_kv events[EVENTS_MAX];
    struct model_state *state = &model->states[model->state_count - 1];
    struct run run = {.model = model, .writable = model, .before = state, .state = *state, .events = events};
    struct model_result result = run_request(&run, method, request, generated_id);
    if (result.error != NULL) {
        return result;
    }
    *state = run.state;
    if (run.event_count > 0) {
        size_t size = run.event_count * sizeof *events;
        model->revisions =
            memory_grow(model->revisions, &model->revision_capacity, (size_t)state->revision + 1, sizeof *model->revisions);
        model->revisions[state->revision] = (struct model_revision){.keys = state->keys,
                                                                    .events = memcpy(allocate(model, size), events, size),
                                                                    .event_count = run.event_count,
                                                                    .index = model->state_count - 1};
    }
    return result;
}

/* The IDs of putexpiring are part of the log's format: FNV-1a of the key, as a positive odd number. */
static int64_t hash_key(struct bytes key, uint64_t salt) {
    uint64_t hash = UINT64_C(14695981039346656037) ^ salt;
    for (size_t i = 0; i < key.size; i++) {
        hash = (hash ^ (unsigned char)key.data[i]) * UINT64_C(1099511628211);
    }
    return (int64_t)(hash / 2 | 1);
}

/* With a secret, they are the HMAC-SHA256 of a counter and the key. */
static int64_t sign_key(struct bytes secret, struct bytes key, uint64_t counter) {
    uint64_t digest[4];
    counter = htobe64(counter);
    struct wire input = {0};
    wire_append(&input, (struct bytes){(const char *)&counter, sizeof counter});
    wire_append(&input, key);
    ck_assert_int_eq(gnutls_hmac_fast(GNUTLS_MAC_SHA256, secret.data, secret.size, input.data, input.size, digest), 0);
    free(input.data);
    return (int64_t)(be64toh(digest[0]) / 2 | 1);
}

/* Returns the number of keys that have the lease, besides `except`. */
static size_t count_other_keys(const struct model_state *state, int64_t id, struct bytes except) {
    size_t count = 0;
    for (size_t i = 0; i < state->keys.count; i++) {
        count += state->keys.list[i].lease == id && !bytes_equal(state->keys.list[i].key, except) ? 1 : 0;
    }
    return count;
}

static int64_t choose_lease(const struct model *model, struct bytes key) {
    size_t index = model->state_count - 1;
    const struct model_state *state = &model->states[index];
    if (model->secret.size == 0) {
        return hash_key(key, count_other_keys(state, hash_key(key, 0), key) == 0 ? 0 : (uint64_t)index << 16);
    }
    uint64_t counter = 0;
    while (count_other_keys(state, sign_key(model->secret, key, counter), key) > 0) {
        counter++;
    }
    return sign_key(model->secret, key, counter);
}

int64_t model_put_expiring(struct model *model, struct bytes conditions, bool negate, struct bytes key, struct bytes value,
                           uint64_t ttl_ms) {
    size_t index = model->state_count - 1;
    struct model_state *state = &model->states[index];
    struct run run = {.model = model, .writable = model, .before = state, .state = *state};
    if (txn_succeeds(&run, conditions) == negate) {
        return 0;
    }
    int64_t id = choose_lease(model, key);
    const int64_t old_id = hash_key(key, 0);
    bool is_last_key = count_other_keys(state, old_id, key) == 0 && count_other_keys(state, old_id, bytes_of("")) == 1;
    if (model->secret.size > 0 && is_last_key) {
        replace_lease(&run, old_id, NULL);
    }
    const struct model_lease *reused = model_find_lease(state, id);
    int64_t ttl_s = (int64_t)(ttl_ms + 999) / 1000;
    const struct model_lease lease = {.id = id,
                                      .ttl_s = ttl_s < TTL_MIN_S ? TTL_MIN_S : ttl_s,
                                      .deadline_ms = state->time_ms + ttl_ms,
                                      .granted_index = reused != NULL ? reused->granted_index : index,
                                      .renewed_index = index};
    replace_lease(&run, id, &lease);
    *state = run.state;
    struct wire put = {0};
    wire_put_bytes(&put, PUT_KEY, key);
    wire_put_bytes(&put, PUT_VALUE, value);
    wire_put_int(&put, PUT_LEASE, id);
    free(model_apply(model, METHOD_PUT, model_keep(model, wire_view(&put)), 0).body.data);
    free(put.data);
    return id;
}

bool model_expire(struct model *model, struct model_lease *out_lease) {
    const struct model_state *state = model_latest(model);
    if (state->lease_count == 0 || state->leases[0].deadline_ms > state->time_ms) {
        return false;
    }
    *out_lease = state->leases[0];
    struct wire request = {0};
    wire_put_int(&request, LEASE_ID, out_lease->id);
    free(model_apply(model, METHOD_REVOKE, wire_view(&request), 0).body.data);
    free(request.data);
    return true;
}
