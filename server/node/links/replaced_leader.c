#include "server/node/links/replaced_leader.h"

#include "server/base/min_max.h"
#include "server/node/failovers.h"
#include "server/node/node_state.h"
#include "server/node/own_membership.h"
#include "server/node/links/peer_table.h"

/* Returns true if no entry of `term` can ever be committed at `index` or above, because terms never decrease in a log. */
static bool has_term_ended(const struct node *node, raft_term term, raft_index index) {
    const raft_index committed = raft_commit_index(node->core);
    return raft_term_at(node->core, MIN(index, committed)) > term;
}

/* Returns true if the former leader has been silent for an election timeout, and has had time to respond to a probe. */
static bool is_leader_silent(struct node *node, struct call *call) {
    const uint64_t timeout_ms = node->options.election_timeout_ms;
    if (call->replaced_ms == 0) {
        call->replaced_ms = node->now_ms;
        call->contact_ms = node->failovers->contact_ms; /* It refers to the former leader until this turn ends. */
    }
    const struct call copy = *call; /* A probe may move the list of calls. */
    const char *url = node_member_url(node, copy.to);
    const struct peer *peer = url != NULL ? peer_table_probe(node, url, 0, node->options.heartbeat_ms) : NULL;
    const uint64_t contact_ms = peer != NULL && peer->id == copy.to ? peer->response_ms : copy.contact_ms;
    /* The new leader's first commit may still prove that the request had no effect. */
    const uint64_t grace_ms = has_term_ended(node, copy.leader_term, UINT64_MAX) ? timeout_ms / 4 : timeout_ms;
    return node_is_due(node, copy.replaced_ms + grace_ms) && node_is_due(node, contact_ms + timeout_ms);
}

bool replaced_leader_take_call(struct node *node, struct call *out_call, enum transport_end *out_end) {
    struct requests_in_flight *calls = node->requests_in_flight;
    const bool awaits_leader = node_leader(node) == 0 && !own_membership_is_removed(node);
    if (awaits_leader || calls->settled_term == raft_current_term(node->core)) {
        return false;
    }
    bool is_waiting = false;
    for (size_t i = 0; i < calls->count; i++) {
        struct call *call = &calls->list[i];
        if (call->leader_term == 0 || call->leader_term == raft_current_term(node->core)) {
            continue;
        }
        const bool has_no_effect =
            call->kind == MESSAGE_READ_INDEX || has_term_ended(node, call->leader_term, call->first_index);
        if (has_no_effect || is_leader_silent(node, call)) {
            *out_end = has_no_effect ? TRANSPORT_NOT_SENT : TRANSPORT_BROKEN;
            return requests_in_flight_take(calls, calls->list[i].token, out_call);
        }
        is_waiting = true;
    }
    calls->settled_term = is_waiting ? 0 : raft_current_term(node->core);
    return false;
}
