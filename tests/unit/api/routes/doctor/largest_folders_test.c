/* Which folders the doctor names, and how often it counts them. */
#include "api/routes/doctor/largest_folders.h"
#include "server/base/work.h"
#include "server/machine/btree/cow_tree.h"
#include "tests/support/check_main.h"

#include <stdio.h>
#include <string.h>

static struct cow_tree tree;
static struct largest_folders search;

static const struct cow_tree *get_tree(const void *state) {
    return state;
}

/* A pair's value is its size in KiB. */
static uint64_t count_bytes(const struct pair *pair) {
    uint64_t kibibytes;
    memcpy(&kibibytes, pair_value(pair).data, sizeof kibibytes);
    return kibibytes * 1024;
}

static const struct key_source source = {.tree = get_tree, .count_bytes = count_bytes};

static void put_key(const char *key, uint64_t kibibytes) {
    pair_release(
        cow_tree_put(&tree, pair_create(key, strlen(key), (struct json_span){(char *)&kibibytes, sizeof kibibytes})));
}

static void put_numbered_keys(const char *before, int count, const char *after) {
    for (int i = 0; i < count; i++) {
        char key[64];
        (void)snprintf(key, sizeof key, "%s%05d%s", before, i, after);
        put_key(key, 1);
    }
}

/* Returns the number of pages that it has counted. */
static size_t finish_search(uint64_t now_ms, uint64_t state_bytes) {
    size_t pages = 0;
    largest_folders_refresh(&search, now_ms, state_bytes);
    for (; !search.is_done; pages++) {
        const uint64_t begun = work_done;
        largest_folders_advance(&search, &source, &tree);
        ck_assert_uint_lt(work_done - begun, WORK_SLICE / 10);
    }
    return pages;
}

static const char *format_folders(size_t capacity) {
    static char text[512];
    static const char heading[] = "; the largest folders: ";
    text[0] = '\0';
    (void)finish_search(1, 1000);
    largest_folders_append(&search, text, capacity);
    return strncmp(text, heading, strlen(heading)) == 0 ? text + strlen(heading) : text;
}

static void clear_keys(void) {
    cow_tree_clear(&tree);
    search = (struct largest_folders){};
}

START_TEST(empty_state_has_no_folders) {
    ck_assert_str_eq(format_folders(512), "");
}
END_TEST

START_TEST(five_largest_are_named_as_far_as_they_fit) {
    const char *const keys[] = {"c/k", "f/k", "a/k", "lone", "g/k", "b/k", "e/k"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        put_key(keys[i], 512 * (i + 1));
    }
    ck_assert_str_eq(format_folders(512),
                     "\"e/\" (3.5 MiB), \"b/\" (3.0 MiB), \"g/\" (2.5 MiB), keys in no folder (2.0 MiB), \"a/\" (1.5 MiB)");
    ck_assert_str_eq(format_folders(60), "\"e/\" (3.5 MiB), \"b/\" (3.0 MiB)");
}
END_TEST

START_TEST(search_descends_until_the_names_differ) {
    put_key("/org/teams/a/x/k", 300);
    put_key("/org/teams/b/k", 500);
    put_key("/org/other/k", 100);
    put_key("/ops/k", 50);
    put_key("/tiny/k", 1);
    ck_assert_str_eq(format_folders(512), "\"/org/teams/\" (800.0 KiB), \"/org/teams/b/\" (500.0 KiB), \"/org/teams/a/\" "
                                          "(300.0 KiB), \"/org/other/\" (100.0 KiB), \"/ops/\" (50.0 KiB)");
}
END_TEST

START_TEST(descent_is_limited) {
    put_key("1/2/3/4/5/6/7/8/k", 1);
    ck_assert_str_eq(format_folders(512), "\"1/2/3/4/5/6/\" (1.0 KiB)");
}
END_TEST

START_TEST(folder_of_countless_small_ones_is_named_itself) {
    put_numbered_keys("jobs/", 30720, "/k");
    put_numbered_keys("logs/", 1024, "");
    ck_assert_str_eq(format_folders(512), "\"jobs/\" (30.0 MiB), \"logs/\" (1.0 MiB)");
}
END_TEST

START_TEST(result_is_reused_until_it_is_old_or_the_size_changes) {
    put_numbered_keys("", 40000, "");
    const size_t pages = finish_search(1000, 1000);
    ck_assert_uint_gt(pages, 1);
    ck_assert_uint_eq(finish_search(2999, 1049), 0);
    ck_assert_uint_eq(finish_search(3000, 1000), pages);
    ck_assert_uint_eq(finish_search(3000, 950), pages);
    ck_assert_uint_eq(finish_search(3000, 1000), pages);
}
END_TEST

START_TEST(later_request_continues_an_unfinished_search) {
    put_numbered_keys("", 40000, "");
    const size_t pages = finish_search(1000, 1000);
    largest_folders_refresh(&search, 10000, 1000);
    largest_folders_advance(&search, &source, &tree);
    ck_assert_uint_eq(finish_search(70000, 1000), pages - 1);
    ck_assert_uint_eq(search.ranking.list[0].usage.keys, 40000);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, nullptr, clear_keys);
    tcase_add_test(tcase, empty_state_has_no_folders);
    tcase_add_test(tcase, five_largest_are_named_as_far_as_they_fit);
    tcase_add_test(tcase, search_descends_until_the_names_differ);
    tcase_add_test(tcase, descent_is_limited);
    tcase_add_test(tcase, folder_of_countless_small_ones_is_named_itself);
    tcase_add_test(tcase, result_is_reused_until_it_is_old_or_the_size_changes);
    tcase_add_test(tcase, later_request_continues_an_unfinished_search);
}

CHECK_MAIN(add_tests)
