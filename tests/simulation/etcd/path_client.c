/* A client that proposes the commands which only /v1/kv uses: putexpiring and deleteprefix. It also revokes leases
 * with the scope of a token that may write only one prefix. The other clients read and watch the effects. */
#include "world.h"

#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/request.h"
#include "server/machine/etcd/scope.h"

enum { IDLE_STEPS = 12, DELETION_CHANCE = 4, REVOCATION_CHANCE = 4 };

static struct prefix own_prefix = {{"a", 1}, {"b", 1}, true};

/* -- The model -- */

static struct bytes bytes_of_span(struct json_span span) {
    return (struct bytes){span.data, span.size};
}

static int64_t apply_expiring_put(struct world *world, const struct etcd_expiring_put *put) {
    struct protobuf_writer writer = {0};
    size_t size;
    protobuf_write(etcd_request_schema(ETCD_CALL_TXN), &(struct etcd_txn){.compare = put->compare}, &writer);
    char *conditions = protobuf_take(&writer, &size);
    int64_t id = model_put_expiring(&world->model, (struct bytes){conditions, size}, put->negate, bytes_of_span(put->key),
                                    bytes_of_span(put->value), (uint64_t)put->ttl_ms);
    free(conditions);
    return id;
}

static int64_t apply_deletion(struct world *world, struct json_span prefix) {
    struct wire request = {0};
    struct wire end = {0};
    wire_append(&end, bytes_of_span(prefix));
    wire_append(&end, bytes_of("\xFF")); /* No key has this byte. */
    wire_put_bytes(&request, DELETE_KEY, bytes_of_span(prefix));
    wire_put_bytes(&request, DELETE_END, wire_view(&end));
    struct model_result result = model_apply(&world->model, METHOD_DELETE, wire_view(&request), 0);
    int64_t count = wire_int(wire_view(&result.body), DELETED_COUNT);
    free(result.body.data);
    free(request.data);
    free(end.data);
    return count;
}

/* Returns 1 if the lease is revoked, 0 if it does not exist, and -1 if the scope denies it. */
static int64_t apply_revocation(struct world *world, int64_t id) {
    const struct model_keys keys = model_latest(&world->model)->keys;
    for (size_t i = 0; i < keys.count; i++) {
        if (keys.list[i].lease == id &&
            !model_in_range(keys.list[i].key, bytes_of_span(own_prefix.bytes), bytes_of_span(own_prefix.end))) {
            world->denied_index = world->model.state_count - 1;
            return -1;
        }
    }
    struct wire request = {0};
    wire_put_int(&request, LEASE_ID, id);
    struct model_result result = model_apply(&world->model, METHOD_REVOKE, wire_view(&request), 0);
    free(result.body.data);
    free(request.data);
    return result.error == NULL;
}

/* The scopes of the other clients have several prefixes. */
bool path_client_has_sent(const struct etcd_request *request) {
    return request->call == ETCD_CALL_PUT_EXPIRING || request->call == ETCD_CALL_DELETE_PREFIX ||
           (request->scope != NULL && request->scope->write.count == 1);
}

int64_t path_client_apply(struct world *world, const struct etcd_request *request) {
    if (request->call == ETCD_CALL_REVOKE) {
        return apply_revocation(world, request->lease.id);
    }
    return request->call == ETCD_CALL_PUT_EXPIRING ? apply_expiring_put(world, &request->expiring_put)
                                                   : apply_deletion(world, request->prefix_deletion.prefix);
}

/* -- The client -- */

static void write_command(const struct etcd_request *request, struct json_writer *writer) {
    if (request->call != ETCD_CALL_REVOKE) {
        etcd_request_write(request, writer);
        return;
    }
    struct json_writer plain = {0};
    etcd_request_write(request, &plain);
    etcd_write_with_scope((struct json_span){plain.data, plain.size}, &(struct prefixes){.list = &own_prefix, .count = 1},
                          writer);
    json_writer_discard(&plain);
}

static void send_command(struct world *world, size_t at) {
    const struct bytes bytes = world_pick_key(world);
    const struct json_span key = {bytes.data, bytes.size};
    struct etcd_compare compare = {
        .key = key, .target = ETCD_MOD, .result = world_chance(world, 2) ? ETCD_EQUAL : ETCD_GREATER};
    struct etcd_request request = {.call = ETCD_CALL_DELETE_PREFIX, .prefix_deletion.prefix = key};
    if (world_chance(world, REVOCATION_CHANCE)) {
        request = (struct etcd_request){.call = ETCD_CALL_REVOKE, .lease.id = world_pick_lease(world)};
    } else if (!world_chance(world, DELETION_CHANCE)) {
        request.call = ETCD_CALL_PUT_EXPIRING;
        request.expiring_put =
            (struct etcd_expiring_put){.key = key, .value = json_span_of("path"), .compare.items = &compare};
        request.expiring_put.ttl_ms = 1 + (int64_t)world_pick(world, (uint64_t)world_pick_ttl(world) * 1000);
        request.expiring_put.compare.count = world_pick(world, 2);
        request.expiring_put.negate = request.expiring_put.compare.count > 0 && request.expiring_put.ttl_ms % 3 == 0;
    }
    struct json_writer writer = {0};
    size_t size;
    write_command(&request, &writer);
    char *command = json_writer_take(&writer, &size);
    TELL(world->simulation, "the client of /v1/kv proposes at node %zu: %s", at + 1, command);
    world->path_attempt = cluster_propose(world->cluster, at, command);
    world->path_attempt->op = etcd_call_name(request.call);
    world->path_attempt->floor = world->simulation->truth->committed;
    free(command);
}

static void check_result(struct world *world, const struct client *attempt) {
    const struct client_line *line = &attempt->lines[0];
    ledger_advance(world);
    if (line->problem.code != PROBLEM_NONE) {
        bool is_denial = world->denied_index > attempt->floor && strstr(line->problem.detail, PREFIXES_DENIED) != NULL;
        ck_assert_msg(line->problem.code != PROBLEM_INVALID_COMMAND || is_denial, "%s", line->problem.detail);
        return;
    }
    ck_assert_uint_lt(line->id.index, world->model.state_count);
    int64_t number = world->ledger.records[line->id.index].path_number;
    if (strcmp(attempt->op, etcd_call_name(ETCD_CALL_REVOKE)) == 0) {
        ck_assert_msg(number == (strstr(line->text, "\"error\"") == NULL), "the model disagrees with %s", line->text);
        return;
    }
    bool deletes = strcmp(attempt->op, etcd_call_name(ETCD_CALL_DELETE_PREFIX)) == 0;
    char rest[64] = "";
    char expected[128];
    if (number != 0) {
        (void)snprintf(rest, sizeof rest, ",%s:\"%" PRId64 "\"", deletes ? "\"deleted\"" : "\"succeeded\":true,\"ID\"",
                       number);
    }
    (void)snprintf(expected, sizeof expected, "{\"header\":{\"revision\":\"%" PRId64 "\"}%s}",
                   world->model.states[line->id.index].revision, rest);
    ck_assert_str_eq(line->text, expected);
}

void path_client_step(struct world *world) {
    const struct client *attempt = world->path_attempt;
    if (attempt == NULL) {
        size_t at = world->members == NULL && world_chance(world, IDLE_STEPS) ? world_pick_node(world) : CLUSTER_MAX;
        if (at != CLUSTER_MAX) {
            send_command(world, at);
        }
    } else if (attempt->unheard || attempt->life != attempt->member->life) {
        world->path_attempt = NULL; /* Its node has crashed. */
    } else if (attempt->answers > 0) {
        check_result(world, attempt);
        world->path_attempt = NULL;
    }
}
