/* Frees disk space in the background: removes the snapshot files that the node does not need, and has the store free the
 * entries that were cut from the log. Under a sustained load the store may let these gather (storage_compact_lazily). */
#ifndef RAFTD_CLEANUP_H
#define RAFTD_CLEANUP_H

#include "storage/storage.h"

struct node;

/* A node that starts with a larger store frees the space of any entries that the last process compacted. */
enum { CLEANUP_RESUME_BYTES = 16 << 20 };

struct cleanup {
    struct storage *storage; /* Borrowed; used only on the long lane. */
    bool has_files;          /* There may be whole files that the node does not need. */
    bool has_incoming;       /* There may be a partly received snapshot that the log has overtaken. */
    bool has_entries;        /* The store may have entries to free. */
    bool has_gathered;       /* The store has left entries for later. */
    bool is_running;
    uint64_t retry_ms;  /* When to try again to free the entries; 0: no attempt has failed. */
    bool expects_space; /* Space is being freed, and the disk has not been measured since. */
    uint64_t ended_ms;  /* When the last job ended. */
};

void cleanup_init(struct node *node, struct storage *storage);
/* Schedules the removal of the files that the node does not need. */
void cleanup_schedule_files(struct node *node);
/* Schedules the freeing of the entries that were cut from the log. */
void cleanup_schedule_entries(struct node *node);
/* Like cleanup_schedule_files, and sets `expects_space` until the free space shows the result. */
void cleanup_expect_space(struct node *node);
/* Begins a job if `is_settled`, which means that no snapshot is about to be named. Call it after the turn's cut. */
void cleanup_turn(struct node *node, bool is_settled, bool may_gather);
/* Returns true if nothing is left to free, and the disk has been measured since. */
bool cleanup_has_measured(const struct node *node);

#endif
