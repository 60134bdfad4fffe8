/* Entries on their way to the caller of storage_read. */
#ifndef RAFTD_STORE_READING_H
#define RAFTD_STORE_READING_H

#include "storage/storage.h"

/* Their bytes lie in one growing block. */
struct store_reading {
    size_t max_bytes;
    struct raft_entry *entries;
    size_t count;
    size_t entry_capacity;
    char *bytes;
    size_t size;
    size_t byte_capacity;
};

/* Copies `entry` to the end; false when it does not fit any more. */
bool store_reading_add(struct store_reading *reading, const struct raft_entry *entry);
/* Hands everything over as storage_read describes. */
void store_reading_finish(struct store_reading *reading, struct raft_entry **out_entries, size_t *out_count,
                          struct buffer **out_buffer);
/* Frees what was gathered. */
void store_reading_drop(struct store_reading *reading);

/* The entries `first` to `last`, or as many as fit. */
struct store_range {
    struct store_reading reading;
    raft_index first;
    raft_index last;
};

/* For entries_visit, with a `struct store_range`: copies each; nothing when the log begins behind the first. */
bool store_range_add(void *context, const struct raft_entry *entry);

#endif
