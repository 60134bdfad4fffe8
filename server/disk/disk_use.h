/* How much the data directory takes. Whoever looks has to list it, and a disk that stalls holds him: a disk thread does,
 * about once a second while the reactor turns, and everybody gets what it saw last. Threads: the reactor's. */
#ifndef RAFTD_DISK_USE_H
#define RAFTD_DISK_USE_H

#include "server/disk/disk.h"
#include "storage/snapshot/snapshot_file.h"

enum { DISK_USE_MS = 1000 };

struct disk_use_bytes {
    uint64_t all;
    uint64_t snapshots; /* Of these. */
};

struct disk_use {
    const struct storage *storage;              /* Borrowed, like */
    const struct snapshot_directory *snapshots; /* this. */
    struct disk disk;
    struct disk_use_bytes seen;
    struct disk_use_bytes looked_at; /* The disk thread's while it looks. */
    bool looking;
    uint64_t next_ms;
};

/* Looks at once, on this thread: nobody is served yet. */
void disk_use_begin(struct disk_use *use, const struct storage *storage, const struct snapshot_directory *snapshots,
                    struct disk disk);
/* Each turn. Nothing is woken for it: while a node sleeps, little changes. */
void disk_use_turn(struct disk_use *use, uint64_t now_ms);

#endif
