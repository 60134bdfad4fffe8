/* Empties the queue of proposals in each turn: the leader appends them to its log, or rejects them for lack of space. */
#include "server/base/memory.h"
#include "server/node/clients/cluster_time.h"
#include "server/node/clients/proposals.h"
#include "server/node/clients/state_quota.h"
#include "server/node/disk_space.h"
#include "server/node/node_state.h"
#include "server/node/traces.h"

#include <stdlib.h>

/* Appends the proposal's next `count` commands. Returns false if this leader accepts no more proposals. */
static bool append_chunk(struct node *node, struct proposal *proposal, size_t count, uint64_t time_ms) {
    struct raft_entry *entries = memory_zalloc(count * sizeof *entries);
    for (size_t i = 0; i < count; i++) {
        size_t line = proposal->resolved + i;
        struct origin plain = origin_plain();
        origin_to_entry(proposal->origins == NULL ? &plain : &proposal->origins[line], &entries[i]);
        entries[i].time_ms = time_ms;
        entries[i].size = (uint32_t)proposal->commands[line].size;
        entries[i].data = entries[i].size == 0 ? NULL : proposal->commands[line].data;
        entries[i].buffer = entries[i].size + entries[i].key_size == 0 ? NULL : proposal->body;
    }
    bool appended = raft_propose(node->core, entries, count);
    if (appended) {
        proposal->in_log = count;
        proposal->term = entries[0].id.term;
        proposal->next_index = entries[0].id.index;
        proposal->moved_ms = node->now_ms;
        traces_appended(node, proposal->ticket, entries[0].id);
    }
    free(entries);
    return appended;
}

/* Rejects the next command of the first queued proposal, and the rest of the same client's request. A forwarded proposal
 * may have the requests of other clients behind it, which stay queued. */
static void reject_request(struct node *node, const struct problem *problem) {
    struct proposals *proposals = node->proposals;
    struct proposal *proposal = proposals->queued.head;
    const struct message_outcome outcome = {.problem = *problem};
    size_t end = proposal_request_end(proposal, proposal->resolved);
    node->state_quota->rejected += end - proposal->resolved;
    while (proposal->resolved < end) {
        proposals_resolve(proposals, proposal, &outcome);
    }
    if (end == proposal->count) {
        proposals_finish(node, proposal_list_pop(&proposals->queued));
    }
}

/* Appends a chunk of the first queued proposal, rejects it, or moves it to `waiting`. Returns false if this leader accepts
 * no more proposals. */
static bool append_first(struct node *node, uint64_t time_ms, struct proposal_list *waiting) {
    struct proposals *proposals = node->proposals;
    struct proposal *proposal = proposals->queued.head;
    struct state_quota_decision decision;
    struct problem problem;
    state_quota_decide(node, proposal, &decision);
    if (decision.verdict == STATE_QUOTA_WAIT) {
        proposal_list_push(waiting, proposal_list_pop(&proposals->queued));
        return true;
    }
    if (decision.verdict == STATE_QUOTA_REJECT) {
        state_quota_set_problem(node, &problem);
        reject_request(node, &problem);
        return true;
    }
    uint64_t bytes = proposal_next_bytes(proposal, decision.count);
    if (!disk_space_admit(node, decision.count, bytes, &problem)) {
        proposals_fail(node, proposal_list_pop(&proposals->queued), &problem);
        return true;
    }
    if (!append_chunk(node, proposal, decision.count, time_ms)) {
        return false;
    }
    state_quota_record(node, decision.growth);
    proposal_list_push(&proposals->appended, proposal_list_pop(&proposals->queued));
    proposals_note_deadline(proposals, proposal);
    return true;
}

/* Appends one chunk of each queued proposal, as one batch (one write, one AppendEntries per follower). A leader that is not
 * in the newest configuration stops appending (§4.2.2); the proposals then wait for the next leader. */
static void append_all(struct node *node) {
    struct proposals *proposals = node->proposals;
    struct proposal_list waiting = {0};
    struct proposal *proposal;
    uint64_t time_ms = cluster_time_stamp(node);
    while ((proposal = proposals->queued.head) != NULL) {
        if (proposal_raises(proposal)) {
            proposal_list_push(&proposals->held, proposal_list_pop(&proposals->queued));
        } else if (!append_first(node, time_ms, &waiting)) {
            break;
        }
    }
    while ((proposal = proposal_list_pop(&proposals->queued)) != NULL) {
        proposal_list_push(&waiting, proposal);
    }
    proposals->queued = waiting;
}

/* Limits the wait of proposals whose leadership term has ended to two more election timeouts. Either the next leader soon
 * commits an entry at their index, or the outcome stays unknown for a long time. */
static void mark_lost(struct node *node) {
    bool leading = node_is_leader(node);
    uint64_t limit_ms = node->now_ms + 2 * (uint64_t)node->options.election_timeout_ms;
    for (struct proposal *proposal = node->proposals->appended.head; proposal != NULL; proposal = proposal->next) {
        if (leading && proposal->term == raft_current_term(node->core)) {
            break; /* All later proposals are of this term too. */
        }
        if (!proposal->lost) {
            proposal->lost = true;
            proposal->deadline_ms = proposal->deadline_ms < limit_ms ? proposal->deadline_ms : limit_ms;
            proposals_note_deadline(node->proposals, proposal);
        }
    }
}

static bool must_not_be_forwarded(const struct node *node, const struct proposal *proposal) {
    (void)node;
    return !proposal->forward;
}

static void reject_unforwardable(struct node *node) {
    struct proposal_list rejected = proposal_list_take_if(&node->proposals->queued, must_not_be_forwarded, node);
    raft_node_id leader = node_leader(node);
    struct proposal *proposal;
    while ((proposal = proposal_list_pop(&rejected)) != NULL) {
        struct problem problem;
        if (leader != 0) {
            waiting_not_leader_problem(node, &problem);
        } else {
            proposals_time_out_problem(node, proposal, false, &problem);
        }
        proposals_fail(node, proposal, &problem);
    }
}

void proposals_turn(struct node *node) {
    struct proposals *proposals = node->proposals;
    if (proposals->queued.head != NULL) {
        if (node_is_leader(node)) {
            /* Proposals stay queued during a leadership transfer (§3.10) and while this leader leaves the cluster (§4.2.2).
             * They soon go to the next leader, or into this log after all. */
            if (raft_accepts(node->core)) {
                append_all(node);
            }
        } else {
            reject_unforwardable(node);
        }
    }
    if (node->core != NULL) {
        mark_lost(node);
    }
}
