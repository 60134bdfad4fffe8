/* Delays snapshots while entries are large. Their log soon has the size of the state, so a node would write as many bytes
 * for snapshots as for commands. Such a log is also cheap to replay, byte for byte. */
#ifndef RAFTD_SNAPSHOT_DELAY_H
#define RAFTD_SNAPSHOT_DELAY_H

#include <stdbool.h>
#include <stdint.h>

enum {
    SNAPSHOT_DELAY_ENTRIES_MIN = 100000, /* The default of --snapshot-entries. A lower value turns the delay off. */
    /* The delay ends once the snapshot costs this many bytes for each entry since the last one. */
    SNAPSHOT_DELAY_ENTRY_BYTES = 1 << 10,
    SNAPSHOT_DELAY_LOG_DIVISOR = 16,       /* It also ends once the snapshot costs this fraction of their size. */
    SNAPSHOT_DELAY_LOG_MIB = 4096,         /* The largest log that delays a snapshot. */
    SNAPSHOT_DELAY_SPACE_DIVISOR = 8,      /* The largest fraction of the free space that such a log may take. */
    SNAPSHOT_DELAY_STATE_BYTES = 512 << 20 /* A larger state takes long enough to load without a long log. */
};

struct snapshot_cost {
    uint64_t state_bytes;     /* The expected size of the snapshot. */
    uint64_t state_bytes_max; /* SNAPSHOT_DELAY_STATE_BYTES or less, so that the members reach it at different times. */
    uint64_t entries;         /* The number of entries since the last snapshot. */
    uint64_t log_bytes;       /* The size of these entries. */
    uint64_t free_bytes; /* The disk space that is left for commands. UINT64_MAX if unknown: the log may be in memory. */
};

/* Returns true if a snapshot that is otherwise due should wait for more entries. */
static inline bool snapshot_delay_applies(const struct snapshot_cost *cost) {
    bool is_costly = cost->state_bytes / SNAPSHOT_DELAY_ENTRY_BYTES > cost->entries &&
                     cost->state_bytes > cost->log_bytes / SNAPSHOT_DELAY_LOG_DIVISOR;
    bool is_bounded = cost->state_bytes <= cost->state_bytes_max && cost->log_bytes >> 20 < SNAPSHOT_DELAY_LOG_MIB &&
                      cost->log_bytes < cost->free_bytes / SNAPSHOT_DELAY_SPACE_DIVISOR;
    return is_costly && is_bounded && cost->free_bytes != UINT64_MAX;
}

#endif
