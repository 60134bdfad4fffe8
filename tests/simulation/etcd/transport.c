/* gRPC calls in memory. The linker redirects the gateway's calls of api/grpc/call.h to this file (tests/tests.mk). */
#include "api/api.h"
#include "server/machine/registry.h"
#include "world.h"

#include "api/etcd/streams/watch.h"
#include "api/grpc/outcome.h"
#include "api/http/user_access.h"
#include "server/base/list.h"
#include "server/base/work.h"
#include "server/machine/etcd/scope.h"

enum {
    SOURCE_CHUNK_BYTES = 97,
    FRAGMENT_BYTES_MIN = 130,
    RANGE_MESSAGE_BYTES = 60,
    LEADERLESS_HEARTBEATS = 2,
    SCOPE_BYTES_MAX = 4096
};

static const char *const paths[METHOD_COUNT] = {
    [METHOD_RANGE] = "/etcdserverpb.KV/Range",
    [METHOD_PUT] = "/etcdserverpb.KV/Put",
    [METHOD_DELETE] = "/etcdserverpb.KV/DeleteRange",
    [METHOD_TXN] = "/etcdserverpb.KV/Txn",
    [METHOD_COMPACT] = "/etcdserverpb.KV/Compact",
    [METHOD_GRANT] = "/etcdserverpb.Lease/LeaseGrant",
    [METHOD_REVOKE] = "/etcdserverpb.Lease/LeaseRevoke",
    [METHOD_KEEPALIVE] = "/etcdserverpb.Lease/LeaseKeepAlive",
    [METHOD_TIME_TO_LIVE] = "/etcdserverpb.Lease/LeaseTimeToLive",
    [METHOD_LEASES] = "/etcdserverpb.Lease/LeaseLeases",
    [METHOD_STATUS] = "/etcdserverpb.Maintenance/Status",
    [METHOD_HASH] = "/etcdserverpb.Maintenance/HashKV",
    [METHOD_WATCH] = "/etcdserverpb.Watch/Watch",
    [METHOD_LOCK] = "/v3lockpb.Lock/Lock",
    [METHOD_UNLOCK] = "/v3lockpb.Lock/Unlock",
    [METHOD_CAMPAIGN] = "/v3electionpb.Election/Campaign",
    [METHOD_PROCLAIM] = "/v3electionpb.Election/Proclaim",
    [METHOD_RESIGN] = "/v3electionpb.Election/Resign",
    [METHOD_LEADER] = "/v3electionpb.Election/Leader",
    [METHOD_OBSERVE] = "/v3electionpb.Election/Observe",
    [METHOD_RANGE_STREAM] = "/etcdserverpb.KV/RangeStream",
};

/* The fields of a header that identify the node, as they were when it sent the message. */
struct sender {
    uint64_t cluster;
    uint64_t member;
    uint64_t term;
};

struct queued_message {
    char *bytes; /* Owned; NULL while `source` has not been read. */
    size_t size;
    struct grpc_source source;
    struct sender sender;
};

struct rpc {
    struct grpc_call call; /* Must be first: the gateway's pointer is cast to this struct. */
    struct rpc *next;      /* In its server's list, if `listed` is true. */
    struct rpc *previous;
    struct world *world;
    size_t at;
    enum method method;
    struct model_caller caller;
    size_t number;
    bool listed;
    bool open;            /* The gateway may use the call. */
    bool closed;          /* The client has left; the node notices that at `deadline_ms`. */
    uint64_t deadline_ms; /* In the simulator's time. */
    uint64_t leaderless_since_ms;
    struct rpc_status status; /* Its text is owned, and NULL until the call has ended. */

    struct queued_message *queue; /* Owned. */
    size_t queue_count;
    size_t queue_capacity;
    size_t read_count;
    size_t unsent;       /* Bytes in the unread messages. */
    size_t weight;       /* Factor for `unsent`, so that a few small messages fill the send buffer. */
    uint64_t stall_ms;   /* The longest pause of the reader; 0 for a fast one. */
    uint64_t reading_ms; /* The reader pauses until then. */
    bool drained;        /* The `drained` callback is due. */
};

#define TRACE_CALL(rpc, format, ...)                                                                                       \
    TELL((rpc)->world->simulation, "call %zu at node %zu, %s: " format, (rpc)->number, (rpc)->at + 1,                      \
         strrchr(paths[(rpc)->method], '/') + 1, __VA_ARGS__)

/* -- The gateway's side -- */

/* The cluster's number is the first 16 hexadecimal digits of its ID. */
static struct sender find_sender(const struct rpc *rpc) {
    const struct node *node = rpc->world->cluster->members[rpc->at].node;
    char digits[17];
    snprintf(digits, sizeof digits, "%.16s", node->core != NULL ? node->identity.cluster_id : "");
    return (struct sender){strtoull(digits, NULL, 16), node->options.id,
                           node->core != NULL ? raft_current_term(node->core) : 0};
}

static void check_sender(const struct rpc *rpc, struct bytes message, struct sender sender) {
    struct bytes header = wire_bytes(message, RESPONSE_HEADER);
    ck_assert_msg((uint64_t)wire_int(header, HEADER_CLUSTER) == sender.cluster &&
                      (uint64_t)wire_int(header, HEADER_MEMBER) == sender.member &&
                      (uint64_t)wire_int(header, HEADER_TERM) == sender.term,
                  "call %zu gets the header %s from cluster %" PRIu64 ", member %" PRIu64 ", term %" PRIu64, rpc->number,
                  wire_format(header), sender.cluster, sender.member, sender.term);
}

static void record_served(struct rpc *rpc, struct bytes message, struct sender sender) {
    struct server *server = &rpc->world->servers[rpc->at];
    int64_t revision = responses_revision(message);
    server->served = revision > server->served ? revision : server->served;
    TRACE_CALL(rpc, "response %s", wire_format(message));
    check_sender(rpc, message, sender);
}

static bool is_read(enum method method) {
    return method == METHOD_RANGE || method == METHOD_RANGE_STREAM || method == METHOD_LEASES || method == METHOD_HASH ||
           method == METHOD_WATCH || method == METHOD_LEADER || method == METHOD_OBSERVE;
}

static void enqueue_message(struct rpc *rpc, struct queued_message message) {
    ck_assert_msg(rpc->open, "the gateway sends on a call that has ended");
    if (is_read(rpc->method)) {
        truth_check_read(rpc->world->simulation->truth, &rpc->world->cluster->members[rpc->at]);
    }
    rpc->queue = memory_grow(rpc->queue, &rpc->queue_capacity, rpc->queue_count + 1, sizeof *rpc->queue);
    rpc->queue[rpc->queue_count++] = message;
    rpc->unsent += message.size;
    work_count(rpc->number % 4 == 0 ? WORK_SLICE / 2 : 0, 0); /* Makes the loops that send yield. */
    rpc->world->cluster->moments++;
}

static void set_status(struct rpc *rpc, struct grpc_status status) {
    const char *text = status.text != NULL ? status.text : "";
    rpc->open = false;
    rpc->status = (struct rpc_status){(int)status.code, memory_text(text, strlen(text))};
    TRACE_CALL(rpc, "status %d %s", rpc->status.code, text);
    ck_assert_msg(
        statuses_is_allowed(rpc->method, &rpc->status) || (rpc->world->has_users && statuses_is_denial(&rpc->status)),
        "call %zu of %s ends with the unexpected status %d %s", rpc->number, paths[rpc->method], rpc->status.code, text);
}

static void end_call(struct rpc *rpc, enum grpc_code code, const char *text) {
    /* A client repeats a refused call, so that must never take effect. */
    struct grpc_status status = {code, rpc->call.unprocessed && !rpc->call.may_take_effect ? "the call was refused" : text};
    set_status(rpc, grpc_choose_status(&rpc->call, status));
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker prescribes these names.
void __wrap_grpc_send(struct grpc_call *call, char *bytes, size_t size);
void __wrap_grpc_send_source(struct grpc_call *call, size_t size, const struct grpc_source *source);
size_t __wrap_grpc_unsent(const struct grpc_call *call);
void __wrap_grpc_end(struct grpc_call *call, enum grpc_code code, const char *text);

void __wrap_grpc_send(struct grpc_call *call, char *bytes, size_t size) {
    struct rpc *rpc = (struct rpc *)call;
    struct bytes message = {bytes, size};
    struct bytes response = rpc->method == METHOD_RANGE_STREAM ? wire_bytes(message, STREAMED_RANGE) : message;
    if (rpc->method != METHOD_RANGE_STREAM || wire_bytes(response, RESPONSE_HEADER).data != NULL) {
        record_served(rpc, response, find_sender(rpc));
    }
    enqueue_message(rpc, (struct queued_message){.bytes = bytes, .size = size});
}

void __wrap_grpc_send_source(struct grpc_call *call, size_t size, const struct grpc_source *source) {
    struct rpc *rpc = (struct rpc *)call;
    enqueue_message(rpc, (struct queued_message){.size = size, .source = *source, .sender = find_sender(rpc)});
}

size_t __wrap_grpc_unsent(const struct grpc_call *call) {
    const struct rpc *rpc = (const struct rpc *)call;
    return rpc->unsent * rpc->weight;
}

void __wrap_grpc_end(struct grpc_call *call, enum grpc_code code, const char *text) {
    ck_assert_msg(((struct rpc *)call)->open, "the gateway ends a call twice");
    end_call((struct rpc *)call, code, text);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

/* -- The server -- */

/* Encodes a message that the gateway produces in chunks. The state may have changed since the gateway queued it. */
static void read_source(struct rpc *rpc, struct queued_message *message) {
    if (message->source.read == NULL) {
        return;
    }
    message->bytes = memory_alloc(message->size + 1);
    for (size_t done = 0; done < message->size;) {
        size_t left = message->size - done;
        size_t size = message->source.read(message->source.context, message->bytes + done,
                                           left < SOURCE_CHUNK_BYTES ? left : SOURCE_CHUNK_BYTES);
        ck_assert_msg(size > 0, "a response is shorter than its announced size");
        done += size;
    }
    if (message->source.close != NULL) {
        message->source.close(message->source.context);
    }
    message->source.read = NULL;
    record_served(rpc, (struct bytes){message->bytes, message->size}, message->sender);
}

static void cancel_call(struct rpc *rpc, enum grpc_code code, const char *text) {
    if (rpc->open) {
        rpc->open = false;
        rpc->call.method->cancel(&rpc->call);
        end_call(rpc, code, text);
    }
}

static void free_call(struct rpc *rpc) {
    for (size_t i = 0; i < rpc->queue_count; i++) {
        free(rpc->queue[i].bytes);
    }
    free(rpc->queue);
    free((void *)rpc->status.text);
    free(rpc);
}

/* Detaches an ended call from its node. */
static void unlist_call(struct rpc *rpc) {
    for (size_t i = rpc->read_count; i < rpc->queue_count; i++) {
        read_source(rpc, &rpc->queue[i]);
    }
    LIST_UNLINK(rpc->world->servers[rpc->at].calls, rpc);
    rpc->listed = false;
    if (rpc->closed) {
        free_call(rpc);
    }
}

static uint64_t measure_storage(void *context) {
    (void)context;
    return 1;
}

/* Updates the principals of the open calls before they see a new state, as api/api.c does. */
static void follow_users(void *context) {
    const struct server *server = context;
    for (struct rpc *rpc = server->calls; rpc != NULL; rpc = rpc->next) {
        user_access_identify(server->api, &rpc->call.principal);
    }
}

static void start_server(struct world *world, size_t at) {
    const struct member *member = &world->cluster->members[at];
    struct server *server = &world->servers[at];
    struct api *api = memory_zalloc(sizeof *api);
    api->node = member->node;
    api_select_machine(&api->options, machine_etcd());
    api->options.limits.ndjson_bytes_max = SCOPE_BYTES_MAX;
    api->options.users = world->has_users ? api->options.users : NULL;
    api->host.storage_bytes = measure_storage;
    api->account.size = API_ACCOUNT_BYTES;
    api->now_ms = member_now_ms(member);
    api->extension_state = gateway_api.create(api);
    ((struct gateway *)api->extension_state)->range_message_bytes = RANGE_MESSAGE_BYTES;
    server->api = api;
    node_observe_state(member->node, world->has_users ? follow_users : NULL, server);
    /* A start may simulate a loss of power or of the disk, which voids the promise of a clean stop. */
    ledger_advance(world);
    raft_index stored = member->storage->state.commit_index;
    int64_t revision = stored < world->model.state_count ? world->model.states[stored].revision : server->promised;
    server->promised = revision < server->promised ? revision : server->promised;
}

/* Ends a call as api/grpc does: at its deadline, and if it needs a leader that the node has lacked for a while. */
static void sweep_call(struct rpc *rpc) {
    struct cluster *cluster = rpc->world->cluster;
    if (node_leader(cluster->members[rpc->at].node) != 0) {
        rpc->leaderless_since_ms = cluster->now_ms;
    }
    const struct node_outage *outage = node_outage(cluster->members[rpc->at].node);
    uint64_t limit_ms = LEADERLESS_HEARTBEATS * (uint64_t)rpc->world->simulation->plan.heartbeat_ms;
    if (cluster->now_ms >= rpc->deadline_ms) {
        cancel_call(rpc, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
    } else if (rpc->call.requires_leader && cluster->now_ms - rpc->leaderless_since_ms >= limit_ms) {
        cancel_call(rpc, GRPC_UNAVAILABLE, GRPC_NO_LEADER);
    } else if (outage != NULL && outage->cause == NODE_OUTAGE_NO_LEADER && rpc->call.needs_cluster &&
               !rpc->call.long_lived && !rpc->call.has_no_other_node) {
        rpc->call.unprocessed = true;
        cancel_call(rpc, GRPC_UNAVAILABLE, GRPC_NO_LEADER);
    } else if (rpc->drained && rpc->call.method->drained != NULL) {
        rpc->drained = false;
        rpc->call.method->drained(&rpc->call);
    }
}

void transport_turn(struct world *world, size_t at) {
    struct server *server = &world->servers[at];
    if (server->api == NULL) {
        start_server(world, at);
    }
    server->api->now_ms = member_now_ms(&world->cluster->members[at]);
    if (world->has_users) {
        follow_users(server);
    }
    gateway_api.turn(server->api->extension_state);
    for (struct rpc *next, *rpc = server->calls; rpc != NULL; rpc = next) {
        next = rpc->next;
        if (rpc->open) {
            sweep_call(rpc);
        }
        if (!rpc->open && rpc->closed) {
            unlist_call(rpc);
        }
    }
}

void transport_stop_node(struct world *world, size_t at, bool clean) {
    struct server *server = &world->servers[at];
    if (server->api == NULL) {
        return;
    }
    if (clean) {
        server->api->stopping = true;
        transport_turn(world, at);
    }
    for (struct rpc *next, *rpc = server->calls; rpc != NULL; rpc = next) {
        next = rpc->next;
        cancel_call(rpc, GRPC_UNKNOWN, "the connection broke");
        unlist_call(rpc);
    }
    gateway_api.destroy(server->api->extension_state);
    node_observe_state(server->api->node, NULL, NULL);
    free(server->api);
    ledger_advance(world);
    raft_index applied = world->cluster->members[at].node->applier.applied.index;
    int64_t revision = applied < world->model.state_count ? world->model.states[applied].revision : 0;
    int64_t served = server->served > server->promised ? server->served : server->promised;
    *server = (struct server){.promised = !clean ? 0 : served < revision ? served : revision};
}

/* -- The client's side -- */

static void draw_behaviour(struct rpc *rpc) {
    struct world *world = rpc->world;
    struct simulation *simulation = world->simulation;
    const struct plan *plan = &simulation->plan;
    if (world->members != NULL) {
        return;
    }
    bool streams = rpc->method == METHOD_WATCH || rpc->method == METHOD_OBSERVE || rpc->method == METHOD_RANGE_STREAM;
    if (world_chance(world, streams ? 2 : 8)) {
        rpc->weight = (size_t)1 << (8 + world_pick(world, 12));
        rpc->stall_ms = 1 + world_pick(world, 30 * plan->step_ms);
        rpc->reading_ms = world->cluster->now_ms + world_pick(world, rpc->stall_ms);
    }
    if (fault_happens(simulation, FAULT_CANCEL)) {
        rpc->call.timeout_ms = 1 + draw(simulation, FAULT_CANCEL, 4 * (uint64_t)plan->election_ms);
        rpc->deadline_ms = world->cluster->now_ms + rpc->call.timeout_ms + draw(simulation, FAULT_CANCEL, 2);
    }
    rpc->call.requires_leader = world_chance(world, 3);
    rpc->call.from_java = true; /* The client that repeats most calls. */
}

/* Gives some calls with a lease a token that is limited to prefixes. These cover all keys of the clients, so the model
 * expects no denial, but the commands carry a scope through the log. */
static struct access_principal choose_principal(const struct world *world, size_t at, enum method method) {
    static struct prefix letters[] = {{{"a", 1}, {"b", 1}, true}, {{"b", 1}, {"c", 1}, true}, {{"c", 1}, {"d", 1}, true},
                                      {{"d", 1}, {"e", 1}, true}, {{"E", 1}, {"F", 1}, true}, {{"L", 1}, {"M", 1}, true}};
    static const struct prefixes prefixes = {.list = letters, .count = sizeof letters / sizeof letters[0]};
    bool has_lease = method == METHOD_PUT || method == METHOD_REVOKE || method == METHOD_KEEPALIVE ||
                     method == METHOD_TIME_TO_LIVE || method == METHOD_LOCK || method == METHOD_CAMPAIGN;
    bool is_limited = has_lease && world->invocation_count % 3 == 0 &&
                      world->cluster->members[at].node->applier.level >= MACHINE_LEVEL_EVENTS;
    return is_limited ? (struct access_principal){.role = TOKENS_WRITE, .prefixes = &prefixes}
                      : (struct access_principal){.role = TOKENS_ADMIN};
}

struct rpc *rpc_open(struct world *world, size_t at, enum method method) {
    transport_turn(world, at);
    struct server *server = &world->servers[at];
    struct rpc *rpc = memory_alloc(sizeof *rpc);
    *rpc = (struct rpc){
        .call = {.api = server->api,
                 .method = gateway_api.find_method(paths[method], strlen(paths[method])),
                 .principal = choose_principal(world, at, method),
                 .has_no_other_node = world->invocation_count % 2 == 0},
        .world = world,
        .at = at,
        .method = method,
        .number = world->invocation_count,
        .listed = true,
        .open = true,
        .deadline_ms = UINT64_MAX,
        .leaderless_since_ms = world->cluster->now_ms,
        .weight = 1,
    };
    ck_assert_ptr_nonnull(rpc->call.method);
    draw_behaviour(rpc);
    LIST_PUSH(server->calls, rpc);
    if (world->has_users) {
        rpc->caller = user_clients_log_in(world, &rpc->call.principal);
        TRACE_CALL(rpc, "user \"%s\", password %" PRIu64, model_names[rpc->caller.user], rpc->caller.password);
        user_access_identify(server->api, &rpc->call.principal);
        if (!user_access_check_login(&rpc->call.principal, &(struct problem){0})) {
            end_call(rpc, GRPC_UNAUTHENTICATED, "etcdserver: invalid auth token");
            return rpc;
        }
    }
    if (rpc->call.method->begin != NULL) {
        rpc->call.method->begin(&rpc->call);
    }
    if (method == METHOD_WATCH &&
        !world_chance(world, 3)) { /* Small limits let small values reach the code for large ones. */
        ck_assert_ptr_nonnull(rpc->call.state);
        struct gateway_stream *stream = ((struct gateway_call *)rpc->call.state)->state;
        stream->fragment_bytes = FRAGMENT_BYTES_MIN + world_pick(world, FRAGMENT_BYTES_MIN);
        stream->large_bytes = (size_t)1 << (7 + world_pick(world, 5));
    }
    return rpc;
}

size_t rpc_node(const struct rpc *rpc) {
    return rpc->at;
}

bool rpc_can_send(const struct rpc *rpc) {
    return rpc->open && member_is_up(&rpc->world->cluster->members[rpc->at]);
}

struct invocation *rpc_send(struct rpc *rpc, struct wire *request) {
    struct world *world = rpc->world;
    const struct server *server = &world->servers[rpc->at];
    struct invocation *invocation = memory_alloc(sizeof *invocation);
    *invocation = (struct invocation){
        .number = rpc->number,
        .method = rpc->method == METHOD_RANGE_STREAM ? METHOD_RANGE : rpc->method,
        .request = model_keep(&world->model, wire_view(request)),
        .at = rpc->at,
        .caller = rpc->caller,
        .applied = world->cluster->members[rpc->at].node->applier.applied.index,
        .sent_ms = world->cluster->now_ms,
        .committed = world->simulation->truth->committed,
        .served = server->served,
        .floor = server->served > server->promised ? server->served : server->promised,
    };
    free(request->data);
    *request = (struct wire){0};
    world->invocations = (struct invocation **)memory_grow((void *)world->invocations, &world->invocation_capacity,
                                                           world->invocation_count + 1, sizeof(struct invocation *));
    world->invocations[world->invocation_count++] = invocation;
    TRACE_CALL(rpc, "request %s", wire_format(invocation->request));
    if (rpc->open) {
        rpc->call.method->message(&rpc->call, invocation->request.data, invocation->request.size);
    }
    return invocation;
}

bool rpc_receive(struct rpc *rpc, struct bytes *out_message) {
    struct world *world = rpc->world;
    if (rpc->read_count == rpc->queue_count || (world->members == NULL && world->cluster->now_ms < rpc->reading_ms)) {
        return false;
    }
    struct queued_message *message = &rpc->queue[rpc->read_count++];
    read_source(rpc, message);
    rpc->unsent -= message->size;
    rpc->drained = rpc->read_count == rpc->queue_count;
    if (rpc->stall_ms > 0 && world_chance(world, 4)) {
        rpc->reading_ms = world->cluster->now_ms + world_pick(world, rpc->stall_ms);
    }
    *out_message = (struct bytes){message->bytes, message->size};
    return true;
}

const struct rpc_status *rpc_status(const struct rpc *rpc) {
    return !rpc->open && rpc->read_count == rpc->queue_count ? &rpc->status : NULL;
}

void rpc_close(struct rpc *rpc) {
    if (rpc == NULL) {
        return;
    }
    struct world *world = rpc->world;
    rpc->closed = true;
    if (!rpc->listed) {
        free_call(rpc);
    } else if (!rpc->open) {
        unlist_call(rpc);
    } else {
        uint64_t delay_ms = world_chance(world, 2) ? 0 : world_pick(world, 10 * world->simulation->plan.step_ms + 1);
        uint64_t noticed_ms = world->cluster->now_ms + delay_ms;
        rpc->deadline_ms = noticed_ms < rpc->deadline_ms ? noticed_ms : rpc->deadline_ms;
        TRACE_CALL(rpc, "the client leaves; the node notices that after %" PRIu64 " ms", delay_ms);
    }
}
