#include "server/machine/btree/cow_cursor.h"
#include "server/machine/btree/cow_garbage.h"
#include "tests/unit/server/machine/btree/tree.h"

#include "tests/support/check_main.h"

enum { MANY = 3000 };

static struct cow_tree tree_of(unsigned count) {
    struct cow_tree tree = {0};
    for (unsigned i = 0; i < count; i++) {
        tree_put(&tree, i, (int)i);
    }
    return tree;
}

static unsigned up(unsigned i) {
    return i;
}
static unsigned down(unsigned i) {
    return MANY - 1 - i;
}
static unsigned outwards(unsigned i) {
    return i % 2 == 0 ? MANY / 2 + i / 2 : MANY / 2 - 1 - i / 2;
}
/* 1009 has no divisor in common with MANY: every number comes once. */
static unsigned scattered(unsigned i) {
    return i * 1009 % MANY;
}
static unsigned (*const orders[])(unsigned) = {up, down, outwards, scattered};

START_TEST(a_tree_stays_a_tree_in_whatever_order_it_shrinks) {
    struct cow_tree tree = tree_of(MANY);
    for (unsigned i = 0; i < MANY; i++) {
        ck_assert_int_eq(tree_remove(&tree, orders[_i](i)), (int)orders[_i](i));
        ck_assert_int_eq(tree_get(&tree, orders[_i](i)), -1);
        if (i % 64 == 0 || i > MANY - 200) {
            tree_check(&tree);
        }
    }
    ck_assert_uint_eq(cow_tree_count(&tree), 0);
    ck_assert_ptr_null(tree.root);
}
END_TEST

START_TEST(every_single_pair_can_go_first) {
    enum { SOME = 300 };
    for (unsigned i = 0; i < SOME; i++) {
        struct cow_tree tree = tree_of(SOME);
        ck_assert_int_eq(tree_remove(&tree, i), (int)i);
        tree_check(&tree);
        for (unsigned k = 0; k < SOME; k++) {
            ck_assert_int_eq(tree_get(&tree, k), k == i ? -1 : (int)k);
        }
        cow_tree_clear(&tree);
    }
}
END_TEST

START_TEST(removing_an_absent_key_changes_and_copies_nothing) {
    struct cow_tree tree = tree_of(500);
    struct cow_tree view = cow_tree_share(&tree);
    ck_assert_int_eq(tree_remove(&tree, 500), -1);
    ck_assert_ptr_eq(tree.root, view.root);
    ck_assert_uint_eq(cow_tree_count(&tree), 500);
    cow_tree_clear(&view);
    cow_tree_clear(&tree);
    ck_assert_int_eq(tree_remove(&tree, 1), -1);
}
END_TEST

START_TEST(a_view_keeps_what_is_removed) {
    struct cow_tree tree = tree_of(MANY);
    struct cow_tree view = cow_tree_share(&tree);
    for (unsigned i = 0; i < MANY; i++) {
        ck_assert_int_eq(tree_remove(&tree, scattered(i)), (int)scattered(i));
        if (i % 300 == 0) {
            tree_check(&tree);
            tree_check(&view);
        }
    }
    tree_check(&view);
    for (unsigned i = 0; i < MANY; i++) {
        ck_assert_int_eq(tree_get(&view, i), (int)i);
    }
    cow_tree_clear(&view);
}
END_TEST

/* Removes runs of all lengths, with and without a view, until the tree is empty. */
START_TEST(removing_a_run_keeps_the_other_pairs_and_the_view) {
    unsigned *numbers = calloc(MANY, sizeof *numbers);
    struct cow_tree tree = tree_of(MANY);
    struct cow_tree view = _i % 2 == 0 ? cow_tree_share(&tree) : (struct cow_tree){0};
    uint64_t random = (uint64_t)_i;
    for (unsigned i = 0; i < MANY; i++) {
        numbers[i] = i;
    }
    for (size_t left = MANY; left > 0;) {
        random = random * 6364136223846793005U + 1442695040888963407U;
        size_t count = 1 + (random >> 40) % (1 + ((left - 1) >> (random >> 20) % 8));
        size_t first = (random >> 8) % 4 == 0 ? (left - count) * (random >> 16 & 1) : (random >> 28) % (left - count + 1);
        cow_tree_remove_run(&tree, first, count);
        left -= count;
        memmove(numbers + first, numbers + first + count, (left - first) * sizeof *numbers);
        tree_check(&tree);
        ck_assert_uint_eq(cow_tree_count(&tree), left);
        struct cow_cursor cursor = cow_cursor_seek(&tree, "", 0, false);
        for (size_t i = 0; i < left; i++) {
            ck_assert_int_eq(tree_value(cow_cursor_next(&cursor)), (int)numbers[i]);
        }
    }
    ck_assert_ptr_null(tree.root);
    tree_check(&view);
    ck_assert_uint_eq(cow_tree_count(&view), _i % 2 == 0 ? MANY : 0);
    cow_tree_clear(&view);
    free(numbers);
}
END_TEST

START_TEST(garbage_is_released_gradually_and_spares_shared_nodes) {
    struct cow_tree tree = tree_of(MANY);
    struct cow_tree old = cow_tree_share(&tree);
    struct pair *first = pair_retain((struct pair *)cow_tree_get(&tree, tree_key(0).text, strlen(tree_key(0).text)));
    struct cow_garbage garbage = {0};
    cow_tree_remove_run(&tree, 0, MANY / 2);
    cow_garbage_add(&garbage, &old);
    cow_garbage_collect(&garbage, 4);
    ck_assert_uint_eq(first->references, 2);
    cow_garbage_clear(&garbage);
    ck_assert_uint_eq(first->references, 1);
    tree_check(&tree);
    pair_release(first);
    cow_tree_clear(&tree);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, removing_a_run_keeps_the_other_pairs_and_the_view, 0, 24);
    tcase_add_test(tcase, garbage_is_released_gradually_and_spares_shared_nodes);
    tcase_add_loop_test(tcase, a_tree_stays_a_tree_in_whatever_order_it_shrinks, 0, 4);
    tcase_add_test(tcase, every_single_pair_can_go_first);
    tcase_add_test(tcase, removing_an_absent_key_changes_and_copies_nothing);
    tcase_add_test(tcase, a_view_keeps_what_is_removed);
}

CHECK_MAIN(add_tests)
