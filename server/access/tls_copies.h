/* In-memory copies of the files of --tls-cert, --tls-key and --tls-ca. libcurl takes only paths, and reads the files for
 * each new connection. The originals are not safe for that: their disk may stall, and they do not match while one of them
 * is being replaced. */
#ifndef RAFTD_TLS_COPIES_H
#define RAFTD_TLS_COPIES_H

#include "server/common/file_watch.h"

enum { TLS_COPIES_PATH_SIZE = 32 };

struct tls_copies {
    int descriptors[FILE_WATCH_FILES]; /* Owned; -1: there is no copy. */
    char paths[FILE_WATCH_FILES][TLS_COPIES_PATH_SIZE];
};

void tls_copies_open(struct tls_copies *copies);
void tls_copies_close(struct tls_copies *copies);
/* Replaces the contents of the copies with `files`. */
void tls_copies_put(struct tls_copies *copies, const struct file_watch_files *files);
/* Returns the path of copy number `at`. Returns `path` if that is NULL or there is no copy, as without /proc. */
const char *tls_copies_path(const struct tls_copies *copies, size_t at, const char *path);

#endif
