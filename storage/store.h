/* The table of functions behind storage.h, and what the implementations share. Private to this room. */
#ifndef RAFTD_STORE_H
#define RAFTD_STORE_H

#include "storage/check.h"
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
/* A visitor that stores the term of the first entry in `out_term`, and stops. */
bool store_take_term(void *out_term, const struct raft_entry *entry);

struct store_operations {
    void (*close)(struct storage *storage);
    enum storage_error (*visit)(struct storage *storage, raft_index first,
                                bool (*visit)(void *context, const struct raft_entry *entry), void *context,
                                struct storage_message *out_message);
    enum storage_error (*write)(struct storage *storage, const struct storage_write *write,
                                struct storage_message *out_message);
    /* Adds the entries of `range`, which is not empty, to its reading. Adds none if the log begins after the first. */
    enum storage_error (*read)(struct storage *storage, struct store_range *range, struct storage_message *out_message);
    void (*room)(struct storage *storage, struct storage_room *out_room);
    /* The term of an entry of the log that is neither its base nor its last. */
    enum storage_error (*term_of)(struct storage *storage, raft_index index, raft_term *out_term,
                                  struct storage_message *out_message);
    struct storage_check (*check)(struct storage *storage, bool may_copy); /* May be NULL. */
    bool (*compact)(struct storage *storage);
    /* Frees only what is cheap to free. Returns true if the rest should wait for further compactions. May be NULL. */
    bool (*gather)(struct storage *storage);
    uint64_t (*size_bytes)(const struct storage *storage);
};

/* The first member of each implementation. */
struct storage {
    const struct store_operations *operations;
    const char *directory;      /* Borrowed; NULL: the store has no files. */
    struct storage_state state; /* Touched by the writing thread only. */
    bool failed;                /* A write has failed: the contents are unknown, so nothing more is written. */
    struct storage_message failure;
};

/* Like storage_write, but does not add the directory to the message. */
enum storage_error store_write(struct storage *storage, const struct storage_write *write,
                               struct storage_message *out_message);

/* The state after `write`; asserts the rules of storage_write. Fails only when a term cannot be looked up. */
enum storage_error store_state_after(struct storage *storage, const struct storage_write *write,
                                     struct storage_state *out_after, struct storage_message *out_message);

#endif
