/* The IDs that raftd chooses for leases, with and without a secret. */
#include "server/machine/etcd/lease_id.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include <inttypes.h>
#include <stdio.h>

#define SECRET(last) "{\"leasesecret\":\"0123456789abcdef0123456789abcde" last "\"}"
#define EXPIRING     "{\"putexpiring\":{" KEY("YQ==") ",\"ttl_ms\":90000}}"
#define GRANT        "{\"grant\":{\"TTL\":60}}"
#define OLD_ID       "6319093600277820999" /* The lease of the key "a" without a secret. */
#define TIME_TO_LIVE(prefix, keys)                                                                                         \
    "{\"within\":{\"read\":[\"" prefix "\"]},\"timetolive\":{\"ID\":\"" OLD_ID "\",\"keys\":" keys "}}"

static int64_t create_lease(struct driver *etcd, const char *command) {
    const char *id = strstr(driver_apply(etcd, command), "\"ID\":\"");
    ck_assert_ptr_nonnull(id);
    return strtoll(id + strlen("\"ID\":\""), NULL, 10);
}

static uint64_t count_leases(const struct driver *etcd) {
    return cow_tree_count(&((const struct store *)etcd->state)->leases.all);
}

/* Skips `check`, as the leader does. */
static void apply_secret(struct driver *etcd, const char *command) {
    ck_assert_int_eq(
        etcd->machine->apply(etcd->state, ++etcd->index, command, strlen(command), bytes_output(&etcd->result)),
        MACHINE_DONE);
}

static struct driver create_with_secret(const char *command) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LEASES);
    apply_secret(&etcd, command);
    return etcd;
}

/* Logs replay with these IDs. */
START_TEST(ids_never_change) {
    struct driver old = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    struct driver etcd = create_with_secret(SECRET("f"));
    ck_assert_int_eq(create_lease(&old, GRANT), 1527810966360074699);
    ck_assert_int_eq(create_lease(&etcd, GRANT), 1443933843619569687);
    ck_assert_int_eq(create_lease(&etcd, EXPIRING), 5715899317951496941);
    driver_destroy(&old);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(id_depends_on_the_secret) {
    const char *command = _i == 0 ? GRANT : EXPIRING;
    struct driver first = create_with_secret(SECRET("1"));
    struct driver second = create_with_secret(SECRET("2"));
    ck_assert_int_ne(create_lease(&first, command), create_lease(&second, command));
    driver_destroy(&first);
    driver_destroy(&second);
}
END_TEST

START_TEST(first_secret_survives_a_second_one_and_a_snapshot) {
    struct driver etcd = create_with_secret(SECRET("1"));
    int64_t id = create_lease(&etcd, EXPIRING);
    struct bytes snapshot = driver_snapshot(&etcd);
    struct driver copy = etcd_driver();
    ck_assert(driver_restore(&copy, snapshot.data, snapshot.size, 7));
    apply_secret(&copy, SECRET("2"));
    ck_assert_int_eq(create_lease(&copy, EXPIRING), id);
    bytes_free(&snapshot);
    driver_destroy(&copy);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(secret_is_rejected_from_a_client_and_below_level_4) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    const char *command = SECRET("1");
    ck_assert_int_eq(etcd.machine->check(command, strlen(command), bytes_output(&etcd.result)), MACHINE_REFUSED);
    ck_assert_int_eq(etcd.machine->apply(etcd.state, 9, command, strlen(command), bytes_output(&etcd.result)),
                     MACHINE_REFUSED);
    driver_destroy(&etcd);
}
END_TEST

/* For _i = 1, another key has joined the first lease. */
START_TEST(rewritten_key_leaves_no_leases_behind) {
    struct driver etcd = create_with_secret(SECRET("1"));
    char join[96];
    (void)snprintf(join, sizeof join, "{\"put\":{" KEY("Yg==") ",\"lease\":\"%" PRId64 "\"}}",
                   create_lease(&etcd, EXPIRING));
    driver_apply(&etcd, _i == 1 ? join : PUT("Yg==", ""));
    for (int i = 0; i < 3; i++) {
        driver_apply(&etcd, EXPIRING);
        driver_apply(&etcd, EXPIRING);
        driver_apply(&etcd, DELETE(KEY("YQ==")));
    }
    ck_assert_uint_eq(count_leases(&etcd), 1 + (uint64_t)_i);
    driver_destroy(&etcd);
}
END_TEST

/* For _i = 1, the old lease has another key, and must stay. */
START_TEST(rewritten_key_leaves_its_old_lease) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    int64_t old = create_lease(&etcd, EXPIRING);
    driver_apply(&etcd, _i == 1 ? "{\"put\":{" KEY("Yg==") ",\"lease\":\"" OLD_ID "\"}}" : PUT("Yg==", ""));
    etcd.machine->raise(etcd.state, MACHINE_LEVEL_LEASES, ++etcd.index);
    apply_secret(&etcd, SECRET("1"));
    ck_assert_int_ne(create_lease(&etcd, EXPIRING), old);
    ck_assert_uint_eq(count_leases(&etcd), 1 + (uint64_t)_i);
    driver_destroy(&etcd);
}
END_TEST

/* Otherwise a client could grant that lease, and see it vanish when the key is written. */
START_TEST(put_ignores_a_lease_with_the_old_id_of_its_key) {
    struct driver etcd = create_with_secret(SECRET("1"));
    int64_t planted = create_lease(&etcd, "{\"grant\":{\"TTL\":60,\"ID\":\"" OLD_ID "\"}}");
    ck_assert_int_ne(create_lease(&etcd, EXPIRING), planted);
    ck_assert_uint_eq(count_leases(&etcd), 2);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(old_lease_of_a_foreign_key_looks_absent_from_level_4_on) {
    static const char absent[] = "{" HEADER("2") ",\"ID\":\"" OLD_ID "\",\"TTL\":\"-1\"}";
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    driver_apply(&etcd, EXPIRING);
    ck_assert_str_ne(driver_apply(&etcd, TIME_TO_LIVE("Yg==", "false")), absent);
    etcd.machine->raise(etcd.state, MACHINE_LEVEL_LEASES, ++etcd.index);
    ck_assert_str_eq(driver_apply(&etcd, TIME_TO_LIVE("Yg==", "false")), absent);
    ck_assert_str_eq(driver_query(&etcd, TIME_TO_LIVE("Yg==", "true")), absent);
    ck_assert_ptr_nonnull(strstr(driver_query(&etcd, TIME_TO_LIVE("YQ==", "true")), "[\"YQ==\"]"));
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, ids_never_change);
    tcase_add_loop_test(tcase, id_depends_on_the_secret, 0, 2);
    tcase_add_test(tcase, first_secret_survives_a_second_one_and_a_snapshot);
    tcase_add_test(tcase, secret_is_rejected_from_a_client_and_below_level_4);
    tcase_add_loop_test(tcase, rewritten_key_leaves_no_leases_behind, 0, 2);
    tcase_add_loop_test(tcase, rewritten_key_leaves_its_old_lease, 0, 2);
    tcase_add_test(tcase, put_ignores_a_lease_with_the_old_id_of_its_key);
    tcase_add_test(tcase, old_lease_of_a_foreign_key_looks_absent_from_level_4_on);
}

CHECK_MAIN(add_tests)
