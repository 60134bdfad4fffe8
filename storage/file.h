/* Small files, read and written as a whole, and what is common to all that deals with files. Every function sets errno when
 * it answers false. */
#ifndef RAFTD_FILE_H
#define RAFTD_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

/* Writes all of `bytes` at `offset`. */
bool file_write_at(int descriptor, const void *bytes, size_t size, size_t offset);

/* Reads `size` bytes from `offset` on. EBADMSG: the file ends before. */
bool file_read_at(int descriptor, void *bytes, size_t size, size_t offset);

/* Reads all of `name`; the caller frees *out_bytes. A file of more than `max_bytes` is EFBIG. */
bool file_read(int directory, const char *name, size_t max_bytes, char **out_bytes, size_t *out_size);

/* Puts `bytes` into `name`, by way of `temporary`: after a crash the file is the old one or the new one, and it is the new
 * one, name included, once this has answered true. */
bool file_replace(int directory, const char *name, const char *temporary, const void *bytes, size_t size);

/* Syncs `name`, which it opens with `flags`. A new file gets the mode 0600. */
bool file_sync(int directory, const char *name, int flags);
/* Syncs the directory that contains `path`. */
bool file_sync_parent(const char *path);
/* Returns true if `directory` has the entry `name`. A failed lookup sets errno. */
bool file_exists(const char *directory, const char *name);
/* Returns true if this process could create files in the directory `path`. */
bool file_can_write_in(const char *path);
/* Returns true if this process could open `path` for writing, or create it. */
bool file_can_write(const char *path);
/* Returns true if `name` is certainly missing, or has fewer than `size` bytes. */
bool file_is_lost(int directory, const char *name, uint64_t size);
/* Returns true if `name` is certainly missing, or is another file than the open one. */
bool file_is_detached(int directory, const char *name, int descriptor);

/* Calls `each` with every name in `folder`, which is relative to `directory`. */
bool file_each_name(int directory, const char *folder, void (*each)(void *context, int directory, const char *name),
                    void *context);

/* Leaves errno as it is. -1 is a no-op. */
void file_close(int descriptor);

/* LevelDB goes on to a new .log file without syncing the directory that names it. This looks, after each synced batch,
 * whether the directory has changed, and syncs it before anybody is told that the batch is on disk. */
struct new_names {
    int descriptor;                /* Of the directory; -1 when closed. */
    struct timespec synced_change; /* The directory's last change that is known to be on disk. */
};

/* Opens the directory and syncs it. False with errno. */
bool new_names_open(struct new_names *names, int parent, const char *directory);
void new_names_close(struct new_names *names);

/* Syncs the directory when it has changed since. False with errno. */
bool new_names_sync(struct new_names *names);

#endif
