/* Tracks the index at which the most recently written bytes of the log begin, in constant memory. */
#ifndef RAFTD_LOG_WINDOW_H
#define RAFTD_LOG_WINDOW_H

#include "server/raft/raft.h"

/* The window advances in steps. It holds the last complete step and the current one, or the whole log until then. */
struct log_window {
    raft_index first; /* The first index of the last complete step. */
    raft_index step;  /* The first index of the current step. */
    uint64_t bytes;   /* The size of the current step. */
};

/* Adds `bytes` of entries that begin at `index`. They replace any entries from that index on. Returns true if they begin a
 * new step, because the current one had `step_bytes` or more. */
static inline bool log_window_add(struct log_window *window, raft_index index, uint64_t bytes, uint64_t step_bytes) {
    bool advances = window->bytes >= step_bytes;
    if (advances) {
        *window = (struct log_window){.first = window->step, .step = index};
    }
    window->first = index < window->first ? index : window->first;
    window->step = index < window->step ? index : window->step;
    window->bytes += bytes;
    return advances;
}

#endif
