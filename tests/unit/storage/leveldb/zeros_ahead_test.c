/* What is reserved in LevelDB's log, seen from outside: by the files as a killed process would leave them. */
#include "storage/leveldb/zeros_ahead.h"

#include "storage/leveldb/database.h"
#include "storage/directory.h"
#include "storage/file.h"
#include "storage/leveldb/log_file.h"

#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>

/* As on 9p without a cache, in containers on laptops: what is open for writing cannot be mapped shared. Everything here has
 * to work there, too. */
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
    char *value = memory_zalloc(size); /* It ends in zeros itself. */
    snprintf(key, sizeof key, "%08u", ++scene->written);
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    leveldb_writebatch_put(batch, key, 8, value, size);
    char *text = database_write(scene->database, batch);
    ck_assert_msg(text == NULL, "%s", text);
    leveldb_writebatch_destroy(batch);
    free(value);
}

static size_t look(const struct scene *scene, const char *name, struct log_file_verdict *out_verdict) {
    char *bytes = NULL;
    size_t size = 0;
    ck_assert(file_read(scene->directory, name, SIZE_MAX, &bytes, &size));
    *out_verdict = log_file_check((const uint8_t *)bytes, size);
    free(bytes);
    return size;
}

static void name_newest(const struct scene *scene, char out_name[32]) {
    snprintf(out_name, 32, "%06llu.log", (unsigned long long)directory_newest_log(scene->directory));
}

static size_t look_at_newest(const struct scene *scene, struct log_file_verdict *out_verdict) {
    char name[32];
    name_newest(scene, name);
    return look(scene, name, out_verdict);
}

/* Another name for the newest log, since LevelDB removes its own when the table is made. */
static void keep_newest(const struct scene *scene) {
    char name[32];
    name_newest(scene, name);
    unlinkat(scene->directory, "kept", 0);
    ck_assert_int_eq(linkat(scene->directory, name, scene->directory, "kept", 0), 0);
}

START_TEST(a_log_has_room_ahead_and_loses_it_when_the_database_is_closed) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    database_reserve(scene.database);
    for (int i = 0; i < 40; i++) {
        write_record(&scene, 1000);
        database_reserve(scene.database);
        ck_assert_uint_ge(look_at_newest(&scene, &verdict), ZEROS_AHEAD_BYTES);
        ck_assert(verdict.state == LOG_FILE_TORN && verdict.zeros);
        ck_assert_uint_eq(verdict.records, scene.written);
    }
    database_close(scene.database);
    scene.database = NULL;
    ck_assert_uint_eq(look_at_newest(&scene, &verdict), verdict.whole_bytes);
    ck_assert_int_eq(verdict.state, LOG_FILE_WHOLE);
    ck_assert_uint_eq(verdict.records, 40);
    close_scene(&scene);
}
END_TEST

START_TEST(whenever_leveldb_begins_another_log_the_one_before_is_whole) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    uint64_t newest = directory_newest_log(scene.directory);
    keep_newest(&scene);
    for (unsigned begun = 0; begun < 4;) {
        database_reserve(scene.database);
        write_record(&scene, 500 + scene.written * 37 % 9000);
        if (directory_newest_log(scene.directory) != newest) {
            newest = directory_newest_log(scene.directory);
            begun++;
            look(&scene, "kept", &verdict);
            ck_assert_int_eq(verdict.state, LOG_FILE_WHOLE);
            ck_assert_uint_gt(verdict.records, 100);
            keep_newest(&scene);
        }
    }
    close_scene(&scene);
}
END_TEST

START_TEST(a_compaction_begins_another_log_too) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    keep_newest(&scene);
    write_record(&scene, 100);
    database_reserve(scene.database);
    ck_assert_uint_ge(look(&scene, "kept", &verdict), ZEROS_AHEAD_BYTES);
    database_flush(scene.database);
    ck_assert_uint_lt(look(&scene, "kept", &verdict), 200);
    ck_assert_int_eq(verdict.state, LOG_FILE_WHOLE);
    ck_assert_uint_eq(verdict.records, 1);
    close_scene(&scene);
}
END_TEST

START_TEST(nothing_is_reserved_for_large_writes) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    for (int i = 0; i < 20; i++) {
        write_record(&scene, 4 * ZEROS_AHEAD_WRITE_BYTES);
        database_reserve(scene.database);
        look_at_newest(&scene, &verdict);
        ck_assert(verdict.state == LOG_FILE_WHOLE || i < 10); /* Until it is known how large they are. */
    }
    close_scene(&scene);
}
END_TEST

START_TEST(a_little_is_reserved_at_a_time) {
    struct scene scene;
    struct log_file_verdict verdict;
    open_scene(&scene);
    for (int i = 0; i < 1000; i++) {
        database_reserve(scene.database);
        write_record(&scene, 1500);
        if (i % 10 == 0) {
            size_t size = look_at_newest(&scene, &verdict);
            ck_assert(verdict.zeros); /* It never ran out. */
            ck_assert_uint_le(size, verdict.whole_bytes + ZEROS_AHEAD_BYTES + ZEROS_AHEAD_LEFT_BYTES);
        }
    }
    close_scene(&scene);
}
END_TEST

START_TEST(a_log_that_is_not_as_it_was_written_is_not_cut) {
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
    ck_assert(!zeros_ahead_cut(&reserve));
    ck_assert_int_eq(errno, EBADMSG);
    struct log_file_verdict verdict;
    ck_assert_uint_ge(look_at_newest(&scene, &verdict), ZEROS_AHEAD_BYTES);
    ck_assert(zeros_ahead_cut(&reserve)); /* Nothing is reserved any more. */
    zeros_ahead_close(&reserve);
    close_scene(&scene);
}
END_TEST

START_TEST(where_there_is_no_directory_nothing_is_reserved) {
    struct zeros_ahead reserve;
    zeros_ahead_open(&reserve, "/nowhere/at/all");
    zeros_ahead_extend(&reserve, 1);
    ck_assert(zeros_ahead_cut(&reserve));
    zeros_ahead_close(&reserve);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_log_has_room_ahead_and_loses_it_when_the_database_is_closed);
    tcase_add_test(tcase, whenever_leveldb_begins_another_log_the_one_before_is_whole);
    tcase_add_test(tcase, a_compaction_begins_another_log_too);
    tcase_add_test(tcase, nothing_is_reserved_for_large_writes);
    tcase_add_test(tcase, a_little_is_reserved_at_a_time);
    tcase_add_test(tcase, a_log_that_is_not_as_it_was_written_is_not_cut);
    tcase_add_test(tcase, where_there_is_no_directory_nothing_is_reserved);
}

CHECK_MAIN(add_tests)
