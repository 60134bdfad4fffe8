#include "api/etcd/election.h"

#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/machine/etcd/etcd.h"
#include "server/machine/etcd/service_request.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LEASE_TTL_S = 60 /* Of who brings none. */ };

/* One who waits for a lock or an office, or watches who has it. */
struct gateway_candidate {
    struct gateway_candidate *next; /* In the gateway's list, while it waits. */
    struct gateway_candidate *previous;
    struct gateway_call *call;
    struct etcd_interest interest;
    bool waits;
    int64_t lease;
    int64_t told; /* Of who watches: the revision of what it was told last. */
    struct json_span name;
    struct json_span value;
    struct json_span key;        /* Its own; of who watches: none. */
    struct json_span prefix;     /* The name and a slash, */
    struct json_span prefix_end; /* and what follows all that begins so. */
    char bytes[];
};

/* -- Questions to the machine -- */

/* The last of the lines that `done` gets is the request's. Where the state is another cluster's, it is adopted in the same
 * breath (gateway.h). */
static void propose(struct gateway_call *call, const struct etcd_request *request, node_propose_done done, void *context) {
    struct node *node = call->api->node;
    struct node_brief brief;
    node_brief(node, &brief);
    if (brief.cluster_id[0] == '\0') {
        gateway_fail(call, GRPC_UNAVAILABLE, "etcdserver: no leader");
        return;
    }
    struct json_writer writer = {0};
    bool adopts = !etcd_belongs(node_machine_state(node), brief.cluster_id);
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

/* One operation, if the key was created at that revision (0: if there is none). */
static void propose_if(struct gateway_call *call, struct json_span key, int64_t created, struct etcd_operation operation,
                       node_propose_done done, void *context) {
    struct etcd_compare compare = {.target = ETCD_CREATE, .key = key, .create_revision = created};
    const struct etcd_request request = {
        .call = ETCD_CALL_TXN,
        .txn = {.compare = {.items = &compare, .count = 1}, .success = {.items = &operation, .count = 1}}};
    propose(call, &request, done, context);
}

/* False: it failed, and the call has ended. etcd asks itself as a client here, and loses what kind of error it was. */
static bool is_done(struct gateway_call *call, const struct message_outcome *outcome) {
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

static void leave(struct gateway_candidate *candidate) {
    struct gateway *gateway = candidate->call->api->other_api;
    if (!candidate->waits) {
        return;
    }
    candidate->waits = false;
    etcd_interests_remove(&gateway->elections, &candidate->interest);
    LIST_UNLINK(gateway->candidates, candidate);
}

static void release(void *state) {
    leave(state);
    free(state);
}

static void wait(struct gateway_candidate *candidate, const struct store *store) {
    struct gateway *gateway = candidate->call->api->other_api;
    if (!candidate->waits) {
        candidate->waits = true;
        LIST_PUSH(gateway->candidates, candidate);
    }
    if (candidate->interest.place == ETCD_INTEREST_IDLE) {
        etcd_interests_add(&gateway->elections, store, &candidate->interest, store->revision + 1);
    }
}

static struct json_span put(char **inout_at, struct json_span first, const char *second) {
    char *begin = *inout_at;
    if (first.size > 0) {
        memcpy(begin, first.data, first.size);
    }
    memcpy(begin + first.size, second, strlen(second));
    *inout_at += first.size + strlen(second);
    return (struct json_span){begin, (size_t)(*inout_at - begin)};
}

static struct gateway_candidate *create(struct gateway_call *call, const struct etcd_lock_request *request) {
    size_t name = request->name.size;
    struct gateway_candidate *candidate =
        memory_zalloc(sizeof *candidate + 4 * name + request->value.size + sizeof "///0123456789abcdef");
    char *at = candidate->bytes;
    candidate->call = call;
    candidate->lease = request->lease;
    candidate->name = put(&at, request->name, "");
    candidate->value = put(&at, request->value, "");
    candidate->prefix = put(&at, request->name, "/");
    candidate->prefix_end = put(&at, request->name, "0"); /* The letter after the slash. */
    candidate->key = (struct json_span){at, 0};
    candidate->interest.range = key_range_of(candidate->prefix, candidate->prefix_end);
    candidate->interest.owner = candidate;
    call->state = candidate;
    call->release = release;
    return candidate;
}

static void name_key(struct gateway_candidate *candidate) {
    char number[sizeof "/0123456789abcdef"];
    snprintf(number, sizeof number, "/%" PRIx64, (uint64_t)candidate->lease);
    char *at = (char *)(uintptr_t)candidate->key.data;
    candidate->key = put(&at, candidate->name, number);
}

/* Who has it: the oldest key there. NULL: nobody. */
static const struct pair *find_first(const struct store *store, const struct gateway_candidate *candidate) {
    const struct key_range *range = &candidate->interest.range;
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

static void stand(struct gateway_candidate *candidate);

static void proclaimed(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_candidate *candidate = context;
    if (is_done(candidate->call, &outcomes[count - 1])) {
        stand(candidate);
    }
}

static void answer_lock(struct gateway_candidate *candidate, uint64_t revision, const struct kv *own) {
    struct etcd_leader_key leader = {candidate->name, own->key, own->create_revision, own->lease};
    struct etcd_lock_response lock = {.key = own->key};
    struct etcd_campaign_response campaign = {.leader = &leader};
    bool locks = candidate->call->method->response == &etcd_lock_response_shape;
    gateway_answer(candidate->call, revision, locks ? (void *)&lock : (void *)&campaign);
}

/* What is first stays so for as long as it is there: the state here may lag behind, and is still right. */
static void look(struct gateway_candidate *candidate) {
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    const struct pair *pair = store_get(store, candidate->key);
    if (pair == NULL) {
        gateway_fail(call, GRPC_UNKNOWN, "mutex: session is expired");
        return;
    }
    const struct pair *first = find_first(store, candidate);
    if (first == pair) {
        struct kv own = kv_of(pair);
        answer_lock(candidate, (uint64_t)store->revision, &own);
    } else {
        wait(candidate, store);
    }
}

static void known_here(void *context, const struct node_query_answer *answer) {
    struct gateway_candidate *candidate = context;
    struct gateway_call *call = candidate->call;
    if (answer->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &answer->problem);
        return;
    }
    const struct pair *pair = store_get(node_machine_state(call->api->node), candidate->key);
    struct kv own = pair != NULL ? kv_of(pair) : (struct kv){.value = candidate->value};
    if (key_compare(own.value, candidate->value) == 0) {
        look(candidate);
        return;
    }
    /* It stood already, for something else. */
    struct etcd_put change = {.key = candidate->key, .value = candidate->value, .lease = candidate->lease};
    propose_if(call, candidate->key, own.create_revision, (struct etcd_operation){.put = &change}, proclaimed, candidate);
}

static void stood(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_candidate *candidate = context;
    struct gateway_call *call = candidate->call;
    if (is_done(call, &outcomes[count - 1])) {
        const struct node_query query = {.consistency = NODE_STALE,
                                         .catch_up = NODE_CATCH_UP_NONE,
                                         .min_index = outcomes[count - 1].id.index,
                                         .wait = call->pending.wait};
        call->pending.ticket = node_query(call->api->node, &query, known_here, candidate);
    }
}

static void stand(struct gateway_candidate *candidate) {
    struct etcd_put own = {.key = candidate->key, .value = candidate->value, .lease = candidate->lease};
    propose_if(candidate->call, candidate->key, 0, (struct etcd_operation){.put = &own}, stood, candidate);
}

static void granted(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_candidate *candidate = context;
    struct json_span id;
    uint64_t number = 0;
    if (!is_done(candidate->call, &outcomes[count - 1])) {
        return;
    }
    if (json_member(outcomes[count - 1].result, "ID", &id)) {
        (void)json_number_uint64((struct json_span){id.data + 1, id.size - 2}, INT64_MAX, &number);
    }
    candidate->lease = (int64_t)number;
    name_key(candidate);
    stand(candidate);
}

static void forgotten(void *context, const struct message_outcome *outcomes, size_t count) {
    (void)context;
    (void)outcomes;
    (void)count;
}

/* Who hangs up while it waits shall not get it later. */
static void withdraw(struct gateway_call *call) {
    struct gateway_candidate *candidate = call->state;
    if (candidate->waits) {
        const struct etcd_request request = {.call = ETCD_CALL_DELETE, .delete_range = {.key = candidate->key}};
        propose(call, &request, forgotten, NULL);
    } else {
        gateway_withdraw(call);
    }
}

void gateway_campaign(struct gateway_call *call, const void *message) {
    struct gateway_candidate *candidate = create(call, message);
    call->undo = withdraw;
    if (candidate->lease == 0) {
        propose(call, &(struct etcd_request){.call = ETCD_CALL_GRANT, .lease = {.ttl = LEASE_TTL_S}}, granted, candidate);
    } else {
        name_key(candidate);
        stand(candidate);
    }
}

void gateway_lock(struct gateway_call *call, const void *message) {
    struct etcd_lock_request request = *(const struct etcd_lock_request *)message;
    request.value = (struct json_span){0};
    gateway_campaign(call, &request);
}

/* -- What the holder does -- */

static void changed(void *context, const struct message_outcome *outcomes, size_t count) {
    struct gateway_call *call = context;
    struct json_span succeeded;
    bool must = call->method->handle == gateway_proclaim;
    if (!is_done(call, &outcomes[count - 1])) {
        return;
    }
    if (must && !json_member(outcomes[count - 1].result, "succeeded", &succeeded)) {
        gateway_fail(call, GRPC_UNKNOWN, "election: not leader");
    } else {
        gateway_answer(call, gateway_result_revision(outcomes[count - 1].result), &(struct etcd_response){.header = NULL});
    }
}

void gateway_unlock(struct gateway_call *call, const void *message) {
    const struct etcd_unlock_request *request = message;
    if (request->key.size == 0) {
        gateway_fail(call, GRPC_UNKNOWN, "etcdserver: key is not provided");
        return;
    }
    propose(call, &(struct etcd_request){.call = ETCD_CALL_DELETE, .delete_range = {.key = request->key}}, changed, call);
}

static void change(struct gateway_call *call, const struct etcd_proclaim_request *request, bool resigns) {
    const struct etcd_leader_key *leader = request->leader;
    if (leader == NULL || leader->key.size == 0) {
        gateway_fail(call, GRPC_UNKNOWN, "\"leader\" field must be provided");
        return;
    }
    struct etcd_put value = {.key = leader->key, .value = request->value, .lease = leader->lease};
    struct etcd_delete end = {.key = leader->key};
    propose_if(call, leader->key, leader->rev,
               resigns ? (struct etcd_operation){.delete_range = &end} : (struct etcd_operation){.put = &value}, changed,
               call);
}

void gateway_proclaim(struct gateway_call *call, const void *message) {
    change(call, message, false);
}

void gateway_resign(struct gateway_call *call, const void *message) {
    change(call, message, true);
}

/* -- Who leads -- */

static void tell(struct gateway_candidate *candidate, const struct pair *first, bool last) {
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    struct kv kv = kv_of(first);
    struct etcd_key_value told = {kv.key, kv.create_revision, kv.mod_revision, kv.version, kv.value, kv.lease};
    struct etcd_header header = gateway_header(call->api, (uint64_t)store->revision);
    struct etcd_leader_response response = {.header = &header, .kv = &told};
    candidate->told = kv.mod_revision;
    (last ? call->way->answer : call->way->tell)(call, &etcd_leader_response_shape, &response);
}

static void watch(struct gateway_candidate *candidate) {
    struct gateway_call *call = candidate->call;
    const struct store *store = node_machine_state(call->api->node);
    const struct pair *first = find_first(store, candidate);
    if (first != NULL && kv_of(first).mod_revision != candidate->told && call->way->has_room(call)) {
        tell(candidate, first, false);
    }
    wait(candidate, store);
}

static void found(void *context, const struct node_query_answer *answer) {
    struct gateway_candidate *candidate = context;
    struct gateway_call *call = candidate->call;
    const struct pair *first = find_first(node_machine_state(call->api->node), candidate);
    call->pending.ticket = 0;
    if (answer->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &answer->problem);
    } else if (call->method->streams) {
        watch(candidate);
    } else if (first == NULL) {
        gateway_fail(call, GRPC_UNKNOWN, "election: no leader");
    } else {
        tell(candidate, first, true);
    }
}

static void find(void *context, const struct problem *problem, raft_index min_index) {
    struct gateway_call *call = context;
    if (problem->code != PROBLEM_NONE) {
        gateway_fail_problem(call, problem);
    } else {
        const struct node_query query = {.min_index = min_index, .wait = call->pending.wait};
        call->pending.ticket = node_query(call->api->node, &query, found, call->state);
    }
}

void gateway_leader(struct gateway_call *call, const void *message) {
    (void)create(call, message);
    gateway_call_adopt(call, true, find);
}

static void watch_on(struct gateway_call *call) {
    watch(call->state);
}

/* Whoever is slow hears of the newest. */
void gateway_observe(struct gateway_call *call, const void *message) {
    call->go_on = watch_on;
    gateway_leader(call, message);
}

/* -- A turn of the loop -- */

void gateway_elections_turn(struct gateway *gateway, const struct gateway_error *end) {
    while (end != NULL && gateway->candidates != NULL) {
        struct gateway_call *call = gateway->candidates->call;
        leave(gateway->candidates);
        gateway_fail_error(call, end);
    }
    if (gateway->candidates == NULL) {
        return;
    }
    struct etcd_interest *interest;
    etcd_interests_update(&gateway->elections, node_machine_state(gateway->api->node));
    while ((interest = etcd_interests_next(&gateway->elections)) != NULL) {
        struct gateway_candidate *candidate = interest->owner;
        if (candidate->call->method->streams) {
            watch(candidate);
        } else {
            look(candidate);
        }
    }
}
