#include "server/access/tls_copies.h"

#include "server/base/fatal_message.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

void tls_copies_open(struct tls_copies *copies) {
    for (size_t i = 0; i < FILE_WATCH_FILES; i++) {
        copies->descriptors[i] = memfd_create("raftd-tls", MFD_CLOEXEC);
        snprintf(copies->paths[i], sizeof copies->paths[i], "/proc/self/fd/%d", copies->descriptors[i]);
        if (copies->descriptors[i] >= 0 && access(copies->paths[i], R_OK) != 0) {
            close(copies->descriptors[i]);
            copies->descriptors[i] = -1;
        }
    }
}

void tls_copies_close(struct tls_copies *copies) {
    for (size_t i = 0; i < FILE_WATCH_FILES; i++) {
        if (copies->descriptors[i] >= 0) {
            close(copies->descriptors[i]);
        }
    }
}

void tls_copies_put(struct tls_copies *copies, const struct file_watch_files *files) {
    for (size_t i = 0; i < FILE_WATCH_FILES; i++) {
        const struct file_watch_file *file = &files->files[i];
        int descriptor = copies->descriptors[i];
        if (descriptor >= 0 &&
            (ftruncate(descriptor, 0) != 0 || pwrite(descriptor, file->bytes, file->size, 0) != (ssize_t)file->size)) {
            fatal_message_print("raftd: out of memory (a copy of a certificate)\n");
            abort();
        }
    }
}

const char *tls_copies_path(const struct tls_copies *copies, size_t at, const char *path) {
    return path == NULL || copies->descriptors[at] < 0 ? path : copies->paths[at];
}
