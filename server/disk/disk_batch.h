/* Groups writes into steps of one sync each: small queued writes are merged, and a large one is split. So the disk thread
 * makes regular progress under any load, unless the disk stalls. The step size adapts to the duration of recent steps.
 *
 * Only the writing thread may use it. */
#ifndef RAFTD_DISK_BATCH_H
#define RAFTD_DISK_BATCH_H

#include "storage/storage.h"

enum {
    DISK_BATCH_BYTES_FIRST = 1024 * 1024, /* Initial size of a step. */
    DISK_BATCH_BYTES_MIN = 128 * 1024,
    DISK_BATCH_BYTES_MAX = 8 * 1024 * 1024
};

/* A queued write. The reactor holds references to its entries' buffers, and disk_threads_collect releases them. */
struct disk_write {
    struct disk_write *next;
    uint64_t number;
    size_t bytes;
    struct storage_write write; /* `entries` is owned. */
};

struct disk_batches {
    struct storage *storage;        /* Borrowed. */
    uint32_t step_ms;               /* Target for the maximum duration of a step. */
    size_t step_bytes;              /* Size of the next step; initially DISK_BATCH_BYTES_FIRST. */
    void (*on_step)(void *context); /* Called after each step of a write but the last. */
    void *context;
};

/* Returns how many writes, starting at `first`, form the next batch. */
size_t disk_batch_length(const struct disk_batches *batches, const struct disk_write *first);
/* Writes `length` writes, starting at `first`, in one or more steps. */
enum storage_error disk_batch_write(struct disk_batches *batches, const struct disk_write *first, size_t length,
                                    struct storage_message *out_message);

#endif
