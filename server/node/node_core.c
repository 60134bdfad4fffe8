/* Creates and starts the node's consensus core. */
#include "server/node/node_state.h"

#include <assert.h>

/* The size limit of one AppendEntries, and how many may be in flight to one follower. With a round trip of 100 ms, 4 in
 * flight make one command in ten wait for a second round trip. On a fast network, 4 and 8 perform the same. */
enum { BATCH_BYTES_MAX = 1024 * 1024, IN_FLIGHT_MAX = 8 };

static void on_core_trace(void *context, bool important, const char *line) {
    const struct node *node = context;
    diagnostics_write(node->io.diagnostics, important ? DIAGNOSTICS_INFO : DIAGNOSTICS_DEBUG, "raft", "%s", line);
}

struct raft *node_make_core(struct node *node, struct raft_hard_state hard_state) {
    struct raft_options options = {
        .id = node->options.id,
        .seed = node->options.seed,
        .heartbeat_ms = node->options.heartbeat_ms,
        .election_timeout_ms = node->options.election_timeout_ms,
        .max_in_flight = IN_FLIGHT_MAX,
        .max_batch_entries = node->options.batch_entries == 0 ? NODE_BATCH_ENTRIES_MAX : node->options.batch_entries,
        .max_batch_bytes = BATCH_BYTES_MAX,
        .trace = on_core_trace,
        .trace_context = node,
    };
    return raft_create(&options, hard_state, node->now_ms);
}

void node_start_core(struct node *node, struct raft *core) {
    assert(node->core == NULL);
    node->core = core;
    raft_hint_gone(core, 0);
    node->core_write_offset = node->writes_begun;
    node->work = true;
}
