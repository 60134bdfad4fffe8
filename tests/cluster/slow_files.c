/* Preloaded into raftd by tests to slow down selected files. While the file named by TEST_SLOW_WHEN exists, calls that
 * open, stat, read, write, close, rename or unlink a file are delayed by three seconds if its path contains one of the
 * colon-separated strings in TEST_SLOW_WORDS. */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <time.h>
#include <unistd.h>

static void *next_symbol(const char *name) {
    return dlsym(RTLD_NEXT, name);
}

static bool is_slow(const char *path) {
    const char *words = getenv("TEST_SLOW_WORDS");
    const char *trigger = getenv("TEST_SLOW_WHEN");
    char copy[1024];
    int (*real_access)(const char *, int);
    *(void **)&real_access = next_symbol("access");
    if (words == NULL || trigger == NULL || path == NULL || real_access(trigger, F_OK) != 0) {
        return false;
    }
    snprintf(copy, sizeof copy, "%s", words);
    char *rest = NULL;
    for (char *word = strtok_r(copy, ":", &rest); word != NULL; word = strtok_r(NULL, ":", &rest)) {
        if (strstr(path, word) != NULL) {
            return true;
        }
    }
    return false;
}

static void delay_path(const char *path) {
    if (is_slow(path)) {
        nanosleep(&(struct timespec){.tv_sec = 3}, NULL);
    }
}

static void delay_descriptor(int descriptor) {
    char link[64];
    char path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (readlink(link, path, sizeof path - 1) > 0 && path[0] == '/') {
        delay_path(path);
    }
}

static mode_t mode_of(int flags, va_list arguments) {
    return (flags & O_CREAT) != 0 ? va_arg(arguments, mode_t) : 0;
}

int open(const char *path, int flags, ...) {
    int (*call)(const char *, int, ...);
    *(void **)&call = next_symbol("open");
    va_list arguments;
    va_start(arguments, flags);
    mode_t mode = mode_of(flags, arguments);
    va_end(arguments);
    delay_path(path);
    return call(path, flags, mode);
}

int openat(int directory, const char *path, int flags, ...) {
    int (*call)(int, const char *, int, ...);
    *(void **)&call = next_symbol("openat");
    va_list arguments;
    va_start(arguments, flags);
    mode_t mode = mode_of(flags, arguments);
    va_end(arguments);
    delay_path(path);
    delay_descriptor(directory);
    return call(directory, path, flags, mode);
}

FILE *fopen(const char *path, const char *mode) {
    FILE *(*call)(const char *, const char *);
    *(void **)&call = next_symbol("fopen");
    delay_path(path);
    return call(path, mode);
}

int stat(const char *restrict path, struct stat *restrict status) {
    int (*call)(const char *, struct stat *);
    *(void **)&call = next_symbol("stat");
    delay_path(path);
    return call(path, status);
}

ssize_t read(int descriptor, void *bytes, size_t size) {
    ssize_t (*call)(int, void *, size_t);
    *(void **)&call = next_symbol("read");
    delay_descriptor(descriptor);
    return call(descriptor, bytes, size);
}

ssize_t pread(int descriptor, void *bytes, size_t size, off_t offset) {
    ssize_t (*call)(int, void *, size_t, off_t);
    *(void **)&call = next_symbol("pread");
    delay_descriptor(descriptor);
    return call(descriptor, bytes, size, offset);
}

ssize_t write(int descriptor, const void *bytes, size_t size) {
    ssize_t (*call)(int, const void *, size_t);
    *(void **)&call = next_symbol("write");
    delay_descriptor(descriptor);
    return call(descriptor, bytes, size);
}

int close(int descriptor) {
    int (*call)(int);
    *(void **)&call = next_symbol("close");
    delay_descriptor(descriptor);
    return call(descriptor);
}

int unlinkat(int directory, const char *path, int flags) {
    int (*call)(int, const char *, int);
    *(void **)&call = next_symbol("unlinkat");
    delay_path(path);
    delay_descriptor(directory);
    return call(directory, path, flags);
}

int renameat(int old_directory, const char *old_path, int new_directory, const char *new_path) {
    int (*call)(int, const char *, int, const char *);
    *(void **)&call = next_symbol("renameat");
    delay_path(new_path);
    delay_descriptor(new_directory);
    return call(old_directory, old_path, new_directory, new_path);
}
