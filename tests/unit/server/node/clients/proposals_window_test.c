#include "server/node/turn/node_parts.h"

#include "server/base/memory.h"
#include "tests/support/check_main.h"

#include <stdlib.h>

enum { COMMANDS = 100000, MIB = 1024 * 1024, BYTES = 128 * MIB };
enum { FEW_COMMANDS = COMMANDS / PROPOSALS_SLOW_PART, FEW_BYTES = BYTES / PROPOSALS_SLOW_PART };

static struct node *make_node(uint32_t commands, uint64_t bytes) {
    struct node_parts *parts = memory_zalloc(sizeof *parts);
    struct node *node = &parts->node;
    node->proposals = &parts->proposals;
    node->forwards = &parts->forwards;
    node->options.limits.queued_commands_max = commands;
    node->options.limits.queued_bytes_max = bytes;
    node->now_ms = 100000;
    proposals_init(node);
    return node;
}

/* One that went into the log so long ago, and now has its answer. */
static void learn(struct node *node, uint64_t took_ms, size_t count, enum problem_code code) {
    struct message_outcome outcome = {.problem = {.code = code}};
    struct proposal proposal = {.moved_ms = node->now_ms - took_ms, .count = count, .bytes = MIB, .outcomes = &outcome};
    proposals_learn(node, &proposal);
}

static void set_waiting(struct node *node, size_t commands, uint64_t bytes) {
    node->proposals->commands_waiting = node->proposals->commands_ahead = commands;
    node->proposals->bytes_waiting = node->proposals->bytes_ahead = bytes;
}

static void check_window(struct node *node, size_t commands) {
    set_waiting(node, commands - 1, 1);
    ck_assert(proposals_has_capacity(node, 1, 1));
    set_waiting(node, commands, 1);
    ck_assert(!proposals_has_capacity(node, 1, 1));
    set_waiting(node, 1, node->options.limits.queued_bytes_max - 1);
    ck_assert(proposals_has_capacity(node, 1, 1));
    ck_assert(!proposals_has_capacity(node, 1, 2));
}

START_TEST(to_begin_with_all_commands_may_wait) {
    struct node *node = make_node(COMMANDS, BYTES);
    check_window(node, COMMANDS);
    free(node);
}
END_TEST

START_TEST(who_comes_alone_or_beside_little_finds_room_whatever_the_limits) {
    struct node *node = make_node(COMMANDS, BYTES);
    ck_assert(proposals_has_capacity(node, COMMANDS + 1, (uint64_t)BYTES + 1));
    set_waiting(node, proposals_piece_commands(node), proposals_piece_bytes(node));
    ck_assert(proposals_has_capacity(node, COMMANDS + 1, (uint64_t)BYTES + 1));
    set_waiting(node, proposals_piece_commands(node) + 1, 1);
    ck_assert(!proposals_has_capacity(node, COMMANDS, 1));
    set_waiting(node, 1, proposals_piece_bytes(node) + 1);
    ck_assert(!proposals_has_capacity(node, 1, BYTES));
    free(node);
}
END_TEST

START_TEST(of_a_long_request_newcomers_wait_for_one_piece) {
    struct node *node = make_node(COMMANDS, BYTES);
    struct proposal import = {.count = COMMANDS, .bytes = BYTES / 2};
    proposals_count_in(node, &import);
    ck_assert(proposals_has_capacity(node, 1, BYTES / 2 - proposals_piece_bytes(node)));
    ck_assert(!proposals_has_capacity(node, COMMANDS, MIB));
    proposals_count_out(node, &import);
    ck_assert_uint_eq(node->proposals->commands_ahead + node->proposals->bytes_ahead, 0);
    free(node);
}
END_TEST

START_TEST(what_is_answered_quickly_lets_as_much_more_wait_up_to_the_limit) {
    struct node *node = make_node(COMMANDS, BYTES);
    learn(node, PROPOSALS_SLOW_MS + 1, 1, PROBLEM_NONE);
    learn(node, PROPOSALS_QUICK_MS, 1, PROBLEM_NONE);
    check_window(node, FEW_COMMANDS + 1);
    for (int i = 0; i < 1000; i++) {
        learn(node, 0, 100, PROBLEM_NONE);
    }
    check_window(node, COMMANDS);
    free(node);
}
END_TEST

START_TEST(what_takes_neither_long_nor_little_changes_nothing) {
    struct node *node = make_node(COMMANDS, BYTES);
    learn(node, PROPOSALS_QUICK_MS + 1, 1, PROBLEM_NONE);
    learn(node, PROPOSALS_SLOW_MS, 1, PROBLEM_NONE);
    check_window(node, COMMANDS);
    free(node);
}
END_TEST

START_TEST(what_is_answered_late_or_refused_by_the_leader_cuts_the_commands_down_at_once) {
    struct node *node = make_node(COMMANDS, BYTES);
    if (_i == 0) {
        learn(node, PROPOSALS_SLOW_MS + 1, 1, PROBLEM_NONE);
    } else {
        learn(node, 1, 1, PROBLEM_OVERLOADED);
    }
    check_window(node, FEW_COMMANDS);
    learn(node, 1, 5, PROBLEM_NONE);
    check_window(node, FEW_COMMANDS + 5);
    free(node);
}
END_TEST

START_TEST(who_waited_for_a_leader_or_was_refused_here_says_nothing) {
    struct node *node = make_node(COMMANDS, BYTES);
    struct message_outcome outcome = {.problem = {.code = PROBLEM_OVERLOADED}};
    struct proposal proposal = {.moved_ms = 0, .count = 1, .bytes = MIB, .outcomes = &outcome};
    proposals_learn(node, &proposal);
    check_window(node, COMMANDS);
    free(node);
}
END_TEST

START_TEST(while_nothing_is_applied_for_a_second_few_may_wait) {
    struct node *node = make_node(COMMANDS, BYTES);
    struct proposal oldest = {.moved_ms = node->now_ms};
    node->proposals->appended.head = &oldest;
    node->now_ms += PROPOSALS_SLOW_MS;
    check_window(node, COMMANDS);
    node->now_ms++;
    check_window(node, FEW_COMMANDS);
    oldest.lost = true; /* It waits for another leader. */
    check_window(node, COMMANDS);
    free(node);
}
END_TEST

START_TEST(a_slow_node_makes_large_commands_wait_but_rejects_none_within_its_limit) {
    enum { PUT_BYTES = 88000 }; /* 64 KiB in base64. */
    struct node *node = make_node(COMMANDS, BYTES);
    struct proposal oldest = {.moved_ms = node->now_ms};
    node->proposals->appended.head = &oldest;
    learn(node, PROPOSALS_SLOW_MS + 1, 1, PROBLEM_NONE);
    set_waiting(node, 255, 255 * (uint64_t)PUT_BYTES);
    ck_assert(node_has_capacity(node, PUT_BYTES));
    node->now_ms += PROPOSALS_SLOW_MS + 1;
    ck_assert(!node_has_capacity(node, PUT_BYTES));
    ck_assert(proposals_has_capacity(node, 1, PUT_BYTES));
    set_waiting(node, 1, FEW_BYTES - PUT_BYTES);
    ck_assert(node_has_capacity(node, PUT_BYTES));
    free(node);
}
END_TEST

START_TEST(small_limits_are_not_cut_down) {
    struct node *node = make_node(PROPOSALS_COMMANDS_MIN, PROPOSALS_BYTES_MIN);
    learn(node, PROPOSALS_SLOW_MS + 1, 1, PROBLEM_NONE);
    check_window(node, PROPOSALS_COMMANDS_MIN);
    free(node);
    node = make_node(3, 20);
    check_window(node, 3);
    free(node);
}
END_TEST

START_TEST(request_waits_for_a_full_queue_even_if_the_node_is_fast) {
    struct node *node = make_node(COMMANDS, BYTES);
    set_waiting(node, COMMANDS - 1, 1);
    ck_assert(node_has_capacity(node, 1));
    set_waiting(node, COMMANDS, 1);
    ck_assert(!node_has_capacity(node, 1));
    set_waiting(node, 1, BYTES);
    ck_assert(!node_has_capacity(node, 1));
    free(node);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, to_begin_with_all_commands_may_wait);
    tcase_add_test(tcase, who_comes_alone_or_beside_little_finds_room_whatever_the_limits);
    tcase_add_test(tcase, of_a_long_request_newcomers_wait_for_one_piece);
    tcase_add_test(tcase, what_is_answered_quickly_lets_as_much_more_wait_up_to_the_limit);
    tcase_add_test(tcase, what_takes_neither_long_nor_little_changes_nothing);
    tcase_add_loop_test(tcase, what_is_answered_late_or_refused_by_the_leader_cuts_the_commands_down_at_once, 0, 2);
    tcase_add_test(tcase, who_waited_for_a_leader_or_was_refused_here_says_nothing);
    tcase_add_test(tcase, while_nothing_is_applied_for_a_second_few_may_wait);
    tcase_add_test(tcase, a_slow_node_makes_large_commands_wait_but_rejects_none_within_its_limit);
    tcase_add_test(tcase, small_limits_are_not_cut_down);
    tcase_add_test(tcase, request_waits_for_a_full_queue_even_if_the_node_is_fast);
}

CHECK_MAIN(add_tests)
