
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <stdio.h>

#define TXN(rest)       "{\"op\":\"txn\"," rest "}"
#define PUT(key, value) "{\"op\":\"put\",\"key\":\"" key "\",\"value\":" value "}"
#define GET_META(key)   "{\"op\":\"get\",\"key\":\"" key "\",\"meta\":true}"

/* a = 1, changed at index 2; b = 2, changed at 3. */
static struct driver raised_map(void) {
    struct driver map = driver_create(machine_hashmap());
    driver_raise(&map);
    driver_apply(&map, PUT("a", "1"));
    driver_apply(&map, PUT("b", "2"));
    return map;
}

START_TEST(several_keys_change_together) {
    struct driver map = raised_map();
    ck_assert_str_eq(
        driver_apply(&map, TXN("\"if\":[{\"key\":\"a\",\"modified\":2},{\"key\":\"c\",\"absent\":true}],"
                               "\"then\":[" PUT("a", "2") ",{\"op\":\"delete\",\"key\":\"b\"},"
                                                          "{\"op\":\"set\",\"key\":\"c\",\"value\":3,\"ttl_ms\":10},"
                                                          "{\"op\":\"touch\",\"key\":\"a\",\"ttl_ms\":20},"
                                                          "{\"op\":\"cas\",\"key\":\"a\",\"expected\":1,\"value\":4}]")),
        "{\"succeeded\":true,\"results\":[{\"previous\":1},{\"deleted\":true,\"previous\":2},{\"done\":true},{\"found\":true},"
        "{\"swapped\":false,\"current\":2}]}");
    ck_assert_str_eq(driver_query(&map, "{\"op\":\"list\",\"meta\":true}"),
                     "{\"entries\":[{\"key\":\"a\",\"value\":2,\"modified\":4,\"expires_ms\":20},"
                     "{\"key\":\"c\",\"value\":3,\"modified\":4,\"expires_ms\":10}],\"more\":false,\"now_ms\":0}");
    driver_destroy(&map);
}
END_TEST

START_TEST(one_failed_condition_selects_else) {
    static const char *const conditions[] = {
        "{\"key\":\"a\",\"equals\":2},{\"key\":\"b\",\"equals\":2}",
        "{\"key\":\"a\",\"equals\":1},{\"key\":\"b\",\"equals\":3}",
        "{\"key\":\"c\",\"modified\":3}",
    };
    struct driver map = raised_map();
    char command[300];
    snprintf(command, sizeof command, TXN("\"if\":[%s],\"then\":[" PUT("a", "0") "],\"else\":[" PUT("b", "0") "]"),
             conditions[_i]);
    ck_assert_str_eq(driver_apply(&map, command), "{\"succeeded\":false,\"results\":[{\"previous\":2}]}");
    ck_assert_str_eq(driver_query(&map, GET_META("a")), "{\"found\":true,\"value\":1,\"modified\":2,\"now_ms\":0}");
    driver_destroy(&map);
}
END_TEST

START_TEST(conditions_and_branches_are_optional) {
    struct driver map = raised_map();
    ck_assert_str_eq(driver_apply(&map, TXN("\"then\":[]")), "{\"succeeded\":true,\"results\":[]}");
    ck_assert_str_eq(driver_apply(&map, TXN("\"else\":[" PUT("a", "0") "]")), "{\"succeeded\":true,\"results\":[]}");
    ck_assert_str_eq(driver_apply(&map, TXN("\"if\":[{\"key\":\"a\",\"absent\":true}],\"then\":[]")),
                     "{\"succeeded\":false,\"results\":[]}");
    driver_destroy(&map);
}
END_TEST

static const struct {
    const char *command;
    const char *sentence;
} refusals[] = {
    {"{\"op\":\"txn\"}", "a txn must have \"then\" or \"else\": an array of commands"},
    {TXN("\"if\":[]"), "a txn must have \"then\" or \"else\": an array of commands"},
    {TXN("\"then\":{}"), "\"then\" of a txn must be an array"},
    {TXN("\"else\":1"), "\"else\" of a txn must be an array"},
    {TXN("\"if\":{\"key\":\"a\",\"absent\":true},\"then\":[]"), "\"if\" of a txn must be an array"},
    {TXN("\"if\":[1],\"then\":[]"),
     "number 1 of \"if\": a condition must be an object like {\"key\":\"k\",\"absent\":true}"},
    {TXN("\"if\":[{\"absent\":true}],\"then\":[]"), "number 1 of \"if\": \"key\" is missing: it must be a string"},
    {TXN("\"if\":[{\"key\":\"a\"}],\"then\":[]"),
     "number 1 of \"if\": a condition must have \"equals\", \"absent\" or \"modified\""},
    {TXN("\"then\":[" PUT("a", "0") ",{\"op\":\"put\",\"key\":\"a\"}]"),
     "number 2 of \"then\": \"value\" is missing: put and cas need one (it may be null)"},
    {TXN("\"then\":[" PUT("a", "0") "],\"else\":[{\"op\":\"touch\",\"key\":1}]"),
     "number 1 of \"else\": \"key\" must be a string"},
    {TXN("\"then\":[" TXN("\"then\":[]") "]"), "number 1 of \"then\": a txn cannot hold another one"},
};

START_TEST(invalid_transaction_is_rejected_entirely) {
    struct driver map = raised_map();
    struct bytes before = driver_snapshot(&map);
    ck_assert_str_eq(driver_refusal(&map, refusals[_i].command), refusals[_i].sentence);
    struct bytes after = driver_snapshot(&map);
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&map);
}
END_TEST

/* Puts a key with a value of `size` bytes. */
static void put_large(struct driver *map, const char *key, int size) {
    char *command = memory_alloc((size_t)size + 100);
    sprintf(command, "{\"op\":\"put\",\"key\":\"%s\",\"value\":\"%0*d\"}", key, size - 2, 7);
    driver_apply(map, command);
    free(command);
}

/* Returns `head`, then `times` copies of `item` separated by commas, then `tail`. */
static char *repeat_item(const char *head, const char *item, int times, const char *tail) {
    char *text = memory_alloc(strlen(head) + (size_t)times * (strlen(item) + 1) + strlen(tail) + 1);
    char *at = stpcpy(text, head);
    for (int i = 0; i < times; i++) {
        at = stpcpy(stpcpy(at, i == 0 ? "" : ","), item);
    }
    stpcpy(at, tail);
    return text;
}

/* These changes run before the limit is exceeded, and must be undone. `too_much` has each kind of command that can exceed
 * it. */
#define CHANGES                                                                                                            \
    PUT("a", "0")                                                                                                          \
    "," PUT(                                                                                                               \
        "new",                                                                                                             \
        "0") ",{\"op\":\"delete\",\"key\":\"b\"},{\"op\":\"set\",\"key\":\"b\",\"value\":3,"                               \
             "\"ttl_ms\":5},{\"op\":\"touch\",\"key\":\"mortal\",\"ttl_ms\":99},{\"op\":\"delete\",\"key\":\"mortal\"},"
static const char *const too_much[] = {
    "{\"op\":\"set\",\"key\":\"large\",\"value\":1,\"if\":{\"absent\":true}}",
    "{\"op\":\"set\",\"key\":\"large\",\"value\":1,\"if\":{\"equals\":[]}}",
    "{\"op\":\"cas\",\"key\":\"large\",\"value\":1,\"expected\":null}",
    "{\"op\":\"touch\",\"key\":\"large\",\"ttl_ms\":1}",
};

START_TEST(transaction_over_the_byte_limit_changes_nothing) {
    struct driver map = raised_map();
    driver_apply(&map, "{\"op\":\"set\",\"key\":\"mortal\",\"value\":1,\"ttl_ms\":7}");
    put_large(&map, "large", 1000000);
    struct bytes before = driver_snapshot(&map);
    char *fits = repeat_item("{\"op\":\"txn\",\"then\":[", too_much[_i], 7, "]}");
    char *beyond = repeat_item("{\"op\":\"txn\",\"then\":[" CHANGES, too_much[_i], 17, "]}");
    struct json_span command = driver_scan(beyond);
    map.result.size = 0;
    ck_assert_int_eq(map.machine->apply(map.state, ++map.index, command.data, command.size, bytes_output(&map.result)),
                     MACHINE_REFUSED);
    ck_assert_str_eq(map.result.data,
                     "the txn would read or answer more than 16000000 bytes of values: nothing was changed");
    struct bytes after = driver_snapshot(&map);
    ck_assert(bytes_equal(&before, &after));
    ck_assert_uint_eq(map.machine->due(map.state), 7);
    driver_apply(&map, fits);
    driver_advance(&map, 7);
    ck_assert_str_eq(driver_expire(&map), _i == 3 ? "{\"expired\":[\"large\",\"mortal\"]}" : "{\"expired\":[\"mortal\"]}");
    free(fits);
    free(beyond);
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&map);
}
END_TEST

/* An array that contains only white space is empty. */
START_TEST(conditions_count_towards_the_byte_limit) {
    static const char head[] = "{\"op\":\"put\",\"key\":\"large\",\"value\":[";
    static const char condition[] = "{\"key\":\"large\",\"equals\":[]}";
    struct driver map = raised_map();
    char *command = memory_alloc(1000100);
    sprintf(command, "%s%*s]}", head, 1000000, "");
    driver_apply(&map, command);
    free(command);
    char *fits = repeat_item("{\"op\":\"txn\",\"then\":[],\"if\":[", condition, 15, "]}");
    char *beyond = repeat_item("{\"op\":\"txn\",\"then\":[],\"if\":[", condition, 17, "]}");
    ck_assert_str_eq(driver_apply(&map, fits), "{\"succeeded\":true,\"results\":[]}");
    map.result.size = 0;
    ck_assert_int_eq(map.machine->apply(map.state, ++map.index, beyond, strlen(beyond), bytes_output(&map.result)),
                     MACHINE_REFUSED);
    free(fits);
    free(beyond);
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, several_keys_change_together);
    tcase_add_loop_test(tcase, one_failed_condition_selects_else, 0, 3);
    tcase_add_test(tcase, conditions_and_branches_are_optional);
    tcase_add_loop_test(tcase, invalid_transaction_is_rejected_entirely, 0, sizeof refusals / sizeof refusals[0]);
    tcase_add_loop_test(tcase, transaction_over_the_byte_limit_changes_nothing, 0, sizeof too_much / sizeof too_much[0]);
    tcase_add_test(tcase, conditions_count_towards_the_byte_limit);
}

CHECK_MAIN(add_tests)
