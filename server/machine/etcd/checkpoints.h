/* The keys as they were now and then, for who reads an old revision: the nearest of these trees is taken, and what was
 * changed in between is undone or repeated. So that costs the same however far back it lies. Each tree costs a reference,
 * and copies of the nodes that were changed since (server/machine/btree/cow_tree.h).
 *
 * They are no part of the state: without them reading takes longer, and finds the same. */
#ifndef RAFTD_MACHINE_ETCD_MARKS_H
#define RAFTD_MACHINE_ETCD_MARKS_H

#include "server/machine/btree/cow_tree.h"
#include "server/machine/etcd/history.h"
#include "server/machine/etcd/key_range.h"

enum { MARKS_DISTANCE = 50000 /* Changes from one to the next. */, MARKS_MAX = 24 };

struct mark {
    int64_t revision;
    struct cow_tree keys;
};

/* Zero-initialise to begin. */
struct marks {
    struct mark list[MARKS_MAX]; /* The oldest first. */
    size_t count;
    size_t changes; /* Since the last one was made. */
};

void marks_clear(struct marks *marks);
/* So many changes were made, and these are the keys at `revision`, the newest one. */
void marks_changed(struct marks *marks, size_t changes, int64_t revision, const struct cow_tree *keys);
/* The same backwards, for who undoes changes: `revision` is older than all marks. */
void marks_undone(struct marks *marks, size_t changes, int64_t revision, const struct cow_tree *keys);
/* Forgets those before `revision`. */
void marks_forget(struct marks *marks, int64_t revision);

/* The keys of that range as they were at `revision`, for cow_tree_clear; outside the range they may be of another one. All
 * that was changed after it is in the history. */
struct cow_tree marks_view(const struct marks *marks, const struct cow_tree *newest, const struct history *history,
                           int64_t revision, const struct key_range *range);

#endif
