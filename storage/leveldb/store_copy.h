/* Opens a copy of a store that a node may be writing to. The original is neither locked nor changed.
 *
 * Tables and snapshots never change, but the node may delete them. The copy therefore keeps them open, and has links to
 * these descriptors. It copies the other files, which have some MiB. The result is like a store after a crash. */
#ifndef RAFTD_STORE_COPY_H
#define RAFTD_STORE_COPY_H

#include "storage/storage.h"

struct store_copy {
    struct storage *storage;
    /* The copy has a fault that the original may not have: for example, space was short, or the node kept writing. */
    bool is_unreliable;
    enum storage_error error; /* The result of the last attempt to make the copy. */
    char *tables_path;        /* Owned; the real path of the original's LevelDB, or NULL. */
    struct pinned_file *files;
    size_t file_count;
    size_t file_capacity;
};

/* Copies the store in `original` to the empty directory `path`, and opens it. `extra_names` ends with NULL, and lists
 * further small files to copy if they exist. Returns false with a message, which may name `path`. The caller closes the
 * copy in either case, and then removes the directory. */
bool store_copy_open(const char *original, const char *path, const char *const *extra_names, struct store_copy *out_copy,
                     struct storage_message *out_message);
/* Like storage_visit, but also releases the mapped pages of the original's tables. Returns false with a message. */
bool store_copy_visit(const struct store_copy *copy, raft_index first,
                      bool (*visit)(void *context, const struct raft_entry *entry), void *context,
                      struct storage_message *out_message);
void store_copy_close(struct store_copy *copy);

#endif
