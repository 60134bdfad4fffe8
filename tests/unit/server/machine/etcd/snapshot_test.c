#include "tests/unit/server/machine/snapshot.h"

#include "server/machine/etcd/store.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>

enum { KEYS = 12, COMMANDS = 3000 };

/* Writes a random command. The same `state` yields the same command. */
static void draw_command(uint64_t *state, char text[300]) {
    static const char *const keys[KEYS] = {
        "YQ==", "Yg==", "Yw==", "ZA==", "ZQ==", "Zg==", "YWE=", "YWI=", "YmE=", "YmI=", "eA==", "eXo="};
    const char *key = keys[draw(state) % KEYS];
    const char *other = keys[draw(state) % KEYS];
    int lease = (int)(draw(state) % 4);
    switch (draw(state) % 10) {
    case 0:
        sprintf(text, "{\"grant\":{\"TTL\":%d,\"ID\":%d}}", 2 + lease, 1 + lease);
        break;
    case 1:
        sprintf(text, "{\"deleterange\":{\"key\":\"%s\",\"range_end\":\"%s\"}}", key, other);
        break;
    case 2:
        sprintf(text,
                "{\"txn\":{\"success\":[{\"request_delete_range\":{\"key\":\"%s\",\"range_end\":\"AA==\"}},"
                "{\"request_put\":{\"key\":\"%s\"}}]}}",
                key, other);
        break;
    case 3:
        sprintf(text, "{\"keepalive\":{\"ID\":%d}}", 1 + lease);
        break;
    case 4:
        if (draw(state) % 8 == 0) {
            sprintf(text, "{\"compaction\":{\"revision\":%d}}", (int)(draw(state) % 2000));
            break;
        }
        /* fall through */
    default:
        sprintf(text, "{\"put\":{\"key\":\"%s\",\"value\":\"%s\",\"lease\":%d}}", key, other, lease);
        break;
    }
}

static void apply_random_step(struct driver *etcd, uint64_t *state, int number) {
    char text[300];
    draw_command(state, text);
    driver_advance(etcd, (uint64_t)number * 100);
    driver_apply(etcd, text);
    if (number % 7 == 0) {
        driver_expire(etcd);
    }
}

/* A snapshot contains everything that a transaction can observe, so a restored node returns the same results. */
START_TEST(restored_node_behaves_like_the_others) {
    struct driver one = etcd_driver_at(1 + (uint32_t)_i % 3);
    uint64_t state = (uint64_t)_i + 1;
    for (int i = 0; i < COMMANDS; i++) {
        apply_random_step(&one, &state, i);
    }
    struct bytes snapshot = driver_snapshot(&one);
    struct driver two = etcd_driver();
    ck_assert_msg(driver_restore(&two, snapshot.data, snapshot.size, 1000), "%s", two.result.data);
    two.index = one.index;
    for (int revision = 0; revision < 3000; revision += 13) {
        char query[200];
        sprintf(query, "{\"range\":{" ALL ",\"revision\":%d}}", revision);
        const char *result = driver_query(&one, query);
        char *expected = memory_text(result, strlen(result));
        ck_assert_str_eq(driver_query(&two, query), expected);
        free(expected);
    }
    for (int i = COMMANDS; i < 2 * COMMANDS; i++) {
        uint64_t same = state;
        apply_random_step(&one, &state, i);
        apply_random_step(&two, &same, i);
        ck_assert_str_eq(one.result.data, two.result.data);
    }
    struct bytes first = driver_snapshot(&one);
    struct bytes second = driver_snapshot(&two);
    ck_assert(bytes_equal(&first, &second));
    bytes_free(&first);
    bytes_free(&second);
    bytes_free(&snapshot);
    driver_destroy(&one);
    driver_destroy(&two);
}
END_TEST

/* Writes frozen views at arbitrary times, while the history grows, is trimmed and is compacted. */
START_TEST(frozen_views_survive_trimming_and_compaction) {
    enum { VIEWS = 5 };
    struct driver etcd = etcd_driver_at(2);
    void *frozen[VIEWS] = {0};
    struct bytes written[VIEWS];
    uint64_t state = (uint64_t)_i + 1;
    for (int i = 0; i < 3 * COMMANDS; i++) {
        apply_random_step(&etcd, &state, i);
        if (i % 100 != 0) {
            continue;
        }
        size_t at = draw(&state) % VIEWS;
        if (frozen[at] != NULL) {
            struct bytes later = bytes_empty();
            ck_assert(etcd.machine->write(frozen[at], bytes_output(&later)));
            ck_assert(bytes_equal(&later, &written[at]));
            bytes_free(&later);
            bytes_free(&written[at]);
            etcd.machine->release(etcd.state, frozen[at]);
        }
        frozen[at] = etcd.machine->freeze(etcd.state);
        written[at] = driver_snapshot(&etcd);
    }
    for (size_t i = 0; i < VIEWS; i++) {
        etcd.machine->release(etcd.state, frozen[i]);
        bytes_free(&written[i]);
    }
    driver_destroy(&etcd);
}
END_TEST

/* Older versions can read a snapshot from below level 2, and report any other as too new. */
START_TEST(snapshot_version_is_the_feature_level) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    struct bytes snapshot = driver_snapshot(&etcd);
    ck_assert_mem_eq(snapshot.data, "raftdetc\0\0\0", 11);
    ck_assert_int_eq(snapshot.data[11], _i);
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
    tcase_add_loop_test(tcase, restored_node_behaves_like_the_others, 0, 6);
    tcase_add_loop_test(tcase, frozen_views_survive_trimming_and_compaction, 0, 2);
    tcase_add_loop_test(tcase, snapshot_version_is_the_feature_level, 1, 4);
    tcase_add_test(tcase, damaged_snapshot_is_rejected_or_restores_another_state);
    tcase_add_test(tcase, frozen_view_ignores_later_commands);
}

CHECK_MAIN(add_tests)
