/* A minimal replicated map on libraft, as a baseline for the cost of a write. It accepts raftd's HTTP writes, but only in
 * the form that the load generator sends. */
#ifndef TESTS_BENCH_PEERS_NODE_H
#define TESTS_BENCH_PEERS_NODE_H

#include <raft.h>
#include <raft/uv.h>
#include <stdint.h>

enum { KEY_BYTES = 12, VALUE_MAX = 112 };

/* A command, in the log and in the map. */
struct put {
    char key[KEY_BYTES];
    uint32_t length;
    char value[VALUE_MAX];
};

/* -- map.c: the state machine. It notifies clients.c of each applied command. -- */

void map_init(struct raft_fsm *fsm, const struct raft *raft);

/* -- clients.c: requests and responses -- */

void clients_listen(uv_loop_t *loop, struct raft *raft, int port);
/* Returns the number of commands received since the last call. libraft owns their memory once it accepts them. */
unsigned clients_commands(const struct raft_buffer **out_commands);
/* Records that those commands are now log entries, starting at index `first`. */
void clients_proposed(raft_index first);
void clients_applied(raft_index index, raft_term term, const struct put *previous);
/* Responds with 503 to all waiting clients. */
void clients_fail(void);

#endif
