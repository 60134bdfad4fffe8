#include "server/node/links/lag.h"

#include "server/base/min_max.h"
#include "server/node/disk_watch.h"
#include "server/node/links/links.h"
#include "server/node/node_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void lag_receive(struct node *node, raft_index leader_commit) {
    node->leader_commit = MAX(node->leader_commit, leader_commit);
    /* The leader has committed in its term, so its commit index covers all that was committed before. */
    const bool is_first = !node->ready_known && raft_term_at(node->core, leader_commit) == raft_current_term(node->core);
    /* After a long silence, the entries may have any age. */
    if (is_first || node->now_ms >= node->lag->informed_ms + (LAG_TICKS * links_tick_ms(node))) {
        node->ready_index = MAX(node->ready_index, leader_commit);
    }
    node->ready_known |= is_first;
    node->lag->informed_ms = node->now_ms;
}

static void record_own_commit(struct node *node) {
    node->lag->informed_ms = node->now_ms;
    if (!node->ready_known) {
        struct raft_status status;
        raft_status(node->core, &status);
        node->ready_known = status.has_committed_in_term;
        node->ready_index = status.commit_index;
    }
}

raft_index lag_get_known_commit(const struct node *node) {
    return MAX(node->leader_commit, raft_commit_index(node->core));
}

/* Returns true if every other node has to wait as long as this one. */
static bool is_shared_delay(const struct node *node) {
    if (node->applier.applied.index != node->lag->applied) {
        return node_is_leader(node);
    }
    /* A leader in a long command appends nothing. If it commits more, only this node is slow. */
    const bool is_leader_waiting = node_is_leader(node) || lag_get_known_commit(node) == node->lag->committed[0];
    return node_is_busy(node) && node->applier.running != 0 && is_leader_waiting;
}

static void run_tick(struct node *node) {
    struct lag *lag = node->lag;
    const raft_index applied = node->applier.applied.index;
    if (lag->recovery_ticks > 0) {
        lag->recovery_ticks = applied >= lag->committed[(LAG_TICKS / 2) - 1] ? lag->recovery_ticks - 1 : LAG_TICKS;
    }
    if (!is_shared_delay(node)) {
        const bool was_serving = node->ready_known && !node->unready && applied >= node->ready_index;
        node->ready_index = MAX(node->ready_index, lag->committed[LAG_TICKS - 1]);
        if (was_serving && applied < node->ready_index) {
            lag->recovery_ticks = LAG_TICKS;
        }
        memmove(lag->committed + 1, lag->committed, (LAG_TICKS - 1) * sizeof *lag->committed);
        lag->committed[0] = lag_get_known_commit(node);
    }
    lag->applied = applied;
}

void lag_turn(struct node *node) {
    if (node_is_leader(node)) {
        record_own_commit(node);
    }
    /* While there is a leader, links_turn wakes the node once in every tick. */
    if (node->now_ms >= node->lag->next_tick_ms) {
        const uint64_t tick_ms = links_tick_ms(node);
        node->lag->next_tick_ms = node->now_ms - (node->now_ms % tick_ms) + tick_ms;
        run_tick(node);
    }
}

bool lag_is_behind(const struct node *node) {
    return node->applier.applied.index < node->ready_index || node->lag->recovery_ticks > 0;
}

static const char *find_hint(const struct node *node) {
    if (node->disk_watch->stalled) {
        return "; its disk stalls";
    }
    const bool lacks_entries = node->lag->recovery_ticks > 0 && raft_last_index(node->core) < node->ready_index;
    return lacks_entries && node->disk_watch->count == 0 ? "; entries arrive late: check the firewall and the MTU" : "";
}

void lag_format(const struct node *node, char *out_why, size_t why_size) {
    if (node->applier.applied.index >= node->ready_index) {
        snprintf(out_why, why_size, "catching up: it fell behind the leader, and has to keep up for another %" PRIu64 " ms",
                 node->lag->recovery_ticks * links_tick_ms(node));
        return;
    }
    snprintf(out_why, why_size, "catching up: applied index %" PRIu64 " of %" PRIu64 "%s", node->applier.applied.index,
             node->ready_index, find_hint(node));
}
