/* Members that a command or query would ignore, and the table of commands of `hashmap`. */
#include "server/machine/hashmap/hashmap.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#include <stdio.h>

#define PUT    "{\"op\":\"put\",\"key\":\"k\",\"value\":1,\"%s\":1}"
#define SET    "{\"op\":\"set\",\"key\":\"k\",\"value\":1,\"%s\":1}"
#define DELETE "{\"op\":\"delete\",\"key\":\"k\",\"%s\":1}"
#define TXN    "{\"op\":\"txn\",\"then\":[],\"%s\":1}"

/* No form has these. */
static const char unknown[] = "id request_id user version index session dry_run ttl Comment notes not \\u0000";

/* `text` has a %s for the name. The error for each of the `rejected` names contains `hint`. */
static const struct {
    const struct machine *(*machine)(void);
    bool is_query;
    const char *text;
    const char *rejected;
    const char *hint;
} cases[] = {
    {machine_hashmap, false, PUT, "expected Expected equals absent if modified exp\\u0065cted", "\"if\":{\"equals\":1}"},
    {machine_hashmap, false, PUT, "ttl_ms expires_ms", "\"ttl_ms\":60000"},
    {machine_hashmap, false, PUT, "prefix keys Key", "{\"op\":\"set\","},
    {machine_hashmap, false, "{\"op\":\"cas\",\"key\":\"k\",\"value\":1,\"%s\":1}", "Expected equals", "\"expected\""},
    {machine_hashmap, false, SET, "absent expected modified quiet", "\"if\":{\"absent\":true}"},
    {machine_hashmap, false, DELETE, "expected value equals cas", "{\"op\":\"txn\",\"if\""},
    {machine_hashmap, false, DELETE, "prefix", "\"prefix\""},
    {machine_hashmap, false, "{\"op\":\"delete\",\"prefix\":\"p\",\"%s\":1}", "if limit after contains match from",
     "all keys with the prefix"},
    {machine_hashmap, false, "{\"op\":\"touch\",\"key\":\"k\",\"ttl_ms\":1,\"%s\":1}", "value ttl absent",
     "\"op\":\"touch\""},
    {machine_hashmap, false, TXN, "compare ifs esle key ttl_ms", "{\"op\":\"txn\",\"if\""},
    {machine_hashmap, false, "{\"op\":\"txn\",\"then\":[" DELETE "]}", "expected prefix", "number 1 of \"then\": delete"},
    {machine_hashmap, false, "{\"op\":\"txn\",\"else\":[" SET "]}", "absent", "number 1 of \"else\": set"},
    {machine_hashmap, false, "{\"op\":\"txn\",\"then\":[],\"if\":[{\"key\":\"k\",\"absent\":false,\"%s\":1}]}",
     "value expected equal result target range_end prefix op version mod_revision index session ModifyIndex",
     "number 1 of \"if\": a condition"},
    {machine_hashmap, false,
     "{\"op\":\"txn\",\"then\":[{\"op\":\"set\",\"key\":\"k\",\"value\":1,\"if\":{\"absent\":false,\"%s\":1}}]}",
     "key value Equals ttl_ms version mod_revision index session ModifyIndex", "For other keys, use txn"},
    {machine_hashmap, true, "{\"op\":\"get\",\"key\":\"k\",\"%s\":1}", "prefix recurse revision ttl", "{\"op\":\""},
    {machine_hashmap, true, "{\"op\":\"list\",\"%s\":1}",
     "key Prefix prefx limt folder start from cursor count match begin starts_with", "{\"op\":\"list\",\"prefix\""},
    {machine_hashmap, true, "{\"op\":\"count\",\"%s\":1}", "Prefix key contains", "{\"op\":\"count\",\"prefix\""},
    {machine_register, false, "{\"op\":\"write\",\"value\":1,\"%s\":1}", "expected if ttl key", "{\"op\":\"cas\","},
    {machine_register, false, "{\"op\":\"cas\",\"value\":1,\"%s\":1}", "Expected equals ttl_ms", "{\"op\":\"cas\","},
    {machine_register, true, "{\"op\":\"read\",\"%s\":1}", "key prefix", "{\"op\":\"read\"}"},
};

/* Returns the verdict for the text of a case with one name. `driver->why` has the error. */
static enum machine_verdict check_name(struct driver *driver, int row, const char *name) {
    char text[512];
    const char *place = strstr(cases[row].text, "%s");
    snprintf(text, sizeof text, "%.*s%s%s", (int)(place - cases[row].text), cases[row].text, name, place + 2);
    const struct json_span span = driver_scan(text);
    const struct machine *machine = driver->machine;
    driver->why.size = 0;
    if (cases[row].is_query) {
        return machine->query(driver->state, span.data, span.size, bytes_output(&driver->why));
    }
    /* An earlier version may have appended it to the log. */
    ck_assert_int_eq(machine->apply(driver->state, ++driver->index, span.data, span.size, operation_nowhere()),
                     MACHINE_DONE);
    return machine->check(span.data, span.size, bytes_output(&driver->why));
}

static void assert_rejected(struct driver *driver, int row, const char *names) {
    char name[64];
    int size;
    for (; sscanf(names, "%63s%n", name, &size) == 1; names += size) {
        ck_assert_msg(check_name(driver, row, name) == MACHINE_REFUSED, "%s was accepted", name);
        ck_assert_msg(strstr(driver->why.data, name) != NULL && strstr(driver->why.data, cases[row].hint) != NULL, "%s",
                      driver->why.data);
    }
}

START_TEST(ignored_members_are_rejected_and_notes_accepted) {
    struct driver driver = driver_create(cases[_i].machine());
    if (driver.machine->raise != NULL) {
        driver.machine->raise(driver.state, MACHINE_LEVEL_EVENTS, ++driver.index);
    }
    assert_rejected(&driver, _i, cases[_i].rejected);
    assert_rejected(&driver, _i, unknown);
    ck_assert_int_eq(check_name(&driver, _i, "comment"), MACHINE_DONE);
    ck_assert_int_eq(check_name(&driver, _i, "not\\u0065"), MACHINE_DONE);
    /* A long name is cut at a character's edge, so that the hint fits into a problem's detail. */
    ck_assert_int_eq(check_name(&driver, _i, "aéééééééééééééééééééééééééééééééééééééééééééééééééééééééééééé"),
                     MACHINE_REFUSED);
    ck_assert_ptr_nonnull(strstr(driver.why.data, "\"aééééééééééééééé\""));
    ck_assert_uint_lt(driver.why.size, 256);
    driver_destroy(&driver);
}
END_TEST

/* `error` is nullptr if the command is accepted. */
static const struct {
    const char *text;
    const char *error;
} deletions[] = {
    {"{\"op\":\"delete\",\"key\":\"k\",\"quiet\":true}", nullptr},
    {"{\"op\":\"delete\",\"key\":\"k\",\"quiet\":false,\"value\":null,\"prefix\":null,\"all\":null}", nullptr},
    {"{\"op\":\"delete\",\"key\":\"k\",\"quiet\":\"true\"}", "true or false"},
    {"{\"op\":\"delete\",\"key\":\"k\",\"value\":\"\"}", "has no \"value\""},
    {"{\"op\":\"delete\",\"key\":\"k\",\"expected\":null}", "has no \"expected\""},
    {"{\"op\":\"delete\",\"key\":\"k\",\"equals\":null}", "has no \"equals\""},
    {"{\"op\":\"delete\",\"key\":\"k\",\"modified\":null}", "has no \"modified\""},
    {"{\"op\":\"delete\",\"key\":\"k\",\"version\":null}", "has no \"version\""},
    {"{\"op\":\"delete\",\"key\":\"k\",\"\":1}", "has no \"\""},
    {"{\"op\":\"delete\",\"key\":\"\",\"prefix\":\"p\"}", "not both"},
    {"{\"op\":\"delete\",\"key\":\"k\",\"prefix\":\"\"}", "not both"},
    {"{\"op\":\"delete\",\"key\":\"k\",\"all\":true}", "has no \"all\""},
    {"{\"op\":\"delete\",\"prefix\":null}", "needs a string"},
    {"{\"op\":\"delete\",\"prefix\":\"p\",\"all\":false,\"quiet\":true}", nullptr},
    {"{\"op\":\"delete\",\"prefix\":\"\",\"all\":true}", nullptr},
    {"{\"op\":\"delete\",\"prefix\":\"\",\"all\":1}", "true or false"},
    {"{\"op\":\"delete\",\"prefix\":\"\",\"all\":false}", "\"all\":true"},
    {"{\"op\":\"delete\",\"prefix\":\"\"}", "\"all\":true"},
};

START_TEST(a_delete_leaves_no_doubt_about_its_keys) {
    struct driver driver = driver_create(machine_hashmap());
    const struct json_span text = driver_scan(deletions[_i].text);
    const char *error = deletions[_i].error;
    ck_assert_int_eq(hashmap_check(text.data, text.size, bytes_output(&driver.why)),
                     error == nullptr ? MACHINE_DONE : MACHINE_REFUSED);
    ck_assert_msg(error == nullptr || strstr(driver.why.data, error) != nullptr, "%s", driver.why.data);
    driver_destroy(&driver);
}
END_TEST

START_TEST(a_stored_delete_of_all_keys_needs_no_confirmation) {
    struct driver driver = driver_create(machine_hashmap());
    driver.machine->raise(driver.state, MACHINE_LEVEL_STRICT, ++driver.index);
    driver_apply(&driver, "{\"op\":\"put\",\"key\":\"k\",\"value\":1}");
    const struct json_span text = driver_scan("{\"op\":\"delete\",\"prefix\":\"\"}");
    ck_assert_int_eq(driver.machine->apply(driver.state, ++driver.index, text.data, text.size, operation_nowhere()),
                     MACHINE_DONE);
    ck_assert_str_eq(driver_query(&driver, "{\"op\":\"count\"}"), "{\"count\":0}");
    driver_destroy(&driver);
}
END_TEST

/* Reports each name but "op" in a command, and each but "query" in a query. */
static void report_ignored(const char *request, size_t size, bool is_query, struct machine_output names) {
    struct json_cursor cursor = json_open((struct json_span){request, size});
    for (struct json_span name, value; json_next_member(&cursor, &name, &value);) {
        if (!json_string_is(name, is_query ? "query" : "op")) {
            names.append(names.context, name.data + 1, name.size - 2);
        }
    }
}

START_TEST(what_a_library_reports_as_ignored_is_rejected) {
    const struct machine library = {.name = "mine", .ignored = report_ignored};
    struct bytes why = bytes_empty();
    const struct machine_output output = bytes_output(&why);
    ck_assert_int_eq(machine_check_members(&library, driver_scan("{\"op\":1,\"comment\":1,\"note\":1}"), false, output),
                     MACHINE_DONE);
    ck_assert_int_eq(machine_check_members(&library, driver_scan("{\"query\":1}"), true, output), MACHINE_DONE);
    ck_assert_int_eq(machine_check_members(&library, driver_scan("{\"op\":1,\"ttl\":1,\"x\":1}"), false, output),
                     MACHINE_REFUSED);
    ck_assert_str_eq(why.data, "the state machine mine would ignore \"ttl\". Remove it, or put it inside \"note\"");
    bytes_free(&why);
}
END_TEST

#define OLD_OPS "\"op\" of a command must be \"put\", \"cas\", \"delete\", \"set\", \"touch\" or \"txn\""
#define ALL_OPS                                                                                                            \
    "\"op\" of a command must be \"set\", \"delete\", \"touch\", \"add\", \"txn\", \"revert\" or \"purge\"; the older \"put\" and \"cas\" work too"
#define OBJECT_LIKE(op) "a command must be an object like {\"op\":\"" op "\",\"key\":\"k\",\"value\":1}"

/* `applied` is the error of released versions, which `apply` must keep. */
static const struct {
    const struct machine *(*machine)(void);
    const char *text;
    const char *checked;
    const char *applied;
} not_commands[] = {
    {machine_hashmap, "{\"op\":\"get\",\"key\":\"k\"}", OPERATION_IS_QUERY, OLD_OPS},
    {machine_hashmap, "{\"op\":\"count\"}", OPERATION_IS_QUERY, OLD_OPS},
    {machine_hashmap, "{}", ALL_OPS, OLD_OPS},
    {machine_hashmap, "null", OBJECT_LIKE("set"), OBJECT_LIKE("put")},
    {machine_hashmap, "[]", OBJECT_LIKE("set"), OBJECT_LIKE("put")},
    {machine_hashmap, "\"put\"", OBJECT_LIKE("set"), OBJECT_LIKE("put")},
    {machine_hashmap, "{\"op\":\"txn\",\"then\":[1]}", "number 1 of \"then\": " OBJECT_LIKE("set"),
     "number 1 of \"then\": " OBJECT_LIKE("put")},
    {machine_hashmap, "{\"op\":null}", ALL_OPS, OLD_OPS},
    {machine_hashmap, "{\"op\":\"PUT\",\"key\":\"k\",\"value\":1}", ALL_OPS, OLD_OPS},
    {machine_hashmap, "{\"op\":[\"put\"],\"key\":\"k\",\"value\":1}", ALL_OPS, OLD_OPS},
    {machine_hashmap, "{\"op\":\"txn\",\"then\":[{\"op\":\"get\"}]}", "number 1 of \"then\": " ALL_OPS,
     "number 1 of \"then\": " OLD_OPS},
    {machine_register, "{\"op\":\"read\"}", OPERATION_IS_QUERY, "\"op\" of a command must be \"write\" or \"cas\""},
    {machine_etcd, "{\"range\":{\"key\":\"YQ==\"}}", OPERATION_IS_QUERY, "this only reads: it is a query"},
    {machine_etcd, "{\"browse\":{}}", OPERATION_IS_QUERY, "this only reads: it is a query"},
};

START_TEST(check_explains_an_unknown_command_and_apply_keeps_its_error) {
    struct driver driver = driver_create(not_commands[_i].machine());
    const struct json_span text = driver_scan(not_commands[_i].text);
    ck_assert_int_eq(driver.machine->check(text.data, text.size, bytes_output(&driver.why)), MACHINE_REFUSED);
    ck_assert_str_eq(driver.why.data, not_commands[_i].checked);
    ck_assert_int_eq(driver.machine->apply(driver.state, 1, text.data, text.size, bytes_output(&driver.result)),
                     MACHINE_REFUSED);
    ck_assert_str_eq(driver.result.data, not_commands[_i].applied);
    driver_destroy(&driver);
}
END_TEST

START_TEST(a_command_sent_as_a_query_is_told_its_path) {
    const struct machine *machines[] = {machine_hashmap(), machine_register(), machine_etcd()};
    const char *commands[] = {"{\"op\":\"add\"}", "{\"op\":\"write\",\"value\":1}", "{\"put\":{\"key\":\"YQ==\"}}"};
    struct driver driver = driver_create(machines[_i]);
    ck_assert_ptr_nonnull(strstr(driver_query_refusal(&driver, commands[_i]), "send it to /v1/propose"));
    driver_destroy(&driver);
}
END_TEST

/* Never change these lines: released nodes apply exactly these commands, with these members. */
START_TEST(released_levels_keep_their_commands) {
    static const char *const members[] = {"op", "key", "value", "expected", "ttl_ms", "if", "then", "else", "quiet"};
    static const char *const released[] = {
        "put op key value; cas op key value expected; delete op key quiet; ",
        "set op key value ttl_ms if; touch op key ttl_ms; txn op if then else; ",
        "",
    };
    char text[512] = "";
    for (const struct hashmap_kind *kind = hashmap_kinds; kind->form.name != NULL; kind++) {
        if (kind->level != (uint32_t)_i) {
            continue;
        }
        const uint32_t ignored_below_level_8 = FORM_MEMBER(UNTYPED) | FORM_MEMBER(UNLESS_TTL) | FORM_MEMBER(KEEP_TTL);
        uint32_t left = kind->form.members & ~ignored_below_level_8;
        strcat(text, kind->form.name);
        for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
            char literal[16];
            snprintf(literal, sizeof literal, "\"%s\"", members[i]);
            uint32_t bit = UINT32_C(1) << operation_find_member(json_span_of(literal));
            if ((left & bit) != 0) {
                strcat(strcat(text, " "), members[i]);
            }
            left &= ~bit;
        }
        ck_assert_uint_eq(left, 0);
        strcat(text, "; ");
    }
    ck_assert_str_eq(text, released[_i]);
}
END_TEST

START_TEST(a_txn_needs_the_highest_level_of_its_commands) {
    const struct hashmap_kind kinds[] = {{.form.name = "put", .run = hashmap_run},
                                         {.form.name = "new", .level = 7, .run = hashmap_run},
                                         {.form.name = "txn", .level = 1},
                                         {.form.name = NULL}};
    ck_assert_uint_eq(hashmap_level(kinds, driver_scan("{\"op\":\"txn\",\"then\":[{\"op\":\"put\"},3],\"else\":1}")), 1);
    ck_assert_uint_eq(hashmap_level(kinds, driver_scan("{\"op\":\"txn\",\"then\":[{\"op\":\"new\"},{\"op\":\"put\"}]}")),
                      7);
    ck_assert_uint_eq(hashmap_level(kinds, driver_scan("{\"op\":\"txn\",\"then\":[],\"else\":[{\"op\":\"new\"}]}")), 7);
}
END_TEST

START_TEST(a_member_that_occurs_twice_is_rejected) {
    static const char *const commands[] = {
        "{\"op\":\"delete\",\"key\":\"a\",\"k\\u0065y\":\"b\"}",
        "{\"op\":\"txn\",\"if\":[{\"key\":\"a\",\"absent\":true}],\"if\":[],\"then\":[]}",
        "{\"op\":\"txn\",\"if\":[{\"key\":\"a\",\"equals\":1,\"equals\":2}],\"then\":[]}",
        "{\"op\":\"txn\",\"then\":[{\"op\":\"set\",\"key\":\"a\",\"value\":1,\"value\":2}]}"};
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        struct json_writer why = {};
        struct operation_reply reply = {.writer = &why};
        ck_assert_int_eq(machine_hashmap()->check(commands[i], strlen(commands[i]), operation_output(&reply)),
                         MACHINE_REFUSED);
        ck_assert_ptr_nonnull(memmem(why.data, why.size, "appears twice", strlen("appears twice")));
        json_writer_discard(&why);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, ignored_members_are_rejected_and_notes_accepted, 0, sizeof cases / sizeof cases[0]);
    tcase_add_loop_test(tcase, a_delete_leaves_no_doubt_about_its_keys, 0, sizeof deletions / sizeof deletions[0]);
    tcase_add_test(tcase, a_member_that_occurs_twice_is_rejected);
    tcase_add_test(tcase, a_stored_delete_of_all_keys_needs_no_confirmation);
    tcase_add_test(tcase, what_a_library_reports_as_ignored_is_rejected);
    tcase_add_loop_test(tcase, check_explains_an_unknown_command_and_apply_keeps_its_error, 0,
                        sizeof not_commands / sizeof not_commands[0]);
    tcase_add_loop_test(tcase, a_command_sent_as_a_query_is_told_its_path, 0, 3);
    tcase_add_loop_test(tcase, released_levels_keep_their_commands, 0, 3);
    tcase_add_test(tcase, a_txn_needs_the_highest_level_of_its_commands);
}

CHECK_MAIN(add_tests)
