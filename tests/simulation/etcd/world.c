/* Connects the gateways, the model and the clients to the simulation, and draws the arguments that the clients share. */
#include "world.h"

#include "server/machine/etcd/etcd.h"
#include "tests/simulation/copies.h"

enum { FINISH_MS = 30000, FINISH_ELECTIONS = 10, TTL_STEPS = 100 };

/* -- Arguments -- */

bool world_must_leave(const struct world *world, size_t at) {
    return world->members != NULL && members_find(world->members, at + 1) == NULL;
}

static bool knows_leader(const struct member *member) {
    return member_is_up(member) && node_leader(member->node) != 0;
}

size_t world_pick_node(struct world *world) {
    const struct simulation *simulation = world->simulation;
    size_t at = world_pick(world, world->cluster->count);
    for (int tries = 0; tries < 2 && !knows_leader(&world->cluster->members[at]); tries++) {
        at = world_pick(world, world->cluster->count); /* Other nodes reject most calls at once. */
    }
    for (size_t i = 0; i < world->cluster->count; i++) {
        const struct server *server = &world->servers[i];
        at = server->promised > server->served && world_chance(world, 2) ? i : at; /* It has just restarted. */
    }
    if (world->cluster->now_ms < simulation->deposed_until_ms && world_chance(world, 3)) {
        at = simulation->deposed;
    }
    return member_is_up(&world->cluster->members[at]) && !world_must_leave(world, at) ? at : CLUSTER_MAX;
}

int64_t world_pick_revision(struct world *world) {
    const struct model_state *state = model_latest(&world->model);
    int64_t oldest = state->compacted > 1 ? state->compacted : 1;
    uint64_t kind = world_pick(world, 5);
    if (kind == 4) {
        return oldest;
    }
    int64_t revision = kind == 0   ? oldest - 1 + (int64_t)world_pick(world, 3)
                       : kind == 1 ? state->revision + 2 - (int64_t)world_pick(world, 5)
                                   : oldest + (int64_t)world_pick(world, (uint64_t)(state->revision - oldest + 1));
    return revision > 1 ? revision : 1;
}

int64_t world_pick_lease(struct world *world) {
    const struct model_state *state = model_latest(&world->model);
    if (state->lease_count == 0 || world_chance(world, 10)) {
        return 1 + (int64_t)world_pick(world, (uint64_t)world->last_lease_id + 1);
    }
    return state->leases[world_pick(world, state->lease_count)].id;
}

int64_t world_pick_ttl(struct world *world) {
    return 1 + (int64_t)world_pick(world, 3 + TTL_STEPS * world->simulation->plan.step_ms / 2000);
}

static const char *const keys[] = {"a", "b", "a/1", "c", "a/2", "ab", "b/1", "d"};

struct bytes world_pick_key(struct world *world) {
    return bytes_of(keys[world_pick(world, 2 * world->simulation->plan.keys)]);
}

struct bytes world_pick_end(struct world *world, struct bytes key) {
    struct bytes end = bytes_of(keys[world_pick(world, sizeof keys / sizeof *keys)]);
    if (world_chance(world, 2)) {
        return (struct bytes){0};
    }
    return bytes_compare(end, key) > 0 ? end : (struct bytes){"", 1};
}

/* -- The run -- */

static void on_turned(void *context, const struct member *member) {
    struct world *world = context;
    world->check_turn(world->simulation->truth, member);
    ledger_advance(world);
    const struct applier *applier = &member->node->applier;
    if (member->node->core != NULL) {
        ck_assert_int_eq(etcd_revision(applier->state), world->model.states[applier->applied.index].revision);
        user_clients_check_state(world, applier);
    }
    transport_turn(world, member->at);
}

void world_create(struct simulation *simulation) {
    struct world *world = memory_zalloc(sizeof *world);
    simulation->etcd = world;
    world->simulation = simulation;
    world->cluster = simulation->cluster;
    world->has_users = simulation_has_users(&simulation->options);
    world->check_turn = world->cluster->turned;
    world->cluster->turned = on_turned;
    world->cluster->turned_context = world;
    for (size_t i = 0; i < world->cluster->count; i++) {
        world->cluster->members[i].options.machine = machine_etcd();
    }
    levels_draw(simulation, MACHINE_LEVEL_LIMITS);
    model_init(&world->model);
    ledger_init(world);
    kv_clients_create(world);
    watch_clients_create(world);
    lock_clients_create(world);
}

void world_destroy(struct world *world) {
    for (size_t i = 0; i < world->cluster->count; i++) {
        transport_stop_node(world, i, false);
    }
    kv_clients_destroy(world);
    watch_clients_destroy(world);
    lock_clients_destroy(world);
    for (size_t i = 0; i < world->invocation_count; i++) {
        free(world->invocations[i]);
    }
    free((void *)world->invocations);
    ledger_free(world);
    model_free(&world->model);
    free(world);
}

void world_stop_node(struct world *world, size_t at, bool clean) {
    transport_stop_node(world, at, clean);
}

static void run_gateways(struct world *world) {
    for (size_t i = 0; i < world->cluster->count; i++) {
        if (member_is_up(&world->cluster->members[i])) {
            transport_turn(world, i);
        }
    }
}

void world_step(struct world *world) {
    run_gateways(world);
    (void)kv_clients_step(world);
    if (world->has_users) {
        user_clients_step(world);
        return;
    }
    (void)watch_clients_step(world, 0);
    (void)lock_clients_step(world);
}

/* -- The end -- */

/* Lets a heartbeat interval pass. Returns false once the deadline has passed. */
static bool wait_until(struct world *world, uint64_t deadline_ms) {
    run_gateways(world);
    cluster_run(world->cluster, world->simulation->plan.heartbeat_ms);
    return world->cluster->now_ms < deadline_ms;
}

static uint64_t finish_deadline_ms(const struct world *world) {
    return world->cluster->now_ms + FINISH_MS + FINISH_ELECTIONS * (uint64_t)world->simulation->plan.election_ms;
}

/* Removes the nodes from `members` that a change from before the end has removed since. */
static void refresh_members(struct world *world, struct members *members) {
    const struct members *settled = faults_settled(world->simulation);
    *members = settled != NULL ? *settled : *members;
}

/* Repeats a call at a member until it has a result. */
static void call_member(struct world *world, struct members *members, size_t at, enum method method, struct bytes request) {
    struct unary call = {0};
    uint64_t deadline_ms = finish_deadline_ms(world);
    while (!world_must_leave(world, at) && (call.invocation == NULL || call.invocation->outcome != OUTCOME_DONE)) {
        if (call.rpc == NULL) {
            struct wire copy = {0};
            wire_append(&copy, request);
            unary_begin(world, &call, at, method, &copy);
            cluster_settle(world->cluster);
        }
        if (rpc_status(call.rpc) == NULL && !unary_poll(world, &call) && !wait_until(world, deadline_ms)) {
            CLUSTER_STUCK("call %zu at node %zu does not end after the faults", call.invocation->number, at + 1);
        }
        if (unary_poll(world, &call) && call.invocation->outcome != OUTCOME_DONE && !wait_until(world, deadline_ms)) {
            CLUSTER_STUCK("node %zu rejects a call after the faults: %s", at + 1, call.error);
        }
        refresh_members(world, members);
    }
    rpc_close(call.rpc);
}

/* Writes through each member, and reads all its keys. */
static void call_members(struct world *world, struct members *members) {
    struct wire put = {0};
    struct wire range = {0};
    wire_put_bytes(&put, PUT_KEY, bytes_of(keys[0]));
    wire_put_bytes(&range, RANGE_KEY, (struct bytes){"", 1});
    wire_put_bytes(&range, RANGE_END, (struct bytes){"", 1});
    for (size_t at = 0; at < world->cluster->count; at++) {
        call_member(world, members, at, METHOD_PUT, wire_view(&put));
        call_member(world, members, at, METHOD_RANGE, wire_view(&range));
    }
    free(put.data);
    free(range.data);
}

void world_finish(struct world *world, const struct members *members) {
    struct members current = *members;
    world->members = &current;
    call_members(world, &current);
    const struct model_state target = *model_latest(&world->model);
    uint64_t deadline_ms = finish_deadline_ms(world);
    for (;;) {
        const struct model_state *state = model_latest(&world->model);
        const char *why = state->lease_count > 0 && state->leases[0].deadline_ms <= target.time_ms
                              ? "an overdue lease does not expire"
                              : NULL;
        why = kv_clients_step(world) ? why : "a call does not end";
        why = watch_clients_step(world, target.revision) ? why : "a watch does not catch up";
        why = lock_clients_step(world) ? why : "a lock or an election makes no progress";
        if (why == NULL) {
            break;
        }
        if (!wait_until(world, deadline_ms)) {
            CLUSTER_STUCK("after the faults, %s", why);
        }
        refresh_members(world, &current);
    }
    world->members = NULL;
}

static void check_copies(struct world *world) {
    for (size_t index = 0; index < world->model.state_count; index++) {
        const struct model_keys model_keys = world->model.states[index].keys;
        struct key_entry *entries = memory_alloc(model_keys.count * sizeof *entries);
        for (size_t i = 0; i < model_keys.count; i++) {
            const struct model_kv *kv = &model_keys.list[i];
            entries[i] = (struct key_entry){.key = {kv->key.data, kv->key.size},
                                            .value = {kv->value.data, kv->value.size},
                                            .modified = (uint64_t)kv->mod};
        }
        copies_check(world->simulation, index, entries, model_keys.count);
        free(entries);
    }
}

void world_check(struct world *world) {
    ledger_check(world);
    check_copies(world);
}

size_t world_count_requests(const struct world *world) {
    return world->invocation_count;
}
