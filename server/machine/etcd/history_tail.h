/* The newest changes that compactions have dropped from the history.
 *
 * A node can apply changes and their compaction in one turn, before its watches have run. A watch that had caught up reads
 * these changes here, so that it is not cancelled. The tail is local to the node: it is not in snapshots, and no command or
 * query depends on it. */
#ifndef RAFTD_MACHINE_ETCD_HISTORY_TAIL_H
#define RAFTD_MACHINE_ETCD_HISTORY_TAIL_H

#include "server/machine/etcd/history.h"

/* The limits cover what a node applies in a few turns. */
enum { HISTORY_TAIL_CHANGES_MAX = 20000, HISTORY_TAIL_BYTES_MAX = 16 * 1024 * 1024 };

/* Zero-initialise before use. Free it with history_clear on `changes`. */
struct history_tail {
    struct history changes;
    int64_t begin; /* The first revision of which the tail has all changes. */
    int64_t end;   /* The revision after the last one in the tail. */
};

/* Copies the revisions from `begin` up to `end`, exclusive, which must be complete in `history`. Drops the tail's earlier
 * contents unless they end at `begin`, and the oldest revisions beyond the limits. */
void history_tail_extend(struct history_tail *tail, const struct history *history, int64_t begin, int64_t end);

#endif
