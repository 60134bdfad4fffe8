#include "server/machine/etcd/lease.h"

#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>

#define GRANT(ttl, id)        "{\"grant\":{\"TTL\":" ttl ",\"ID\":" id "}}"
#define PUT_IN(key, id)       "{\"put\":{\"key\":\"" key "\",\"lease\":" id "}}"
#define KEEP(id)              "{\"keepalive\":{\"ID\":\"" id "\"}}"
#define REVOKE(id)            "{\"revoke\":{\"ID\":" id "}}"
#define TIME(id)              "{\"timetolive\":{\"ID\":" id ",\"keys\":true}}"
#define GRANTED(rev, id, ttl) "{" HEADER(rev) ",\"ID\":\"" id "\",\"TTL\":\"" ttl "\"}"

static uint64_t due(const struct driver *etcd) {
    return etcd->machine->due(etcd->state);
}

START_TEST(expiry_deletes_the_keys_of_a_lease_in_one_revision) {
    struct driver etcd = etcd_driver();
    driver_advance(&etcd, 1000);
    ck_assert_uint_eq(due(&etcd), UINT64_MAX);
    ck_assert_str_eq(driver_apply(&etcd, GRANT("5", "7")), GRANTED("1", "7", "5"));
    driver_apply(&etcd, PUT_IN("YQ==", "7"));
    driver_apply(&etcd, PUT_IN("Yg==", "\"7\""));
    driver_apply(&etcd, PUT("Yw==", ""));
    ck_assert_uint_eq(due(&etcd), 6000);
    driver_advance(&etcd, 6000);
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL ",\"count_only\":true")), "{" HEADER("4") ",\"count\":\"3\"}");
    ck_assert_str_eq(driver_expire(&etcd), "{\"leases\":[{\"ID\":\"7\"}]}");
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL ",\"count_only\":true")), "{" HEADER("5") ",\"count\":\"1\"}");
    ck_assert_str_eq(driver_query(&etcd, "{\"leases\":{}}"), AT("5"));
    ck_assert_uint_eq(due(&etcd), UINT64_MAX);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(late_renewal_succeeds_if_applied_before_the_expiry) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, GRANT("5", "7"));
    driver_advance(&etcd, 60000);
    ck_assert_str_eq(driver_apply(&etcd, KEEP("7")), GRANTED("1", "7", "5"));
    ck_assert_str_eq(driver_expire(&etcd), "{\"leases\":[]}");
    ck_assert_uint_eq(due(&etcd), 65000);
    driver_advance(&etcd, 65000);
    driver_expire(&etcd);
    ck_assert_str_eq(driver_apply(&etcd, KEEP("7")), "{" HEADER("1") ",\"ID\":\"7\"}");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(put_moves_a_key_to_another_lease_or_detaches_it) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, GRANT("50", "7"));
    driver_apply(&etcd, GRANT("60", "8"));
    driver_apply(&etcd, PUT_IN("YQ==", "7"));
    driver_apply(&etcd, PUT_IN("Yg==", "7"));
    driver_apply(&etcd, PUT_IN("YQ==", "8"));
    driver_apply(&etcd, PUT("Yg==", ""));
    ck_assert_str_eq(driver_apply(&etcd, TIME("7")), "{" HEADER("5") ",\"ID\":\"7\",\"TTL\":\"49\",\"grantedTTL\":\"50\"}");
    ck_assert_str_eq(driver_apply(&etcd, TIME("8")),
                     "{" HEADER("5") ",\"ID\":\"8\",\"TTL\":\"59\",\"grantedTTL\":\"60\",\"keys\":[\"YQ==\"]}");
    ck_assert_str_eq(driver_query(&etcd, "{\"leases\":{}}"),
                     "{" HEADER("5") ",\"leases\":[{\"ID\":\"7\"},{\"ID\":\"8\"}]}");
    ck_assert_str_eq(driver_apply(&etcd, REVOKE("7")), AT("5"));
    ck_assert_str_eq(driver_apply(&etcd, REVOKE("8")), AT("6"));
    ck_assert_str_eq(driver_apply(&etcd, REVOKE("8")), NO_LEASE);
    ck_assert_str_eq(driver_apply(&etcd, TIME("8")), "{" HEADER("6") ",\"ID\":\"8\",\"TTL\":\"-1\"}");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(grant_enforces_its_limits) {
    struct driver etcd = etcd_driver();
    ck_assert_str_eq(driver_apply(&etcd, GRANT("0", "7")), GRANTED("1", "7", "2"));
    ck_assert_str_eq(driver_apply(&etcd, GRANT("9", "7")), "{\"error\":\"etcdserver: lease already exists\",\"code\":9}");
    ck_assert_str_eq(driver_apply(&etcd, GRANT("9000000001", "8")),
                     "{\"error\":\"etcdserver: too large lease TTL\",\"code\":11}");
    driver_destroy(&etcd);
}
END_TEST

/* Generated IDs differ between grants, and between clusters at the same index. */
START_TEST(generated_ids_depend_on_cluster_and_index) {
    struct driver etcd = etcd_driver();
    char drawn[3][100];
    snprintf(drawn[0], sizeof drawn[0], "%s", driver_apply(&etcd, GRANT("5", "0")));
    snprintf(drawn[1], sizeof drawn[1], "%s", driver_apply(&etcd, GRANT("5", "0")));
    ck_assert_str_ne(drawn[0], drawn[1]);
    driver_destroy(&etcd);
    etcd = etcd_driver();
    driver_apply(&etcd, "{\"adopt\":{\"cluster\":\"YQ==\"}}");
    snprintf(drawn[2], sizeof drawn[2], "%s", driver_apply(&etcd, GRANT("5", "0")));
    ck_assert_str_ne(drawn[1], drawn[2]);
    driver_destroy(&etcd);
}
END_TEST

static int keys_of_a_lease(int level) {
    return level < 2 ? 10000 : 100000;
}

START_TEST(a_lease_has_a_limit_of_keys) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    char text[100];
    driver_apply(&etcd, GRANT("5", "7"));
    for (int i = 0; i < keys_of_a_lease(_i); i++) {
        snprintf(text, sizeof text, "{\"put\":{\"key\":\"%08d\",\"lease\":7}}", i);
        driver_apply(&etcd, text);
    }
    char rejection[100];
    snprintf(rejection, sizeof rejection, "{\"error\":\"etcdserver: a lease may have at most %d keys\",\"code\":8}",
             keys_of_a_lease(_i));
    ck_assert_str_eq(driver_apply(&etcd, PUT_IN("YQ==", "7")), rejection);
    driver_apply(&etcd, text); /* This key is already attached. */
    driver_advance(&etcd, 5000);
    driver_expire(&etcd);
    snprintf(text, sizeof text, AT("%d"), keys_of_a_lease(_i) + 3);
    ck_assert_str_eq(driver_query(&etcd, RANGE(ALL)), text);
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, expiry_deletes_the_keys_of_a_lease_in_one_revision);
    tcase_add_test(tcase, late_renewal_succeeds_if_applied_before_the_expiry);
    tcase_add_test(tcase, put_moves_a_key_to_another_lease_or_detaches_it);
    tcase_add_test(tcase, grant_enforces_its_limits);
    tcase_add_test(tcase, generated_ids_depend_on_cluster_and_index);
    tcase_add_loop_test(tcase, a_lease_has_a_limit_of_keys, 1, 3);
}

CHECK_MAIN(add_tests)
