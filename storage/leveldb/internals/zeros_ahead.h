/* Preallocates LevelDB's current .log by writing zeros ahead of its end. A sync of small writes then only flushes their
 * bytes, and changes neither the file's size nor its block allocation. The zeros must be removed before LevelDB starts
 * another .log: only the newest one may end in anything but a complete record (recovery.c).
 *
 * Not thread-safe, and must not run concurrently with a LevelDB write. */
#ifndef RAFTD_ZEROS_AHEAD_H
#define RAFTD_ZEROS_AHEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    ZEROS_AHEAD_BYTES = 128 << 10,      /* Zeros written at a time. */
    ZEROS_AHEAD_LEFT_BYTES = 32 << 10,  /* More zeros are written when fewer than this remain. */
    ZEROS_AHEAD_WRITE_BYTES = 16 << 10, /* Above this average write size, zeros cost more than they save. */
    ZEROS_AHEAD_BATCH_BYTES = 64 << 10, /* A larger batch gets no zeros, whatever the average. */
};

struct zeros_ahead {
    int directory;        /* LevelDB's directory; -1: it could not be opened, so nothing is preallocated. */
    int log;              /* The .log, opened on first use; -1: none. */
    size_t end;           /* End of a known record; more records may follow. */
    uint64_t used_bytes;  /* The argument of the last zeros_ahead_extend. */
    uint64_t write_bytes; /* Moving average of the size of a write. */
    uint64_t fits_bytes;  /* Up to this `used_bytes`, writes fit in the zeros. UINT64_MAX: no more zeros in this log. */
};

void zeros_ahead_open(struct zeros_ahead *zeros, const char *directory);
/* Closes the descriptors, and leaves the zeros in the file. */
void zeros_ahead_close(struct zeros_ahead *zeros);

/* Writes more zeros if needed. Call it before a write, which it assumes to be as large as the last one. `used_bytes` must
 * grow at least as fast as the log. */
void zeros_ahead_extend(struct zeros_ahead *zeros, uint64_t used_bytes);

/* Truncates the log after its last record and syncs it, so that no zeros remain. Returns false with errno set.
 * Leaves a log unchanged that another program has damaged: LevelDB has its records in memory, and writes them to a table.
 */
bool zeros_ahead_cut(struct zeros_ahead *zeros);

#endif
