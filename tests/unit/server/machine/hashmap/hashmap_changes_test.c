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

START_TEST(only_what_a_command_changed_may_have_changed) {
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

START_TEST(in_doubt_it_may_have) {
    struct driver map = driver_create(machine_hashmap());
    ck_assert(may_have_changed(&map, GET("a"), 100)); /* Restored, perhaps, a moment ago. */
    map.index = 100;
    driver_apply(&map, PUT("a", "1"));
    ck_assert(may_have_changed(&map, GET("b"), 100)); /* What came before this state's first entry is not known. */
    ck_assert(!may_have_changed(&map, GET("b"), 101));
    ck_assert(may_have_changed(&map, "{\"op\":\"list\",\"prefix\":1}", 101));
    ck_assert(may_have_changed(&map, "{\"op\":\"get\"}", 101));
    ck_assert(may_have_changed(&map, "{\"op\":\"else\"}", 101));
    ck_assert(may_have_changed(&map, "[]", 101));
    driver_raise(&map); /* "meta" tells more from here on. */
    ck_assert(may_have_changed(&map, GET("b"), 101));
    ck_assert(!may_have_changed(&map, GET("b"), 102));
    driver_destroy(&map);
}
END_TEST

START_TEST(of_long_keys_the_beginning_decides) {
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

START_TEST(changes_that_are_not_kept_any_more_may_have_been_any) {
    struct driver map = driver_create(machine_hashmap());
    char command[100];
    driver_apply(&map, PUT("a", "1"));
    for (int i = 0; i < HASHMAP_NEWS_RING - 1; i++) {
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

START_TEST(what_ends_or_lives_longer_has_changed) {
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
    tcase_add_test(tcase, only_what_a_command_changed_may_have_changed);
    tcase_add_test(tcase, in_doubt_it_may_have);
    tcase_add_test(tcase, of_long_keys_the_beginning_decides);
    tcase_add_test(tcase, changes_that_are_not_kept_any_more_may_have_been_any);
    tcase_add_test(tcase, what_ends_or_lives_longer_has_changed);
}

CHECK_MAIN(add_tests)
