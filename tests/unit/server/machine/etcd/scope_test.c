/* Requests that carry the prefixes of a limited token: the state machine checks the keys of their leases. */
#include "server/machine/etcd/scope.h"
#include "server/machine/etcd/store.h"
#include "tests/unit/server/machine/etcd/etcd.h"

/* Writes a and c, and reads d. */
#define WITHIN(call)   "{\"within\":{\"write\":[\"YQ==\",\"Yw==\"],\"read\":[\"ZA==\"]}," call "}"
#define LEASED(key)    "\"put\":{\"key\":\"" key "\",\"lease\":7}"
#define KEYS_OF_LEASE  WITHIN("\"timetolive\":{\"ID\":7,\"keys\":true}")
#define DENIED(access) PREFIXES_DENIED access " all keys of lease 7 (0000000000000007)"

static const char *const lease_writes[] = {
    WITHIN(LEASED("YWI=")), WITHIN("\"keepalive\":{\"ID\":7}"),
    WITHIN("\"txn\":{\"failure\":[{\"request_txn\":{\"success\":[{\"request_put\":{\"key\":\"YQ==\",\"lease\":7}}]}}]}"),
    WITHIN("\"revoke\":{\"ID\":7}")};

static struct driver create_with_own_lease(uint32_t level) {
    struct driver etcd = etcd_driver_at(level);
    driver_apply(&etcd, "{\"grant\":{\"ID\":7,\"TTL\":60}}");
    driver_apply(&etcd, "{\"grant\":{\"ID\":8,\"TTL\":60}}");
    driver_apply(&etcd, "{\"put\":{\"key\":\"eg==\",\"lease\":8}}");
    driver_apply(&etcd, "{" LEASED("YQ==") "}");
    driver_apply(&etcd, "{" LEASED("Yw==") "}");
    return etcd;
}

static void check_rejected(struct driver *etcd, const char *command, const char *expected) {
    struct bytes before = driver_snapshot(etcd);
    etcd->result.size = 0;
    ck_assert_int_eq(
        etcd->machine->apply(etcd->state, ++etcd->index, command, strlen(command), bytes_output(&etcd->result)),
        MACHINE_REFUSED);
    ck_assert_ptr_nonnull(strstr(etcd->result.data, expected));
    struct bytes after = driver_snapshot(etcd);
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
}

START_TEST(lease_with_own_keys_is_usable) {
    struct driver etcd = create_with_own_lease(MACHINE_LEVEL_EVENTS);
    ck_assert_ptr_nonnull(strstr(driver_query(&etcd, KEYS_OF_LEASE), "[\"YQ==\",\"Yw==\"]"));
    for (size_t i = 0; i < sizeof lease_writes / sizeof lease_writes[0]; i++) {
        ck_assert_ptr_null(strstr(driver_apply(&etcd, lease_writes[i]), "error"));
    }
    ck_assert_ptr_nonnull(strstr(driver_query(&etcd, RANGE(ALL)), "\"count\":\"1\""));
    driver_destroy(&etcd);
}
END_TEST

/* The foreign key lies before, between or after the own ones. The last is readable. */
START_TEST(lease_with_foreign_key_is_rejected) {
    static const char *const puts[] = {"{" LEASED("QQ==") "}", "{" LEASED("Yg==") "}", "{" LEASED("ZQ==") "}",
                                       "{" LEASED("ZA==") "}"};
    struct driver etcd = create_with_own_lease(MACHINE_LEVEL_EVENTS);
    driver_apply(&etcd, puts[_i]);
    driver_advance(&etcd, 1000);
    for (size_t i = 0; i < sizeof lease_writes / sizeof lease_writes[0]; i++) {
        check_rejected(&etcd, lease_writes[i], DENIED("write"));
    }
    if (_i < 3) {
        ck_assert_str_eq(driver_query_refusal(&etcd, KEYS_OF_LEASE), DENIED("read"));
    } else {
        ck_assert_ptr_nonnull(strstr(driver_query(&etcd, KEYS_OF_LEASE), "ZA=="));
    }
    driver_destroy(&etcd);
}
END_TEST

START_TEST(grant_does_not_adopt_foreign_orphan) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    store_begin(etcd.state);
    store_put(etcd.state, json_span_of("b"), json_span_of("1"), 7);
    store_end(etcd.state);
    check_rejected(&etcd, WITHIN("\"grant\":{\"ID\":7,\"TTL\":2}"), DENIED("write"));
    ck_assert_ptr_null(strstr(driver_apply(&etcd, WITHIN("\"grant\":{\"ID\":8,\"TTL\":2}")), "error"));
    driver_destroy(&etcd);
}
END_TEST

/* Older versions reject the command, so it must wait for the level, and be rejected below it. */
START_TEST(scope_needs_level_3) {
    struct driver etcd = create_with_own_lease(MACHINE_LEVEL_LIMITS);
    ck_assert_uint_eq(etcd.machine->level(lease_writes[3], strlen(lease_writes[3])), MACHINE_LEVEL_EVENTS);
    check_rejected(&etcd, lease_writes[3], "this must be an object like");
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, lease_with_own_keys_is_usable);
    tcase_add_loop_test(tcase, lease_with_foreign_key_is_rejected, 0, 4);
    tcase_add_test(tcase, grant_does_not_adopt_foreign_orphan);
    tcase_add_test(tcase, scope_needs_level_3);
}

CHECK_MAIN(add_tests)
