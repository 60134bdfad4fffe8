/* Preloaded into raftd by tests: while the file named by TEST_HOLD_FILE exists, fdatasync, fsync and fdopendir do not
 * begin. A disk that has taken the bytes and not yet made them last; to list a directory can take as long, since that
 * changes the time of its last use. Where TEST_HOLD_IN names a directory, only it and the files right in it are not
 * synced. */
#include <dirent.h>
#include <dlfcn.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static void wait_while_held(void) {
    const char *file = getenv("TEST_HOLD_FILE");
    while (file != NULL && access(file, F_OK) == 0) {
        nanosleep(&(struct timespec){.tv_nsec = 2000000}, NULL);
    }
}

static bool is_held(int descriptor) {
    const char *directory = getenv("TEST_HOLD_IN");
    char link[64];
    char path[PATH_MAX] = "";
    if (directory == NULL) {
        return true;
    }
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    size_t size = strlen(directory);
    return readlink(link, path, sizeof path - 1) > 0 && strncmp(path, directory, size) == 0 &&
           (path[size] == '\0' || (path[size] == '/' && strchr(path + size + 1, '/') == NULL));
}

static int sync_with(const char *name, int descriptor) {
    int (*real)(int);
    *(void **)&real = dlsym(RTLD_NEXT, name);
    if (is_held(descriptor)) {
        wait_while_held();
    }
    return real(descriptor);
}

int fdatasync(int descriptor) {
    return sync_with("fdatasync", descriptor);
}

int fsync(int descriptor) {
    return sync_with("fsync", descriptor);
}

DIR *fdopendir(int descriptor) {
    DIR *(*real)(int);
    *(void **)&real = dlsym(RTLD_NEXT, "fdopendir");
    if (getenv("TEST_HOLD_IN") == NULL) {
        wait_while_held();
    }
    return real(descriptor);
}
