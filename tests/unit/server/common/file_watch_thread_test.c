#include "server/common/file_watch.h"

#include "tests/support/check_main.h"

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char path[64];
static sem_t woken;
static bool threads; /* Checks run on threads, so their results arrive later. */

static void replace_file(const char *bytes, size_t size) {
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

static struct file_watch *open_watch(const char *text) {
    const char *const paths[] = {path, NULL};
    strcpy(path, "/tmp/raftd-file-watch-XXXXXX");
    int file = mkstemp(path);
    ck_assert_int_ge(file, 0);
    close(file);
    replace_file(text, strlen(text));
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

START_TEST(thread_reloads_on_change_or_request) {
    struct file_watch *watch = open_watch("one");
    assert_taken(watch, "one");
    file_watch_start(watch, wake, NULL);
    threads = true;
    replace_file("two", 3);
    assert_taken(watch, "two");
    file_watch_request_reload(watch); /* The file has not changed. */
    assert_taken(watch, "two");
    file_watch_stop(watch);
    struct file_watch_files files;
    replace_file("three", 5);
    ck_assert(!file_watch_take(watch, &files));
    file_watch_close(watch);
    unlink(path);
}
END_TEST

START_TEST(bom_is_stripped) {
    struct file_watch *watch = open_watch("\xEF\xBB\xBFone\r\n");
    assert_taken(watch, "one\r\n");
    replace_file("", 0);
    assert_taken(watch, "");
    file_watch_close(watch);
    unlink(path);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, thread_reloads_on_change_or_request);
    tcase_add_test(tcase, bom_is_stripped);
}

CHECK_MAIN(add_tests)
