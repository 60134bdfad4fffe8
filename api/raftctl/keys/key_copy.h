/* The copy of a prefix that a stream builds, in memory that grows only with the changes. A stream sends the present keys in
 * order, and these go to a temporary file. Changes to earlier keys stay in memory, and are merged in at the end. */
#ifndef RAFTCTL_KEY_COPY_H
#define RAFTCTL_KEY_COPY_H

#include "api/raftctl/keys/entry.h"

#include "server/machine/btree/cow_tree.h"

#include <stdio.h>

/* Zero-initialize it, and call key_copy_reset first. */
struct key_copy {
    FILE *spool; /* Keys in ascending order, each with its line. */
    uint64_t spooled;
    char last_key[PAIR_KEY_SIZE_MAX]; /* The highest key in the spool. */
    size_t last_key_size;
    struct cow_tree changes; /* Maps keys to their lines. An empty line marks a deleted key. */
    struct json_writer line;
};

/* Empties the copy. Returns false after printing the cause. */
bool key_copy_reset(struct key_copy *copy);
void key_copy_free(struct key_copy *copy);

/* Stores an entry. Its key has at most PAIR_KEY_SIZE_MAX bytes. Returns false after printing the cause. */
bool key_copy_put(struct key_copy *copy, const struct entry *entry);
void key_copy_delete(struct key_copy *copy, struct json_span key);

/* Writes the line of each key to `file`, in the order of the keys. Returns false after printing the cause if the spool
 * fails. An error of `file` shows in ferror. */
bool key_copy_print(struct key_copy *copy, FILE *file);

#endif
