/* Records the periods in which this node took no part in a majority: it had none, was frozen, or did not run. The page
 * finds the cluster's outages in the records of all nodes.
 *
 * A disk thread overwrites the file `downtimes` in the data directory after each change, and renews the time in its header
 * once a second. So the record survives a crash, and is known to be complete up to that time. The file has a fixed size, so
 * a full disk has space for it. Nothing is synced, and errors are ignored, because the record is purely diagnostic.
 *
 * All functions run on the reactor's thread. Times are on its clock; those of earlier runs can be negative. */
#ifndef RAFTD_ABSENCES_H
#define RAFTD_ABSENCES_H

#include "server/disk/disk.h"

enum {
    ABSENCES_MAX = 96, /* Beyond this, the oldest are dropped. */
    ABSENCES_VOTERS_MAX = 31,
    ABSENCES_WRITE_MS = 1000,
    ABSENCES_PAUSE_MS = 3000, /* A node without a turn for this long was frozen. */
    ABSENCES_HEADER_SIZE = 27,
    ABSENCES_RECORD_SIZE = 17 + (8 * ABSENCES_VOTERS_MAX),
    ABSENCES_FILE_SIZE = ABSENCES_HEADER_SIZE + (ABSENCES_MAX * ABSENCES_RECORD_SIZE)
};

/* The values are stored. */
enum absence_kind { ABSENCE_DOWN = 1, ABSENCE_FROZEN = 2, ABSENCE_NO_MAJORITY = 3 };

struct absence_voters {
    uint64_t ids[ABSENCES_VOTERS_MAX]; /* Unused elements are 0. */
};

struct absence {
    enum absence_kind kind;
    int64_t from_ms;
    int64_t to_ms;
    struct absence_voters voters; /* The voters that the node knew at `from_ms`. */
};

/* The node's state after a turn. */
struct absence_sample {
    bool has_leader;
    bool is_leaderless;  /* The node is a member, and knows no leader. */
    bool is_lost;        /* It has been leaderless for longer than an election takes. */
    uint64_t contact_ms; /* While it is leaderless: its last contact with a leader or a majority; 0 if there was none. */
    struct absence_voters voters;
};

struct absences {
    struct absence list[ABSENCES_MAX]; /* Oldest first. They do not overlap. */
    size_t count;
    bool is_ongoing;              /* The newest absence is one without a majority, and has not ended. */
    int64_t since_ms;             /* The time from which the list is complete. */
    int64_t now_ms;               /* The time of the last turn. */
    struct absence_voters voters; /* The voters in the last turn. */

    int descriptor;
    bool has_file;
    bool is_changed;                   /* The list differs from `image`. */
    bool is_writing;                   /* A job on the disk thread is in progress, and reads `image`. */
    uint64_t write_ms;                 /* When the header is written next. */
    size_t write_size;                 /* The number of bytes of `image` that the job writes. */
    uint8_t image[ABSENCES_FILE_SIZE]; /* The contents of the file. */
};

/* Reads the file, and adds the downtime that ends now. `directory` is NULL for a store in memory, which has no file.
 * `wall_ms` is the time since 1970. */
void absences_open(struct absences *absences, const char *directory, const struct absence_voters *voters, uint64_t wall_ms,
                   uint64_t now_ms);
/* Advances the time, and records a pause. Call it before the requests of a turn are served. */
void absences_tick(struct absences *absences, uint64_t now_ms);
/* Records the loss of a majority, or its return. Call it after each turn of the node. */
void absences_record(struct absences *absences, const struct absence_sample *sample, uint64_t now_ms);
/* Returns when absences_write is due. A turn is needed then, or the node counts as frozen. */
uint64_t absences_deadline_ms(const struct absences *absences);
/* Starts the job that writes the file, unless one is in progress. `wall_ms` is the time of the last turn since 1970. */
void absences_write(struct absences *absences, struct disk disk, uint64_t wall_ms);
/* Writes the file, and closes it. The disk threads must have ended. Does nothing if `absences` is zero-initialised. */
void absences_close(struct absences *absences, uint64_t wall_ms, uint64_t now_ms);

#endif
