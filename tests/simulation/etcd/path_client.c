/* A client that proposes the commands which only /v1/kv uses: putexpiring and deleteprefix. The other clients read and
 * watch their effects. */
#include "world.h"

#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/request.h"

enum { IDLE_STEPS = 12, DELETION_CHANCE = 4 };

/* -- The model -- */

static struct bytes bytes_of_span(struct json_span span) {
    return (struct bytes){span.data, span.size};
}

static int64_t apply_expiring_put(struct world *world, const struct etcd_expiring_put *put) {
    struct protobuf_writer writer = {0};
    size_t size;
    protobuf_write(etcd_request_schema(ETCD_CALL_TXN), &(struct etcd_txn){.compare = put->compare}, &writer);
    char *conditions = protobuf_take(&writer, &size);
    int64_t id = model_put_expiring(&world->model, (struct bytes){conditions, size}, bytes_of_span(put->key),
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

int64_t path_client_apply(struct world *world, const struct etcd_request *request) {
    return request->call == ETCD_CALL_PUT_EXPIRING ? apply_expiring_put(world, &request->expiring_put)
                                                   : apply_deletion(world, request->prefix_deletion.prefix);
}

/* -- The client -- */

static void send_command(struct world *world, size_t at) {
    const struct bytes bytes = world_pick_key(world);
    const struct json_span key = {bytes.data, bytes.size};
    struct etcd_compare compare = {
        .key = key, .target = ETCD_MOD, .result = world_chance(world, 2) ? ETCD_EQUAL : ETCD_GREATER};
    struct etcd_request request = {.call = ETCD_CALL_DELETE_PREFIX, .prefix_deletion.prefix = key};
    if (!world_chance(world, DELETION_CHANCE)) {
        request.call = ETCD_CALL_PUT_EXPIRING;
        request.expiring_put =
            (struct etcd_expiring_put){.key = key, .value = json_span_of("path"), .compare.items = &compare};
        request.expiring_put.ttl_ms = 1 + (int64_t)world_pick(world, (uint64_t)world_pick_ttl(world) * 1000);
        request.expiring_put.compare.count = world_pick(world, 2);
    }
    struct json_writer writer = {0};
    size_t size;
    etcd_request_write(&request, &writer);
    char *command = json_writer_take(&writer, &size);
    TELL(world->simulation, "the client of /v1/kv proposes at node %zu: %s", at + 1, command);
    world->path_attempt = cluster_propose(world->cluster, at, command);
    world->path_attempt->op = etcd_call_name(request.call);
    free(command);
}

static void check_result(struct world *world, const struct client *attempt) {
    const struct client_line *line = &attempt->lines[0];
    if (line->problem.code != PROBLEM_NONE) {
        ck_assert_msg(line->problem.code != PROBLEM_INVALID_COMMAND, "%s", line->problem.detail);
        return;
    }
    ledger_advance(world);
    ck_assert_uint_lt(line->id.index, world->model.state_count);
    int64_t number = world->ledger.records[line->id.index].path_number;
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
