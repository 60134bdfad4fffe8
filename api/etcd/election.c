#include "api/etcd/election.h"

#include "api/grpc/outcome.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/machine/etcd/etcd.h"
#include "server/machine/etcd/service_request.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LEASE_TTL_S = 60 /* TTL of the lease that is granted if the request has none. */ };

/* A call that waits for a lock or for leadership, or that reads or observes the leader. */
struct gateway_candidate {
    struct gateway_candidate *next; /* In the gateway's list, while it waits. */
    struct gateway_candidate *previous;
    struct gateway_call *call;
    struct etcd_watcher watcher;
    bool waiting;
    int64_t lease;
    int64_t sent_revision; /* Observers: the mod revision of the leader key last sent. */
    struct json_span name;
    struct json_span value;
    struct json_span key;        /* The candidate's key; empty for an observer. */
    struct json_span prefix;     /* The name and a slash. */
    struct json_span prefix_end; /* The exclusive end of the range of keys with that prefix. */
    char bytes[];
};

/* -- Commands -- */

/* Proposes the request. If this cluster has not adopted the state (gateway.h), the adoption precedes it in the same
 * proposal. The request's outcome is therefore the last one that `done` receives. If this node has no cluster yet, fails
 * the call and does not call `done`. */
static void propose_request(struct gateway_call *call, const struct etcd_request *request, node_propose_done done,
                            void *context) {
    struct node *node = call->api->node;
    struct node_brief brief;
    node_brief(node, &brief);
    if (brief.cluster_id[0] == '\0') {
        gateway_fail(call, GRPC_UNAVAILABLE, "etcdserver: no leader");
        return;
    }
    struct json_writer writer = {0};
    bool adopts = !etcd_belongs_to(node_machine_state(node), brief.cluster_id);
    if (adopts) {
        etcd_write_adoption(brief.cluster_id, &writer);
        writer.need_comma = false;
    }
    size_t first = writer.size;
    etcd_request_write(request, &writer);
    size_t size;
    char *text = json_writer_take(&writer, &size);
    struct buffer *body = buffer_take(text, size);
    const struct json_span commands[] = {{text, first}, {text + first, size - first}};
    const struct node_proposal proposal = {
        .body = body, .commands = adopts ? commands : commands + 1, .count = adopts ? 2 : 1};
    call->pending.ticket = node_propose(node, &proposal, call->pending.wait, done, context);
    buffer_release(body);
}

/* Proposes an operation that runs only if `key` has the create revision `created` (0: if the key does not exist). */
static void propose_if(struct gateway_call *call, struct json_span key, int64_t created, struct etcd_operation operation,
                       node_propose_done done, void *context) {
    struct etcd_compare compare = {.target = ETCD_CREATE, .key = key, .create_revision = created};
    const struct etcd_request request = {
        .call = ETCD_CALL_TXN,
        .txn = {.compare = {.items = &compare, .count = 1}, .success = {.items = &operation, .count = 1}}};
    propose_request(call, &request, done, context);
}

/* Returns true if the command was applied and its result is no error or was omitted; otherwise fails the call. State
 * machine errors get the code Unknown, as in etcd, which calls itself as a client here and loses the code. */
static bool check_outcome(struct gateway_call *call, const struct message_outcome *outcome) {
    char text[PROBLEM_DETAIL_SIZE];
    struct gateway_error error;
    if (outcome->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &outcome->problem);
        return false;
    }
    if (!outcome->omitted && gateway_read_error(outcome->result, text, &error)) {
        gateway_fail(call, GRPC_UNKNOWN, error.text);
        return false;
    }
    call->may_take_effect = true; /* A later step may fail, but the lease or the key stays. */
    return true;
}

/* -- Candidates -- */

static void stop_waiting(struct gateway_candidate *candidate) {
    struct gateway *gateway = candidate->call->api->extension_state;
    if (!candidate->waiting) {
        return;
    }
    candidate->waiting = false;
    etcd_watcher_index_remove(&gateway->elections, &candidate->watcher);
    LIST_UNLINK(gateway->candidates, candidate);
}

static void free_candidate(void *state) {
    stop_waiting(state);
    free(state);
}

static void wait_for_change(struct gateway_candidate *candidate, const struct store *store) {
    struct gateway *gateway = candidate->call->api->extension_state;
    if (!candidate->waiting) {
        candidate->waiting = true;
        LIST_PUSH(gateway->candidates, candidate);
    }
    if (candidate->watcher.status == ETCD_WATCHER_IDLE) {
        etcd_watcher_index_add(&gateway->elections, store, &candidate->watcher, store->revision + 1);
    }
}

static struct json_span append_text(char **inout_at, struct json_span first, const char *second) {
    char *begin = *inout_at;
    if (first.size > 0) {
        memcpy(begin, first.data, first.size);
    }
    memcpy(begin + first.size, second, strlen(second));
    *inout_at += first.size + strlen(second);
    return (struct json_span){begin, (size_t)(*inout_at - begin)};
}

static struct gateway_candidate *create_candidate(struct gateway_call *call, const struct etcd_lock_request *request) {
    size_t name = request->name.size;
    struct gateway_candidate *candidate =
        memory_zalloc(sizeof *candidate + 4 * name + request->value.size + sizeof "///0123456789abcdef");
    char *at = candidate->bytes;
    candidate->call = call;
    candidate->lease = request->lease;
    candidate->name = append_text(&at, request->name, "");
    candidate->value = append_text(&at, request->value, "");
    candidate->prefix = append_text(&at, request->name, "/");
    candidate->prefix_end = append_text(&at, request->name, "0"); /* '0' follows '/' in ASCII. */
    candidate->key = (struct json_span){at, 0};
    candidate->watcher.range = key_range_of(candidate->prefix, candidate->prefix_end);
    candidate->watcher.owner = candidate;
    call->state = candidate;
    call->release = free_candidate;
    return candidate;
}

static void build_key(struct gateway_candidate *candidate) {
    char number[sizeof "/0123456789abcdef"];
    snprintf(number, sizeof number, "/%" PRIx64, (uint64_t)candidate->lease);
    char *at = (char *)(uintptr_t)candidate->key.data;
    candidate->key = append_text(&at, candidate->name, number);
}

/* Returns the holder's key, which is the oldest with the prefix, or NULL if there is none. */
static const struct pair *find_holder(const struct store *store, const struct gateway_candidate *candidate) {
    const struct key_range *range = &candidate->watcher.range;
    struct cow_cursor cursor = cow_cursor_seek(&store->keys, range->begin.data, range->begin.size, false);
    const struct pair *first = NULL;
    const struct pair *pair;
    while ((pair = etcd_range_next(&cursor, range)) != NULL) {
        if (first == NULL || kv_of(pair).create_revision < kv_of(first).create_revision) {
            first = pair;
        }
    }
    return first;
}

/* -- Lock and Campaign -- */

static void put_candidate_key(struct gateway_candidate *candidate);

static void on_value_updated(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_candidate *candidate = context;
    if (check_outcome(candidate->call, &outcomes[count - 1])) {
        put_candidate_key(candidate);
    }
}

static void respond_acquired(struct gateway_candidate *candidate, uint64_t revision, const struct kv *own) {
    struct etcd_leader_key leader = {candidate->name, own->key, own->create_revision, own->lease};
    struct etcd_lock_response lock = {.key = own->key};
    struct etcd_campaign_response campaign = {.leader = &leader};
    bool is_lock = candidate->call->method->response == &etcd_lock_response_schema;
    gateway_respond(candidate->call, revision, is_lock ? (void *)&lock : (void *)&campaign);
}

/* Responds if the candidate's key is the oldest, fails if it is gone, and otherwise waits. A stale state is safe to use:
 * the oldest key stays the oldest for as long as it exists. */
static void check_acquired(struct gateway_candidate *candidate) {
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    const struct pair *pair = store_get(store, candidate->key);
    if (pair == NULL) {
        gateway_fail(call, GRPC_UNKNOWN, "mutex: session is expired");
        return;
    }
    const struct pair *holder = find_holder(store, candidate);
    if (holder == pair) {
        struct kv own = kv_of(pair);
        respond_acquired(candidate, (uint64_t)store->revision, &own);
    } else {
        wait_for_change(candidate, store);
    }
}

static void on_key_applied(void *context, const struct node_query_answer *response) {
    struct gateway_candidate *candidate = context;
    struct gateway_call *call = candidate->call;
    if (response->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &response->problem);
        return;
    }
    const struct pair *pair = store_get(node_machine_state(call->api->node), candidate->key);
    struct kv own = pair != NULL ? kv_of(pair) : (struct kv){.value = candidate->value};
    if (key_compare(own.value, candidate->value) == 0) {
        check_acquired(candidate);
        return;
    }
    /* The key exists from an earlier campaign with another value: update it. */
    struct etcd_put change = {.key = candidate->key, .value = candidate->value, .lease = candidate->lease};
    propose_if(call, candidate->key, own.create_revision, (struct etcd_operation){.put = &change}, on_value_updated,
               candidate);
}

static void on_key_committed(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_candidate *candidate = context;
    struct gateway_call *call = candidate->call;
    if (check_outcome(call, &outcomes[count - 1])) {
        const struct node_query query = {.consistency = NODE_STALE,
                                         .catch_up = NODE_CATCH_UP_NONE,
                                         .min_index = outcomes[count - 1].id.index,
                                         .wait = call->pending.wait};
        call->pending.ticket = node_query(call->api->node, &query, on_key_applied, candidate);
    }
}

static void put_candidate_key(struct gateway_candidate *candidate) {
    struct etcd_put own = {.key = candidate->key, .value = candidate->value, .lease = candidate->lease};
    propose_if(candidate->call, candidate->key, 0, (struct etcd_operation){.put = &own}, on_key_committed, candidate);
}

static void on_lease_granted(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_candidate *candidate = context;
    struct json_span id;
    uint64_t number = 0;
    if (!check_outcome(candidate->call, &outcomes[count - 1])) {
        return;
    }
    if (outcomes[count - 1].omitted) { /* The lease's ID is unknown. The lease expires unused. */
        gateway_fail(candidate->call, GRPC_UNAVAILABLE, GRPC_TIMED_OUT);
        return;
    }
    if (json_member(outcomes[count - 1].result, "ID", &id)) {
        (void)json_number_uint64((struct json_span){id.data + 1, id.size - 2}, INT64_MAX, &number);
    }
    candidate->lease = (int64_t)number;
    build_key(candidate);
    put_candidate_key(candidate);
}

static void ignore_outcome(void *context, const struct message_outcome *outcomes, size_t count) {
    (void)context;
    (void)outcomes;
    (void)count;
}

/* Deletes the candidate's key if the client disconnects while it waits, so that it cannot acquire the lock later. */
static void cancel_campaign(struct gateway_call *call) {
    struct gateway_candidate *candidate = call->state;
    if (candidate->waiting) {
        const struct etcd_request request = {.call = ETCD_CALL_DELETE, .delete_range = {.key = candidate->key}};
        propose_request(call, &request, ignore_outcome, NULL);
    } else {
        gateway_withdraw(call);
    }
}

void gateway_campaign(struct gateway_call *call, const void *message) {
    struct gateway_candidate *candidate = create_candidate(call, message);
    call->on_cancel = cancel_campaign;
    if (candidate->lease == 0) {
        propose_request(call, &(struct etcd_request){.call = ETCD_CALL_GRANT, .lease = {.ttl = LEASE_TTL_S}},
                        on_lease_granted, candidate);
    } else {
        build_key(candidate);
        put_candidate_key(candidate);
    }
}

void gateway_lock(struct gateway_call *call, const void *message) {
    struct etcd_lock_request request = *(const struct etcd_lock_request *)message;
    request.value = (struct json_span){0};
    gateway_campaign(call, &request);
}

/* -- Unlock, Proclaim and Resign -- */

static void on_key_changed(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_call *call = context;
    struct json_span succeeded;
    bool must_succeed = call->method->handle == gateway_proclaim;
    if (!check_outcome(call, &outcomes[count - 1])) {
        return;
    }
    if (outcomes[count - 1].omitted) {
        gateway_fail_error(call, &gateway_response_dropped);
    } else if (must_succeed && !json_member(outcomes[count - 1].result, "succeeded", &succeeded)) {
        gateway_fail(call, GRPC_UNKNOWN, "election: not leader");
    } else {
        gateway_respond(call, gateway_result_revision(outcomes[count - 1].result), &(struct etcd_response){.header = NULL});
    }
}

void gateway_unlock(struct gateway_call *call, const void *message) {
    const struct etcd_unlock_request *request = message;
    if (request->key.size == 0) {
        gateway_fail(call, GRPC_UNKNOWN, "etcdserver: key is not provided");
        return;
    }
    propose_request(call, &(struct etcd_request){.call = ETCD_CALL_DELETE, .delete_range = {.key = request->key}},
                    on_key_changed, call);
}

static void change_leader_key(struct gateway_call *call, const struct etcd_proclaim_request *request, bool resigns) {
    const struct etcd_leader_key *leader = request->leader;
    if (leader == NULL || leader->key.size == 0) {
        gateway_fail(call, GRPC_UNKNOWN, "\"leader\" field must be provided");
        return;
    }
    struct etcd_put value = {.key = leader->key, .value = request->value, .lease = leader->lease};
    struct etcd_delete end = {.key = leader->key};
    propose_if(call, leader->key, leader->rev,
               resigns ? (struct etcd_operation){.delete_range = &end} : (struct etcd_operation){.put = &value},
               on_key_changed, call);
}

void gateway_proclaim(struct gateway_call *call, const void *message) {
    change_leader_key(call, message, false);
}

void gateway_resign(struct gateway_call *call, const void *message) {
    change_leader_key(call, message, true);
}

/* -- Leader and Observe -- */

static void send_leader(struct gateway_candidate *candidate, const struct pair *holder, bool last) {
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    struct kv kv = kv_of(holder);
    struct etcd_key_value key_value = {kv.key, kv.create_revision, kv.mod_revision, kv.version, kv.value, kv.lease};
    struct etcd_header header = gateway_header(call->api, (uint64_t)store->revision);
    struct etcd_leader_response response = {.header = &header, .kv = &key_value};
    candidate->sent_revision = kv.mod_revision;
    (last ? call->transport->respond : call->transport->send)(call, &etcd_leader_response_schema, &response);
}

static void observe_leader(struct gateway_candidate *candidate) {
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    const struct pair *holder = find_holder(store, candidate);
    if (holder != NULL && kv_of(holder).mod_revision != candidate->sent_revision && call->transport->has_space(call)) {
        send_leader(candidate, holder, false);
    }
    wait_for_change(candidate, store);
}

static void on_leader_readable(void *context, const struct node_query_answer *response) {
    struct gateway_candidate *candidate = context;
    struct gateway_call *call = candidate->call;
    const struct pair *holder = find_holder(node_machine_state(call->api->node), candidate);
    call->pending.ticket = 0;
    if (response->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &response->problem);
    } else if (call->method->streams) {
        observe_leader(candidate);
    } else if (holder == NULL) {
        gateway_fail(call, GRPC_UNKNOWN, "election: no leader");
    } else {
        send_leader(candidate, holder, true);
    }
}

static void on_adopted(void *context, const struct problem *problem, raft_index min_index) {
    struct gateway_call *call = context;
    if (problem->code != PROBLEM_NONE) {
        gateway_fail_problem(call, problem);
    } else {
        const struct node_query query = {.min_index = min_index, .wait = call->pending.wait};
        call->pending.ticket = node_query(call->api->node, &query, on_leader_readable, call->state);
    }
}

void gateway_leader(struct gateway_call *call, const void *message) {
    (void)create_candidate(call, message);
    gateway_call_adopt(call, true, on_adopted);
}

static void on_drained(struct gateway_call *call) {
    observe_leader(call->state);
}

/* A slow client skips intermediate values and receives the latest. */
void gateway_observe(struct gateway_call *call, const void *message) {
    call->on_drained = on_drained;
    gateway_leader(call, message);
}

/* -- The event loop -- */

void gateway_elections_turn(struct gateway *gateway, const struct gateway_error *end) {
    while (end != NULL && gateway->candidates != NULL) {
        struct gateway_call *call = gateway->candidates->call;
        stop_waiting(gateway->candidates);
        gateway_fail_error(call, end);
    }
    if (gateway->candidates == NULL) {
        return;
    }
    struct etcd_watcher *watcher;
    etcd_watcher_index_update(&gateway->elections, node_machine_state(gateway->api->node));
    while ((watcher = etcd_watcher_index_next(&gateway->elections)) != NULL) {
        struct gateway_candidate *candidate = watcher->owner;
        if (candidate->call->method->streams) {
            observe_leader(candidate);
        } else {
            check_acquired(candidate);
        }
    }
}
