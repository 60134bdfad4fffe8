/* Clients that hold a copy of a key or prefix through a stream (server/node/key_stream.h). They read slowly, lose the end
 * of a stream, and continue on any node. Each event must match the committed state at its index, each `synced` must leave
 * exactly that state, and no copy may go back. After the faults, every copy must catch up. */
#ifndef TESTS_SIMULATION_COPIES_H
#define TESTS_SIMULATION_COPIES_H

#include "server/machine/key_source.h"
#include "simulation.h"

/* Sets `simulation->copies`, unless the seed has no streams. The other functions do nothing without it. */
void copies_create(struct simulation *simulation);
void copies_destroy(struct simulation *simulation);
void copies_step(struct simulation *simulation);
/* Waits until every copy has caught up with a cluster at rest. */
void copies_finish(struct simulation *simulation);
/* Checks the events of `index` against all keys of the committed state. Call it for each index, in ascending order. */
void copies_check(struct simulation *simulation, raft_index index, const struct key_entry *entries, size_t count);
/* Like copies_check, for a state of `hashmap`. */
void copies_check_hashmap(struct simulation *simulation, raft_index index, const void *state);

#endif
