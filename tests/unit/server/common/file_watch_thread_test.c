#include "server/common/file_watch.h"

#include "tests/support/check_main.h"

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char path[64];
static sem_t woken;
static bool threads; /* They look: what is to be taken comes later. */

static void put(const char *bytes, size_t size) {
    char other[80];
    snprintf(other, sizeof other, "%s.new", path);
    FILE *file = fopen(other, "w");
    ck_assert_ptr_nonnull(file);
    ck_assert_uint_eq(fwrite(bytes, 1, size, file), size);
    ck_assert_int_eq(fclose(file), 0);
    ck_assert_int_eq(rename(other, path), 0);
}

static void wake(void *context) {
    (void)context;
    sem_post(&woken);
}

static struct file_watch *begin(const char *text) {
    const char *const paths[] = {path, NULL};
    strcpy(path, "/tmp/raftd-file-watch-XXXXXX");
    int file = mkstemp(path);
    ck_assert_int_ge(file, 0);
    close(file);
    put(text, strlen(text));
    sem_init(&woken, 0, 0);
    return file_watch_open(paths, 2);
}

static void assert_taken(struct file_watch *watch, const char *text) {
    struct file_watch_files files;
    while (!file_watch_take(watch, &files)) {
        ck_assert(threads);
        sem_wait(&woken);
    }
    ck_assert_str_eq(files.why, "");
    ck_assert_str_eq(files.files[0].bytes, text);
    ck_assert_uint_eq(files.files[0].size, strlen(text));
    ck_assert_ptr_null(files.files[1].bytes);
    file_watch_clear(&files);
    ck_assert(!file_watch_take(watch, &files));
}

START_TEST(a_thread_reads_what_has_changed_or_was_asked_for) {
    struct file_watch *watch = begin("one");
    assert_taken(watch, "one");
    file_watch_start(watch, wake, NULL);
    threads = true;
    put("two", 3);
    assert_taken(watch, "two");
    file_watch_ask(watch); /* It is the same as before. */
    assert_taken(watch, "two");
    file_watch_stop(watch);
    struct file_watch_files files;
    put("three", 5);
    ck_assert(!file_watch_take(watch, &files));
    file_watch_close(watch);
    unlink(path);
}
END_TEST

static void assert_why(struct file_watch *watch, const char *bytes, size_t size, const char *why) {
    struct file_watch_files files;
    put(bytes, size);
    ck_assert(file_watch_take(watch, &files));
    ck_assert_msg(strstr(files.why, why) != NULL && strstr(files.why, path) != NULL, "%s", files.why);
    file_watch_clear(&files);
}

START_TEST(files_are_taken_as_people_save_them_or_refused_by_name) {
    struct file_watch *watch = begin("\xEF\xBB\xBFone\r\n");
    assert_taken(watch, "one\r\n");
    assert_why(watch, "\xFF\xFEo\0n\0", 6, "is written in UTF-16: save it as UTF-8");
    assert_why(watch, "o\0n\0", 4, "is written in UTF-16: save it as UTF-8");
    assert_why(watch, "\xFF\xFE\0\0o\0\0\0", 8, "is written in UTF-32: save it as UTF-8");
    put("", 0);
    assert_taken(watch, "");
    file_watch_close(watch);
    unlink(path);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_thread_reads_what_has_changed_or_was_asked_for);
    tcase_add_test(tcase, files_are_taken_as_people_save_them_or_refused_by_name);
}

CHECK_MAIN(add_tests)
