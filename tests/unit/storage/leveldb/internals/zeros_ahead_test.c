/* Tests the preallocation of LevelDB's log by reading the files as a killed process would leave them. */
#include "storage/leveldb/internals/zeros_ahead.h"

#include "storage/leveldb/internals/database.h"
#include "storage/leveldb/internals/database_files.h"
#include "storage/directory.h"
#include "storage/file.h"
#include "storage/leveldb/internals/log_file.h"

#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>

/* Simulates 9p without a cache, as in containers on laptops: a file that is open for writing cannot be mapped shared.
 * All tests must pass there too. */
void *mmap(void *address, size_t size, int protection, int flags, int file, off_t offset) {
    if (file >= 0 && (flags & MAP_TYPE) == MAP_SHARED && (fcntl(file, F_GETFL) & O_ACCMODE) == O_RDWR) {
        errno = EINVAL;
        return MAP_FAILED;
    }
    return (void *)syscall(SYS_mmap, address, size, protection, flags, file, offset); // NOLINT(performance-no-int-to-ptr)
}

enum { NODE = 4 /* Has the smallest buffer, 2.5 MiB. */ };

struct scene {
    struct fixture fixture;
    struct database *database;
    int directory;
    unsigned written;
};

static void open_scene(struct scene *scene) {
    struct storage_message message = {""};
    *scene = (struct scene){.fixture = fixture_create()};
    ck_assert_int_eq(database_open(scene->fixture.data, true, NODE, &scene->database, &message), STORAGE_OK);
    scene->directory = open(scene->fixture.data, O_RDONLY | O_DIRECTORY);
}

static void close_scene(struct scene *scene) {
    database_close(scene->database);
    close(scene->directory);
    fixture_destroy(&scene->fixture);
}

static void write_record(struct scene *scene, size_t size) {
    char key[16];
    char *value = memory_zalloc(size); /* The record itself ends in zeros. */
    snprintf(key, sizeof key, "%08u", ++scene->written);
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    leveldb_writebatch_put(batch, key, 8, value, size);
    char *text = database_write(scene->database, batch);
    ck_assert_msg(text == NULL, "%s", text);
    leveldb_writebatch_destroy(batch);
    free(value);
}

static size_t check_log(const struct scene *scene, const char *name, struct log_file_verdict *out_verdict) {
    char *bytes = NULL;
    size_t size = 0;
    ck_assert(file_read(scene->directory, name, SIZE_MAX, &bytes, &size));
    *out_verdict = log_file_check((const uint8_t *)bytes, size);
    free(bytes);
    return size;
}

static void name_newest(const struct scene *scene, char out_name[32]) {
    snprintf(out_name, 32, "%06llu.log", (unsigned long long)database_files_newest_log(scene->directory));
}

static size_t check_newest_log(const struct scene *scene, struct log_file_verdict *out_verdict) {
    char name[32];
    name_newest(scene, name);
    return check_log(scene, name, out_verdict);
}

/* Hard-links the newest log as "kept", because LevelDB deletes it once the table is written. */
static void keep_newest(const struct scene *scene) {
    char name[32];
    name_newest(scene, name);
    unlinkat(scene->directory, "kept", 0);
    ck_assert_int_eq(linkat(scene->directory, name, scene->directory, "kept", 0), 0);
}

START_TEST(log_is_preallocated_and_truncated_on_close) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    database_reserve(scene.database);
    for (int i = 0; i < 40; i++) {
        write_record(&scene, 1000);
        database_reserve(scene.database);
        ck_assert_uint_ge(check_newest_log(&scene, &verdict), ZEROS_AHEAD_BYTES);
        ck_assert(verdict.state == LOG_FILE_TORN && verdict.zeros);
        ck_assert_uint_eq(verdict.records, scene.written);
    }
    database_close(scene.database);
    scene.database = NULL;
    ck_assert_uint_eq(check_newest_log(&scene, &verdict), verdict.whole_bytes);
    ck_assert_int_eq(verdict.state, LOG_FILE_WHOLE);
    ck_assert_uint_eq(verdict.records, 40);
    close_scene(&scene);
}
END_TEST

START_TEST(previous_log_is_complete_after_rotation) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    uint64_t newest = database_files_newest_log(scene.directory);
    keep_newest(&scene);
    for (unsigned begun = 0; begun < 4;) {
        database_reserve(scene.database);
        write_record(&scene, 500 + scene.written * 37 % 9000);
        if (database_files_newest_log(scene.directory) != newest) {
            newest = database_files_newest_log(scene.directory);
            begun++;
            check_log(&scene, "kept", &verdict);
            ck_assert_int_eq(verdict.state, LOG_FILE_WHOLE);
            ck_assert_uint_gt(verdict.records, 100);
            keep_newest(&scene);
        }
    }
    close_scene(&scene);
}
END_TEST

START_TEST(flush_truncates_the_previous_log) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    keep_newest(&scene);
    write_record(&scene, 100);
    database_reserve(scene.database);
    ck_assert_uint_ge(check_log(&scene, "kept", &verdict), ZEROS_AHEAD_BYTES);
    database_flush(scene.database);
    ck_assert_uint_lt(check_log(&scene, "kept", &verdict), 200);
    ck_assert_int_eq(verdict.state, LOG_FILE_WHOLE);
    ck_assert_uint_eq(verdict.records, 1);
    close_scene(&scene);
}
END_TEST

START_TEST(large_writes_are_not_preallocated) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    for (int i = 0; i < 20; i++) {
        write_record(&scene, 4 * ZEROS_AHEAD_WRITE_BYTES);
        database_reserve(scene.database);
        check_newest_log(&scene, &verdict);
        ck_assert(verdict.state == LOG_FILE_WHOLE || i < 10); /* The average size needs a few writes. */
    }
    close_scene(&scene);
}
END_TEST

START_TEST(preallocation_is_bounded_and_never_runs_out) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    for (int i = 0; i < 1000; i++) {
        database_reserve(scene.database);
        write_record(&scene, 1500);
        if (i % 10 == 0) {
            size_t size = check_newest_log(&scene, &verdict);
            ck_assert(verdict.zeros); /* The zeros never run out. */
            ck_assert_uint_le(size, verdict.whole_bytes + ZEROS_AHEAD_BYTES + ZEROS_AHEAD_LEFT_BYTES);
        }
    }
    close_scene(&scene);
}
END_TEST

START_TEST(corrupt_log_is_not_truncated) {
    struct scene scene;
    char name[32];
    open_scene(&scene);
    write_record(&scene, 100);
    struct zeros_ahead reserve;
    zeros_ahead_open(&reserve, scene.fixture.data);
    zeros_ahead_extend(&reserve, 4096);
    name_newest(&scene, name);
    int file = openat(scene.directory, name, O_WRONLY);
    ck_assert_int_eq(pwrite(file, "x", 1, 5000), 1);
    close(file);
    ck_assert(zeros_ahead_cut(&reserve));
    struct log_file_verdict verdict;
    ck_assert_uint_ge(check_newest_log(&scene, &verdict), ZEROS_AHEAD_BYTES);
    ck_assert(zeros_ahead_cut(&reserve)); /* Nothing is preallocated any more. */
    zeros_ahead_close(&reserve);
    close_scene(&scene);
}
END_TEST

START_TEST(missing_directory_disables_preallocation) {
    struct zeros_ahead reserve;
    zeros_ahead_open(&reserve, "/nowhere/at/all");
    zeros_ahead_extend(&reserve, 1);
    ck_assert(zeros_ahead_cut(&reserve));
    zeros_ahead_close(&reserve);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, log_is_preallocated_and_truncated_on_close);
    tcase_add_test(tcase, previous_log_is_complete_after_rotation);
    tcase_add_test(tcase, flush_truncates_the_previous_log);
    tcase_add_test(tcase, large_writes_are_not_preallocated);
    tcase_add_test(tcase, preallocation_is_bounded_and_never_runs_out);
    tcase_add_test(tcase, corrupt_log_is_not_truncated);
    tcase_add_test(tcase, missing_directory_disables_preallocation);
}

CHECK_MAIN(add_tests)
