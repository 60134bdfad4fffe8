/* Recovers from the failures of a library or a program (server/node/program/machine_failures.h).
 *
 * If a program loses its state, a second applier loads the snapshot or checkpoint into a new process, and replays the log
 * up to the applied index. It then replaces the lost state, so the applied index never goes back.
 *
 * A node halts if the same entry fails twice, or two rebuilds in a row. It is then suspended (lineage.h), and resumes with
 * a snapshot from a leader that has applied the entry. It also retries with a new process, whose code may have been fixed.
 * A library takes the node with it, so its second failure halts the next start. */
#ifndef RAFTD_REBUILD_H
#define RAFTD_REBUILD_H

#include "server/node/program/machine_failures.h"
#include "server/node/node_state.h"

struct rebuild {
    bool is_active;
    struct applier applier; /* Valid while `is_active`. */
    uint64_t replaced;      /* `replaced` of the node's applier when the rebuild began. */
    uint64_t begun_ms;
    uint64_t backoff_ms; /* The pause of a halted node between two attempts. */
    uint64_t retry_ms;   /* The time of its next attempt. */
};

/* Halts the node if its library has crashed repeatedly. Call it before the log is replayed. */
void rebuild_init(struct node *node);
void rebuild_clear(struct node *node);
/* Call it after applier_run, unless the node is busy. It makes long calls. */
void rebuild_turn(struct node *node);

#endif
