/* etcd's Lock and Election services. A candidate puts a key with a lease under the name of the lock or election, and wins
 * once its key is the oldest there. The two services differ only in their responses. */
#include "api/etcd/internal.h"

#include "api/http/user_access.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/work.h"
#include "server/machine/etcd/candidate.h"
#include "server/machine/etcd/scope.h"
#include "server/machine/etcd/service_request.h"

#include <stdlib.h>
#include <string.h>

enum { LEASE_TTL_S = 60 /* TTL of the lease that is granted if the request has none. */ };

/* A call that waits for a lock or for leadership, or that reads or observes the leader. */
struct gateway_candidate {
    struct gateway_candidate *next; /* In the gateway's list, while it waits. */
    struct gateway_candidate *previous;
    struct gateway_call *call;
    struct charge charge;
    struct etcd_waiter waiter;
    struct key_range range; /* All keys of the lock or election. */
    bool waiting;
    bool owns_lease; /* This call granted the lease. */
    int64_t lease;
    int64_t created;       /* The create revision of `key`, once it is known. */
    int64_t put_created;   /* The revision at which this call created `key`; 0 if it has not. */
    int64_t updated;       /* The create revision of the key whose value this call has replaced; 0 if there is none. */
    uint64_t put_revision; /* The revision in the result of the command that put or found `key`; 0 until then. */
    int64_t sent_revision; /* Observers: the mod revision of the leader key last sent. */
    struct json_span name; /* Shares its bytes with `prefix` and `key`. */
    struct json_span value;
    struct json_span key;        /* The candidate's key; empty for an observer. */
    struct json_span prefix;     /* The name and a slash. */
    struct json_span prefix_end; /* The exclusive end of the range of keys with that prefix. */
    char bytes[];
};

/* -- The commands of a client -- */

/* Continues a call after a command that has succeeded. Its result may be omitted. */
typedef void (*step_done)(struct gateway_call *call, const struct message_outcome *outcome);

/* State machine errors get the code Unknown, as in etcd, which calls itself as a client here and loses the code. */
static void on_applied(void *context, const struct message_outcome *outcome, size_t count) {
    struct gateway_call *call = context;
    char text[PROBLEM_DETAIL_SIZE];
    struct gateway_error error;
    (void)count;
    if (outcome->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &outcome->problem);
    } else if (!outcome->omitted && gateway_read_error(outcome->result, text, &error)) {
        error.code = GRPC_UNKNOWN;
        gateway_fail_error(call, &error);
    } else {
        call->may_take_effect = true; /* A later step may fail, but the lease or the key stays. */
        call->on_outcome(call, outcome);
    }
}

/* Proposes the request, or fails the call. A call may wait between its commands, so each has its own latency. */
static void propose_request(struct gateway_call *call, const struct etcd_request *request, step_done done) {
    call->on_outcome = done;
    call->pending.begun_us = propose_latency_now_us();
    gateway_propose(call, (struct api_write){.body = gateway_encode_request(request), .done = on_applied, .context = call});
}

/* Proposes an operation that runs only if `key` has the create revision `created` (0: if the key does not exist). */
static void propose_if(struct gateway_call *call, struct json_span key, int64_t created, struct etcd_operation operation,
                       step_done done) {
    struct etcd_compare compare = {.target = ETCD_CREATE, .key = key, .create_revision = created};
    const struct etcd_request request = {
        .call = ETCD_CALL_TXN,
        .txn = {.compare = {.items = &compare, .count = 1}, .success = {.items = &operation, .count = 1}}};
    propose_request(call, &request, done);
}

/* -- Commands that undo a cancelled Lock or Campaign. No client waits for them, and they are not repeated if they fail: the
 * key then ends with its lease. -- */

static void ignore_outcome(void *context, const struct message_outcome *outcomes, size_t count) {
    (void)context;
    (void)outcomes;
    (void)count;
}

static const struct etcd_caller as_node = {.node = true};

/* The context of `done` is the api. */
static void propose_cleanup(struct api *api, const struct etcd_caller *caller, struct buffer *body,
                            node_propose_done done) {
    struct submission submission = {.api = api, .wait = {GATEWAY_TIMEOUT_MS, true}};
    if (user_access_is_on(api)) {
        struct json_writer writer = {0};
        etcd_write_with_caller((struct json_span){body->data, body->size}, caller, &writer);
        buffer_release(body);
        body = api_take_body(&writer);
    }
    const struct api_write write = {.body = body, .checked = API_INTERNAL, .done = done, .context = api};
    (void)api_propose(&submission, write, &(struct problem){0});
}

static void on_key_fetched(void *context, const struct message_outcome *outcome, size_t count) {
    struct json_writer writer = {0};
    (void)count;
    if (outcome->problem.code == PROBLEM_NONE && !outcome->omitted &&
        etcd_candidate_write_withdrawal(outcome->result, &writer)) {
        propose_cleanup(context, &as_node, api_take_body(&writer), ignore_outcome);
    }
}

/* Deletes the key of a call that has not yet read it, unless that key holds the lock. Until the state machine has accepted
 * the put, the key may be another user's, so the lookup needs the client's permission. */
static void withdraw_candidate(const struct gateway_candidate *candidate) {
    const struct access_principal *principal = candidate->call->pending.principal;
    const struct etcd_caller client = {.user = json_span_of(principal->name), .revision = principal->token.revision};
    struct json_writer writer = {0};
    etcd_candidate_write_lookup(candidate->key, &writer);
    propose_cleanup(candidate->call->api, candidate->put_revision != 0 ? &as_node : &client, api_take_body(&writer),
                    on_key_fetched);
}

/* -- Candidates -- */

static void stop_waiting(struct gateway_candidate *candidate) {
    struct gateway *gateway = candidate->call->api->extension_state;
    if (!candidate->waiting) {
        return;
    }
    candidate->waiting = false;
    etcd_candidate_index_remove(&gateway->elections, &candidate->waiter);
    LIST_UNLINK(gateway->candidates, candidate);
}

static void free_candidate(void *state) {
    stop_waiting(state);
    charge_close(&((struct gateway_candidate *)state)->charge);
    free(state);
}

static void wait_for_change(struct gateway_candidate *candidate, const struct store *store) {
    struct gateway *gateway = candidate->call->api->extension_state;
    if (!candidate->waiting) {
        candidate->waiting = true;
        LIST_PUSH(gateway->candidates, candidate);
    }
    etcd_candidate_index_add(&gateway->elections, store, &candidate->waiter, &candidate->range, candidate->key);
}

static struct json_span append_text(char **inout_at, struct json_span first, const char *second) {
    char *begin = *inout_at;
    memory_put(begin, first.data, first.size);
    memcpy(begin + first.size, second, strlen(second));
    *inout_at += first.size + strlen(second);
    return (struct json_span){begin, (size_t)(*inout_at - begin)};
}

/* Returns NULL if the account of memory rejects the candidate; the call has then failed. */
static struct gateway_candidate *create_candidate(struct gateway_call *call, const struct etcd_lock_request *request) {
    size_t bounds = 2 * (request->name.size + 1);
    size_t size = sizeof(struct gateway_candidate) + bounds + request->value.size + ETCD_CANDIDATE_SUFFIX_SIZE;
    struct charge charge = charge_open(call->pending.client, call->method->streams ? CHARGE_WATCH : CHARGE_REQUEST);
    if (!charge_try(&charge, size + bounds)) { /* The index has a copy of the bounds for each name. */
        struct gateway_error error = {
            .code = GRPC_RESOURCE_EXHAUSTED, .text = "etcdserver: too many requests", .limit = charge_limit(charge.kind)};
        charge_close(&charge);
        gateway_fail_error(call, call->method->streams ? &gateway_no_watch_memory : &error);
        return NULL;
    }
    struct gateway_candidate *candidate = memory_zalloc(size);
    candidate->charge = charge;
    char *at = candidate->bytes;
    candidate->call = call;
    candidate->lease = request->lease;
    candidate->value = append_text(&at, request->value, "");
    candidate->prefix_end = append_text(&at, request->name, "0"); /* '0' follows '/' in ASCII. */
    candidate->prefix = append_text(&at, request->name, "/");
    candidate->name = (struct json_span){candidate->prefix.data, request->name.size};
    candidate->range = key_range_of(candidate->prefix, candidate->prefix_end);
    candidate->waiter.watcher.owner = candidate;
    call->state = candidate;
    call->release = free_candidate;
    return candidate;
}

static void build_key(struct gateway_candidate *candidate) {
    char *suffix = (char *)(uintptr_t)candidate->name.data + candidate->name.size;
    etcd_candidate_format_suffix(candidate->lease, suffix); /* It begins with the slash of `prefix`. */
    candidate->key = (struct json_span){candidate->name.data, candidate->name.size + strlen(suffix)};
}

static bool is_lock(const struct gateway_candidate *candidate) {
    return candidate->call->method->response == &etcd_lock_response_schema;
}

/* Returns true if the client may use all keys of the lock or election. A user's writing does not include reading. */
static bool has_access(const struct gateway_candidate *candidate, struct problem *out_problem) {
    const struct gateway_call *call = candidate->call;
    return (call->method->route.role != TOKENS_WRITE ||
            gateway_allows_range(call, candidate->prefix, candidate->prefix_end, true, out_problem)) &&
           gateway_allows_range(call, candidate->prefix, candidate->prefix_end, false, out_problem);
}

/* Like has_access, but fails the call on a denial, and deletes the candidate's key if it has one. */
static bool check_access(struct gateway_candidate *candidate) {
    struct problem problem;
    if (has_access(candidate, &problem)) {
        return true;
    }
    if (candidate->key.size > 0) {
        withdraw_candidate(candidate);
    }
    gateway_fail_problem(candidate->call, &problem);
    return false;
}

/* Grants a lease for a request that has none. `done` passes the outcome to read_granted_lease. */
static void grant_lease(struct gateway_candidate *candidate, step_done done) {
    const struct etcd_request request = {.call = ETCD_CALL_GRANT, .lease = {.ttl = LEASE_TTL_S}};
    propose_request(candidate->call, &request, done);
}

/* Stores the ID of the new lease in the candidate. Returns false if the call has failed instead. */
static bool read_granted_lease(struct gateway_candidate *candidate, const struct message_outcome *outcome) {
    if (outcome->omitted) { /* The lease's ID is unknown. The lease expires unused. */
        gateway_fail(candidate->call, GRPC_UNAVAILABLE, GRPC_TIMED_OUT);
        return false;
    }
    candidate->lease = (int64_t)json_member_quoted_uint64(outcome->result, "ID", INT64_MAX);
    candidate->owns_lease = true;
    return true;
}

/* -- Lock and Campaign -- */

static void put_candidate_key(struct gateway_candidate *candidate);

static void on_value_updated(struct gateway_call *call, const struct message_outcome *outcome) {
    (void)outcome;
    put_candidate_key(call->state);
}

static void update_key(struct gateway_candidate *candidate, int64_t created, struct json_span value) {
    struct etcd_put put = {.key = candidate->key, .value = value, .lease = candidate->lease};
    stop_waiting(candidate);
    propose_if(candidate->call, put.key, created, (struct etcd_operation){.put = &put}, on_value_updated);
}

/* As in etcd, the header has the revision of the put, except for a lock that had to wait. */
static void respond_acquired(struct gateway_candidate *candidate, uint64_t revision, const struct kv *own) {
    struct etcd_leader_key leader = {candidate->name, own->key, own->create_revision, own->lease};
    struct etcd_lock_response lock = {.key = own->key};
    struct etcd_campaign_response campaign = {.leader = &leader};
    bool is_current =
        candidate->put_revision < (uint64_t)own->create_revision || (is_lock(candidate) && candidate->waiting);
    gateway_respond(candidate->call, is_current ? revision : candidate->put_revision,
                    is_lock(candidate) ? (void *)&lock : (void *)&campaign);
}

/* Responds if the candidate's key is the oldest, fails if it is gone, and otherwise waits. A stale state is safe to use:
 * the oldest key stays the oldest for as long as it exists. */
static void check_acquired(struct gateway_candidate *candidate) {
    if (!check_access(candidate)) {
        return;
    }
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    const struct pair *pair = store_get(store, candidate->key);
    if (pair == NULL) {
        gateway_fail(call, GRPC_UNKNOWN, "mutex: session is expired");
        return;
    }
    struct kv own = kv_of(pair);
    candidate->created = own.create_revision;
    if (etcd_candidate_find_holder(store, &candidate->range) != pair) {
        wait_for_change(candidate, store);
    } else if (own.create_revision != candidate->put_created &&
               etcd_candidate_is_removable(store, &candidate->range, &own)) {
        update_key(candidate, own.create_revision, own.value);
    } else {
        respond_acquired(candidate, (uint64_t)store->revision, &own);
    }
}

static void on_key_applied(struct gateway_call *call) {
    struct gateway_candidate *candidate = call->state;
    const struct pair *pair = store_get(node_machine_state(call->api->node), candidate->key);
    struct kv own = pair != NULL ? kv_of(pair) : (struct kv){.value = candidate->value};
    /* A call writes its value once. Concurrent campaigns of one lease would otherwise overwrite each other forever. */
    bool has_written = own.create_revision == candidate->put_created || own.create_revision == candidate->updated;
    if (is_lock(candidate) || has_written || key_compare(own.value, candidate->value) == 0) {
        check_acquired(candidate);
    } else { /* The key exists from an earlier campaign with another value. */
        candidate->updated = own.create_revision;
        update_key(candidate, own.create_revision, candidate->value);
    }
}

static void on_key_committed(struct gateway_call *call, const struct message_outcome *outcome) {
    struct gateway_candidate *candidate = call->state;
    if (!outcome->omitted) {
        bool put = json_member(outcome->result, "succeeded", &(struct json_span){0});
        if (put || is_lock(candidate) || candidate->put_revision == 0) { /* A Campaign ignores its later update. */
            candidate->put_revision = gateway_result_revision(outcome->result);
        }
        candidate->put_created = put ? (int64_t)candidate->put_revision : 0;
    }
    const struct node_query query = {
        .consistency = NODE_STALE, .catch_up = NODE_CATCH_UP_NONE, .min_index = outcome->id.index};
    gateway_read(call, (struct api_read){.query = query}, on_key_applied);
}

static void put_candidate_key(struct gateway_candidate *candidate) {
    struct etcd_put own = {.key = candidate->key, .value = candidate->value, .lease = candidate->lease};
    propose_if(candidate->call, candidate->key, 0, (struct etcd_operation){.put = &own}, on_key_committed);
}

static void on_lease_granted(struct gateway_call *call, const struct message_outcome *outcome) {
    struct gateway_candidate *candidate = call->state;
    if (read_granted_lease(candidate, outcome)) {
        build_key(candidate);
        put_candidate_key(candidate);
    }
}

/* Deletes the key of a client that has disconnected, so that it cannot acquire the lock later. A key stays if an earlier
 * call or a retry with the same lease may have acquired the lock with it. */
static void cancel_campaign(struct gateway_call *call) {
    struct gateway_candidate *candidate = call->state;
    if (candidate->waiting && call->pending.principal->must_log_in && !candidate->owns_lease) {
        return; /* The key keeps the client's place while it logs in. Without a login, the lease expires. */
    }
    if (candidate->waiting) {
        struct json_writer writer = {0};
        etcd_candidate_write_removal(candidate->key, candidate->created, candidate->created == candidate->put_created,
                                     &writer);
        propose_cleanup(call->api, &as_node, api_take_body(&writer), ignore_outcome);
        return;
    }
    gateway_withdraw(call);
    if (candidate->owns_lease) {
        const struct etcd_request revoke = {.call = ETCD_CALL_REVOKE, .lease = {.id = candidate->lease}};
        propose_cleanup(call->api, &as_node, gateway_encode_request(&revoke), ignore_outcome);
    } else if (call->may_take_effect && candidate->key.size > 0) {
        withdraw_candidate(candidate);
    }
}

static void start_campaign(struct gateway_call *call) {
    struct gateway_candidate *candidate = call->state;
    if (!check_access(candidate)) {
        return;
    }
    call->on_cancel = cancel_campaign;
    if (candidate->lease == 0) {
        grant_lease(candidate, on_lease_granted);
    } else {
        build_key(candidate);
        put_candidate_key(candidate);
    }
}

void gateway_campaign(struct gateway_call *call, const void *message) {
    if (create_candidate(call, message) == NULL) {
        return;
    }
    if (call->pending.principal->is_user && !has_access(call->state, &(struct problem){0})) { /* This node may lag. */
        gateway_read(call, (struct api_read){0}, start_campaign);
    } else {
        start_campaign(call);
    }
}

void gateway_lock(struct gateway_call *call, const void *message) {
    struct etcd_lock_request request = *(const struct etcd_lock_request *)message;
    request.value = (struct json_span){0};
    gateway_campaign(call, &request);
}

/* -- Unlock, Proclaim and Resign -- */

/* Responds with an error that reports the state of the election, and so counts as served. */
static void fail_condition(struct gateway_call *call, const char *text) {
    gateway_fail_error(
        call, &(struct gateway_error){.code = GRPC_UNKNOWN, .text = text, .name = problem_name(PROBLEM_CONDITION_FAILED)});
}

static void on_key_changed(struct gateway_call *call, const struct message_outcome *outcome) {
    struct json_span succeeded;
    bool must_succeed = call->method->handle == gateway_proclaim;
    if (outcome->omitted) {
        gateway_fail_error(call, &gateway_response_dropped);
    } else if (must_succeed && !json_member(outcome->result, "succeeded", &succeeded)) {
        fail_condition(call, "election: not leader");
    } else {
        gateway_respond(call, gateway_result_revision(outcome->result), &(struct etcd_response){.header = NULL});
    }
}

void gateway_unlock(struct gateway_call *call, const void *message) {
    const struct etcd_unlock_request *request = message;
    if (request->key.size == 0) {
        gateway_fail(call, GRPC_UNKNOWN, "etcdserver: key is not provided");
        return;
    }
    propose_request(call, &(struct etcd_request){.call = ETCD_CALL_DELETE, .delete_range = {.key = request->key}},
                    on_key_changed);
}

/* Returns false if the request names no key; the call has then failed. */
static bool check_leader_key(struct gateway_call *call, const struct etcd_leader_key *leader) {
    if (leader != NULL && leader->key.size > 0) {
        return true;
    }
    gateway_fail(call, GRPC_UNKNOWN,
                 leader == NULL ? "\"leader\" field must be provided" : "etcdserver: key is not provided");
    return false;
}

static void put_leader_value(struct gateway_candidate *leader) {
    struct etcd_put put = {.key = leader->key, .value = leader->value, .lease = leader->lease};
    propose_if(leader->call, leader->key, leader->created, (struct etcd_operation){.put = &put}, on_key_changed);
}

static void on_leader_lease_granted(struct gateway_call *call, const struct message_outcome *outcome) {
    if (read_granted_lease(call->state, outcome)) {
        call->may_take_effect = !call->pending.principal->is_user; /* A denial must reach the user. The lease expires. */
        put_leader_value(call->state);
    }
}

void gateway_proclaim(struct gateway_call *call, const void *message) {
    const struct etcd_proclaim_request *request = message;
    struct problem problem;
    if (!check_leader_key(call, request->leader)) {
        return;
    }
    if (!call->pending.principal->is_user &&
        !gateway_allows_range(call, request->leader->key, (struct json_span){0}, true, &problem)) {
        gateway_fail_problem(call, &problem);
        return;
    }
    const struct etcd_lock_request copied = {
        .name = request->leader->key, .lease = request->leader->lease, .value = request->value};
    struct gateway_candidate *leader = create_candidate(call, &copied);
    if (leader == NULL) {
        return;
    }
    leader->key = leader->name;
    leader->created = request->leader->rev;
    if (leader->lease == 0) { /* Without a lease, the key would lead forever. */
        grant_lease(leader, on_leader_lease_granted);
    } else {
        put_leader_value(leader);
    }
}

void gateway_resign(struct gateway_call *call, const void *message) {
    const struct etcd_leader_key *leader = ((const struct etcd_proclaim_request *)message)->leader;
    if (check_leader_key(call, leader)) {
        struct etcd_delete end = {.key = leader->key};
        propose_if(call, leader->key, leader->rev, (struct etcd_operation){.delete_range = &end}, on_key_changed);
    }
}

/* -- Leader and Observe -- */

static void send_leader(struct gateway_candidate *candidate, const struct pair *holder, bool last) {
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    struct kv key_value = kv_of(holder);
    struct etcd_header header = gateway_header(call->api, (uint64_t)store->revision);
    struct etcd_leader_response response = {.header = &header, .kv = &key_value};
    work_count(0, kv_size(holder));
    candidate->sent_revision = key_value.mod_revision;
    (last ? call->transport->respond : call->transport->send)(call, &etcd_leader_response_schema, &response);
}

static void observe_leader(struct gateway_candidate *candidate) {
    if (!check_access(candidate)) {
        return;
    }
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    const struct pair *holder = etcd_candidate_find_holder(store, &candidate->range);
    if (holder != NULL && kv_of(holder).mod_revision != candidate->sent_revision && call->transport->has_space(call)) {
        send_leader(candidate, holder, false);
    }
    wait_for_change(candidate, store);
}

static void on_leader_readable(struct gateway_call *call) {
    struct gateway_candidate *candidate = call->state;
    const struct pair *holder = etcd_candidate_find_holder(node_machine_state(call->api->node), &candidate->range);
    if (call->method->streams) {
        observe_leader(candidate);
    } else if (holder == NULL) {
        fail_condition(call, "election: no leader");
    } else {
        send_leader(candidate, holder, true);
    }
}

void gateway_leader(struct gateway_call *call, const void *message) {
    const struct gateway_candidate *candidate = create_candidate(call, message);
    if (candidate != NULL) {
        const struct machine_keys keys = etcd_keys_of_range(candidate->prefix, candidate->prefix_end, false);
        gateway_read(call, (struct api_read){.keys = &keys, .adopts = true, .metrics = SUBMISSION_COUNTED},
                     on_leader_readable);
    }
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

void gateway_elections_turn(struct gateway *gateway, const struct gateway_ending *ending) {
    struct gateway_candidate *following;
    for (struct gateway_candidate *at = gateway->candidates; ending != NULL && at != NULL; at = following) {
        following = at->next;
        if (gateway_ending_applies(gateway, ending, at->call->begun_ms)) {
            stop_waiting(at);
            gateway_fail_error(at->call, &ending->error);
        }
    }
    if (gateway->candidates == NULL) {
        return;
    }
    struct gateway_candidate *candidate;
    gateway->api->has_work |= !etcd_candidate_index_update(&gateway->elections, node_machine_state(gateway->api->node));
    uint64_t slice = work_done;
    while (!work_slice_is_over(slice) && (candidate = etcd_candidate_index_next(&gateway->elections)) != NULL) {
        work_count(NODE_MESSAGE_WORK, candidate->name.size);
        if (candidate->call->method->streams) {
            observe_leader(candidate);
        } else {
            check_acquired(candidate);
        }
    }
    gateway->api->has_work |= work_slice_is_over(slice);
}

void gateway_elections_recheck(struct gateway *gateway) {
    struct gateway_candidate *following;
    for (struct gateway_candidate *at = gateway->candidates; at != NULL; at = following) {
        following = at->next;
        (void)check_access(at);
    }
}
