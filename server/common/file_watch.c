#include "server/common/file_watch.h"

#include "server/base/error_text.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/text_encoding.h"
#include "server/common/detached.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LOOK_MS = 900 }; /* The owner comes once a second. */

/* One look at all of them: a thread's, and when that has run the owner's. */
struct look {
    char *paths[FILE_WATCH_FILES];      /* Owned. */
    struct stat seen[FILE_WATCH_FILES]; /* What was read last, well or not. */
    bool has_read;                      /* There was a last time. */
    bool asked;                         /* They are to be read, changed or not. */
    bool changed;                       /* `files` are to be taken. */
    struct file_watch_files files;
};

struct file_watch {
    struct look last;      /* What the next look begins with. */
    struct look *look;     /* The one that `work` has. */
    struct detached *work; /* NULL: none is under way. */
    uint64_t next_us;      /* When the next one begins, unless it is asked for. */
    bool stopped;
    void (*wake)(void *context); /* NULL: the owner looks itself. */
    void *wake_context;
};

/* -- Reading -- */

void file_watch_clear(struct file_watch_files *files) {
    for (size_t i = 0; i < FILE_WATCH_FILES; i++) {
        if (files->files[i].bytes != NULL) {
            explicit_bzero(files->files[i].bytes, FILE_WATCH_BYTES_MAX + 2);
            free(files->files[i].bytes);
        }
    }
    *files = (struct file_watch_files){.why = ""};
}

/* Up to one byte more than may be there. False with errno. */
static bool read_bytes(int descriptor, char *bytes, size_t *out_size) {
    ssize_t got = 1;
    *out_size = 0;
    while (got != 0 && *out_size <= FILE_WATCH_BYTES_MAX) {
        got = read(descriptor, bytes + *out_size, FILE_WATCH_BYTES_MAX + 1 - *out_size);
        if (got < 0 && errno != EINTR) {
            return false;
        }
        *out_size += got > 0 ? (size_t)got : 0;
    }
    return true;
}

static bool read_file(const char *path, struct file_watch_files *files, struct file_watch_file *file) {
    int descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    file->bytes = memory_alloc(FILE_WATCH_BYTES_MAX + 2);
    bool good = descriptor >= 0 && read_bytes(descriptor, file->bytes, &file->size);
    char why[ERROR_TEXT_SIZE];
    if (!good) {
        fail_text(files->why, sizeof files->why, "%.200s cannot be read: %s", path, error_text(errno, why));
    } else if (file->size > FILE_WATCH_BYTES_MAX) {
        good = fail_text(files->why, sizeof files->why, "%.300s is larger than %d bytes", path, FILE_WATCH_BYTES_MAX);
    }
    const char *foreign = good ? saved_text_foreign(file->bytes, file->size) : NULL;
    if (foreign != NULL) {
        good = fail_text(files->why, sizeof files->why, "%.300s is written in %s: save it as UTF-8", path, foreign);
    }
    size_t mark = saved_text_mark(file->bytes, file->size);
    file->size -= mark;
    memmove(file->bytes, file->bytes + mark, file->size);
    file->bytes[file->size] = '\0';
    if (descriptor >= 0) {
        close(descriptor);
    }
    return good;
}

/* -- Looking -- */

static bool is_same_file(const struct stat *left, const struct stat *right) {
    return left->st_dev == right->st_dev && left->st_ino == right->st_ino && left->st_size == right->st_size &&
           left->st_mtim.tv_sec == right->st_mtim.tv_sec && left->st_mtim.tv_nsec == right->st_mtim.tv_nsec &&
           left->st_ctim.tv_sec == right->st_ctim.tv_sec && left->st_ctim.tv_nsec == right->st_ctim.tv_nsec;
}

/* A container may have the file itself mounted. Who puts another one under its name outside does not change the one in
 * here, which has no name any more from then on. */
static bool is_still_named(const char *path, const struct stat *seen, struct file_watch_files *files) {
    return seen->st_nlink > 0 || seen->st_ino == 0 ||
           fail_text(files->why, sizeof files->why,
                     "%.200s was replaced, and this process still sees the old file: mount the folder that it is in, not "
                     "the file itself, and restart the container",
                     path);
}

static void run(void *context) {
    struct look *look = context;
    struct stat now[FILE_WATCH_FILES] = {0}; /* Zeros for those that are not there. */
    look->changed = look->asked;
    for (int i = 0; i < FILE_WATCH_FILES; i++) { /* First: what changes from here on is seen the next time. */
        if (look->paths[i] != NULL && stat(look->paths[i], &now[i]) != 0) {
            now[i] = (struct stat){0};
        }
        look->changed = look->changed || !is_same_file(&now[i], &look->seen[i]);
    }
    memcpy(look->seen, now, sizeof now);
    for (int i = 0; i < FILE_WATCH_FILES && look->changed; i++) {
        if (look->paths[i] != NULL && (!read_file(look->paths[i], &look->files, &look->files.files[i]) ||
                                       (look->has_read && !is_still_named(look->paths[i], &now[i], &look->files)))) {
            break;
        }
    }
    look->has_read = true;
    look->asked = false;
}

/* -- The owner's side -- */

static void let_go(void *context) {
    struct look *look = context;
    for (int i = 0; i < FILE_WATCH_FILES; i++) {
        free(look->paths[i]);
    }
    file_watch_clear(&look->files);
    free(look);
}

static void copy_paths(struct look *look, const char *const *paths, size_t count) {
    for (size_t i = 0; i < count; i++) {
        look->paths[i] = paths[i] == NULL ? NULL : memory_text(paths[i], strlen(paths[i]));
    }
}

struct file_watch *file_watch_open(const char *const *paths, size_t count) {
    struct file_watch *watch = memory_zalloc(sizeof *watch);
    assert(count <= FILE_WATCH_FILES);
    copy_paths(&watch->last, paths, count);
    watch->last.asked = true;
    return watch;
}

void file_watch_start(struct file_watch *watch, void (*wake)(void *context), void *wake_context) {
    watch->wake = wake;
    watch->wake_context = wake_context;
}

void file_watch_stop(struct file_watch *watch) {
    detached_leave(watch->work);
    watch->work = NULL;
    watch->stopped = true;
}

void file_watch_close(struct file_watch *watch) {
    if (watch != NULL) {
        file_watch_stop(watch);
        for (int i = 0; i < FILE_WATCH_FILES; i++) {
            free(watch->last.paths[i]);
        }
        free(watch);
    }
}

void file_watch_ask(struct file_watch *watch) {
    watch->last.asked = true;
}

static bool hand_over(struct look *look, struct file_watch_files *out_files) {
    if (look->changed) {
        *out_files = look->files;
        look->files = (struct file_watch_files){.why = ""};
    }
    return look->changed;
}

static void begin(struct file_watch *watch) {
    watch->look = memory_copy(&watch->last, sizeof watch->last);
    copy_paths(watch->look, (const char *const *)watch->last.paths, FILE_WATCH_FILES);
    watch->work = detached_begin(&(struct detached_work){
        .context = watch->look, .run = run, .release = let_go, .wake = watch->wake, .wake_context = watch->wake_context});
    watch->last.asked = watch->last.asked && watch->work == NULL;
    watch->next_us = now_us(CLOCK_MONOTONIC) + UINT64_C(1000) * LOOK_MS;
}

bool file_watch_take(struct file_watch *watch, struct file_watch_files *out_files) {
    bool changed = false;
    if (watch->stopped) {
        return false;
    }
    if (watch->wake == NULL) {
        run(&watch->last);
        return hand_over(&watch->last, out_files);
    }
    if (watch->work != NULL && detached_wait(watch->work, 0)) {
        changed = hand_over(watch->look, out_files);
        memcpy(watch->last.seen, watch->look->seen, sizeof watch->last.seen);
        detached_leave(watch->work);
        watch->work = NULL;
    }
    if (watch->work == NULL && (watch->last.asked || now_us(CLOCK_MONOTONIC) >= watch->next_us)) {
        begin(watch);
    }
    return changed;
}
