/* Writes that wait, on three nodes (server/node/waiter.h). Each test begins while the key "lock" is held. */
#include "tests/unit/server/cluster_waiters.h"
#include "tests/support/check_main.h"

#include "server/base/work.h"
#include "server/node/turn/invariants.h"

#define RELEASE "{\"op\":\"delete\",\"key\":\"lock\"}"

constexpr size_t MANY = 10000;

static struct cluster *cluster;
static size_t leader, follower, third;
static struct waiter waiters[MANY + 1];
static size_t waiter_count;

static void commit(size_t at, const char *command) {
    ck_assert_int_eq(client_await(cluster_propose(cluster, at, command))->lines[0].problem.code, PROBLEM_NONE);
    cluster_settle(cluster);
}

static void begin_at_level(uint32_t level) {
    cluster = cluster_create(3, 1);
    for (size_t i = 0; i < cluster->count; i++) {
        cluster_set_levels_unknown(cluster, i, LEVEL_NEWEST - level);
    }
    leader = cluster_form(cluster);
    follower = cluster_other(cluster, leader);
    third = cluster_other(cluster, follower);
    waiter_count = 0;
    commit(leader, PUT("lock", "0"));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
}

static void begin(void) {
    begin_at_level(LEVEL_NEWEST);
}

/* All waiters leave, after which no node may keep anything for them. */
static void end(void) {
    for (size_t i = 0; i < waiter_count; i++) {
        if (waiters[i].handle != nullptr && !waiter_is_lost(&waiters[i])) {
            waiter_leave(&waiters[i], false);
        }
    }
    cluster_run(cluster, WAIT_QUEUES_VACANT_MS + (5 * ELECTION_MS));
    for (size_t i = 0; i < cluster->count; i++) {
        const struct node *node = cluster->members[i].node;
        if (node != nullptr) {
            ck_assert_pstr_eq(node_find_leftover(node), nullptr);
            ck_assert(node->wait_queues->list == nullptr && node->wait_notices->outboxes == nullptr);
        }
    }
    cluster_destroy(cluster);
}

/* By default, it waits for the lock with a command of its own. */
static struct waiter *add_waiter(size_t at, struct waiter_options options) {
    struct waiter *waiter = &waiters[waiter_count++];
    options.key = options.key != nullptr ? options.key : "lock";
    options.value = options.value != 0 ? options.value : (unsigned)waiter_count;
    waiter_join(waiter, &cluster->members[at], options);
    return waiter;
}

static struct waiter *join_with(size_t at, struct waiter_options options) {
    struct waiter *waiter = add_waiter(at, options);
    cluster_settle(cluster);
    return waiter;
}

#define JOIN(at, ...) join_with(at, (struct waiter_options){__VA_ARGS__})

static void leave(struct waiter *waiter) {
    waiter_leave(waiter, false);
    cluster_settle(cluster);
}

static void await_decision(const struct waiter *waiter, uint64_t ms) {
    for (const uint64_t end_ms = cluster->now_ms + ms; !waiter->is_decided; cluster_run(cluster, 1)) {
        ck_assert_msg(cluster->now_ms < end_ms, "waiter %td is not called back", waiter - waiters + 1);
    }
}

static void assert_only_grant(const struct waiter *granted) {
    for (const struct waiter *waiter = waiters; waiter < waiters + waiter_count; waiter++) {
        if (waiter->handle != nullptr && !waiter_is_lost(waiter) && waiter_is_granted(waiter) != (waiter == granted)) {
            ck_abort_msg("waiter %td has %s grant", waiter - waiters + 1, waiter == granted ? "no" : "a");
        }
    }
}

/* Requires that the waiter has the only grant, and that its write succeeds. */
static void take_lock(struct waiter *waiter) {
    assert_only_grant(waiter);
    ck_assert(client_has_swapped(client_await(cluster_propose(cluster, waiter->member->at, waiter->command))));
    waiter_leave(waiter, true);
    cluster_settle(cluster);
    assert_only_grant(nullptr);
}

static void hand_over(struct waiter *waiter) {
    commit(leader, RELEASE);
    take_lock(waiter);
}

static size_t count_waiting(size_t at) {
    return cluster_status(cluster, at).waiting_writes;
}

/* -- Order -- */

START_TEST(waiters_of_all_nodes_are_served_in_order_of_arrival) {
    begin();
    const size_t nodes[] = {third, leader, follower, follower, leader, third};
    for (size_t i = 0; i < 6; i++) {
        JOIN(nodes[i]);
    }
    ck_assert_uint_eq(count_waiting(leader), 6);
    ck_assert_uint_eq(count_waiting(follower), 0);
    assert_only_grant(nullptr);
    const uint64_t now_ms = cluster->now_ms;
    for (size_t i = 0; i < 6; i++) {
        hand_over(&waiters[i]);
    }
    ck_assert_uint_eq(cluster->now_ms, now_ms); /* No step has waited for a timer. */
    end();
}
END_TEST

START_TEST(newcomer_does_not_overtake_a_grant) {
    begin();
    struct waiter *first = JOIN(follower);
    commit(leader, RELEASE);
    struct waiter *second = JOIN(leader);
    take_lock(first);
    hand_over(second);
    end();
}
END_TEST

START_TEST(each_kind_of_condition_waits_for_its_state_and_delays_no_other) {
    begin();
    commit(leader, PUT("k", "1"));
    const raft_index version = cluster_status(cluster, leader).applied_index;
    struct waiter *absent = JOIN(follower, .key = "k");
    struct waiter *equal = JOIN(follower, .key = "k", .kind = KEY_CONDITION_EQUALS, .equals = "{\"a\":1,\"b\":2}");
    struct waiter *changed = JOIN(third, .key = "k", .kind = KEY_CONDITION_NOT_MODIFIED, .modified = version);
    struct waiter *same = JOIN(leader, .key = "k", .kind = KEY_CONDITION_MODIFIED, .modified = version);
    assert_only_grant(same);
    leave(same);
    commit(leader, PUT("k", "2"));
    assert_only_grant(changed);
    leave(changed);
    commit(leader, PUT("k", "{\"b\":2, \"a\":1}"));
    assert_only_grant(equal);
    leave(equal);
    commit(leader, "{\"op\":\"delete\",\"prefix\":\"k\"}");
    assert_only_grant(absent);
    leave(absent);
    struct waiter *present = JOIN(third, .key = "k", .kind = KEY_CONDITION_PRESENT);
    assert_only_grant(nullptr);
    commit(leader, PUT("k", "3"));
    assert_only_grant(present);
    end();
}
END_TEST

START_TEST(expiry_of_the_lock_grants_it) {
    begin();
    commit(leader, "{\"op\":\"touch\",\"key\":\"lock\",\"ttl_ms\":500}");
    struct waiter *waiter = JOIN(follower);
    await_decision(waiter, 1000);
    take_lock(waiter);
    end();
}
END_TEST

START_TEST(waiter_that_has_left_is_passed_over) {
    begin();
    struct waiter *before_grant = JOIN(follower);
    struct waiter *after_grant = JOIN(third);
    struct waiter *last = JOIN(leader);
    leave(before_grant);
    commit(leader, RELEASE);
    assert_only_grant(after_grant);
    leave(after_grant);
    take_lock(last);
    end();
}
END_TEST

START_TEST(grant_that_is_not_used_passes_on) {
    begin();
    struct waiter *idle = JOIN(follower);
    struct waiter *next = JOIN(third);
    commit(leader, RELEASE);
    cluster_run(cluster, NODE_TIMEOUT_DEFAULT_MS - 1);
    assert_only_grant(idle);
    await_decision(next, 2 * HEARTBEAT_MS);
    ck_assert(waiter_is_granted(next));
    end();
}
END_TEST

/* -- Vacant places -- */

START_TEST(wait_is_over_at_its_deadline_and_the_command_regains_its_place) {
    begin();
    struct waiter *first = JOIN(follower, .value = 77, .wait_ms = 250);
    struct waiter *second = JOIN(leader);
    await_decision(first, 300);
    ck_assert_int_eq(first->problem.code, PROBLEM_CONDITION_FAILED);
    ck_assert_uint_eq(first->decided_ms - first->joined_ms, 250);
    leave(first);
    cluster_run(cluster, WAIT_QUEUES_VACANT_MS - HEARTBEAT_MS);
    hand_over(JOIN(third, .value = 77));
    hand_over(second);
    end();
}
END_TEST

START_TEST(vacant_place_expires) {
    begin();
    struct waiter *first = JOIN(follower, .value = 77);
    struct waiter *second = JOIN(leader);
    leave(first);
    cluster_run(cluster, WAIT_QUEUES_VACANT_MS + HEARTBEAT_MS);
    struct waiter *late = JOIN(follower, .value = 77);
    hand_over(second);
    hand_over(late);
    end();
}
END_TEST

START_TEST(command_that_has_taken_effect_goes_to_the_end) {
    begin();
    struct waiter *first = JOIN(follower, .value = 77);
    struct waiter *second = JOIN(leader);
    hand_over(first);
    struct waiter *again = JOIN(follower, .value = 77);
    hand_over(second);
    hand_over(again);
    end();
}
END_TEST

/* -- Followers that fail -- */

START_TEST(paused_follower_is_passed_over_and_keeps_its_place) {
    begin();
    struct waiter *paused = JOIN(follower);
    struct waiter *second = JOIN(third);
    struct waiter *last = JOIN(leader);
    cluster->members[follower].paused = true;
    cluster_run(cluster, ELECTION_MS);
    hand_over(second);
    cluster->members[follower].paused = false;
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    hand_over(paused);
    hand_over(last);
    end();
}
END_TEST

START_TEST(follower_that_resumes_gets_a_free_lock) {
    begin();
    struct waiter *waiter = JOIN(follower);
    cluster->members[follower].paused = true;
    cluster_run(cluster, ELECTION_MS);
    commit(leader, RELEASE);
    cluster->members[follower].paused = false;
    await_decision(waiter, 3 * HEARTBEAT_MS);
    take_lock(waiter);
    end();
}
END_TEST

START_TEST(wait_of_a_silent_follower_is_not_over_while_the_lock_is_free) {
    begin();
    struct waiter *waiter = JOIN(follower, .wait_ms = ELECTION_MS + 200);
    cluster->members[follower].paused = true;
    cluster_run(cluster, ELECTION_MS);
    commit(leader, RELEASE);
    cluster_run(cluster, 400);
    cluster->members[follower].paused = false;
    await_decision(waiter, 3 * HEARTBEAT_MS);
    take_lock(waiter);
    end();
}
END_TEST

/* The follower is paused for _i = 0, and killed for 1. */
START_TEST(grant_of_a_failed_follower_passes_on) {
    begin();
    struct waiter *failed = JOIN(follower);
    struct waiter *next = JOIN(third);
    commit(leader, RELEASE);
    assert_only_grant(failed);
    if (_i == 0) {
        cluster->members[follower].paused = true;
    } else {
        cluster_kill(cluster, follower);
    }
    await_decision(next, (_i == 0 ? ELECTION_MS : 0) + (3 * HEARTBEAT_MS));
    ck_assert(waiter_is_granted(next));
    cluster->members[follower].paused = false;
    end();
}
END_TEST

START_TEST(killed_follower_at_the_head_delays_nobody) {
    begin();
    JOIN(follower, .wait_ms = ELECTION_MS);
    struct waiter *next = JOIN(third);
    cluster->lost[follower][leader] = true;
    cluster_kill(cluster, follower);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    hand_over(next);
    cluster->lost[follower][leader] = false;
    cluster_start(cluster, follower);
    end();
}
END_TEST

/* For _i = 0, the grant arrives before the follower knows its leader again. */
START_TEST(restarted_follower_returns_the_grant_for_a_waiter_of_its_last_run) {
    begin();
    JOIN(follower);
    struct waiter *blocker = JOIN(leader, .kind = KEY_CONDITION_PRESENT);
    struct waiter *next = JOIN(third);
    commit(leader, RELEASE);
    assert_only_grant(blocker);
    cluster->lost[follower][leader] = true; /* So the leader does not see the connections close. */
    cluster_restart(cluster, follower);
    cluster->lost[follower][leader] = false;
    cluster_run(cluster, (uint64_t)_i * 2 * HEARTBEAT_MS);
    struct waiter *last = JOIN(_i == 0 ? third : follower);
    leave(blocker);
    take_lock(next);
    hand_over(last);
    end();
}
END_TEST

START_TEST(grant_of_a_restarted_follower_passes_on) {
    begin();
    JOIN(follower);
    struct waiter *next = JOIN(third);
    commit(leader, RELEASE);
    cluster_restart(cluster, follower);
    await_decision(next, NODE_TIMEOUT_DEFAULT_MS + (2 * HEARTBEAT_MS));
    take_lock(next);
    end();
}
END_TEST

/* -- Leaders that fail -- */

START_TEST(deposed_leader_does_not_end_a_wait) {
    begin();
    struct waiter *waiter = JOIN(leader, .wait_ms = 5 * ELECTION_MS, .timeout_ms = NODE_TIMEOUT_MAX_MS);
    const size_t deposed = leader;
    cluster_run(cluster, 4 * ELECTION_MS);
    cluster_set_around(cluster, cluster->lost, deposed, true);
    cluster->members[deposed].paused = true;
    cluster_run(cluster, 4 * ELECTION_MS);
    leader = cluster_leader(cluster);
    ck_assert_uint_ne(leader, deposed);
    commit(leader, RELEASE);
    cluster->members[deposed].paused = false;
    cluster_run(cluster, HEARTBEAT_MS);
    ck_assert(!waiter->is_decided);
    cluster_set_around(cluster, cluster->lost, deposed, false);
    await_decision(waiter, 5 * ELECTION_MS);
    take_lock(waiter);
    end();
}
END_TEST

START_TEST(isolated_leader_does_not_end_a_wait) {
    begin();
    cluster_set_around(cluster, cluster->lost, leader, true);
    struct waiter *waiter = JOIN(leader, .wait_ms = HEARTBEAT_MS, .timeout_ms = HEARTBEAT_MS);
    await_decision(waiter, 4 * HEARTBEAT_MS);
    ck_assert(node_is_leader(cluster_node(cluster, leader)));
    ck_assert_int_eq(waiter->problem.code, PROBLEM_TIMEOUT);
    cluster_set_around(cluster, cluster->lost, leader, false);
    end();
}
END_TEST

/* The leader is killed for _i = 0, and transfers its leadership for 1. */
START_TEST(waiters_of_a_node_keep_their_order_at_a_new_leader) {
    begin();
    JOIN(follower);
    JOIN(follower);
    struct waiter *brief = JOIN(third, .wait_ms = 10 * ELECTION_MS, .kind = KEY_CONDITION_MODIFIED, .modified = 1);
    const size_t old = leader;
    if (_i == 0) {
        cluster_restart(cluster, old);
    } else {
        client_await(cluster_transfer(cluster, old, third));
    }
    leader = cluster_await_leader(cluster);
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    ck_assert_uint_eq(count_waiting(leader), 3);
    ck_assert(leader == old || count_waiting(old) == 0);
    hand_over(&waiters[0]);
    hand_over(&waiters[1]);
    await_decision(brief, 10 * ELECTION_MS);
    ck_assert_int_eq(brief->problem.code, PROBLEM_CONDITION_FAILED);
    ck_assert_uint_le(brief->decided_ms - brief->joined_ms, (10 * ELECTION_MS) + HEARTBEAT_MS);
    end();
}
END_TEST

START_TEST(wait_ends_early_at_a_node_without_a_leader) {
    begin();
    struct waiter *waiter = JOIN(follower);
    cluster_set_around(cluster, cluster->lost, follower, true);
    await_decision(waiter, 10 * ELECTION_MS);
    ck_assert_int_eq(waiter->problem.code, PROBLEM_NO_LEADER);
    cluster_set_around(cluster, cluster->lost, follower, false);
    end();
}
END_TEST

/* -- Notices -- */

/* Loses the first transmission of each request with notices, or of its response. */
static struct cluster_fate lose_every_second(void *context, size_t from, size_t to, enum message_kind kind,
                                             bool is_response) {
    static unsigned counts[CLUSTER_MAX][CLUSTER_MAX];
    const bool is_affected = kind == MESSAGE_WAITERS && is_response == *(const bool *)context;
    return (struct cluster_fate){.lost = is_affected && counts[from][to]++ % 2 == 0};
}

/* Requests are lost for _i = 0, and responses for 1. For 2, requests arrive twice. */
START_TEST(lost_and_doubled_notices_change_no_order) {
    constexpr uint64_t REPEAT_MS = (2 * ELECTION_MS) + (2 * HEARTBEAT_MS);
    bool loses_responses = _i == 1;
    begin();
    cluster->fate = _i < 2 ? lose_every_second : nullptr;
    cluster->fate_context = &loses_responses;
    cluster_set_around(cluster, cluster->doubling, leader, _i == 2);
    for (size_t i = 0; i < 3; i++) {
        JOIN(i == 1 ? third : follower);
        cluster_run(cluster, REPEAT_MS);
        ck_assert_uint_eq(count_waiting(leader), i + 1);
    }
    for (size_t i = 0; i < 3; i++) {
        commit(leader, RELEASE);
        cluster_run(cluster, REPEAT_MS);
        take_lock(&waiters[i]);
        cluster_run(cluster, REPEAT_MS);
        ck_assert_uint_eq(count_waiting(leader), 2 - i);
    }
    end();
}
END_TEST

/* Sends the leader a join for the lock. */
static void send_join(raft_term term, bool is_member) {
    struct message_request request = network_request(cluster, follower, leader, MESSAGE_WAITERS);
    request.address.from = is_member ? request.address.from : 9;
    request.waiters.term = term;
    request.waiters.notices = json_span_of(
        "[{\"type\":\"join\",\"waiter\":1,\"command_hash\":2,\"wait_ms\":9,\"key_base64\":\"bG9jaw==\",\"until\":\"absent\"}]");
    network_ask(cluster, leader, &request);
}

START_TEST(notices_of_another_term_or_of_a_stranger_are_ignored) {
    begin();
    const raft_term term = raft_current_term(cluster_node(cluster, leader)->core);
    send_join(term - 1, true);
    send_join(term + 1, true);
    send_join(term, false);
    ck_assert_uint_eq(count_waiting(leader), 0);
    send_join(term, true);
    ck_assert_uint_eq(count_waiting(leader), 1);
    end();
}
END_TEST

/* -- The waiter's own node -- */

/* The first attempt is applied before the retry joins for _i = 0, and while it waits for 1. */
START_TEST(retry_of_an_applied_command_is_granted) {
    begin();
    struct json_span command = json_span_of("");
    struct origin origin;
    struct buffer *key = origin_with_key("once", 4, &command, &origin);
    struct waiter *other = JOIN(third);
    struct waiter *retry = _i == 1 ? JOIN(follower, .origin = &origin) : nullptr;
    client_await(cluster_propose_once(cluster, leader, PUT("lock", "1"), "once", 0, 0));
    cluster_run(cluster, 2 * HEARTBEAT_MS);
    retry = _i == 1 ? retry : JOIN(follower, .origin = &origin);
    assert_only_grant(retry);
    waiter_leave(retry, true);
    hand_over(other);
    buffer_release(key);
    end();
}
END_TEST

START_TEST(follower_rejects_a_waiter_that_it_must_not_forward) {
    begin();
    ck_assert_int_eq(JOIN(follower, .stay = true)->problem.code, PROBLEM_NOT_LEADER);
    hand_over(JOIN(leader, .stay = true));
    end();
}
END_TEST

START_TEST(shutdown_rejects_the_waiters_at_once) {
    begin();
    struct waiter *early = JOIN(follower);
    struct waiter *next = JOIN(third);
    node_shut_down(cluster_node(cluster, follower));
    struct waiter *late = JOIN(follower);
    ck_assert_int_eq(early->problem.code, PROBLEM_SHUTTING_DOWN);
    ck_assert_int_eq(late->problem.code, PROBLEM_SHUTTING_DOWN);
    leave(early);
    leave(late);
    ck_assert_uint_eq(count_waiting(leader), 1);
    cluster_restart(cluster, follower);
    hand_over(next);
    end();
}
END_TEST

static void ignore_level(void *, const struct problem *, uint32_t) {}

static struct cluster_fate forbid_notices(void *, size_t, size_t, enum message_kind kind, bool) {
    ck_assert_int_ne(kind, MESSAGE_WAITERS);
    return (struct cluster_fate){};
}

START_TEST(at_level_7_each_node_orders_its_own_waiters_until_the_upgrade) {
    begin_at_level(7);
    cluster->fate = forbid_notices;
    struct waiter *first = JOIN(follower);
    struct waiter *second = JOIN(follower);
    struct waiter *brief = JOIN(third, .wait_ms = 250);
    ck_assert(count_waiting(follower) == 2 && count_waiting(leader) == 0);
    await_decision(brief, 300);
    ck_assert_int_eq(brief->problem.code, PROBLEM_CONDITION_FAILED);
    commit(leader, RELEASE);
    await_decision(first, 2 * HEARTBEAT_MS);
    take_lock(first);

    cluster->fate = nullptr;
    cluster_upgrade(cluster);
    node_await_level(cluster_node(cluster, leader), NODE_TIMEOUT_DEFAULT_MS, ignore_level, nullptr);
    cluster_run(cluster, 2 * ELECTION_MS);
    ck_assert(count_waiting(follower) == 0 && count_waiting(leader) == 1);
    hand_over(second);
    end();
}
END_TEST

/* -- Cost -- */

struct cost {
    uint64_t entries;
    uint64_t messages;
    uint64_t work;
};

/* Returns the cost of three handovers among so many waiters, while the clocks stand still. */
static struct cost measure_handovers(size_t count) {
    begin();
    for (size_t i = 0; i < count; i++) {
        add_waiter(follower, (struct waiter_options){});
    }
    cluster_settle(cluster);
    ck_assert_uint_eq(count_waiting(leader), count);
    const uint64_t now_ms = cluster->now_ms;
    const struct cost before = {cluster_status(cluster, leader).applied_index, cluster->messages, work_done};
    for (size_t i = 0; i < 3; i++) {
        hand_over(&waiters[i]);
    }
    ck_assert_uint_eq(cluster->now_ms, now_ms);
    const struct cost cost = {cluster_status(cluster, leader).applied_index - before.entries,
                              cluster->messages - before.messages, work_done - before.work};
    end();
    return cost;
}

START_TEST(handover_costs_the_same_among_4_and_10000_waiters) {
    const struct cost few = measure_handovers(4);
    const struct cost many = measure_handovers(MANY);
    ck_assert_uint_eq(few.entries, 3 * 2);
    ck_assert_uint_eq(many.entries, few.entries);
    ck_assert_uint_eq(many.messages, few.messages);
    ck_assert_uint_eq(many.work, few.work);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, waiters_of_all_nodes_are_served_in_order_of_arrival);
    tcase_add_test(tcase, newcomer_does_not_overtake_a_grant);
    tcase_add_test(tcase, each_kind_of_condition_waits_for_its_state_and_delays_no_other);
    tcase_add_test(tcase, expiry_of_the_lock_grants_it);
    tcase_add_test(tcase, waiter_that_has_left_is_passed_over);
    tcase_add_test(tcase, grant_that_is_not_used_passes_on);
    tcase_add_test(tcase, wait_is_over_at_its_deadline_and_the_command_regains_its_place);
    tcase_add_test(tcase, vacant_place_expires);
    tcase_add_test(tcase, command_that_has_taken_effect_goes_to_the_end);
    tcase_add_test(tcase, paused_follower_is_passed_over_and_keeps_its_place);
    tcase_add_test(tcase, follower_that_resumes_gets_a_free_lock);
    tcase_add_test(tcase, wait_of_a_silent_follower_is_not_over_while_the_lock_is_free);
    tcase_add_loop_test(tcase, grant_of_a_failed_follower_passes_on, 0, 2);
    tcase_add_test(tcase, killed_follower_at_the_head_delays_nobody);
    tcase_add_loop_test(tcase, restarted_follower_returns_the_grant_for_a_waiter_of_its_last_run, 0, 2);
    tcase_add_test(tcase, grant_of_a_restarted_follower_passes_on);
    tcase_add_test(tcase, deposed_leader_does_not_end_a_wait);
    tcase_add_test(tcase, isolated_leader_does_not_end_a_wait);
    tcase_add_loop_test(tcase, waiters_of_a_node_keep_their_order_at_a_new_leader, 0, 2);
    tcase_add_test(tcase, wait_ends_early_at_a_node_without_a_leader);
    tcase_add_loop_test(tcase, lost_and_doubled_notices_change_no_order, 0, 3);
    tcase_add_test(tcase, notices_of_another_term_or_of_a_stranger_are_ignored);
    tcase_add_loop_test(tcase, retry_of_an_applied_command_is_granted, 0, 2);
    tcase_add_test(tcase, follower_rejects_a_waiter_that_it_must_not_forward);
    tcase_add_test(tcase, shutdown_rejects_the_waiters_at_once);
    tcase_add_test(tcase, at_level_7_each_node_orders_its_own_waiters_until_the_upgrade);
    tcase_add_test(tcase, handover_costs_the_same_among_4_and_10000_waiters);
}

CHECK_MAIN(add_tests)
