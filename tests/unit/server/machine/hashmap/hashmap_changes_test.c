#include "server/machine/hashmap/hashmap.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <stdio.h>

#define GET(key)        "{\"op\":\"get\",\"key\":\"" key "\"}"
#define LIST(prefix)    "{\"op\":\"list\",\"prefix\":\"" prefix "\"}"
#define COUNT           "{\"op\":\"count\"}"
#define PUT(key, value) "{\"op\":\"put\",\"key\":\"" key "\",\"value\":" value "}"

static bool may_have_changed(const struct driver *map, const char *query, uint64_t since) {
    return map->machine->may_have_changed(map->state, query, strlen(query), since);
}

START_TEST(command_affects_only_queries_of_its_keys) {
    struct driver map = driver_create(machine_hashmap());
    driver_apply(&map, PUT("services/a", "1"));
    driver_apply(&map, PUT("other", "1"));
    ck_assert(may_have_changed(&map, GET("other"), 1));
    ck_assert(may_have_changed(&map, LIST("other"), 1));
    ck_assert(may_have_changed(&map, LIST(""), 1));
    ck_assert(may_have_changed(&map, COUNT, 1));
    ck_assert(!may_have_changed(&map, GET("services/a"), 1));
    ck_assert(!may_have_changed(&map, LIST("services/"), 1));
    ck_assert(!may_have_changed(&map, GET("other"), 2));
    driver_apply(&map, PUT("other", "2"));
    ck_assert(!may_have_changed(&map, COUNT, 2));
    driver_apply(&map, "{\"op\":\"delete\",\"key\":\"nowhere\"}");
    ck_assert(!may_have_changed(&map, LIST(""), 3));
    driver_destroy(&map);
}
END_TEST

START_TEST(unknown_history_counts_as_changed) {
    struct driver map = driver_create(machine_hashmap());
    ck_assert(may_have_changed(&map, GET("a"), 100)); /* The state may just have been restored. */
    map.index = 100;
    driver_apply(&map, PUT("a", "1"));
    ck_assert(may_have_changed(&map, GET("b"), 100)); /* Changes before this state's first entry are unknown. */
    ck_assert(!may_have_changed(&map, GET("b"), 101));
    ck_assert(may_have_changed(&map, "{\"op\":\"list\",\"prefix\":1}", 101));
    ck_assert(may_have_changed(&map, "{\"op\":\"get\"}", 101));
    ck_assert(may_have_changed(&map, "{\"op\":\"else\"}", 101));
    ck_assert(may_have_changed(&map, "[]", 101));
    driver_raise(&map); /* The new level changes the results of "meta". */
    ck_assert(may_have_changed(&map, GET("b"), 101));
    ck_assert(!may_have_changed(&map, GET("b"), 102));
    driver_destroy(&map);
}
END_TEST

START_TEST(long_keys_are_compared_by_their_first_bytes) {
    struct driver map = driver_create(machine_hashmap());
    driver_apply(&map, PUT("x", "1"));
    driver_apply(&map, PUT("a-key-of-more-than-23-letters", "1"));
    ck_assert(may_have_changed(&map, LIST("a-key-of-more-than-23-letters"), 1));
    ck_assert(may_have_changed(&map, LIST("a-key-of-more-than-23-lights"), 1));
    ck_assert(!may_have_changed(&map, LIST("a-key-of-less"), 1));
    driver_apply(&map, PUT("short", "1"));
    ck_assert(!may_have_changed(&map, LIST("short-one"), 2));
    driver_destroy(&map);
}
END_TEST

START_TEST(overwritten_changes_affect_every_prefix) {
    struct driver map = driver_create(machine_hashmap());
    char command[100];
    driver_apply(&map, PUT("a", "1"));
    for (int i = 0; i < HASHMAP_CHANGES_RING - 1; i++) {
        snprintf(command, sizeof command, PUT("b%d", "1"), i);
        driver_apply(&map, command);
    }
    ck_assert(!may_have_changed(&map, LIST("a"), 1));
    driver_apply(&map, PUT("b", "1"));
    ck_assert(may_have_changed(&map, LIST("a"), 1));
    ck_assert(!may_have_changed(&map, LIST("a"), 2));
    driver_destroy(&map);
}
END_TEST

START_TEST(expiry_and_touch_count_as_changes) {
    struct driver map = driver_create(machine_hashmap());
    driver_raise(&map);
    driver_apply(&map, "{\"op\":\"set\",\"key\":\"a\",\"value\":1,\"ttl_ms\":1}");
    driver_apply(&map, "{\"op\":\"touch\",\"key\":\"a\",\"ttl_ms\":2}");
    ck_assert(may_have_changed(&map, GET("a"), 2));
    ck_assert(!may_have_changed(&map, GET("a"), 3));
    driver_advance(&map, 2);
    driver_expire(&map);
    ck_assert(may_have_changed(&map, GET("a"), 3));
    ck_assert(may_have_changed(&map, COUNT, 3));
    ck_assert(!may_have_changed(&map, LIST(""), 4));
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, command_affects_only_queries_of_its_keys);
    tcase_add_test(tcase, unknown_history_counts_as_changed);
    tcase_add_test(tcase, long_keys_are_compared_by_their_first_bytes);
    tcase_add_test(tcase, overwritten_changes_affect_every_prefix);
    tcase_add_test(tcase, expiry_and_touch_count_as_changes);
}

CHECK_MAIN(add_tests)
