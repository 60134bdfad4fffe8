#include "server/machine/hashmap/hashmap.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <stdio.h>

#define LOCK(value, ttl) "{\"op\":\"set\",\"key\":\"lock\",\"value\":" value ",\"ttl_ms\":" ttl ",\"if\":{\"absent\":true}}"
#define GET(key)         "{\"op\":\"get\",\"key\":\"" key "\"}"
#define GET_META(key)    "{\"op\":\"get\",\"key\":\"" key "\",\"meta\":true}"
#define PUT(key, value)  "{\"op\":\"put\",\"key\":\"" key "\",\"value\":" value "}"
#define SET(key, rest)   "{\"op\":\"set\",\"key\":\"" key "\"," rest "}"
#define TOUCH(key, ttl)  "{\"op\":\"touch\",\"key\":\"" key "\",\"ttl_ms\":" ttl "}"
#define EXPIRED(keys)    "{\"expired\":[" keys "]}"

static struct driver raised_map(void) {
    struct driver map = driver_create(machine_hashmap());
    driver_raise(&map);
    return map;
}

static uint64_t due(const struct driver *map) {
    return map->machine->due(map->state);
}

START_TEST(lock_is_exclusive_until_it_expires) {
    struct driver map = raised_map();
    driver_advance(&map, 1000);
    ck_assert_str_eq(driver_apply(&map, LOCK("\"a\"", "500")), "{\"done\":true}");
    ck_assert_uint_eq(due(&map), 1500);
    ck_assert_str_eq(driver_apply(&map, LOCK("\"b\"", "500")), "{\"done\":false,\"current\":\"a\",\"modified\":2}");
    driver_advance(&map, 1500);
    ck_assert_str_eq(driver_expire(&map), EXPIRED("\"lock\""));
    ck_assert_uint_eq(due(&map), UINT64_MAX);
    ck_assert_str_eq(driver_apply(&map, LOCK("\"b\"", "500")), "{\"done\":true}");
    ck_assert_str_eq(driver_query(&map, GET_META("lock")),
                     "{\"found\":true,\"value\":\"b\",\"modified\":5,\"expires_ms\":2000,\"now_ms\":1500}");
    driver_destroy(&map);
}
END_TEST

START_TEST(keys_expire_only_by_an_expiry_entry) {
    struct driver map = raised_map();
    driver_apply(&map, LOCK("1", "10"));
    driver_advance(&map, 100000);
    ck_assert_str_eq(driver_query(&map, GET("lock")), "{\"found\":true,\"value\":1}");
    ck_assert_str_eq(driver_apply(&map, LOCK("2", "10")), "{\"done\":false,\"current\":1,\"modified\":2}");
    /* A renewal that is applied before the expiry counts, however late it is. */
    ck_assert_str_eq(driver_apply(&map, TOUCH("lock", "10")), "{\"found\":true}");
    ck_assert_str_eq(driver_expire(&map), EXPIRED(""));
    ck_assert_str_eq(driver_query(&map, GET("lock")), "{\"found\":true,\"value\":1}");
    driver_advance(&map, 100009);
    ck_assert_str_eq(driver_expire(&map), EXPIRED(""));
    driver_advance(&map, 100010);
    ck_assert_str_eq(driver_expire(&map), EXPIRED("\"lock\""));
    ck_assert_str_eq(driver_apply(&map, TOUCH("lock", "10")), "{\"found\":false}");
    ck_assert_str_eq(driver_query(&map, GET("lock")), "{\"found\":false}");
    driver_destroy(&map);
}
END_TEST

START_TEST(touch_keeps_the_modified_index) {
    struct driver map = raised_map();
    driver_apply(&map, LOCK("1", "10"));
    driver_advance(&map, 5);
    driver_apply(&map, TOUCH("lock", "10"));
    ck_assert_str_eq(driver_query(&map, GET_META("lock")),
                     "{\"found\":true,\"value\":1,\"modified\":2,\"expires_ms\":15,\"now_ms\":5}");
    driver_destroy(&map);
}
END_TEST

/* The latest write of a key determines whether it expires. */
START_TEST(write_without_ttl_removes_the_ttl) {
    static const char *const writes[] = {PUT("lock", "2"), SET("lock", "\"value\":2"),
                                         "{\"op\":\"cas\",\"key\":\"lock\",\"expected\":1,\"value\":2}"};
    struct driver map = raised_map();
    driver_apply(&map, LOCK("1", "10"));
    driver_apply(&map, writes[_i]);
    ck_assert_uint_eq(due(&map), UINT64_MAX);
    driver_advance(&map, 1000);
    ck_assert_str_eq(driver_expire(&map), EXPIRED(""));
    ck_assert_str_eq(driver_query(&map, GET_META("lock")), "{\"found\":true,\"value\":2,\"modified\":3,\"now_ms\":1000}");
    driver_apply(&map, TOUCH("lock", "10"));
    ck_assert_uint_eq(due(&map), 1010);
    driver_apply(&map, "{\"op\":\"delete\",\"key\":\"lock\"}");
    ck_assert_uint_eq(due(&map), UINT64_MAX);
    driver_destroy(&map);
}
END_TEST

static const struct {
    const char *condition;
    bool absent_key;
    bool key; /* The key exists, with value 7, modified at index 2. */
} conditions[] = {
    {"{\"absent\":true}", true, false},
    {"{\"absent\":false}", false, true},
    {"{\"equals\":7.0}", false, true},
    {"{\"equals\":8}", false, false},
    {"{\"equals\":null}", false, false},
    {"{\"modified\":2}", false, true},
    {"{\"modified\":1}", false, false},
    {"{\"modified\":0}", false, false},
    {"{\"modified\":2,\"equals\":7}", false, true},
    {"{\"modified\":2,\"equals\":8}", false, false},
    {"{\"modified\":3,\"equals\":7}", false, false},
    {"{\"absent\":true,\"equals\":7}", false, false},
};

START_TEST(set_applies_only_if_its_condition_holds) {
    struct driver map = raised_map();
    char command[200];
    driver_apply(&map, PUT("k", "7"));
    snprintf(command, sizeof command, SET("k", "\"value\":8,\"if\":%s"), conditions[_i].condition);
    ck_assert_str_eq(driver_apply(&map, command),
                     conditions[_i].key ? "{\"done\":true}" : "{\"done\":false,\"current\":7,\"modified\":2}");
    ck_assert_str_eq(driver_query(&map, GET("k")),
                     conditions[_i].key ? "{\"found\":true,\"value\":8}" : "{\"found\":true,\"value\":7}");
    snprintf(command, sizeof command, SET("other", "\"value\":8,\"if\":%s"), conditions[_i].condition);
    ck_assert_str_eq(driver_apply(&map, command), conditions[_i].absent_key ? "{\"done\":true}" : "{\"done\":false}");
    driver_destroy(&map);
}
END_TEST

#define TTL_MESSAGE "\"ttl_ms\" must be a whole number of milliseconds from 1 to 3153600000000, written in digits alone"
static const struct {
    const char *command;
    const char *sentence;
} refusals[] = {
    {SET("k", "\"ttl_ms\":1"), "\"value\" is missing: set needs one (it may be null)"},
    {"{\"op\":\"set\",\"value\":1}", "\"key\" is missing: it must be a string"},
    {SET("k", "\"value\":1,\"ttl_ms\":0"), TTL_MESSAGE},
    {SET("k", "\"value\":1,\"ttl_ms\":-1"), TTL_MESSAGE},
    {SET("k", "\"value\":1,\"ttl_ms\":1.5"), TTL_MESSAGE},
    {SET("k", "\"value\":1,\"ttl_ms\":\"10\""), TTL_MESSAGE},
    {SET("k", "\"value\":1,\"ttl_ms\":null"), TTL_MESSAGE},
    {SET("k", "\"value\":1,\"ttl_ms\":3153600000001"), TTL_MESSAGE},
    {"{\"op\":\"touch\",\"key\":\"k\"}", TTL_MESSAGE},
    {"{\"op\":\"touch\",\"ttl_ms\":1}", "\"key\" is missing: it must be a string"},
    {SET("k", "\"value\":1,\"if\":true"), "\"if\" of a set must be an object like {\"absent\":true}"},
    {SET("k", "\"value\":1,\"if\":[]"), "\"if\" of a set must be an object like {\"absent\":true}"},
    {SET("k", "\"value\":1,\"if\":{}"), "a condition must have \"equals\", \"absent\" or \"modified\""},
    {SET("k", "\"value\":1,\"if\":{\"absent\":1}"), "\"absent\" must be true or false"},
    {SET("k", "\"value\":1,\"if\":{\"modified\":\"3\"}"), "\"modified\" must be a log index, written in digits alone"},
    {SET("k", "\"value\":1,\"if\":{\"modified\":-3}"), "\"modified\" must be a log index, written in digits alone"},
};

START_TEST(invalid_command_is_rejected_with_a_message) {
    struct driver map = raised_map();
    ck_assert_str_eq(driver_refusal(&map, refusals[_i].command), refusals[_i].sentence);
    ck_assert_str_eq(driver_query(&map, "{\"op\":\"count\"}"), "{\"count\":0}");
    driver_destroy(&map);
}
END_TEST

/* -- Order of expiry -- */

START_TEST(one_entry_expires_a_limited_number_of_keys_oldest_first) {
    enum { KEYS = 2 * HASHMAP_EXPIRE_KEYS_MAX + 1 };
    struct driver map = raised_map();
    char command[200];
    for (int i = 0; i < KEYS; i++) { /* Two keys per expiry time, inserted in reverse order. */
        snprintf(command, sizeof command, SET("%05d", "\"value\":1,\"ttl_ms\":%d"), KEYS - i, 1 + (KEYS - i) / 2);
        driver_apply(&map, command);
    }
    driver_advance(&map, KEYS);
    const char *result = driver_expire(&map);
    ck_assert_int_eq(strncmp(result, "{\"expired\":[\"00001\",\"00002\",\"00003\"", 34), 0);
    ck_assert_str_eq(driver_query(&map, "{\"op\":\"count\"}"), "{\"count\":501}");
    ck_assert_uint_le(due(&map), KEYS);
    driver_expire(&map);
    ck_assert_str_eq(driver_expire(&map), EXPIRED("\"01001\""));
    ck_assert_str_eq(driver_expire(&map), EXPIRED(""));
    driver_destroy(&map);
}
END_TEST

START_TEST(the_longest_keys_fit_into_one_result) {
    struct driver map = raised_map();
    char *command = memory_alloc(6 * PAIR_KEY_SIZE_MAX + 100);
    for (int i = 0; i < HASHMAP_EXPIRE_KEYS_MAX; i++) {
        char *at = command + sprintf(command, "{\"op\":\"set\",\"value\":1,\"ttl_ms\":1,\"key\":\"%04d", i);
        for (int j = 0; j < PAIR_KEY_SIZE_MAX - 4; j++) {
            at = stpcpy(at, "\\u0001");
        }
        stpcpy(at, "\"}");
        driver_apply(&map, command);
    }
    free(command);
    driver_advance(&map, 1);
    driver_expire(&map);
    ck_assert_uint_gt(map.result.size, 12000000);
    ck_assert_uint_le(map.result.size, MACHINE_RESULT_BYTES_MAX);
    ck_assert_uint_eq(due(&map), UINT64_MAX);
    driver_destroy(&map);
}
END_TEST

/* -- Levels -- */

START_TEST(keys_have_no_metadata_below_level_1) {
    struct driver map = driver_create(machine_hashmap());
    driver_advance(&map, 77);
    driver_apply(&map, PUT("k", "1"));
    ck_assert_str_eq(driver_query(&map, GET_META("k")), "{\"found\":true,\"value\":1}");
    ck_assert_str_eq(driver_query(&map, "{\"op\":\"list\",\"meta\":true}"),
                     "{\"entries\":[{\"key\":\"k\",\"value\":1}],\"more\":false}");
    static const char *const commands[] = {SET("k", "\"value\":2"), TOUCH("k", "1"), "{\"op\":\"txn\",\"then\":[]}"};
    for (size_t i = 0; i < 3; i++) {
        struct json_span command = driver_scan(commands[i]);
        struct bytes why = bytes_empty();
        ck_assert_uint_eq(map.machine->level(command.data, command.size), 1);
        ck_assert_int_eq(map.machine->apply(map.state, ++map.index, command.data, command.size, bytes_output(&why)),
                         MACHINE_REFUSED);
        ck_assert_str_eq(why.data, "set, touch and txn need a cluster of level 1");
        bytes_free(&why);
    }
    ck_assert_str_eq(driver_query(&map, GET("k")), "{\"found\":true,\"value\":1}");
    driver_destroy(&map);
}
END_TEST

/* A leader of an old release may have appended them. */
START_TEST(commands_of_level_3_are_rejected_below_it) {
    static const char *const commands[] = {"{\"op\":\"add\",\"key\":\"k\",\"by\":1}",
                                           "{\"op\":\"delete\",\"prefix\":\"k\"}",
                                           "{\"op\":\"txn\",\"then\":[{\"op\":\"add\",\"key\":\"k\",\"by\":1}]}"};
    struct driver map = driver_create(machine_hashmap());
    map.machine->raise(map.state, MACHINE_LEVEL_EVENTS - 1, ++map.index);
    driver_apply(&map, PUT("k", "1"));
    const struct json_span command = driver_scan(commands[_i]);
    struct bytes why = bytes_empty();
    ck_assert_int_eq(map.machine->apply(map.state, ++map.index, command.data, command.size, bytes_output(&why)),
                     MACHINE_REFUSED);
    ck_assert_ptr_nonnull(strstr(why.data, "need a cluster of level 3"));
    ck_assert_str_eq(driver_query(&map, GET("k")), "{\"found\":true,\"value\":1}");
    bytes_free(&why);
    driver_destroy(&map);
}
END_TEST

START_TEST(original_commands_need_no_feature_level) {
    static const char *const commands[] = {PUT("set", "\"txn\""),
                                           "{\"op\":\"cas\",\"key\":\"k\",\"value\":1,\"if\":1}",
                                           "{\"op\":\"delete\",\"key\":\"k\"}",
                                           "{\"op\":\"set\",\"op\":\"put\"}",
                                           "{\"op\":\"none\"}",
                                           "[]",
                                           "7"};
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        ck_assert_uint_eq(machine_hashmap()->level(commands[i], strlen(commands[i])), 0);
    }
}
END_TEST

START_TEST(older_keys_report_the_index_of_the_raise_as_modified) {
    struct driver map = driver_create(machine_hashmap());
    driver_apply(&map, PUT("a", "1"));
    driver_apply(&map, PUT("b", "1"));
    driver_raise(&map);
    driver_apply(&map, PUT("b", "2"));
    map.machine->raise(map.state, 1, ++map.index); /* A repeated raise changes nothing. */
    ck_assert_str_eq(driver_query(&map, "{\"op\":\"list\",\"meta\":true}"),
                     "{\"entries\":[{\"key\":\"a\",\"value\":1,\"modified\":3},{\"key\":\"b\",\"value\":2,\"modified\":4}],"
                     "\"more\":false,\"now_ms\":0}");
    ck_assert_str_eq(driver_query(&map, "{\"op\":\"list\",\"meta\":false}"),
                     "{\"entries\":[{\"key\":\"a\",\"value\":1},{\"key\":\"b\",\"value\":2}],\"more\":false}");
    ck_assert_str_eq(driver_query(&map, "{\"op\":\"get\",\"key\":\"c\",\"meta\":true}"), "{\"found\":false,\"now_ms\":0}");
    ck_assert_str_eq(driver_query_refusal(&map, "{\"op\":\"get\",\"key\":\"c\",\"meta\":1}"),
                     "\"meta\" must be true or false");
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, lock_is_exclusive_until_it_expires);
    tcase_add_test(tcase, keys_expire_only_by_an_expiry_entry);
    tcase_add_test(tcase, touch_keeps_the_modified_index);
    tcase_add_loop_test(tcase, write_without_ttl_removes_the_ttl, 0, 3);
    tcase_add_loop_test(tcase, set_applies_only_if_its_condition_holds, 0, sizeof conditions / sizeof conditions[0]);
    tcase_add_loop_test(tcase, invalid_command_is_rejected_with_a_message, 0, sizeof refusals / sizeof refusals[0]);
    tcase_add_test(tcase, one_entry_expires_a_limited_number_of_keys_oldest_first);
    tcase_add_test(tcase, the_longest_keys_fit_into_one_result);
    tcase_add_test(tcase, keys_have_no_metadata_below_level_1);
    tcase_add_loop_test(tcase, commands_of_level_3_are_rejected_below_it, 0, 3);
    tcase_add_test(tcase, original_commands_need_no_feature_level);
    tcase_add_test(tcase, older_keys_report_the_index_of_the_raise_as_modified);
}

CHECK_MAIN(add_tests)
