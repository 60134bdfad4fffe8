/* Zeros written ahead into the .log that LevelDB appends to: a sync of small writes has only their bytes to put on the disk
 * then, and no change of the file's size or place. They must be gone before LevelDB begins another .log: only the newest
 * one may end in anything but a whole record (recovery.c).
 *
 * Threads: one at a time, and not beside a write of LevelDB's. */
#ifndef RAFTD_ZEROS_AHEAD_H
#define RAFTD_ZEROS_AHEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    ZEROS_AHEAD_BYTES = 128 << 10,      /* At a time. */
    ZEROS_AHEAD_LEFT_BYTES = 32 << 10,  /* With less, more is written. */
    ZEROS_AHEAD_WRITE_BYTES = 16 << 10, /* Of a write, on average; for larger ones it costs more than it saves. */
};

struct zeros_ahead {
    int directory;        /* LevelDB's; -1: it could not be opened, and nothing is ever reserved. */
    int log;              /* Opened when something was to be reserved in it; -1: in none. */
    size_t end;           /* Of one of its records; more may have come since. */
    uint64_t used_bytes;  /* At the last call. */
    uint64_t write_bytes; /* Of a write, on average of the last ones. */
    uint64_t fits_bytes;  /* While no more is used, all that was written lies within what was reserved. */
};

void zeros_ahead_open(struct zeros_ahead *zeros, const char *directory);
/* Leaves what is reserved. */
void zeros_ahead_close(struct zeros_ahead *zeros);

/* Before a write, which is taken to be as large as the last one. `used_bytes` grows as the log does, or faster. */
void zeros_ahead_extend(struct zeros_ahead *zeros, uint64_t used_bytes);

/* Ends the log, on disk, where its last record does. From then on nothing is reserved. False with errno: EBADMSG when more
 * than zeros follows. */
bool zeros_ahead_cut(struct zeros_ahead *zeros);

#endif
