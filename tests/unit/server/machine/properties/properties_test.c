/* The properties of properties.h, for each state machine that ships.
 *
 * MACHINE_SEEDS is the number of seeds, and MACHINE_SEED the first. MACHINE_NAME selects one state machine. MACHINE_TRACE
 * prints each request and its result. */
#include "server/machine/etcd/request.h"
#include "server/machine/etcd/service_request.h"
#include "tests/support/check_main.h"
#include "tests/support/number_from.h"
#include "tests/support/short_form.h"
#include "tests/unit/server/machine/properties/etcd_requests.h"
#include "tests/unit/server/machine/properties/keys.h"
#include "tests/unit/server/machine/sqlite/sqlite_machine.h"

START_TEST(register_has_the_properties) {
    check_properties(&(struct subject){machine_register(), 100, .generate = generate_register_request}, (unsigned)_i);
}
END_TEST

START_TEST(hashmap_has_the_properties) {
    check_properties(&(struct subject){machine_hashmap(), 200, .generate = generate_hashmap_request}, (unsigned)_i);
}
END_TEST

START_TEST(etcd_has_the_properties) {
    struct subject subject = etcd_subject();
    check_properties(&subject, (unsigned)_i);
}
END_TEST

START_TEST(hashmap_reports_all_keys) {
    check_hashmap_keys((unsigned)_i);
}
END_TEST

START_TEST(etcd_reports_all_keys) {
    check_etcd_keys((unsigned)_i);
}
END_TEST

/* The API handles these requests itself, so they never reach the state machine in this form. */
START_TEST(other_etcd_requests_are_the_same_in_both_encodings) {
    static const struct etcd_message *const schemas[] = {
        &etcd_watch_message_schema, &etcd_member_request_schema,      &etcd_alarm_request_schema,
        &etcd_hash_request_schema,  &etcd_move_leader_request_schema, &etcd_user_request_schema,
        &etcd_lock_request_schema,  &etcd_unlock_request_schema,      &etcd_proclaim_request_schema,
        &etcd_empty_request,
    };
    for (size_t i = 0; i < COUNT_OF(schemas); i++) {
        check_decoding(schemas[i], (unsigned)_i);
    }
}
END_TEST

START_TEST(sqlite_has_the_properties) {
    struct machine_library_message message = {.text = ""};
    const struct machine *machine = machine_library_open(sqlite_path(), &message);
    ck_assert_msg(machine != NULL, "the SQLite state machine is not built (it needs libsqlite3-dev): %s", message.text);
    check_properties(&(struct subject){machine, 100, .generate = generate_sqlite_request}, (unsigned)_i);
}
END_TEST

static void add_seeds(TCase *tcase, const char *name, const TTest *test, uint64_t default_seeds) {
    const char *selected = getenv("MACHINE_NAME");
    int first = (int)number_from("MACHINE_SEED", 0);
    if (selected == NULL || strcmp(selected, name) == 0) {
        tcase_add_loop_test(tcase, test, first, first + (int)number_from("MACHINE_SEEDS", default_seeds));
    }
}

static void add_tests(TCase *tcase) {
    enum { SHORT_SEEDS = 9 }; /* One for each feature level, and one with large values and a raise of the level. */
    add_seeds(tcase, "register", register_has_the_properties, 9);
    add_seeds(tcase, "hashmap", hashmap_has_the_properties, is_short_form() ? SHORT_SEEDS : 18);
    add_seeds(tcase, "etcd", etcd_has_the_properties, is_short_form() ? SHORT_SEEDS : 26);
    add_seeds(tcase, "etcd", other_etcd_requests_are_the_same_in_both_encodings, 10);
    add_seeds(tcase, "hashmap", hashmap_reports_all_keys, 8);
    add_seeds(tcase, "etcd", etcd_reports_all_keys, is_short_form() ? SHORT_SEEDS : 24);
    add_seeds(tcase, "sqlite", sqlite_has_the_properties, is_short_form() ? 2 : 6);
}

CHECK_MAIN(add_tests)
