/* Clients that renew keys through any node, and retry after a timeout. No expiry may overtake a renewal that has reached a
 * running, connected node in time (server/node/clients/arrivals.h).
 *
 * Each pending renewal is inspected after every turn and step. It is exempt once a fault may have kept it from the leader.
 * The others are checked against the committed log. */
#include "parts.h"

#include "server/base/min_max.h"

enum {
    RENEWING_CLIENTS = 6,
    DRILL_ROUNDS = 6,
    DRILL_STEPS = 6, /* In a round, and again in its slow handler. */
    DRILL_STEP_MS_MAX = 150,
    RETRY_MS_MAX = 1000,  /* Bounds both the timeout of a retry and the pause before it, so that its place is still kept. */
    TRANSIT_DELAYS = 4,   /* A follower's last forward, a response, and the renewal's forward; one more covers drift. */
    DRIFT_PART = 10,      /* Two clocks differ by less than this part of a duration. */
    HANDOVER_PART = 4,    /* All nodes must be connected to a new leader after this part of an election timeout. */
    SETTLED_ELECTIONS = 5 /* Later, drift may hide that a follower's wait began while the leader was new. */
};

struct renewal {
    struct client *attempt; /* NULL: the client is idle. */
    char command[96];
    char key[24]; /* The idempotency key; "" if the client does not retry. */
    raft_term term;
    size_t leader;
    uint64_t begun_ms;
    uint64_t arrived_ms; /* The cluster time at `begun_ms`, or a later one. */
    bool began_at_follower;
    bool is_retry;
    bool was_connected; /* At the last inspection. */
    bool is_exempt;
};

struct committed_renewal {
    raft_index index;
    uint64_t arrived_ms;
};

struct renewals {
    void (*check_turn)(void *context, const struct member *member); /* The cluster's previous `turned`. */
    void *check_context;
    size_t forwards_at_once;
    bool is_in_drill;
    bool is_handler_slow; /* The next handler of the drill takes several steps. */
    raft_term term;       /* The latest term that has had a leader. */
    uint64_t elected_ms;  /* The time of its election. */
    struct renewal clients[RENEWING_CLIENTS];
    struct committed_renewal *committed; /* Owned. */
    size_t count;
    size_t capacity;
};

/* -- Exemptions -- */

static bool is_link_clear(const struct cluster *cluster, size_t from, size_t to) {
    return !cluster->lost[from][to] && !cluster->held[from][to] && !cluster->misrouted[from][to];
}

/* Returns true if none of the member's forwards, or of their responses, is lost or late. */
static bool are_forwards_punctual(const struct simulation *simulation, size_t from, size_t leader) {
    const struct cluster *cluster = simulation->cluster;
    for (size_t i = 0; i < cluster->packet_count; i++) {
        const struct packet *packet = cluster->packets[i];
        const bool is_awaited = packet->from == from && packet->kind == MESSAGE_PROPOSE && packet->token != 0;
        const bool is_lost = packet->lost || packet->not_sent || packet->state == PACKET_GONE || packet->to != leader;
        if (is_awaited && (is_lost || packet->due_ms > cluster->now_ms + simulation->plan.network_ms)) {
            return false;
        }
    }
    return true;
}

/* Returns true if the node waits for an earlier leader, or after a forward that has failed. */
static bool is_recovering(const struct node *node, raft_term term) {
    for (const struct forward *forward = node->forwards->list; forward != NULL; forward = forward->next) {
        if (forward->term != term || forward->is_repeated) {
            return true;
        }
    }
    return node->forwards->in_doubt != NULL || node->forwards->retry_ms >= node->now_ms;
}

/* Returns true if the follower's next forward takes all its commands. A deposed leader may still have some in a handler or
 * in its log, and batches take a round trip each. */
static bool can_forward_all(const struct node *node) {
    for (const struct proposal *proposal = node->proposals->queued.head; proposal != NULL; proposal = proposal->next) {
        if (proposal->count > 1) {
            return false;
        }
    }
    return !node_is_preparing(node) && node->proposals->appended.head == NULL;
}

static bool is_connected(const struct service *service, const struct member *member, size_t leader) {
    const struct cluster *cluster = member->cluster;
    const struct plan *plan = &service->simulation->plan;
    const struct node *node = member->node;
    raft_term term;
    if (node_leader(node) != leader + 1 || own_membership_leader(node, &term) == NULL || term != service->renewals->term ||
        is_recovering(node, term)) {
        return false;
    }
    const bool is_network_fast = 10 * plan->network_ms <= plan->election_ms;
    return member->at == leader ||
           (is_network_fast && is_link_clear(cluster, member->at, leader) && is_link_clear(cluster, leader, member->at) &&
            are_forwards_punctual(service->simulation, member->at, leader) && can_forward_all(node));
}

/* Returns true if a leader is paused, or does not know of its successor. Either may act on an old clock. */
static bool has_stale_leader(const struct service *service) {
    const struct cluster *cluster = service->simulation->cluster;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct member *member = &cluster->members[i];
        if (member->node != NULL && node_is_leader(member->node) &&
            (member->paused || raft_current_term(member->node->core) < service->renewals->term)) {
            return true;
        }
    }
    return false;
}

static void inspect_renewal(const struct service *service, struct renewal *renewal, size_t leader) {
    const struct member *member = renewal->attempt->member;
    if (!member_is_up(member) || member->life != renewal->attempt->life || has_stale_leader(service)) {
        renewal->is_exempt = true;
        return;
    }
    const bool was_connected = renewal->was_connected;
    renewal->was_connected = is_connected(service, member, leader);
    if (leader == CLUSTER_MAX) {
        return;
    }
    const uint64_t election_ms = service->simulation->plan.election_ms;
    const uint64_t led_ms = member->cluster->now_ms - service->renewals->elected_ms;
    if (led_ms > election_ms / HANDOVER_PART) {
        renewal->is_exempt |= !was_connected || !renewal->was_connected;
    }
    if (renewal->term != service->renewals->term) { /* A kept place ends with its leader. */
        renewal->is_exempt |= renewal->is_retry || led_ms > SETTLED_ELECTIONS * election_ms;
    }
}

static void inspect_all(const struct service *service) {
    struct renewals *renewals = service->renewals;
    struct cluster *cluster = service->simulation->cluster;
    const size_t leader = cluster_leader(cluster);
    const raft_term term = leader != CLUSTER_MAX ? raft_current_term(cluster_node(cluster, leader)->core) : 0;
    if (term > renewals->term) {
        renewals->term = term;
        renewals->elected_ms = cluster->now_ms;
    }
    for (struct renewal *renewal = renewals->clients; renewal < renewals->clients + RENEWING_CLIENTS; renewal++) {
        if (renewal->attempt != NULL && !renewal->is_exempt) {
            inspect_renewal(service, renewal, leader);
        }
    }
}

static void on_turned(void *context, const struct member *member) {
    const struct service *service = context;
    service->renewals->check_turn(service->renewals->check_context, member);
    /* The checks of liveness after the faults assume that one lost forward blocks no follower. */
    const bool is_renewing = !service->is_calm || service->renewals->is_in_drill;
    member->node->forwards->at_once = is_renewing ? service->renewals->forwards_at_once : FORWARDS_AT_ONCE;
    inspect_all(service);
}

/* -- Clients -- */

/* Sends an attempt to a node, mostly the leader or the one after it. Returns false if that is not running. */
static bool send_attempt(const struct service *service, struct renewal *renewal) {
    struct simulation *simulation = service->simulation;
    struct cluster *cluster = simulation->cluster;
    const size_t choices = service_draw(service, 4) > 0 ? 2 : cluster->count;
    const size_t at = (renewal->leader + service_draw(service, choices)) % cluster->count;
    if (!member_is_up(&cluster->members[at])) {
        return false;
    }
    TELL(simulation, "node %zu gets %s with the idempotency key \"%s\"", at + 1, renewal->command, renewal->key);
    if (renewal->key[0] == '\0') {
        renewal->attempt = cluster_propose(cluster, at, renewal->command);
        return true;
    }
    const uint64_t most_ms = at == renewal->leader ? MIN(2 * simulation->plan.step_ms, RETRY_MS_MAX) : RETRY_MS_MAX;
    const struct node_wait wait = {(uint32_t)(1 + service_draw(service, most_ms)), true};
    struct json_span command = json_span_of(renewal->command);
    struct origin origin = origin_plain();
    struct buffer *body = origin_with_key(renewal->key, strlen(renewal->key), &command, &origin);
    const struct node_proposal proposal = {.body = body, .commands = &command, .count = 1, .origins = &origin};
    renewal->attempt = client_new(cluster, at);
    renewal->attempt->ticket = node_propose(cluster_node(cluster, at), &proposal, wait, client_proposed, renewal->attempt);
    buffer_release(body);
    return true;
}

/* Only a leader that has applied an entry of its term is sure to have the latest cluster time. */
static void begin_renewal(const struct service *service, struct renewal *renewal) {
    struct simulation *simulation = service->simulation;
    const size_t leader = cluster_leader(simulation->cluster);
    const struct node *node = leader != CLUSTER_MAX ? cluster_node(simulation->cluster, leader) : NULL;
    if (node == NULL || node->applier.applied.term != service->renewals->term) {
        return;
    }
    const uint64_t turn_ms = MAX(cluster_clock_now(&node->clock), sessions_time_ms(node->applier.sessions));
    const uint64_t passed_ms = member_now_ms(&simulation->cluster->members[leader]) - node->clock.since_ms;
    *renewal = (struct renewal){.term = service->renewals->term,
                                .leader = leader,
                                .begun_ms = simulation->cluster->now_ms,
                                .arrived_ms = turn_ms + passed_ms,
                                .was_connected = true};
    const uint64_t value = simulation->next_value++;
    const char *key = service_keys[service_draw(service, RANDOM_KEYS)].literal;
    snprintf(renewal->command, sizeof renewal->command,
             "{\"op\":\"renew\",\"key\":%s,\"value\":%" PRIu64 ",\"ttl_ms\":%" PRIu64 "}", key, value,
             1 + service_draw_ttl_ms(service));
    if (!simulation->plan.has_budgets &&
        service_draw(service, 2) == 0) { /* The model of budgets knows only its own keys. */
        snprintf(renewal->key, sizeof renewal->key, "r%" PRIu64, value);
    }
    if (send_attempt(service, renewal)) {
        renewal->began_at_follower = renewal->attempt->member->at != leader;
    }
}

static void record_committed(const struct service *service, const struct renewal *renewal) {
    struct renewals *renewals = service->renewals;
    const uint64_t transit_ms = TRANSIT_DELAYS * (service->simulation->plan.network_ms + 1);
    const uint64_t drift_ms = (renewal->attempt->answered_ms - renewal->begun_ms) / DRIFT_PART;
    const struct committed_renewal committed = {.index = renewal->attempt->lines->id.index,
                                                .arrived_ms = renewal->arrived_ms +
                                                              (renewal->began_at_follower ? transit_ms + drift_ms : 0)};
    TELL(service->simulation, "the renewal at index %" PRIu64 " arrived by %" PRIu64 " ms: %s", committed.index,
         committed.arrived_ms, renewal->command);
    renewals->committed = memory_grow(renewals->committed, &renewals->capacity, renewals->count + 1, sizeof committed);
    renewals->committed[renewals->count++] = committed;
}

/* Returns true if the attempt has just timed out in the leader's queue. A follower's timeout does not show where it was. */
static bool has_kept_place(const struct renewal *renewal) {
    const struct client *attempt = renewal->attempt;
    const struct problem *problem = &attempt->lines->problem;
    return renewal->key[0] != '\0' && problem->code == PROBLEM_TIMEOUT && !problem->outcome_unknown &&
           attempt->member->at == renewal->leader &&
           attempt->member->cluster->now_ms <= attempt->answered_ms + RETRY_MS_MAX;
}

static void handle_response(const struct service *service, struct renewal *renewal) {
    const struct problem *problem = &renewal->attempt->lines->problem;
    if (!renewal->is_exempt && (problem->code == PROBLEM_NONE || problem->is_recorded)) {
        record_committed(service, renewal);
    }
    renewal->is_retry = has_kept_place(renewal);
    renewal->attempt = NULL;
    if (renewal->is_retry) {
        send_attempt(service, renewal);
    }
}

/* Renewals wait longest during a handler, so most of them begin then. */
void renewals_step(struct service *service) {
    struct simulation *simulation = service->simulation;
    const size_t leader = cluster_leader(simulation->cluster);
    const bool is_busy = leader != CLUSTER_MAX && member_is_busy(&simulation->cluster->members[leader]);
    for (size_t i = 0; i < RENEWING_CLIENTS; i++) {
        struct renewal *renewal = &service->renewals->clients[i];
        if (renewal->attempt == NULL && service_draw(service, is_busy ? 3 : 16) == 0) {
            begin_renewal(service, renewal);
        } else if (renewal->attempt != NULL && renewal->attempt->answers > 0) {
            handle_response(service, renewal);
        }
    }
    inspect_all(service);
}

/* -- The drill -- */

static void run_steps(struct service *service) {
    const uint64_t step_ms = MIN(service->simulation->plan.step_ms, DRILL_STEP_MS_MAX);
    for (size_t i = 0; i < DRILL_STEPS; i++) {
        renewals_step(service);
        cluster_run(service->simulation->cluster, service_draw(service, (2 * step_ms) + 1));
    }
}

static bool run_slow_handler(void *context, struct member *member) {
    struct service *service = context;
    struct cluster *cluster = member->cluster;
    service->simulation->call_utc_ms[member->at] = member_utc_ms(member);
    if (!service->renewals->is_handler_slow || !node_is_preparing(member->node)) {
        return false;
    }
    service->renewals->is_handler_slow = false;
    const bool transfers = service_draw(service, 3) == 0;
    TELL(service->simulation, "node %zu is busy%s", member->at + 1, transfers ? ", and is asked to hand over" : "");
    cluster->turned(cluster->turned_context, member);
    run_steps(service);
    if (transfers) {
        cluster_transfer_with(cluster, member->at, CLUSTER_MAX, NODE_TIMEOUT_DEFAULT_MS, false);
    }
    cluster->acting = member->at;
    return true;
}

void renewals_run_drill(struct service *service) {
    struct renewals *renewals = service->renewals;
    struct cluster *cluster = service->simulation->cluster;
    if (service->simulation->plan.slow || service_draw(service, 2) == 0) {
        return;
    }
    TELL(service->simulation, "drill: clients renew keys during slow handlers");
    bool (*const on_call)(void *, struct member *) = cluster->on_call;
    void *const on_call_context = cluster->on_call_context;
    cluster->on_call = run_slow_handler;
    cluster->on_call_context = service;
    memset(renewals->clients, 0, sizeof renewals->clients);
    renewals->is_in_drill = true;
    cluster_run(cluster, 2 * (uint64_t)service->simulation->plan.heartbeat_ms); /* Each node gets the limit in a turn. */
    for (size_t round = 0; round < DRILL_ROUNDS; round++) {
        renewals->is_handler_slow = true;
        run_steps(service);
    }
    renewals->is_in_drill = false;
    cluster->on_call = on_call;
    cluster->on_call_context = on_call_context;
}

/* -- The run -- */

void renewals_create(struct service *service) {
    struct cluster *cluster = service->simulation->cluster;
    struct renewals *renewals = service->renewals = memory_zalloc(sizeof *renewals);
    renewals->forwards_at_once = service_draw(service, 2) == 0 ? FORWARDS_AT_ONCE : 1 + (service_draw(service, 3) / 2);
    renewals->check_turn = cluster->turned;
    renewals->check_context = cluster->turned_context;
    cluster->turned = on_turned;
    cluster->turned_context = service;
}

void renewals_destroy(struct renewals *renewals) {
    free(renewals->committed);
    free(renewals);
}

void renewals_check_expiry(const struct renewals *renewals, raft_index index, uint64_t due_ms) {
    for (size_t i = 0; i < renewals->count; i++) {
        const struct committed_renewal *renewal = &renewals->committed[i];
        ck_assert_msg(renewal->index < index || renewal->arrived_ms >= due_ms,
                      "the renewal at index %" PRIu64 " reached a node by %" PRIu64 " ms, but the entry %" PRIu64
                      " expires a key of %" PRIu64 " ms",
                      renewal->index, renewal->arrived_ms, index, due_ms);
    }
}
