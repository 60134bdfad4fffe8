#include "storage/leveldb/internals/reclaim.h"

#include "tests/support/check_main.h"

#include <stdlib.h>

#define KEY(last_bytes) "'e\\x00\\x00\\x00\\x00" last_bytes "' @ 7 : 1"
#define INDEX(hex)      KEY("\\x00\\x00\\x00\\x" hex)

START_TEST(parses_tables_that_begin_at_or_below_the_base) {
    static const char text[] = "--- level 0 ---\n"
                               " 9:1234[" INDEX("01") " .. 'w' @ 9 : 1]\n"
                                                      " 8:99['h' @ 3 : 1 .. 'w' @ 9 : 1]\n"
                                                      "--- level 1 ---\n"
                                                      " 7:50[" KEY("\\x00\\x00':") " .. " KEY(
                                                          "\\x1f") "]\n"
                                                                   " 6:60[" KEY("\\x00\\x00';") " .. 'w' @ 9 : 1]\n"
                                                                                                " 5:70['e\\x00";
    struct table_list list = table_list_parse(text, 0x273A);
    ck_assert_uint_eq(list.count, 2);
    ck_assert_uint_eq(list.tables[0].bytes, 1234);
    ck_assert_uint_eq(list.tables[0].first, 1);
    ck_assert_uint_eq(list.tables[0].last, TABLE_AFTER_ENTRIES);
    ck_assert_uint_eq(list.tables[1].first, 0x273A);
    ck_assert_uint_eq(list.tables[1].last, 0x5C783166); /* Four bytes that look like an escape. */
    free(list.tables);
}
END_TEST

START_TEST(sequential_keys_follow_the_other_records) {
    static const char text[] = " 9:1['l' @ 3 : 1 .. 'x00000007' @ 9 : 1]\n"
                               " 8:1['x00000005' @ 3 : 1 .. 'x00000006' @ 9 : 1]\n"
                               " 7:1['x00000006' @ 3 : 1 .. 'x00000008' @ 9 : 1]\n";
    const raft_index base = UINT64_C(0x3030303030303035);
    struct table_list list = table_list_parse(text, base);
    uint64_t position = 0;
    ck_assert_uint_eq(list.count, 2);
    ck_assert(table_list_find_overlap(&list, &position));
    ck_assert_int_eq(memcmp(table_key_at(position).bytes, "x00000005", 9), 0);
    free(list.tables);
}
END_TEST

START_TEST(tables_overlap_only_if_they_share_a_gap) {
    struct table_span tables[] = {
        {.first = 5, .last = 9}, {.first = 1, .last = 5}, {.first = 7, .last = 7}, {.first = 8, .last = 20}};
    raft_index index = 0;
    ck_assert(!table_list_find_overlap(&(struct table_list){tables, 3}, &index));
    ck_assert(table_list_find_overlap(&(struct table_list){tables, 4}, &index));
    ck_assert_uint_eq(index, 8);
}
END_TEST

START_TEST(a_table_that_begins_with_a_truncated_entry_still_reaches_the_base) {
    static const char text[] = " 9:1['e00000009' @ 3 : 0 .. 'x00000005' @ 9 : 0]\n"
                               " 8:1['e00000008' @ 3 : 0 .. 'w' @ 9 : 1]\n"
                               " 7:1['x00000001' @ 1 : 1 .. 'x00000004' @ 2 : 1]\n";
    struct table_list list = table_list_parse(text, UINT64_C(0x3030303030303035));
    uint64_t position = 0;
    ck_assert_uint_eq(list.count, 2);
    ck_assert(table_list_find_overlap(&list, &position));
    ck_assert_int_eq(memcmp(table_key_at(position).bytes, "x00000001", 9), 0);
    free(list.tables);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, parses_tables_that_begin_at_or_below_the_base);
    tcase_add_test(tcase, sequential_keys_follow_the_other_records);
    tcase_add_test(tcase, tables_overlap_only_if_they_share_a_gap);
    tcase_add_test(tcase, a_table_that_begins_with_a_truncated_entry_still_reaches_the_base);
}

CHECK_MAIN(add_tests)
