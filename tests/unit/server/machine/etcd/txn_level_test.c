/* Transactions whose results depend on the feature level. Each test runs at levels 2 and 3: old logs must replay to the
 * same results. */
#include "server/machine/etcd/request.h"
#include "server/machine/etcd/store.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include <string.h>

#define OP_PUT(key)         "{\"request_put\":{" KEY(key) "}}"
#define OP_PUT_LEASED(key)  "{\"request_put\":{" KEY(key) ",\"lease\":7}}"
#define OP_DELETE(key)      "{\"request_delete_range\":{" KEY(key) "}}"
#define OP_RANGE(rest)      "{\"request_range\":{" rest "}}"
#define SUCCESS(operations) "\"success\":[" operations "]"

static bool has_succeeded(const char *result) {
    return strstr(result, "\"succeeded\":true") != NULL;
}

START_TEST(puts_together_do_not_exceed_the_keys_of_a_lease) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    struct store *store = etcd.state;
    driver_apply(&etcd, "{\"grant\":{\"ID\":7,\"TTL\":60}}");
    store_begin(store);
    for (uint32_t i = 1; i < store_limits(store)->lease_keys; i++) { /* Leaves space for one key. */
        store_put(store, (struct json_span){(const char *)&i, sizeof i}, json_span_of(""), 7);
    }
    store_end(store);
    const char *result = driver_apply(&etcd, TXN(SUCCESS(OP_PUT_LEASED("YQ==") "," OP_PUT_LEASED("Yg=="))));
    if (_i < MACHINE_LEVEL_EVENTS) {
        ck_assert(has_succeeded(result));
    } else {
        ck_assert_str_eq(result, "{\"error\":\"etcdserver: a lease may have at most 100000 keys\",\"code\":8}");
        ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("YQ=="))), AT("2"));
        ck_assert(has_succeeded(driver_apply(&etcd, TXN(SUCCESS(OP_PUT_LEASED("YQ=="))))));
        ck_assert(has_succeeded(driver_apply(&etcd, TXN(SUCCESS(OP_DELETE("YQ==") "," OP_PUT_LEASED("Yg=="))))));
    }
    driver_destroy(&etcd);
}
END_TEST

START_TEST(negative_revision_is_compacted_only_in_a_transaction) {
    static const char txn[] = TXN(SUCCESS(OP_PUT("YQ==") "," OP_RANGE(KEY("Yg==") ",\"revision\":-1")));
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    ck_assert(has_succeeded(driver_apply(&etcd, txn)));
    driver_apply(&etcd, "{\"compaction\":{\"revision\":2}}");
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("Yg==") ",\"revision\":-1")), AT("2"));
    ck_assert_int_eq(strcmp(driver_apply(&etcd, txn), COMPACTED) == 0, _i >= MACHINE_LEVEL_EVENTS);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(range_of_a_compacted_revision_prevents_the_puts) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    driver_apply(&etcd, "{\"compaction\":{\"revision\":2}}");
    ck_assert_str_eq(driver_apply(&etcd, TXN(SUCCESS(OP_PUT("Yg==") "," OP_RANGE(KEY("YQ==") ",\"revision\":1")))),
                     COMPACTED);
    ck_assert_str_eq(driver_query(&etcd, RANGE(KEY("Yg=="))), AT("2"));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(unknown_sort_order_keeps_the_order_of_the_keys) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    driver_apply(&etcd, PUT("Yg==", "MQ=="));
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    const char *result =
        driver_apply(&etcd, TXN(SUCCESS(OP_RANGE(ALL ",\"sort_order\":9,\"sort_target\":\"MOD\",\"limit\":1"))));
    ck_assert_ptr_nonnull(strstr(result, _i >= MACHINE_LEVEL_EVENTS ? KEY("YQ==") : KEY("Yg==")));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(unknown_sort_target_is_rejected_in_any_branch) {
    static const char txn[] =
        TXN(SUCCESS(OP_PUT("YQ==")) ",\"failure\":[{\"request_txn\":{" SUCCESS(OP_RANGE(ALL ",\"sort_target\":5")) "}}]");
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why why;
    ck_assert(!etcd_request_read(txn, sizeof txn - 1, &request, &arena, &why));
    ck_assert_str_eq(why.text, "etcdserver: invalid sort option");
    etcd_arena_free(&arena);
    enum machine_verdict verdict =
        etcd.machine->apply(etcd.state, ++etcd.index, txn, sizeof txn - 1, bytes_output(&etcd.result));
    ck_assert_int_eq(verdict, _i < MACHINE_LEVEL_EVENTS ? MACHINE_DONE : MACHINE_REFUSED);
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, puts_together_do_not_exceed_the_keys_of_a_lease, 2, 4);
    tcase_add_loop_test(tcase, negative_revision_is_compacted_only_in_a_transaction, 2, 4);
    tcase_add_loop_test(tcase, range_of_a_compacted_revision_prevents_the_puts, 2, 4);
    tcase_add_loop_test(tcase, unknown_sort_order_keeps_the_order_of_the_keys, 2, 4);
    tcase_add_loop_test(tcase, unknown_sort_target_is_rejected_in_any_branch, 2, 4);
}

CHECK_MAIN(add_tests)
