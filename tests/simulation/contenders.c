#include "contenders.h"

#include "server/base/min_max.h"
#include "tests/unit/server/cluster_waiters.h"

constexpr size_t CONTENDERS_MAX = 6;
constexpr unsigned LONE_PUTS_MAX = 40;  /* Bounds the keys that the lone client leaves in the state. */
constexpr uint64_t ACT_RATE = 2000;     /* The least chance in 10,000 that a client acts in a step. */
constexpr uint64_t CLOCKS_PERCENT = 80; /* The share of a wait that passes even with the fastest clocks. */
constexpr uint64_t CALM_MS = 3 * NODE_TIMEOUT_MAX_MS;

enum contender_state { CONTENDER_IDLE, CONTENDER_PREPARING, CONTENDER_WAITING, CONTENDER_WRITING, CONTENDER_HOLDING };

struct contender {
    enum contender_state state;
    unsigned number; /* The lone client has 1. */
    char key[16];
    struct waiter waiter;
    struct client *write; /* While it is preparing or writing. */
    uint32_t wait_ms;
    uint64_t deadline_ms; /* The latest time for the callback, by its node's clock. */
};

struct contenders {
    struct contender list[CONTENDERS_MAX];
    size_t count;
    unsigned lock_count;
    unsigned lone_keys;
    unsigned lone_puts;
};

static uint64_t pick(struct simulation *simulation, uint64_t bound) {
    return draw(simulation, FAULT_WAITERS, bound);
}

static bool is_lone(const struct contender *contender) {
    return contender->number == 1;
}

/* Returns nullptr if the chosen node is down. */
static struct member *pick_member(struct simulation *simulation) {
    struct member *member = &simulation->cluster->members[pick(simulation, simulation->cluster->count)];
    return member_is_up(member) ? member : nullptr;
}

static struct client *propose(struct member *member, const char *command) {
    const uint32_t timeout_ms = MIN(10 * member->options.election_timeout_ms, (uint32_t)NODE_TIMEOUT_MAX_MS);
    return cluster_propose_with(member->cluster, member->at, command, timeout_ms, true);
}

static struct client *put_key(struct member *member, const char *key) {
    char command[80];
    snprintf(command, sizeof command, "{\"op\":\"put\",\"key\":\"%s\",\"value\":1}", key);
    return propose(member, command);
}

static struct client *delete_key(struct member *member, const char *key) {
    char command[80];
    snprintf(command, sizeof command, "{\"op\":\"delete\",\"key\":\"%s\",\"number\":1}", key);
    return propose(member, command);
}

/* -- Under faults -- */

static void join_queue(struct simulation *simulation, struct contender *contender, struct member *member,
                       enum key_condition_kind kind) {
    const uint64_t most_ms = MIN(simulation->plan.election_ms * UINT64_C(8), (uint64_t)NODE_TIMEOUT_MAX_MS);
    const uint32_t timeout_ms = 1 + (uint32_t)pick(simulation, most_ms);
    contender->wait_ms = 1 + (uint32_t)pick(simulation, pick(simulation, 2) == 0 ? most_ms : most_ms / 16);
    node_tick(member->node, member_now_ms(member)); /* Its pause may have ended in this step. */
    contender->deadline_ms = member->node->now_ms + contender->wait_ms + timeout_ms + simulation->plan.heartbeat_ms;
    contender->state = CONTENDER_WAITING;
    TELL(simulation, "contender %u waits at node %zu for %s, for %" PRIu32 " ms", contender->number, member->at + 1,
         contender->key, contender->wait_ms);
    waiter_join(&contender->waiter, member,
                (struct waiter_options){.key = contender->key,
                                        .value = contender->number,
                                        .kind = kind,
                                        .wait_ms = contender->wait_ms,
                                        .timeout_ms = timeout_ms,
                                        .stay = pick(simulation, 16) == 0});
}

/* The lone client may first create its key, which a deposed leader then lacks. */
static void begin_round(struct simulation *simulation, struct contender *contender, struct member *member) {
    struct contenders *contenders = simulation->contenders;
    if (is_lone(contender)) {
        snprintf(contender->key, sizeof contender->key, "w/%u", ++contenders->lone_keys);
    } else {
        snprintf(contender->key, sizeof contender->key, "lock/%u", (unsigned)pick(simulation, contenders->lock_count));
    }
    if (is_lone(contender) && contenders->lone_puts < LONE_PUTS_MAX && pick(simulation, 2) == 0) {
        contenders->lone_puts++;
        contender->write = put_key(member, contender->key);
        contender->state = CONTENDER_PREPARING;
    } else {
        join_queue(simulation, contender, member, KEY_CONDITION_ABSENT);
    }
}

static void check_undecided(const struct contender *contender) {
    const struct node *node = contender->waiter.member->node;
    const bool is_asleep = !node_is_busy(node) && !node_has_work(node) && node_next_deadline_ms(node) > node->now_ms;
    ck_assert_msg(!is_asleep || node->now_ms <= contender->deadline_ms, "contender %u is not called back in time",
                  contender->number);
}

static void check_over(const struct contender *contender) {
    const struct waiter *waiter = &contender->waiter;
    const uint64_t waited_ms = waiter->decided_ms - waiter->joined_ms;
    ck_assert_msg(!is_lone(contender), "the wait for %s is over, although its condition holds", contender->key);
    /* Each of the two clocks rounds to milliseconds. */
    ck_assert_msg(waited_ms + 2 >= contender->wait_ms * CLOCKS_PERCENT / 100,
                  "a wait of %" PRIu32 " ms is over after %" PRIu64 " ms", contender->wait_ms, waited_ms);
}

static void follow_wait(struct simulation *simulation, struct contender *contender, bool gives_up) {
    struct waiter *waiter = &contender->waiter;
    if (!waiter->is_decided) {
        check_undecided(contender);
    } else if (waiter->problem.code == PROBLEM_CONDITION_FAILED) {
        check_over(contender);
    }
    if (waiter->member->paused || !(waiter->is_decided || gives_up)) {
        return;
    }
    TELL(simulation, "contender %u %s %s", contender->number, waiter->is_decided ? "hears:" : "gives up",
         waiter_is_granted(waiter) ? "granted" : waiter->problem.detail);
    if (waiter_is_granted(waiter) && !is_lone(contender) && !gives_up) {
        contender->write = propose(waiter->member, waiter->command);
        contender->state = CONTENDER_WRITING;
    } else {
        waiter_leave(waiter, false);
        contender->state = CONTENDER_IDLE;
    }
}

static void follow_write(struct contender *contender) {
    const struct client *write = contender->write;
    if (write->answers > 0 && !write->member->paused) {
        waiter_leave(&contender->waiter, client_has_swapped(write));
        const bool may_hold = client_has_swapped(write) || write->lines[0].problem.outcome_unknown;
        contender->state = may_hold ? CONTENDER_HOLDING : CONTENDER_IDLE;
    }
}

/* Handles the responses of a contender that is in a queue. Returns false if it is in none. */
static bool follow_queue(struct simulation *simulation, struct contender *contender, bool gives_up) {
    if (contender->state != CONTENDER_WAITING && contender->state != CONTENDER_WRITING) {
        return false;
    }
    if (waiter_is_lost(&contender->waiter)) {
        ck_assert_msg(contender->waiter.is_decided, "a node has ended without calling contender %u", contender->number);
        contender->state = contender->state == CONTENDER_WRITING ? CONTENDER_HOLDING : CONTENDER_IDLE;
    } else if (contender->state == CONTENDER_WAITING) {
        follow_wait(simulation, contender, gives_up);
    } else {
        follow_write(contender);
    }
    return true;
}

/* A release may get lost, so an idle contender sometimes breaks its last lock. */
static void act(struct simulation *simulation, struct contender *contender, struct member *member) {
    if (contender->state == CONTENDER_PREPARING) {
        const struct client *write = contender->write;
        if (write->answers > 0 && write->lines[0].problem.code == PROBLEM_NONE) {
            join_queue(simulation, contender, member, KEY_CONDITION_PRESENT);
        } else if (write->answers > 0) {
            contender->state = CONTENDER_IDLE;
        }
    } else if (contender->state == CONTENDER_HOLDING ||
               (!is_lone(contender) && contender->key[0] != '\0' && pick(simulation, 8) == 0)) {
        delete_key(member, contender->key);
        contender->state = CONTENDER_IDLE;
    } else {
        begin_round(simulation, contender, member);
    }
}

void contenders_step(struct simulation *simulation) {
    struct contenders *contenders = simulation->contenders;
    for (size_t i = 0; contenders != nullptr && i < contenders->count; i++) {
        struct contender *contender = &contenders->list[i];
        struct member *member = pick_member(simulation);
        if (!follow_queue(simulation, contender, pick(simulation, 40) == 0) && member != nullptr &&
            draw_fault(simulation, FAULT_WAITERS, ACT_RATE + simulation->plan.rate[FAULT_WAITERS])) {
            act(simulation, contender, member);
        }
    }
}

void contenders_finish(struct simulation *simulation) {
    struct contenders *contenders = simulation->contenders;
    for (size_t i = 0; contenders != nullptr && i < contenders->count; i++) {
        for (uint64_t ms = 0; follow_queue(simulation, &contenders->list[i], false); ms += simulation->plan.heartbeat_ms) {
            if (ms > CALM_MS) {
                CLUSTER_STUCK("contender %zu never leaves its queue", i + 1);
            }
            cluster_run(simulation->cluster, simulation->plan.heartbeat_ms);
        }
    }
}

void contenders_create(struct simulation *simulation) {
    if (simulation->plan.rate[FAULT_WAITERS] == 0 || simulation->cluster->members[0].options.machine != machine_hashmap()) {
        return;
    }
    struct contenders *contenders = simulation->contenders = memory_zalloc(sizeof *contenders);
    contenders->count = 3 + (size_t)pick(simulation, CONTENDERS_MAX - 2);
    contenders->lock_count = 1 + (unsigned)pick(simulation, 2);
    for (size_t i = 0; i < contenders->count; i++) {
        contenders->list[i].number = (unsigned)i + 1;
    }
}

/* -- At rest -- */

#define LAST_LOCK "lock/end"

struct drill {
    struct simulation *simulation;
    struct member *leader;
    raft_term term;
    struct members members;
    raft_index members_index;
    size_t joined;
};

/* An operator's late request can still change the leader or the members, which voids the order. */
static bool is_undisturbed(const struct drill *drill) {
    const struct node_status status = cluster_status(drill->simulation->cluster, drill->leader->at);
    return node_is_leader(drill->leader->node) && status.raft.hard_state.term == drill->term &&
           status.members_index == drill->members_index;
}

/* Lets a little time pass. Returns false if the drill is void. */
static bool pass_time(const struct drill *drill, uint64_t begun_ms, const char *awaited) {
    struct cluster *cluster = drill->simulation->cluster;
    if (cluster->now_ms > begun_ms + CALM_MS) {
        CLUSTER_STUCK("a cluster at rest waits in vain for %s", awaited);
    }
    cluster_run(cluster, 1 + (drill->simulation->plan.network_ms / 2));
    return is_undisturbed(drill);
}

static bool await_waiters(const struct drill *drill, size_t count) {
    const uint64_t begun_ms = drill->simulation->cluster->now_ms;
    while (drill->leader->node->wait_queues->waiter_count != count) {
        if (!pass_time(drill, begun_ms, count == 0 ? "empty queues" : "a waiter's place")) {
            return false;
        }
    }
    return true;
}

/* Returns false if the write has no result, as during a transfer of the leadership. */
static bool await_result(const struct drill *drill, struct client *write) {
    return client_await(write)->lines[0].problem.code == PROBLEM_NONE && is_undisturbed(drill);
}

static bool fill_queue(struct drill *drill) {
    struct simulation *simulation = drill->simulation;
    if (!await_waiters(drill, 0) || !await_result(drill, put_key(drill->leader, LAST_LOCK))) {
        return false;
    }
    while (drill->joined < simulation->contenders->count) {
        struct contender *contender = &simulation->contenders->list[drill->joined++];
        const raft_node_id id = drill->members.list[pick(simulation, drill->members.count)].id;
        waiter_join(&contender->waiter, &simulation->cluster->members[id - 1],
                    (struct waiter_options){.key = LAST_LOCK, .value = contender->number});
        if (!await_waiters(drill, drill->joined)) {
            return false;
        }
    }
    return true;
}

static bool hand_over(const struct drill *drill, size_t next) {
    struct contender *list = drill->simulation->contenders->list;
    struct waiter *waiter = &list[next].waiter;
    const uint64_t begun_ms = drill->simulation->cluster->now_ms;
    ck_assert_msg(!waiter->is_decided, "waiter %zu is called back while the lock is held", next + 1);
    if (!await_result(drill, delete_key(drill->leader, LAST_LOCK))) {
        return false;
    }
    while (!waiter->is_decided) {
        if (!pass_time(drill, begun_ms, "a grant")) {
            return false;
        }
        for (size_t i = next + 1; i < drill->joined; i++) {
            ck_assert_msg(!list[i].waiter.is_decided, "waiter %zu overtakes waiter %zu", i + 1, next + 1);
        }
    }
    ck_assert_msg(waiter_is_granted(waiter), "waiter %zu gets no grant: %s", next + 1, waiter->problem.detail);
    struct client *write = propose(waiter->member, waiter->command);
    if (!await_result(drill, write)) {
        return false;
    }
    ck_assert_msg(client_has_swapped(write), "the write of waiter %zu fails after its grant", next + 1);
    waiter_leave(waiter, true);
    return true;
}

void contenders_check_order(struct simulation *simulation) {
    struct cluster *cluster = simulation->cluster;
    const size_t leader = cluster_leader(cluster);
    const struct node_status status = cluster_status(cluster, leader);
    struct drill drill = {.simulation = simulation,
                          .leader = &cluster->members[leader],
                          .term = status.raft.hard_state.term,
                          .members = *faults_settled(simulation),
                          .members_index = status.members_index};
    bool is_valid = fill_queue(&drill);
    for (size_t i = 0; i < drill.joined; i++) {
        struct waiter *waiter = &simulation->contenders->list[i].waiter;
        is_valid = is_valid && hand_over(&drill, i);
        if (waiter->handle != nullptr) {
            waiter_leave(waiter, false);
        }
    }
    TELL(simulation, "the order of %zu waiters is %s", drill.joined, is_valid ? "right" : "void");
}
