#include "server/machine/btree/cow_least.h"

#include "server/machine/btree/cow_cursor.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/btree/tree.h"

static uint64_t ranked; /* Calls of rank_by_value. */
static uint32_t seed = 1;

static uint32_t random_below(uint64_t limit) {
    seed = seed * 1664525U + 1013904223U;
    return (uint32_t)((seed >> 8) % limit);
}

static int64_t rank_by_value(const struct pair *pair) {
    int64_t rank;
    ranked++;
    memcpy(&rank, pair_value(pair).data, sizeof rank);
    return rank;
}

static void put_ranked(struct cow_tree *tree, unsigned number, int64_t rank) {
    char key[16];
    (void)snprintf(key, sizeof key, "%06u", number);
    pair_release(cow_tree_put(tree, pair_create(key, strlen(key), (struct json_span){(const char *)&rank, sizeof rank})));
}

static void check_against_scan(const struct cow_tree *tree, uint64_t first, uint64_t end) {
    struct cow_cursor cursor = cow_cursor_seek(tree, "", 0, false);
    const struct pair *least = NULL;
    for (uint64_t at = 0; at < end; at++) {
        const struct pair *pair = cow_cursor_next(&cursor);
        least = at >= first && (least == NULL || rank_by_value(pair) < rank_by_value(least)) ? pair : least;
    }
    ck_assert_ptr_eq(cow_least_find(tree, first, end, rank_by_value), least);
}

START_TEST(search_equals_a_scan_after_every_kind_of_change) {
    enum { KEYS = 2000 };
    struct cow_tree tree = {0};
    struct cow_tree shared = {0};
    check_against_scan(&tree, 0, 0);
    for (int step = 0; step < 3000; step++) {
        uint64_t count = cow_tree_count(&tree);
        const struct pair *least = cow_least_find(&tree, 0, count, rank_by_value);
        uint32_t choice = random_below(100);
        if (choice < 60 || count == 0) {
            for (int i = 0; i < 3; i++) {
                put_ranked(&tree, random_below(KEYS), random_below(500));
            }
        } else if (choice < 97) {
            pair_release(cow_tree_remove(&tree, least->bytes, least->key_size));
        } else if (choice < 98) {
            uint64_t first = random_below(count);
            cow_tree_remove_run(&tree, first, random_below(count - first) / 4);
        } else {
            check_against_scan(&shared, 0, cow_tree_count(&shared));
            cow_tree_clear(&shared);
            shared = cow_tree_share(&tree);
        }
        uint64_t end = step % 2 == 0 ? cow_tree_count(&tree) : random_below(cow_tree_count(&tree) + 1);
        check_against_scan(&tree, step % 2 == 0 ? 0 : random_below(end + 1), end);
    }
    cow_tree_clear(&shared);
    cow_tree_clear(&tree);
}
END_TEST

START_TEST(search_after_a_change_ranks_few_pairs) {
    enum { KEYS = 30000, RANKED_MAX = 500 };
    struct cow_tree tree = {0};
    for (unsigned i = 0; i < KEYS; i++) {
        put_ranked(&tree, i * 7919 % KEYS, i);
    }
    const struct pair *least = cow_least_find(&tree, 0, KEYS, rank_by_value);
    for (int i = 1; i <= 100; i++) {
        pair_release(cow_tree_remove(&tree, least->bytes, least->key_size));
        ranked = 0;
        least = cow_least_find(&tree, 0, cow_tree_count(&tree), rank_by_value);
        ck_assert_uint_le(ranked, RANKED_MAX);
        ck_assert_int_eq(rank_by_value(least), i);
    }
    cow_tree_clear(&tree);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, search_equals_a_scan_after_every_kind_of_change);
    tcase_add_test(tcase, search_after_a_change_ranks_few_pairs);
}

CHECK_MAIN(add_tests)
