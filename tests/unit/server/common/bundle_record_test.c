/* Reading the record of the installed bundle. */
#include "server/common/bundle_record.h"

#include "tests/support/check_main.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <utime.h>

#define MANIFEST "format 1\nid 2\nserial 1799000000\ncreated 1798000000\nearlier 1700000000\n"
#define NODES    "1 db1.example.com:8001\n2 10.0.0.2:9001\n5 [fd00::5]:8001\n"

enum { INSTALLED_S = 1799000100 };

static struct bundle_record record;
static int64_t installed_s;

/* Returns the result of reading a record with these files. One that is NULL is missing. */
static bool read_record(const char *manifest, const char *nodes) {
    char directory[] = "/tmp/raftd-bundle-record-XXXXXX";
    ck_assert_ptr_nonnull(mkdtemp(directory));
    const char *const files[2][2] = {{"manifest", manifest}, {"nodes", nodes}};
    char paths[2][PATH_MAX];
    for (size_t i = 0; i < 2; i++) {
        snprintf(paths[i], sizeof paths[i], "%s/%s", directory, files[i][0]);
        if (files[i][1] != NULL) {
            FILE *file = fopen(paths[i], "we");
            ck_assert(file != NULL && fputs(files[i][1], file) >= 0 && fclose(file) == 0);
            ck_assert_int_eq(utime(paths[i], &(struct utimbuf){INSTALLED_S, INSTALLED_S}), 0);
        }
    }
    const bool is_read = bundle_record_read(directory, &record, &installed_s);
    unlink(paths[0]);
    unlink(paths[1]);
    rmdir(directory);
    return is_read;
}

START_TEST(record_has_serial_hosts_and_time_of_installation) {
    ck_assert(read_record(MANIFEST, NODES));
    ck_assert_uint_eq(record.serial, 1799000000);
    ck_assert_int_eq(installed_s, INSTALLED_S);
    ck_assert_str_eq(bundle_record_find_host(&record, 1), "db1.example.com");
    ck_assert_str_eq(bundle_record_find_host(&record, 2), "10.0.0.2");
    ck_assert_str_eq(bundle_record_find_host(&record, 5), "fd00::5");
    ck_assert_ptr_null(bundle_record_find_host(&record, 3));
}
END_TEST

START_TEST(first_serial_of_a_manifest_counts) {
    ck_assert(read_record(MANIFEST "serial 5\n", NODES));
    ck_assert_uint_eq(record.serial, 1799000000);
}
END_TEST

START_TEST(damaged_record_counts_as_none) {
    static const char *const cases[][2] = {
        {NULL, NODES},
        {MANIFEST, NULL},
        {"format 1\n", NODES},
        {"serial 17", NODES},
        {"serial -1\n", NODES},
        {"serial  -1\n", NODES},
        {"serial 1234567890123456\n", NODES},
        {MANIFEST, ""},
        {MANIFEST, "1\n"},
        {MANIFEST, "db1:8001\n"},
        {MANIFEST, "0 db1:8001\n"},
        {MANIFEST, "1 $(db1):8001\n" NODES},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ck_assert_msg(!read_record(cases[i][0], cases[i][1]), "case %zu", i);
        ck_assert(record.serial == 0 && record.node_count == 0);
    }
}
END_TEST

START_TEST(list_holds_the_largest_cluster) {
    record = (struct bundle_record){0};
    for (uint64_t id = 1; id <= BUNDLE_NODES_MAX; id++) {
        ck_assert(bundle_record_add_node(&record, id, "db"));
    }
    ck_assert(!bundle_record_add_node(&record, BUNDLE_NODES_MAX + 1, "db"));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, record_has_serial_hosts_and_time_of_installation);
    tcase_add_test(tcase, first_serial_of_a_manifest_counts);
    tcase_add_test(tcase, damaged_record_counts_as_none);
    tcase_add_test(tcase, list_holds_the_largest_cluster);
}

CHECK_MAIN(add_tests)
