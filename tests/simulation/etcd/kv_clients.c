/* Clients of the KV, Lease and Maintenance services. They choose their arguments near the model's current state, so that
 * comparisons, revisions and leases are often exactly at a boundary. */
#include "world.h"

enum { NESTING_MAX = 2, BRANCH_OPERATIONS_MAX = 3, RENEWALS_MAX = 4, KEEPERS = 2, PADDING_MAX = 200 };

struct kv_client {
    struct unary call;
    size_t at; /* The node of its last call, which it often uses again. */
};

/* A LeaseKeepAlive stream. */
struct keeper {
    struct rpc *rpc; /* NULL if it is not connected. */
    struct invocation *pending[RENEWALS_MAX];
    size_t pending_count;
};

struct kv_clients {
    struct kv_client clients[CLIENTS_MAX];
    struct keeper keepers[KEEPERS];
    uint64_t compaction_weight; /* Compactions per 100 other requests, roughly. */
    uint64_t renewal_steps;     /* Average steps between the renewals of a keeper. */
    uint64_t last_value;
};

/* The kind of a transaction, and the keys that it writes so far. */
struct txn_plan {
    bool read_only;
    bool serializable; /* All its ranges are serializable. */
    bool conflicting;  /* It may write a key twice. etcd accepts some of those transactions. */
    struct {
        struct bytes key;
        struct bytes end;
    } writes[64];
    size_t write_count;
};

/* -- Requests -- */

static void write_range(struct world *world, bool in_txn, bool serializable, struct wire *out) {
    bool all = world_chance(world, 4);
    struct bytes key = all ? (struct bytes){"", 1} : world_pick_key(world);
    wire_put_bytes(out, RANGE_KEY, key);
    wire_put_bytes(out, RANGE_END, all ? key : world_pick_end(world, key));
    wire_put_int(out, RANGE_LIMIT, world_chance(world, 4) ? 1 + (int64_t)world_pick(world, 3) : 0);
    wire_put_int(out, RANGE_REVISION, world_chance(world, in_txn ? 8 : 3) ? world_pick_revision(world) : 0);
    if (world_chance(world, 4)) {
        wire_put_int(out, RANGE_ORDER, world_chance(world, 2) ? ORDER_ASCEND : ORDER_DESCEND);
        wire_put_int(out, RANGE_TARGET, (int64_t)world_pick(world, SORT_COUNT));
    }
    wire_put_int(out, RANGE_SERIALIZABLE, serializable);
    wire_put_int(out, RANGE_KEYS_ONLY, world_chance(world, 8));
    wire_put_int(out, RANGE_COUNT_ONLY, world_chance(world, 12));
    for (unsigned filter = RANGE_MIN_MOD; filter <= RANGE_MAX_CREATE; filter++) {
        wire_put_int(out, filter, world_chance(world, 16) ? world_pick_revision(world) : 0);
    }
}

static void write_put(struct world *world, struct bytes key, bool may_ignore, struct wire *out) {
    bool ignore_value = may_ignore && world_chance(world, 16);
    bool ignore_lease = may_ignore && world_chance(world, 16);
    char value[PADDING_MAX + 32];
    int width = world_chance(world, 8) ? (int)world_pick(world, PADDING_MAX) : 0;
    snprintf(value, sizeof value, "v%0*" PRIu64, width, ++world->kv_clients->last_value);
    wire_put_bytes(out, PUT_KEY, key);
    wire_put_bytes(out, PUT_VALUE, bytes_of(ignore_value || world_chance(world, 32) ? "" : value));
    /* With two reasons to fail, etcd's documentation does not determine the error. */
    wire_put_int(out, PUT_LEASE, !ignore_lease && !ignore_value && world_chance(world, 3) ? world_pick_lease(world) : 0);
    wire_put_int(out, PUT_PREV_KV, world_chance(world, 2));
    wire_put_int(out, PUT_IGNORE_VALUE, ignore_value);
    wire_put_int(out, PUT_IGNORE_LEASE, ignore_lease);
}

static void write_delete(struct world *world, struct bytes key, struct bytes end, struct wire *out) {
    wire_put_bytes(out, DELETE_KEY, key);
    wire_put_bytes(out, DELETE_END, end);
    wire_put_int(out, DELETE_PREV_KV, world_chance(world, 2));
}

static void write_compare(struct world *world, struct wire *out) {
    struct bytes key = world_pick_key(world);
    const struct model_kv *found = model_find_key(model_latest(&world->model)->keys, key);
    const struct model_kv kv = found != NULL ? *found : (struct model_kv){0};
    const int64_t numbers[TARGET_COUNT] = {
        [TARGET_VERSION] = kv.version, [TARGET_CREATE] = kv.create, [TARGET_MOD] = kv.mod, [TARGET_LEASE] = kv.lease};
    unsigned target = (unsigned)world_pick(world, TARGET_COUNT);
    size_t mark = wire_begin(out, TXN_COMPARE);
    wire_put_int(out, COMPARE_RESULT, world_chance(world, 2) ? RESULT_EQUAL : (int64_t)world_pick(world, RESULT_COUNT));
    wire_put_int(out, COMPARE_TARGET, target);
    wire_put_bytes(out, COMPARE_KEY, key);
    wire_put_bytes(out, COMPARE_END, world_chance(world, 3) ? world_pick_end(world, key) : (struct bytes){0});
    if (target == TARGET_VALUE) {
        wire_put_bytes(out, COMPARE_OPERAND + target, kv.value);
    } else {
        wire_put_int(out, COMPARE_OPERAND + target, numbers[target] + world_chance(world, 6));
    }
    wire_end(out, mark);
}

/* Adds a write to the plan. Returns false if the transaction must not have it. */
static bool plan_write(struct txn_plan *plan, struct bytes key, struct bytes end) {
    if (plan->read_only || plan->write_count == sizeof plan->writes / sizeof *plan->writes) {
        return false;
    }
    for (size_t i = 0; i < plan->write_count && !plan->conflicting; i++) {
        if (model_in_range(key, plan->writes[i].key, plan->writes[i].end) ||
            model_in_range(plan->writes[i].key, key, end)) {
            return false;
        }
    }
    plan->writes[plan->write_count].key = key;
    plan->writes[plan->write_count++].end = end;
    return true;
}

static void write_txn(struct world *world, struct txn_plan *plan, unsigned depth, struct wire *out);

static void write_operation(struct world *world, struct txn_plan *plan, unsigned depth, struct wire *out) {
    uint64_t kind = world_pick(world, 8);
    struct bytes key = world_pick_key(world);
    struct bytes end = kind >= 4 ? world_pick_end(world, key) : (struct bytes){0};
    size_t mark;
    if (plan->conflicting && kind >= 4 && !world_chance(world, 4)) { /* etcd lets such a deletion overlap a put. */
        key = bytes_of("a");
        end = (struct bytes){"", 1};
    }
    if (kind < 4 && plan_write(plan, key, end)) {
        mark = wire_begin(out, OP_PUT);
        write_put(world, key, !plan->conflicting, out);
    } else if ((kind == 4 || kind == 5) && plan_write(plan, key, end)) {
        mark = wire_begin(out, OP_DELETE);
        write_delete(world, key, end, out);
    } else if (kind == 6 && depth < NESTING_MAX) {
        mark = wire_begin(out, OP_TXN);
        write_txn(world, plan, depth + 1, out);
    } else {
        mark = wire_begin(out, OP_RANGE);
        write_range(world, true, plan->serializable || world_chance(world, 4), out);
    }
    wire_end(out, mark);
}

static void write_txn(struct world *world, struct txn_plan *plan, unsigned depth, struct wire *out) {
    for (uint64_t count = world_pick(world, 3); count > 0; count--) {
        write_compare(world, out);
    }
    for (unsigned branch = TXN_SUCCESS; branch <= TXN_FAILURE; branch++) {
        uint64_t count = branch == TXN_SUCCESS ? 1 + world_pick(world, BRANCH_OPERATIONS_MAX) : world_pick(world, 3);
        count += plan->conflicting && depth == 0;
        plan->write_count = depth == 0 ? 0 : plan->write_count; /* The outer branches exclude each other. */
        for (; count > 0; count--) {
            size_t mark = wire_begin(out, branch);
            write_operation(world, plan, depth, out);
            wire_end(out, mark);
        }
    }
}

static void write_compaction(struct world *world, struct wire *out) {
    int64_t revision = world_chance(world, 2) ? watch_clients_pick_resume_revision(world) : 0;
    wire_put_int(out, COMPACT_REVISION, revision != 0 ? revision : world_pick_revision(world));
}

static void write_grant(struct world *world, struct wire *out) {
    uint64_t kind = world_pick(world, 8);
    wire_put_int(out, GRANT_TTL, world_pick_ttl(world));
    wire_put_int(out, GRANT_ID, kind < 2 ? 0 : kind == 2 ? world_pick_lease(world) : ++world->last_lease_id);
}

static enum method pick_method(struct world *world) {
    static const uint64_t weights[] = {
        [METHOD_RANGE] = 30, [METHOD_PUT] = 22,         [METHOD_DELETE] = 7, [METHOD_TXN] = 20,   [METHOD_GRANT] = 4,
        [METHOD_REVOKE] = 3, [METHOD_TIME_TO_LIVE] = 3, [METHOD_LEASES] = 2, [METHOD_STATUS] = 6, [METHOD_HASH] = 3};
    uint64_t choice = world_pick(world, 100 + world->kv_clients->compaction_weight);
    for (enum method method = 0; method <= METHOD_HASH; method++) {
        if (choice < weights[method]) {
            return method;
        }
        choice -= weights[method];
    }
    return METHOD_COMPACT;
}

/* Returns true if RangeStream serves the request: it has no sort order and no filter. */
static bool is_streamable(struct bytes range) {
    bool filtered = false;
    for (unsigned filter = RANGE_MIN_MOD; filter <= RANGE_MAX_CREATE; filter++) {
        filtered = filtered || wire_int(range, filter) != 0;
    }
    return !filtered && wire_int(range, RANGE_ORDER) == 0;
}

static void begin_call(struct world *world, struct kv_client *client) {
    struct wire request = {0};
    struct txn_plan plan = {.read_only = world_chance(world, 5)};
    plan.serializable = world_chance(world, 2);
    plan.conflicting = world_chance(world, 4);
    enum method method = pick_method(world);
    struct bytes key = world_pick_key(world);
    if (method == METHOD_RANGE) {
        write_range(world, false, plan.serializable, &request);
        method = world->invocation_count % 3 == 0 && is_streamable(wire_view(&request)) ? METHOD_RANGE_STREAM : method;
    } else if (method == METHOD_PUT) {
        write_put(world, key, true, &request);
    } else if (method == METHOD_DELETE) {
        write_delete(world, key, world_pick_end(world, key), &request);
    } else if (method == METHOD_TXN && world_chance(world, 10)) {
        write_compare(world, &request); /* A transaction without operations. */
    } else if (method == METHOD_TXN) {
        write_txn(world, &plan, 0, &request);
    } else if (method == METHOD_COMPACT) {
        write_compaction(world, &request);
    } else if (method == METHOD_GRANT) {
        write_grant(world, &request);
    } else if (method == METHOD_REVOKE || method == METHOD_TIME_TO_LIVE) {
        wire_put_int(&request, LEASE_ID, world_pick_lease(world));
        wire_put_int(&request, LEASE_WITH_KEYS, method == METHOD_TIME_TO_LIVE && !world_chance(world, 4));
    }
    unary_begin(world, &client->call, client->at, method, &request);
    client->call.invocation->conflicting = plan.conflicting;
}

static void step_client(struct world *world, struct kv_client *client) {
    (void)unary_poll(world, &client->call);
    if (client->call.rpc != NULL || world->members != NULL || world_pick(world, 1000) >= world->simulation->plan.asks) {
        return;
    }
    if (client->at == CLUSTER_MAX || !member_is_up(&world->cluster->members[client->at]) || world_chance(world, 2)) {
        client->at = world_pick_node(world);
    }
    if (client->at != CLUSTER_MAX) {
        begin_call(world, client);
    }
}

/* -- Renewals -- */

static void receive_renewal(struct world *world, struct keeper *keeper, struct bytes response) {
    for (size_t i = 0; i < keeper->pending_count; i++) {
        if (wire_int(keeper->pending[i]->request, LEASE_ID) == wire_int(response, LEASED_ID)) {
            responses_check(world, keeper->pending[i], response);
            keeper->pending[i] = keeper->pending[--keeper->pending_count];
            return;
        }
    }
    ck_abort_msg("a renewal gets a response that has no request: %s", wire_format(response));
}

static void send_renewal(struct world *world, struct keeper *keeper) {
    int64_t id = world_pick_lease(world);
    for (size_t i = 0; i < keeper->pending_count; i++) {
        if (wire_int(keeper->pending[i]->request, LEASE_ID) == id) {
            return;
        }
    }
    struct wire request = {0};
    wire_put_int(&request, LEASE_ID, id);
    keeper->pending[keeper->pending_count++] = rpc_send(keeper->rpc, &request);
}

static void step_keeper(struct world *world, struct keeper *keeper) {
    if (keeper->rpc != NULL) {
        for (struct bytes response; rpc_receive(keeper->rpc, &response);) {
            receive_renewal(world, keeper, response);
        }
        const struct rpc_status *status = rpc_status(keeper->rpc);
        for (size_t i = 0; status != NULL && i < keeper->pending_count; i++) {
            keeper->pending[i]->outcome = statuses_classify(METHOD_KEEPALIVE, status);
        }
        if (status != NULL || world_must_leave(world, rpc_node(keeper->rpc)) || world_chance(world, 50)) {
            rpc_close(keeper->rpc);
            *keeper = (struct keeper){0};
        }
    }
    if (world->members != NULL || !world_chance(world, world->kv_clients->renewal_steps)) {
        return;
    }
    size_t at = world_pick_node(world);
    if (keeper->rpc == NULL && at != CLUSTER_MAX) {
        keeper->rpc = rpc_open(world, at, METHOD_KEEPALIVE);
    }
    for (uint64_t count = 1 + world_pick(world, 2); count > 0; count--) {
        if (keeper->rpc != NULL && rpc_can_send(keeper->rpc) && keeper->pending_count < RENEWALS_MAX) {
            send_renewal(world, keeper);
        }
    }
}

/* -- All clients -- */

void kv_clients_create(struct world *world) {
    struct kv_clients *all = memory_zalloc(sizeof *all);
    all->compaction_weight = world_pick(world, 16);
    all->renewal_steps = 8 + world_pick(world, 60);
    world->kv_clients = all;
}

void kv_clients_destroy(struct world *world) {
    for (size_t i = 0; i < CLIENTS_MAX; i++) {
        rpc_close(world->kv_clients->clients[i].call.rpc);
    }
    for (size_t i = 0; i < KEEPERS; i++) {
        rpc_close(world->kv_clients->keepers[i].rpc);
    }
    free(world->kv_clients);
}

bool kv_clients_step(struct world *world) {
    struct kv_clients *all = world->kv_clients;
    bool idle = true;
    if (!world->has_users) {
        path_client_step(world);
    }
    for (size_t i = 0; i < world->simulation->plan.actors; i++) {
        step_client(world, &all->clients[i]);
        idle = idle && all->clients[i].call.rpc == NULL;
    }
    for (size_t i = 0; i < KEEPERS; i++) {
        step_keeper(world, &all->keepers[i]);
        idle = idle && all->keepers[i].pending_count == 0;
    }
    return idle;
}
