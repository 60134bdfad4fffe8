#include "server/options/memory_limit.h"

#include "tests/support/check_main.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

static char root[64];

static void make_root(void) {
    snprintf(root, sizeof root, "/tmp/raftd-memory-limit-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
}

static void remove_root(void) {
    char command[128];
    snprintf(command, sizeof command, "rm -rf %s", root);
    ck_assert_int_eq(system(command), 0);
}

/* Writes a file below the root, and creates its directories. */
static void write_file(const char *path, const char *text) {
    char command[512];
    snprintf(command, sizeof command, "mkdir -p $(dirname %s%s) && printf '%s' >%s%s", root, path, text, root, path);
    ck_assert_int_eq(system(command), 0);
}

START_TEST(without_a_group_there_is_no_limit) {
    ck_assert_uint_eq(memory_limit_bytes(root), UINT64_MAX);
    write_file("/proc/self/cgroup", "0::/\\n");
    write_file("/sys/fs/cgroup/memory.max", "max\\n");
    ck_assert_uint_eq(memory_limit_bytes(root), UINT64_MAX);
}
END_TEST

START_TEST(lowest_limit_of_group_and_ancestors_applies) {
    write_file("/proc/self/cgroup", "0::/system.slice/raftd.service\\n");
    write_file("/sys/fs/cgroup/system.slice/raftd.service/memory.max", "1000\\n");
    ck_assert_uint_eq(memory_limit_bytes(root), 1000);
    write_file("/sys/fs/cgroup/system.slice/memory.max", "500\\n");
    ck_assert_uint_eq(memory_limit_bytes(root), 500);
}
END_TEST

START_TEST(a_container_sees_its_own_group_as_the_root) {
    write_file("/proc/self/cgroup", "5:cpu:/docker/1\\n4:memory:/docker/1\\n");
    write_file("/sys/fs/cgroup/memory/memory.limit_in_bytes", "67108864\\n");
    ck_assert_uint_eq(memory_limit_bytes(root), 67108864);
    write_file("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\\n");
    ck_assert_uint_eq(memory_limit_bytes(root), UINT64_MAX);
}
END_TEST

START_TEST(default_quota_is_two_fifths_of_the_lower_memory_after_the_program) {
    const uint64_t mib = UINT64_C(1) << 20;
    ck_assert_uint_eq(memory_limit_state_bytes(532 * mib, 8192 * mib), 200 * mib);
    ck_assert_uint_eq(memory_limit_state_bytes(UINT64_MAX, 1032 * mib), 400 * mib);
    ck_assert_uint_eq(memory_limit_state_bytes(20 * mib, UINT64_MAX), 4 * mib);
    ck_assert_uint_eq(memory_limit_state_bytes(UINT64_MAX, UINT64_MAX), 0);
}
END_TEST

START_TEST(default_connections_of_etcd_shrink_with_the_memory) {
    const uint64_t mib = UINT64_C(1) << 20;
    ck_assert_uint_eq(memory_limit_etcd_connections(UINT64_MAX, UINT64_MAX), 10000);
    ck_assert_uint_eq(memory_limit_etcd_connections(2048 * mib, 8192 * mib), 10000);
    ck_assert_uint_eq(memory_limit_etcd_connections(UINT64_MAX, 512 * mib), 4096);
    ck_assert_uint_eq(memory_limit_etcd_connections(64 * mib, 8192 * mib), 1024);
}
END_TEST

START_TEST(retries_have_a_budget_below_three_gib) {
    const uint64_t mib = UINT64_C(1) << 20;
    ck_assert_uint_eq(memory_limit_retry_bytes(128 * mib, 8192 * mib), 16 * mib);
    ck_assert_uint_eq(memory_limit_retry_bytes(UINT64_MAX, 1024 * mib), 192 * mib);
    ck_assert_uint_eq(memory_limit_retry_bytes(3072 * mib, UINT64_MAX), 0);
}
END_TEST

START_TEST(state_account_and_retries_fit_together) {
    const uint64_t mib = UINT64_C(1) << 20;
    const uint64_t program_bytes = 32 * mib, ample_retry_bytes = 800 * mib;
    for (uint64_t memory = 512 * mib; memory <= 8192 * mib; memory += 64 * mib) {
        const uint64_t retry_bytes = memory_limit_retry_bytes(memory, UINT64_MAX);
        const uint64_t sum = memory_limit_state_bytes(memory, UINT64_MAX) +
                             memory_limit_account_bytes(memory, UINT64_MAX, 64 * mib) +
                             (retry_bytes != 0 ? retry_bytes : ample_retry_bytes);
        ck_assert_uint_le(program_bytes + sum, memory);
    }
}
END_TEST

START_TEST(account_follows_the_memory_and_has_space_for_the_largest_request) {
    const uint64_t mib = UINT64_C(1) << 20;
    ck_assert_uint_eq(memory_limit_account_bytes(192 * mib, 8192 * mib, 24 * mib), 32 * mib);
    ck_assert_uint_eq(memory_limit_account_bytes(192 * mib, 8192 * mib, 64 * mib), 80 * mib);
    ck_assert_uint_eq(memory_limit_account_bytes(UINT64_MAX, 2048 * mib, 64 * mib) / mib, 560);
    ck_assert_uint_eq(memory_limit_account_bytes(UINT64_MAX, 5032 * mib, 64 * mib), 1000 * mib);
    ck_assert_uint_eq(memory_limit_account_bytes(UINT64_MAX, UINT64_MAX, 64 * mib) / mib, 560);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, make_root, remove_root);
    tcase_add_test(tcase, without_a_group_there_is_no_limit);
    tcase_add_test(tcase, lowest_limit_of_group_and_ancestors_applies);
    tcase_add_test(tcase, default_quota_is_two_fifths_of_the_lower_memory_after_the_program);
    tcase_add_test(tcase, default_connections_of_etcd_shrink_with_the_memory);
    tcase_add_test(tcase, retries_have_a_budget_below_three_gib);
    tcase_add_test(tcase, state_account_and_retries_fit_together);
    tcase_add_test(tcase, account_follows_the_memory_and_has_space_for_the_largest_request);
    tcase_add_test(tcase, a_container_sees_its_own_group_as_the_root);
}

CHECK_MAIN_APART(add_tests)
