/* Collects the entries that storage_read returns. */
#ifndef RAFTD_STORE_READING_H
#define RAFTD_STORE_READING_H

#include "storage/storage.h"

/* The entries collected so far. Their data and keys are in one growing block. */
struct store_reading {
    size_t max_bytes;
    struct raft_entry *entries;
    size_t count;
    size_t entry_capacity;
    char *bytes;
    size_t size;
    size_t byte_capacity;
};

/* Appends a copy of `entry`. Returns false if that would exceed `max_bytes`; the first entry always fits. */
bool store_reading_add(struct store_reading *reading, const struct raft_entry *entry);
/* Transfers the entries and their buffer to the caller, as storage_read describes. */
void store_reading_finish(struct store_reading *reading, struct raft_entry **out_entries, size_t *out_count,
                          struct buffer **out_buffer);
/* Frees the collected entries. */
void store_reading_drop(struct store_reading *reading);

/* Collects the entries `first` to `last`, or as many as fit. */
struct store_range {
    struct store_reading reading;
    raft_index first;
    raft_index last;
};

/* A visitor for entries_visit, with a `struct store_range` as context. Copies each entry, or none if the log begins after
 * `first`. */
bool store_range_add(void *context, const struct raft_entry *entry);

#endif
