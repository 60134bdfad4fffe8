/* The members from feature level 8 on: "untyped", "unless_ttl" and "keep_ttl" of set, and "count" of delete. */
#include "server/machine/hashmap/hashmap.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <stdio.h>

#define SET(rest)     "{\"op\":\"set\",\"key\":\"k\",\"value\":" rest "}"
#define UNTYPED(text) SET("\"" text "\",\"untyped\":true")
#define TXN(commands) "{\"op\":\"txn\",\"then\":[" commands "]}"
#define TXN_IF(flag)  "{\"op\":\"txn\",\"if\":[{\"key\":\"k\",\"absent\":false,\"unless_ttl\":" flag "}],\"then\":[]}"
#define DELETE(count) "{\"op\":\"delete\",\"prefix\":\"k\",\"count\":" count "}"
#define FOUND(value)  "{\"found\":true,\"value\":" value "}"

static struct driver create_map(uint32_t level) {
    struct driver map = driver_create(machine_hashmap());
    map.machine->raise(map.state, level, ++map.index);
    return map;
}

static const char *read_key(struct driver *map) {
    return driver_query(map, "{\"op\":\"get\",\"key\":\"k\"}");
}

/* Applies a valid command that the state may reject. */
static enum machine_verdict apply_command(struct driver *map, const char *command) {
    map->result.size = 0;
    ck_assert_int_eq(map->machine->check(command, strlen(command), operation_nowhere()), MACHINE_DONE);
    return map->machine->apply(map->state, ++map->index, command, strlen(command), bytes_output(&map->result));
}

static const struct {
    const char *before; /* nullptr: the key does not exist. */
    const char *command;
    const char *after;
    const char *error; /* Its beginning; nullptr if the command succeeds. */
} texts[] = {
    {nullptr, UNTYPED("false"), FOUND("\"false\""), nullptr},
    {SET("\"a\""), UNTYPED("false"), FOUND("\"false\""), nullptr},
    {SET("\"a\""), UNTYPED("\\\"b\\\""), FOUND("\"\\\"b\\\"\""), nullptr},
    {SET("true"), UNTYPED("false"), FOUND("false"), nullptr},
    {SET("false"), UNTYPED(" true\\r\\n"), FOUND("true"), nullptr},
    {SET("8"), UNTYPED("-10000000000000000001.0"), FOUND("-10000000000000000001.0"), nullptr},
    {SET("[]"), UNTYPED("[1, \\\"\\u00e4\\\"]"), FOUND("[1, \"ä\"]"), nullptr},
    {SET("{}"), UNTYPED("{\\\"a\\\":null}"), FOUND("{\"a\":null}"), nullptr},
    {SET("{}"), UNTYPED("\\ufeff{ }\\r\\n"), FOUND("{ }"), nullptr},
    {SET("null"), UNTYPED("null"), FOUND("null"), nullptr},
    {SET("true"), SET("\"false\""), FOUND("\"false\""), nullptr},
    {SET("true"), SET("\"false\",\"untyped\":false"), FOUND("\"false\""), nullptr},
    {nullptr, TXN(SET("1") "," UNTYPED("2")), FOUND("2"), nullptr},
    {SET("true"), UNTYPED("False"), FOUND("true"), "the key holds a Boolean"},
    {SET("true"), UNTYPED("0"), FOUND("true"), "the key holds a Boolean"},
    {SET("8"), UNTYPED(""), FOUND("8"), "the key holds a number"},
    {SET("8"), UNTYPED("1,5"), FOUND("8"), "the key holds a number"},
    {SET("8"), UNTYPED("\\\"9\\\""), FOUND("8"), "the key holds a number"},
    {SET("[]"), UNTYPED("[\\\"\\ud800\\\"]"), FOUND("[]"), "the key holds an array"},
    {SET("{}"), UNTYPED("[]"), FOUND("{}"), "the key holds an object"},
    {SET("null"), UNTYPED("5"), FOUND("null"), "the key holds null"},
    {SET("1"), TXN(SET("2") "," UNTYPED("x")), FOUND("1"), "the key holds a number"},
};

START_TEST(untyped_text_keeps_the_type_or_is_rejected) {
    struct driver map = create_map(MACHINE_LEVEL_STRICT);
    if (texts[_i].before != nullptr) {
        driver_apply(&map, texts[_i].before);
    }
    ck_assert_int_eq(apply_command(&map, texts[_i].command), texts[_i].error == nullptr ? MACHINE_DONE : MACHINE_REFUSED);
    ck_assert(texts[_i].error == nullptr || strstr(map.result.data, texts[_i].error) == map.result.data);
    ck_assert_str_eq(read_key(&map), texts[_i].after);
    driver_destroy(&map);
}
END_TEST

START_TEST(untyped_text_nests_no_deeper_than_a_value_in_a_command) {
    struct driver map = create_map(MACHINE_LEVEL_STRICT);
    driver_apply(&map, SET("[]"));
    for (size_t depth = JSON_DEPTH_MAX - 1; depth <= JSON_DEPTH_MAX; depth++) {
        char text[2 * JSON_DEPTH_MAX + 1] = "", command[sizeof text + 64];
        memset(text, '[', depth);
        memset(text + depth, ']', depth);
        snprintf(command, sizeof command, UNTYPED("%s"), text);
        ck_assert_int_eq(apply_command(&map, command), depth < JSON_DEPTH_MAX ? MACHINE_DONE : MACHINE_REFUSED);
    }
    driver_destroy(&map);
}
END_TEST

START_TEST(unless_ttl_spares_only_a_key_that_expires) {
    struct driver map = create_map(MACHINE_LEVEL_STRICT);
    ck_assert_str_eq(driver_apply(&map, SET("1,\"unless_ttl\":true")), "{\"done\":true}");
    ck_assert_str_eq(driver_apply(&map, SET("2,\"unless_ttl\":true,\"ttl_ms\":50")), "{\"done\":true}");
    struct bytes before = driver_snapshot(&map);
    ck_assert_str_eq(driver_apply(&map, SET("3,\"unless_ttl\":true")), "{\"done\":false}");
    ck_assert_str_eq(driver_apply(&map, SET("\"x\",\"unless_ttl\":true,\"untyped\":true")), "{\"done\":false}");
    struct bytes after = driver_snapshot(&map);
    ck_assert(bytes_equal(&before, &after));
    ck_assert_str_eq(driver_apply(&map, SET("4,\"unless_ttl\":false")), "{\"done\":true}");
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&map);
}
END_TEST

/* Returns the time at which the key expires, or 0. */
static uint64_t read_expiry(struct driver *map) {
    uint64_t expires_ms = 0;
    json_member_uint64(json_span_of(driver_query(map, "{\"op\":\"get\",\"key\":\"k\",\"meta\":true}")), "expires_ms",
                       UINT64_MAX, &expires_ms);
    return expires_ms;
}

START_TEST(keep_ttl_changes_the_value_and_version_but_not_the_expiry) {
    struct driver map = create_map(MACHINE_LEVEL_STRICT);
    driver_apply(&map, SET("1,\"keep_ttl\":true"));
    ck_assert_uint_eq(read_expiry(&map), 0);
    driver_apply(&map, SET("2,\"keep_ttl\":true,\"ttl_ms\":50"));
    ck_assert_uint_eq(read_expiry(&map), 50);
    driver_apply(&map, "{\"op\":\"touch\",\"key\":\"k\",\"ttl_ms\":70}");
    ck_assert_str_eq(driver_apply(&map, SET("3,\"keep_ttl\":true,\"ttl_ms\":5,\"if\":{\"modified\":3}")),
                     "{\"done\":true}");
    ck_assert_uint_eq(read_expiry(&map), 70);
    ck_assert_str_eq(driver_apply(&map, SET("4,\"if\":{\"modified\":3}")), "{\"done\":false,\"current\":3,\"modified\":5}");
    driver_apply(&map, SET("4,\"keep_ttl\":false"));
    ck_assert_uint_eq(read_expiry(&map), 0);
    driver_destroy(&map);
}
END_TEST

START_TEST(unless_ttl_fails_a_condition_once_the_key_is_touched) {
    struct driver map = create_map(MACHINE_LEVEL_STRICT);
    driver_apply(&map, SET("1"));
    ck_assert_str_eq(driver_apply(&map, TXN_IF("true")), "{\"succeeded\":true,\"results\":[]}");
    driver_apply(&map, "{\"op\":\"touch\",\"key\":\"k\",\"ttl_ms\":50}");
    ck_assert_str_eq(driver_apply(&map, TXN_IF("true")), "{\"succeeded\":false,\"results\":[]}");
    ck_assert_str_eq(driver_apply(&map, TXN_IF("false")), "{\"succeeded\":true,\"results\":[]}");
    driver_destroy(&map);
}
END_TEST

START_TEST(below_level_8_the_members_are_ignored) {
    struct driver map = create_map(MACHINE_LEVEL_STRICT - 1);
    driver_apply(&map, SET("true,\"ttl_ms\":50"));
    ck_assert_str_eq(driver_apply(&map, TXN_IF("true")), "{\"succeeded\":true,\"results\":[]}");
    ck_assert_str_eq(driver_apply(&map, SET("\"no\",\"unless_ttl\":true,\"untyped\":true,\"keep_ttl\":true")),
                     "{\"done\":true}");
    ck_assert_str_eq(read_key(&map), FOUND("\"no\""));
    ck_assert_uint_eq(read_expiry(&map), 0);
    driver_destroy(&map);
}
END_TEST

static uint32_t find_level(const char *command) {
    return machine_hashmap()->level(command, strlen(command));
}

START_TEST(only_the_ttl_flags_need_level_8_to_enter_the_log) {
    ck_assert_uint_eq(find_level(UNTYPED("1")), MACHINE_LEVEL_TIME);
    ck_assert_uint_eq(find_level(TXN_IF("true")), MACHINE_LEVEL_STRICT);
    ck_assert_uint_eq(find_level(TXN(SET("1,\"unless_ttl\":false"))), MACHINE_LEVEL_TIME);
    ck_assert_uint_eq(find_level(SET("1,\"unless_ttl\":true")), MACHINE_LEVEL_STRICT);
    ck_assert_uint_eq(find_level(SET("1,\"keep_ttl\":true")), MACHINE_LEVEL_STRICT);
    ck_assert_uint_eq(find_level(TXN(SET("1,\"keep_ttl\":true"))), MACHINE_LEVEL_STRICT);
    ck_assert_uint_eq(find_level(TXN(SET("1") "," SET("1,\"unless_ttl\":true"))), MACHINE_LEVEL_STRICT);
    ck_assert_uint_eq(find_level("{\"op\":\"txn\",\"else\":[" SET("1,\"unless_ttl\":true") "]}"), MACHINE_LEVEL_STRICT);
}
END_TEST

START_TEST(delete_with_a_count_needs_exactly_that_many_keys) {
    struct driver map = create_map(MACHINE_LEVEL_STRICT);
    driver_apply(&map, SET("1"));
    ck_assert_str_eq(driver_apply(&map, DELETE("0")), "{\"deleted\":0,\"done\":false}");
    ck_assert_str_eq(driver_apply(&map, DELETE("2")), "{\"deleted\":0,\"done\":false}");
    ck_assert_str_eq(read_key(&map), FOUND("1"));
    ck_assert_str_eq(driver_apply(&map, DELETE("1")), "{\"deleted\":1}");
    driver_destroy(&map);
}
END_TEST

START_TEST(count_needs_level_8_and_older_logs_ignore_it) {
    ck_assert_uint_eq(find_level(DELETE("1")), MACHINE_LEVEL_STRICT);
    ck_assert_uint_eq(find_level(TXN(DELETE("1"))), MACHINE_LEVEL_STRICT);
    ck_assert_uint_eq(find_level(DELETE("null")), MACHINE_LEVEL_EVENTS);
    struct driver map = create_map(MACHINE_LEVEL_STRICT - 1);
    driver_apply(&map, SET("1"));
    ck_assert_str_eq(driver_apply(&map, DELETE("2")), "{\"deleted\":1}");
    driver_destroy(&map);
}
END_TEST

START_TEST(members_without_an_effect_are_rejected) {
    static const char *const commands[] = {SET("1,\"untyped\":true"),
                                           SET("\"1\",\"untyped\":1"),
                                           TXN(SET("1,\"unless_ttl\":\"yes\"")),
                                           TXN_IF("1"),
                                           DELETE("-1"),
                                           DELETE("\"1\""),
                                           "{\"op\":\"delete\",\"key\":\"k\",\"count\":1}",
                                           SET("1,\"keep_ttl\":1"),
                                           "{\"op\":\"put\",\"key\":\"k\",\"value\":1,\"unless_ttl\":true}"};
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        ck_assert_int_eq(hashmap_check(commands[i], strlen(commands[i]), operation_nowhere()), MACHINE_REFUSED);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, untyped_text_keeps_the_type_or_is_rejected, 0, sizeof texts / sizeof texts[0]);
    tcase_add_test(tcase, untyped_text_nests_no_deeper_than_a_value_in_a_command);
    tcase_add_test(tcase, unless_ttl_spares_only_a_key_that_expires);
    tcase_add_test(tcase, keep_ttl_changes_the_value_and_version_but_not_the_expiry);
    tcase_add_test(tcase, unless_ttl_fails_a_condition_once_the_key_is_touched);
    tcase_add_test(tcase, below_level_8_the_members_are_ignored);
    tcase_add_test(tcase, only_the_ttl_flags_need_level_8_to_enter_the_log);
    tcase_add_test(tcase, delete_with_a_count_needs_exactly_that_many_keys);
    tcase_add_test(tcase, count_needs_level_8_and_older_logs_ignore_it);
    tcase_add_test(tcase, members_without_an_effect_are_rejected);
}

CHECK_MAIN(add_tests)
