/* A file system without free inodes is a full disk (space.h). Another program may take the last ones between two
 * measurements, so a node holds some as empty files once they become scarce. All functions may run on any thread. */
#ifndef RAFTD_INODES_H
#define RAFTD_INODES_H

#include "storage/storage.h"

#define INODES_RESERVE_NAME "raftd-inodes" /* A folder in the data directory. */
#define INODES_CAUSE        "the file system has run out of inodes"

enum {
    INODES_SCARCE = 100000, /* With fewer free inodes, the node holds its reserve. */
    INODES_FEW = 128,       /* With fewer, it counts the files of its log. */
    INODES_KEPT = 64,       /* With fewer, it stores no commands. LevelDB writes new tables before it removes old ones. */
    INODES_SLACK = 16,      /* With fewer, LevelDB might not open again. */
    INODES_RESERVE = 32     /* INODES_SLACK of these are only for the log. */
};

/* Returns the number of free inodes, or UINT64_MAX if the file system does not count them. */
uint64_t inodes_count_free(int directory);

/* Completes the reserve, as far as inodes are free. Returns the number of its files. */
unsigned inodes_hold(int data_directory);
/* Frees the whole reserve, for the log. */
void inodes_release_all(int data_directory);
/* Call this after the creation of another file has failed. Returns true if it has freed an inode for a further attempt.
 * Preserves errno. */
bool inodes_release_one(int data_directory);

/* Appends INODES_CAUSE if that is why `message` reports a lack of space at `path`, which need not exist. The system has
 * only one error for both. Either argument may be NULL. */
void inodes_explain(struct storage_message *message, const char *path);

#endif
