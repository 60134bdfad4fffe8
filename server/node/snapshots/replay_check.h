/* Reports a replay of the log that gives other results than the first run, as after a crash and a change of the code.
 *
 * The node keeps writing its applied index and state hash to a file, and compares them when a replay reaches that index.
 * The file is not synced. After a power failure it is older or missing, and the check covers less. */
#ifndef RAFTD_REPLAY_CHECK_H
#define RAFTD_REPLAY_CHECK_H

#include "server/node/node.h"

struct replay_check {
    struct state_hash_report expected; /* The last run's record, until the replay has reached it; index 0: none. */
    struct state_hash_report written;  /* The newest record. A disk job reads it while `is_writing`. */
    bool is_writing;
    uint64_t next_write_ms;
    raft_index differs_at; /* A replay up to this index gave other results; 0: none did. */
    /* The state is still the one of that replay. It replaces no checkpoint and no other node's state, so that the earlier
     * code can restore the earlier results. */
    bool is_doubtful;
};

/* Compares the state hash with `expected`. Call it when that index has been applied. */
void replay_check_compare(struct node *node);
/* Logs that the replay up to `index` has changed the state, and records that for the status. */
void replay_check_report(struct node *node, raft_index index);
/* Writes the record if it has changed. Call it before the turn's responses. */
void replay_check_turn(struct node *node);

#endif
