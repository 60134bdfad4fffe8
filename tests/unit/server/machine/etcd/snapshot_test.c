#include "tests/unit/server/machine/snapshot.h"

#include "server/machine/etcd/store.h"
#include "tests/unit/server/machine/etcd/etcd.h"

/* Older versions can read a snapshot from below level 2, and report any other as too new. */
START_TEST(snapshot_version_is_the_feature_level) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    struct bytes snapshot = driver_snapshot(&etcd);
    ck_assert_mem_eq(snapshot.data, "raftdetc\0\0\0", 11);
    ck_assert_int_eq(snapshot.data[11], _i < 5 ? _i : 5); /* No later level changes the format. */
    struct driver other = etcd_driver();
    ck_assert(driver_restore(&other, snapshot.data, snapshot.size, 1000));
    ck_assert_ptr_eq(store_limits(other.state), store_limits(etcd.state));
    driver_destroy(&other);
    bytes_free(&snapshot);
    driver_destroy(&etcd);
}
END_TEST

/* Returns a store with two keys, one of them changed and attached to a lease. A third key was deleted. */
static struct driver small_store(void) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, "{\"adopt\":{\"cluster\":\"YQ==\"}}");
    driver_apply(&etcd, "{\"grant\":{\"TTL\":9,\"ID\":5}}");
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    driver_apply(&etcd, "{\"put\":{\"key\":\"YQ==\",\"lease\":5}}");
    driver_apply(&etcd, PUT("Yg==", ""));
    driver_apply(&etcd, PUT("Yw==", ""));
    driver_apply(&etcd, DELETE(KEY("Yw==")));
    return etcd;
}

START_TEST(damaged_snapshot_is_rejected_or_restores_another_state) {
    struct driver etcd = small_store();
    struct bytes snapshot = driver_snapshot(&etcd);
    snapshot_flip_all(etcd.machine, &snapshot);
    snapshot_cut_all(etcd.machine, &snapshot);
    snapshot_fail_all(&etcd);
    bytes_free(&snapshot);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(frozen_view_ignores_later_commands) {
    struct driver etcd = small_store();
    struct bytes before = driver_snapshot(&etcd);
    void *frozen = etcd.machine->freeze(etcd.state);
    driver_apply(&etcd, DELETE(ALL));
    driver_apply(&etcd, "{\"compaction\":{\"revision\":7}}");
    driver_apply(&etcd, "{\"revoke\":{\"ID\":5}}");
    struct bytes after = bytes_empty();
    ck_assert(etcd.machine->write(frozen, bytes_output(&after)));
    ck_assert(bytes_equal(&before, &after));
    etcd.machine->release(etcd.state, frozen);
    bytes_free(&before);
    bytes_free(&after);
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, snapshot_version_is_the_feature_level, 1, LEVEL_NEWEST + 1);
    tcase_add_test(tcase, damaged_snapshot_is_rejected_or_restores_another_state);
    tcase_add_test(tcase, frozen_view_ignores_later_commands);
}

CHECK_MAIN(add_tests)
