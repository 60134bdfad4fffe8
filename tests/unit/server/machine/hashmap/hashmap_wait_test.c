/* The condition for which a command waits must hold exactly if the command would succeed. */
#include "server/machine/hashmap/hashmap.h"

#include "server/json/span.h"
#include "server/machine/key_condition.h"
#include "server/machine/traits.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#define SET(rest) "{\"op\":\"set\",\"key\":\"k\",\"value\":9" rest "}"
#define CAS(rest) "{\"op\":\"cas\",\"key\":\"k\",\"value\":9" rest "}"
#define TXN(conditions, rest)                                                                                              \
    "{\"op\":\"txn\",\"if\":[" conditions "],\"then\":[{\"op\":\"delete\",\"key\":\"other\"}]" rest "}"

static const struct {
    const char *command;
    enum key_condition_kind kind;
} waiting[] = {
    {SET(",\"if\":{\"absent\":true},\"ttl_ms\":5"), KEY_CONDITION_ABSENT},
    {SET(",\"if\":{\"absent\":false}"), KEY_CONDITION_PRESENT},
    {SET(",\"if\":{\"equals\":{\"b\":2, \"a\":1}}"), KEY_CONDITION_EQUALS},
    {SET(",\"if\":{\"equals\":null}"), KEY_CONDITION_EQUALS},
    {SET(",\"if\":{\"modified\":2}"), KEY_CONDITION_MODIFIED},
    {SET(",\"if\":{\"modified\":3}"), KEY_CONDITION_MODIFIED},
    {SET(",\"if\":{\"modified\":0}"), KEY_CONDITION_MODIFIED},
    {CAS(""), KEY_CONDITION_ABSENT},
    {CAS(",\"expected\":1"), KEY_CONDITION_EQUALS},
    {CAS(",\"expected\":null"), KEY_CONDITION_EQUALS},
    {TXN("{\"key\":\"\\u006b\",\"absent\":true}", ""), KEY_CONDITION_ABSENT},
    {TXN("{\"key\":\"k\",\"equals\":1}", ",\"else\":[]"), KEY_CONDITION_EQUALS},
    {TXN("{\"key\":\"k\",\"modified\":2}", ""), KEY_CONDITION_MODIFIED},
};

/* Returns true if the command succeeds while k has this value, from index 2. nullptr stands for an absent key. */
static bool succeeds_with(const char *command, const char *value) {
    struct driver map = driver_create(machine_hashmap());
    driver_raise(&map);
    if (value != nullptr) {
        char put[100];
        snprintf(put, sizeof put, "{\"op\":\"put\",\"key\":\"k\",\"value\":%s}", value);
        driver_apply(&map, put);
    }
    const struct json_span result = json_span_of(driver_apply(&map, command));
    const bool has_failed =
        strcmp(hashmap_traits.read_outcome(json_span_of(command), result).name, "condition_failed") == 0;
    driver_destroy(&map);
    return !has_failed;
}

START_TEST(condition_holds_if_the_command_would_succeed) {
    static const char *const values[] = {"1", "1.0", "null", "{\"a\":1,\"b\":2}"};
    const char *command = waiting[_i].command;
    struct operation_text key;
    struct key_condition condition;
    ck_assert(hashmap_find_condition(json_span_of(command), &key, &condition));
    ck_assert_int_eq(condition.kind, waiting[_i].kind);
    ck_assert(condition.key.size == 1 && condition.key.data[0] == 'k');
    ck_assert_int_eq(key_condition_holds(&condition, nullptr), succeeds_with(command, nullptr));
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        const struct key_entry entry = {.value = json_span_of(values[i]), .modified = 2};
        ck_assert_msg(key_condition_holds(&condition, &entry) == succeeds_with(command, values[i]), "%s", values[i]);
    }
}
END_TEST

static const char *const others[] = {
    SET(""),
    SET(",\"if\":{\"equals\":1,\"modified\":2}"),
    SET(",\"if\":{\"modified\":[2,3]}"),
    SET(",\"if\":{\"absent\":true},\"unless_ttl\":true"),
    "{\"op\":\"put\",\"key\":\"k\",\"value\":9}",
    "{\"op\":\"delete\",\"prefix\":\"k\"}",
    "{\"op\":\"txn\",\"then\":[]}",
    TXN("", ""),
    TXN("{\"key\":\"k\",\"absent\":true},{\"key\":\"l\",\"absent\":true}", ""),
    TXN("{\"key\":\"k\",\"equals\":1,\"unless_ttl\":true}", ""),
    TXN("{\"key\":\"k\",\"absent\":true}", ",\"else\":[{\"op\":\"delete\",\"key\":\"k\"}]"),
    TXN("1", ""),
    "{\"op\":\"cas\"}",
    "[]",
};

START_TEST(other_commands_cannot_wait) {
    struct operation_text key;
    struct key_condition condition;
    ck_assert_msg(!hashmap_find_condition(json_span_of(others[_i]), &key, &condition), "%s", others[_i]);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, condition_holds_if_the_command_would_succeed, 0, sizeof waiting / sizeof waiting[0]);
    tcase_add_loop_test(tcase, other_commands_cannot_wait, 0, sizeof others / sizeof others[0]);
}

CHECK_MAIN(add_tests)
