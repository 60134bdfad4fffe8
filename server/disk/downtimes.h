/* Records when this node was not running, so that an outage is still known after all nodes have restarted.
 *
 * The file `downtimes` in the data directory lists the earlier downtimes, and is written once at startup. Its modification
 * time is the last time at which the node ran: a disk thread updates it once a second. Nothing is synced, and errors are
 * ignored, because the record is purely diagnostic. All functions run on the reactor's thread. */
#ifndef RAFTD_DOWNTIMES_H
#define RAFTD_DOWNTIMES_H

#include "server/disk/disk.h"

enum {
    DOWNTIMES_MAX = 32, /* Beyond this, the oldest are dropped. */
    DOWNTIMES_VOTERS_MAX = 31,
    DOWNTIMES_TOUCH_MS = 1000
};

/* Times are milliseconds since 1970. */
struct downtime {
    uint64_t from_ms;                      /* The last time at which the node was known to run. */
    uint64_t to_ms;                        /* Its next start. */
    uint64_t voters[DOWNTIMES_VOTERS_MAX]; /* The voters that the node knew when it stopped. Unused elements are 0. */
};

struct downtimes {
    struct downtime list[DOWNTIMES_MAX]; /* Oldest first. */
    size_t count;
    uint64_t opened_wall_ms; /* The time of downtimes_open, since 1970. */
    uint64_t opened_ms;      /* The same time on the reactor's clock. */
    uint64_t next_ms;        /* When the file is touched next, on the reactor's clock. */
    int descriptor;
    bool is_open;
    bool is_touching; /* A job on the disk thread is in progress. */
};

/* Reads the file, and adds the downtime that ends now. `directory` is NULL for a store in memory, which records nothing.
 * `voters` are those of the configuration that the node starts with. */
void downtimes_open(struct downtimes *downtimes, const char *directory, const uint64_t voters[DOWNTIMES_VOTERS_MAX],
                    uint64_t wall_ms, uint64_t now_ms);
/* Starts a job that touches the file, if one is due. Call it in every turn. */
void downtimes_turn(struct downtimes *downtimes, struct disk disk, uint64_t now_ms);
/* Returns when the next turn is needed, or UINT64_MAX. */
uint64_t downtimes_deadline_ms(const struct downtimes *downtimes);
/* Records the time of the stop. The disk threads must have ended. Does nothing if `downtimes` is zero-initialised. */
void downtimes_close(struct downtimes *downtimes);

/* Returns how long ago `downtime` ended. */
static inline uint64_t downtimes_age_ms(const struct downtimes *downtimes, const struct downtime *downtime,
                                        uint64_t now_ms) {
    uint64_t running_ms = now_ms > downtimes->opened_ms ? now_ms - downtimes->opened_ms : 0;
    return running_ms + (downtimes->opened_wall_ms - downtime->to_ms);
}

#endif
