/* Clients of the Lock and Election services.
 *
 * Two checks give mutual exclusion. A client acquires a lock only at a revision at which its key is the oldest. And the key
 * stays until the client releases it, or its lease ends. */
#include "world.h"

enum { CONTENDERS = 3, KEY_SIZE = 32, DEFAULT_TTL_S = 60 /* TTL of the lease that a Lock without one gets. */ };

static const char lock_name[] = "L";
static const char election_name[] = "E";

struct contender {
    struct unary call;
    bool campaigns; /* It uses the Election service, not Lock. */
    bool has_lease; /* `lease` was granted, or is 0 to let the node grant one. */
    int64_t lease;
    bool holds;           /* It has acquired the lock, and has not tried to release it. */
    struct model_kv kv;   /* Its key when it acquired the lock. */
    size_t granted_index; /* Identifies the lease of `kv`, because IDs can be used again. */
};

struct observer {
    struct rpc *rpc; /* NULL if it is not connected. */
    struct invocation *invocation;
    int64_t revision; /* The revision of its last response. */
    int64_t mod;      /* The mod revision of the last leader key that it received. */
};

struct lock_clients {
    struct contender contenders[CONTENDERS];
    size_t count;
    uint64_t action_steps; /* Average steps between two calls of a client. */
    struct observer observer;
    struct unary reader; /* Calls Leader. */
};

static struct bytes name_of(const struct contender *contender) {
    return bytes_of(contender->campaigns ? election_name : lock_name);
}

static struct bytes format_key(struct bytes name, int64_t lease, char out[KEY_SIZE]) {
    snprintf(out, KEY_SIZE, "%.*s/%" PRIx64, (int)name.size, name.data, (uint64_t)lease);
    return bytes_of(out);
}

static bool is_acquisition(const struct invocation *invocation) {
    return invocation->method == METHOD_LOCK || invocation->method == METHOD_CAMPAIGN;
}

static bool is_release(const struct invocation *invocation) {
    return invocation->method == METHOD_UNLOCK || invocation->method == METHOD_RESIGN;
}

static bool has_key(struct model_keys keys, const struct model_kv *kv) {
    const struct model_kv *found = model_find_key(keys, kv->key);
    return found != NULL && found->create == kv->create;
}

/* -- Responses -- */

static void check_holder(const struct world *world, const struct contender *contender) {
    const struct model_state *state = model_latest(&world->model);
    const struct model_lease *lease = model_find_lease(state, contender->kv.lease);
    if (contender->holds && lease != NULL && lease->granted_index == contender->granted_index) {
        ck_assert_msg(has_key(state->keys, &contender->kv),
                      "the key %.*s is deleted while its client holds the lock, so the lock can have two holders",
                      (int)contender->kv.key.size, contender->kv.key.data);
    }
}

static void check_acquired(const struct world *world, struct contender *contender) {
    const struct invocation *invocation = contender->call.invocation;
    const struct model *model = &world->model;
    int64_t revision = responses_revision(contender->call.response);
    struct bytes leader = wire_bytes(contender->call.response, CAMPAIGNED_LEADER);
    struct bytes key =
        contender->campaigns ? wire_bytes(leader, LEADER_KEY_KEY) : wire_bytes(contender->call.response, LOCKED_KEY);
    ck_assert_uint_ge(revision, model->states[invocation->committed].revision);
    /* The header may have the revision at which the client began to wait. */
    const struct model_kv *owner = NULL;
    for (int64_t at = revision; at <= model_latest(model)->revision && owner == NULL; at++) {
        owner = model_find_owner(model->revisions[at].keys, name_of(contender));
        owner = owner != NULL && bytes_equal(owner->key, key) ? owner : NULL;
    }
    ck_assert_msg(owner != NULL, "call %zu acquires a lock, but its key is never the oldest", invocation->number);
    ck_assert_msg(contender->lease == 0 || owner->lease == contender->lease, "call %zu acquires the key of another lease",
                  invocation->number);
    ck_assert_msg(!contender->campaigns || (wire_int(leader, LEADER_KEY_REVISION) == owner->create &&
                                            wire_int(leader, LEADER_KEY_LEASE) == owner->lease),
                  "call %zu gets the wrong leader key %s", invocation->number, wire_format(leader));
    const struct model_lease *lease = model_find_lease(&model->states[model->revisions[owner->mod].index], owner->lease);
    ck_assert_ptr_nonnull(lease);
    contender->holds = true;
    contender->kv = *owner;
    contender->granted_index = lease->granted_index;
}

/* Checks an error that claims that the key, or its lease, is gone. */
static void check_lost(const struct world *world, const struct contender *contender) {
    const struct invocation *invocation = contender->call.invocation;
    char text[KEY_SIZE];
    struct bytes key = format_key(name_of(contender), contender->lease, text);
    bool lost = contender->lease == 0 && invocation->method != METHOD_PROCLAIM;
    for (size_t index = invocation->committed; index < world->model.state_count && !lost; index++) {
        const struct model_state *state = &world->model.states[index];
        lost = invocation->method == METHOD_PROCLAIM            ? !has_key(state->keys, &contender->kv)
               : strstr(contender->call.error, "lease") != NULL ? model_find_lease(state, contender->lease) == NULL
                                                                : model_find_key(state->keys, key) == NULL;
    }
    ck_assert_msg(lost, "call %zu fails without a reason: %s", invocation->number, contender->call.error);
}

static void check_changed(const struct world *world, const struct contender *contender) {
    const struct invocation *invocation = contender->call.invocation;
    int64_t revision = responses_revision(contender->call.response);
    struct model_keys keys = world->model.revisions[revision].keys;
    if (invocation->method != METHOD_PROCLAIM) {
        ck_assert_msg(!has_key(keys, &contender->kv), "call %zu does not release its lock", invocation->number);
        return;
    }
    ck_assert_msg(has_key(keys, &contender->kv) && bytes_equal(model_find_key(keys, contender->kv.key)->value,
                                                               wire_bytes(invocation->request, PROCLAIM_VALUE)),
                  "call %zu proclaims a value that the leader does not have", invocation->number);
}

static void handle_result(const struct world *world, struct contender *contender) {
    const struct invocation *invocation = contender->call.invocation;
    const char *error = contender->call.error;
    bool done = invocation->outcome == OUTCOME_DONE;
    bool releases = is_release(invocation);
    if (invocation->method == METHOD_GRANT || invocation->method == METHOD_REVOKE) {
        contender->has_lease = done && invocation->method == METHOD_GRANT;
    } else if (strstr(error, "session is expired") != NULL || strstr(error, "lease not found") != NULL ||
               strstr(error, "election: not leader") != NULL) {
        check_lost(world, contender);
        contender->holds = contender->has_lease = false;
    } else if (done && (releases || invocation->method == METHOD_PROCLAIM)) {
        check_changed(world, contender);
    } else if (done) {
        check_acquired(world, contender);
    } else if (releases) {
        /* A release with an open outcome could later delete the key of a new Lock with the same lease. */
        contender->holds = contender->has_lease = invocation->outcome == OUTCOME_REJECTED;
    }
}

/* -- Requests -- */

static void write_value(struct world *world, unsigned number, struct wire *out) {
    char value[32];
    snprintf(value, sizeof value, "p%zu", world->invocation_count);
    wire_put_bytes(out, number, bytes_of(value));
}

static enum method write_holder_request(struct world *world, struct contender *contender, struct wire *out) {
    if (!contender->campaigns) {
        wire_put_bytes(out, UNLOCK_KEY, contender->kv.key);
        contender->holds = false;
        return METHOD_UNLOCK;
    }
    size_t mark = wire_begin(out, PROCLAIM_LEADER);
    wire_put_bytes(out, LEADER_KEY_NAME, name_of(contender));
    wire_put_bytes(out, LEADER_KEY_KEY, contender->kv.key);
    wire_put_int(out, LEADER_KEY_REVISION, contender->kv.create);
    wire_put_int(out, LEADER_KEY_LEASE, contender->kv.lease);
    wire_end(out, mark);
    if (world_chance(world, 2)) {
        write_value(world, PROCLAIM_VALUE, out);
        return METHOD_PROCLAIM;
    }
    contender->holds = false;
    return METHOD_RESIGN;
}

/* Begins the client's next call, unless `at` is CLUSTER_MAX. */
static void begin_call(struct world *world, struct contender *contender, size_t at) {
    struct wire request = {0};
    enum method method;
    if (at == CLUSTER_MAX) {
        return;
    }
    if (contender->holds) {
        method = write_holder_request(world, contender, &request);
    } else if (!contender->has_lease && model_find_lease(model_latest(&world->model), contender->lease) != NULL &&
               world_chance(world, 2)) {
        method = METHOD_REVOKE; /* A key of the abandoned lease may block the lock. */
        wire_put_int(&request, LEASE_ID, contender->lease);
    } else if (!contender->has_lease && !world_chance(world, 16)) {
        method = METHOD_GRANT;
        contender->lease = ++world->last_lease_id;
        wire_put_int(&request, GRANT_TTL, world_pick_ttl(world));
        wire_put_int(&request, GRANT_ID, contender->lease);
    } else {
        method = contender->campaigns ? METHOD_CAMPAIGN : METHOD_LOCK;
        contender->lease = contender->has_lease ? contender->lease : 0;
        wire_put_bytes(&request, LOCK_NAME, name_of(contender));
        wire_put_int(&request, LOCK_LEASE, contender->lease);
        if (contender->campaigns) {
            write_value(world, LOCK_VALUE, &request);
        }
    }
    unary_begin(world, &contender->call, at, method, &request);
}

/* Returns true if the client has no call, or rightly waits behind another key. */
static bool is_settled(const struct world *world, const struct contender *contender) {
    const struct invocation *invocation = contender->call.invocation;
    if (contender->call.rpc == NULL) {
        return true;
    }
    char text[KEY_SIZE];
    struct model_keys keys = model_latest(&world->model)->keys;
    const struct model_kv *own = model_find_key(keys, format_key(name_of(contender), contender->lease, text));
    const struct model_kv *owner = model_find_owner(keys, name_of(contender));
    return is_acquisition(invocation) && owner != NULL && (contender->lease == 0 || (own != NULL && own != owner));
}

static size_t pick_node_if_due(struct world *world, uint64_t steps) {
    return world->members == NULL && world_chance(world, steps) ? world_pick_node(world) : CLUSTER_MAX;
}

/* Returns true if the client stops waiting for the lock, to try again with the same lease at another node. It often does so
 * while the holder releases the lock. */
static bool gives_up(struct world *world, const struct contender *contender) {
    const struct lock_clients *all = world->lock_clients;
    uint64_t steps = 8 * all->action_steps;
    for (size_t i = 0; i < all->count; i++) {
        const struct unary *call = &all->contenders[i].call;
        bool releases = call->rpc != NULL && is_release(call->invocation);
        steps = releases ? 2 : steps;
    }
    return contender->call.rpc != NULL && is_acquisition(contender->call.invocation) && contender->lease != 0 &&
           world->simulation->plan.rate[FAULT_CANCEL] != 0 && world_chance(world, steps);
}

static void step_contender(struct world *world, struct contender *contender) {
    if (unary_poll(world, &contender->call)) {
        handle_result(world, contender);
    }
    check_holder(world, contender);
    if (gives_up(world, contender)) {
        rpc_close(contender->call.rpc);
        contender->call.rpc = NULL;
        begin_call(world, contender, world_pick_node(world));
    }
    if (contender->call.rpc == NULL) {
        begin_call(world, contender, pick_node_if_due(world, world->lock_clients->action_steps));
    }
}

/* -- Leader and Observe -- */

static void receive_leader(struct world *world, struct observer *observer, struct bytes response) {
    int64_t revision = responses_revision(response);
    int64_t mod = wire_int(wire_bytes(response, LEADER_KV), KV_MOD);
    const struct invocation *invocation = observer->invocation;
    ck_assert_msg(revision >= observer->revision && revision <= model_latest(&world->model)->revision &&
                      mod != observer->mod,
                  "call %zu observes a leader twice or out of order: %s", invocation->number, wire_format(response));
    const struct model_kv *owner = model_find_owner(world->model.revisions[revision].keys, bytes_of(election_name));
    struct wire expected = {0};
    if (owner != NULL) {
        model_write_kv(&expected, LEADER_KV, owner);
    }
    ck_assert_msg(owner != NULL &&
                      bytes_equal(wire_bytes(wire_view(&expected), LEADER_KV), wire_bytes(response, LEADER_KV)),
                  "call %zu observes the wrong leader: %s", invocation->number, wire_format(response));
    free(expected.data);
    observer->revision = revision;
    observer->mod = mod;
}

/* Returns true if the observer has the current leader, or is not connected. */
static bool step_observer(struct world *world, struct observer *observer) {
    size_t at = pick_node_if_due(world, 40);
    for (struct bytes response; observer->rpc != NULL && rpc_receive(observer->rpc, &response);) {
        receive_leader(world, observer, response);
    }
    if (observer->rpc != NULL &&
        (at != CLUSTER_MAX || rpc_status(observer->rpc) != NULL || world_must_leave(world, rpc_node(observer->rpc)))) {
        rpc_close(observer->rpc);
        observer->rpc = NULL;
    }
    if (at != CLUSTER_MAX) {
        struct wire request = {0};
        wire_put_bytes(&request, LOCK_NAME, bytes_of(election_name));
        *observer = (struct observer){.rpc = rpc_open(world, at, METHOD_OBSERVE)};
        observer->invocation = rpc_send(observer->rpc, &request);
        observer->revision = model_latest(&world->model)->revision;
    }
    const struct model_kv *owner = model_find_owner(model_latest(&world->model)->keys, bytes_of(election_name));
    return observer->rpc == NULL || owner == NULL || owner->mod == observer->mod;
}

static void step_reader(struct world *world, struct unary *reader) {
    (void)unary_poll(world, reader);
    size_t at = reader->rpc == NULL ? pick_node_if_due(world, 30) : CLUSTER_MAX;
    if (at != CLUSTER_MAX) {
        struct wire request = {0};
        wire_put_bytes(&request, LOCK_NAME, bytes_of(election_name));
        unary_begin(world, reader, at, METHOD_LEADER, &request);
    }
}

/* -- The log -- */

/* Returns true if the request may have caused the event. */
static bool may_cause(const struct invocation *invocation, const struct model_kv *event) {
    struct bytes request = invocation->request;
    bool deleted = event->version == 0;
    char text[KEY_SIZE];
    switch (invocation->method) {
    case METHOD_LOCK:
    case METHOD_CAMPAIGN:
        if (wire_int(request, LOCK_LEASE) != 0 &&
            !bytes_equal(event->key, format_key(wire_bytes(request, LOCK_NAME), wire_int(request, LOCK_LEASE), text))) {
            return false;
        }
        return deleted ? invocation->outcome == OUTCOME_OPEN : bytes_equal(event->value, wire_bytes(request, LOCK_VALUE));
    case METHOD_UNLOCK:
        return deleted && bytes_equal(event->key, wire_bytes(request, UNLOCK_KEY));
    case METHOD_RESIGN:
        return deleted && bytes_equal(event->key, wire_bytes(wire_bytes(request, PROCLAIM_LEADER), LEADER_KEY_KEY));
    case METHOD_PROCLAIM:
        return !deleted && bytes_equal(event->value, wire_bytes(request, PROCLAIM_VALUE));
    default:
        return false;
    }
}

static void check_cause(const struct world *world, size_t index, const struct model_kv *event) {
    for (size_t i = 0; i < world->invocation_count && world->invocations[i]->committed < index; i++) {
        if (world->invocations[i]->outcome != OUTCOME_REJECTED && may_cause(world->invocations[i], event)) {
            return;
        }
    }
    ck_abort_msg("the key %.*s changes at index %zu, but all calls for it were rejected", (int)event->key.size,
                 event->key.data, index);
}

/* Returns true if the entry revokes a lease that the gateway may have granted for a call that was then cancelled. */
static bool revokes_default_lease(const struct world *world, size_t index) {
    const struct record *record = &world->ledger.records[index];
    int64_t id = wire_int(record->request, LEASE_ID);
    const struct model_lease *lease = model_find_lease(&world->model.states[index - 1], id);
    if (id <= world->last_lease_id + 1 || (lease != NULL && lease->ttl_s != DEFAULT_TTL_S)) {
        return false;
    }
    for (size_t i = 0; i < world->invocation_count && world->invocations[i]->committed < index; i++) {
        const struct invocation *call = world->invocations[i];
        if (is_acquisition(call) && call->outcome == OUTCOME_OPEN && wire_int(call->request, LOCK_LEASE) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the key of a deletion, or of a transaction's first comparison or range. */
static struct bytes find_first_key(const struct record *record) {
    if (record->method != METHOD_TXN) {
        return record->method == METHOD_DELETE ? wire_bytes(record->request, DELETE_KEY) : (struct bytes){0};
    }
    struct bytes compare = wire_bytes(record->request, TXN_COMPARE);
    struct bytes range = wire_bytes(wire_bytes(record->request, TXN_SUCCESS), OP_RANGE);
    return compare.data != NULL ? wire_bytes(compare, COMPARE_KEY) : wire_bytes(range, RANGE_KEY);
}

bool lock_clients_check_entry(struct world *world, size_t index) {
    const struct record *record = &world->ledger.records[index];
    if (record->method == METHOD_GRANT) {
        return wire_int(record->request, GRANT_TTL) == DEFAULT_TTL_S && wire_int(record->request, GRANT_ID) == 0;
    }
    if (record->method == METHOD_REVOKE) {
        return revokes_default_lease(world, index);
    }
    struct bytes key = find_first_key(record);
    if (key.size == 0 || (key.data[0] != lock_name[0] && key.data[0] != election_name[0])) {
        return false;
    }
    const struct model_revision *changes = &world->model.revisions[world->model.states[index].revision];
    for (size_t i = 0; changes->index == index && i < changes->event_count; i++) {
        check_cause(world, index, &changes->events[i]);
    }
    return true;
}

/* -- All clients -- */

void lock_clients_create(struct world *world) {
    struct lock_clients *all = memory_zalloc(sizeof *all);
    bool campaigns = world_chance(world, 2);
    all->count = world_chance(world, 3) ? 0 : 2 + world_pick(world, CONTENDERS - 1);
    all->action_steps = 1 + world_pick(world, 12);
    for (size_t i = 0; i < all->count; i++) {
        all->contenders[i].campaigns = campaigns;
    }
    world->lock_clients = all;
}

void lock_clients_destroy(struct world *world) {
    struct lock_clients *all = world->lock_clients;
    for (size_t i = 0; i < all->count; i++) {
        rpc_close(all->contenders[i].call.rpc);
    }
    rpc_close(all->observer.rpc);
    rpc_close(all->reader.rpc);
    free(all);
}

bool lock_clients_step(struct world *world) {
    struct lock_clients *all = world->lock_clients;
    bool settled = true;
    for (size_t i = 0; i < all->count; i++) {
        step_contender(world, &all->contenders[i]);
        settled = settled && is_settled(world, &all->contenders[i]);
    }
    if (all->contenders[0].campaigns) {
        step_reader(world, &all->reader);
        settled = step_observer(world, &all->observer) && all->reader.rpc == NULL && settled;
    }
    return settled;
}
