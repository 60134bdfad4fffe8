/* A snapshot file as etcdctl saves it: it wants the length to be a multiple of 512 and a SHA-256 of all that behind it. So
 * the file is followed by zeros, and by where it ends. */
#ifndef RAFTD_SNAPSHOT_ENVELOPE_H
#define RAFTD_SNAPSHOT_ENVELOPE_H

#include <stddef.h>
#include <stdint.h>

enum {
    SNAPSHOT_ENVELOPE_MAX = 512 + 16, /* Bytes that follow the file, at most. */
    SNAPSHOT_ENVELOPE_END = 16,       /* The last of them: a mark, and the file's length. */
    SNAPSHOT_ENVELOPE_HASH = 32
};

/* What follows a file of that length. Answers how many bytes. */
size_t snapshot_envelope_write(uint64_t length, char out_bytes[SNAPSHOT_ENVELOPE_MAX]);

/* Where the end would stand in a whole file of that size; 0: it is none of etcdctl's. */
uint64_t snapshot_envelope_find(uint64_t size);
/* The length that it tells; `size` itself where it is no such end. */
uint64_t snapshot_envelope_read(const char end[SNAPSHOT_ENVELOPE_END], uint64_t size);

#endif
