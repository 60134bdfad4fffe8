/* How long the disk takes: a disk that owes a write and on which nothing has ended for an election time-out stalls, and its
 * server is no leader where the others are a majority. However much waits, a disk that goes on with it does not stall. It
 * is well again when for an election time-out it has not stood still for even half as long. */
#ifndef RAFTD_DISK_WATCH_H
#define RAFTD_DISK_WATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

struct disk_watch_write {
    uint64_t number;
    uint64_t begun_ms;
    uint64_t bytes;
};

struct disk_watch {
    struct disk_watch_write *writes; /* Owned: the unfinished ones from `first` on, in order. */
    size_t first;
    size_t count;
    size_t capacity;
    uint64_t bytes; /* Of them together. */
    bool stalled;
    uint64_t moved_ms;  /* When a write, or part of a large one, last ended. */
    uint64_t turned_ms; /* When disk_watch_turn last ran. */
    uint64_t slow_ms;   /* When the disk had last stood still for half an election time-out. */
};

void disk_watch_clear(struct disk_watch *watch);

/* The write goes to the disk now. */
void disk_watch_begun(struct node *node, uint64_t number, uint64_t bytes);
/* It is done, and all before it. */
void disk_watch_written(struct node *node, uint64_t number);
/* Judges anew. */
void disk_watch_turn(struct node *node);

/* For how long the oldest unfinished write has been under way; 0 when there is none. */
uint64_t disk_watch_oldest_ms(const struct node *node);

#endif
