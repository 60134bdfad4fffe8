#include "server/node/membership/majority_check.h"

#include "server/node/contacts.h"
#include "server/node/node_state.h"

#include <inttypes.h>
#include <stdio.h>

static bool is_silent(const struct node *node, const struct majority_check *check, const struct raft_peer_status *peer) {
    return node->now_ms - peer->last_contact_ms >= node->options.election_timeout_ms ||
           contacts_is_absent(node, peer->id, check->since);
}

struct majority_check_result majority_check_poll(struct node *node, struct majority_check *check,
                                                 const struct raft_configuration *target) {
    if (check->round == 0) {
        *check = (struct majority_check){.round = raft_send_heartbeats(node->core), .since = node_new_number(node)};
        node->work = true;
    }
    struct raft_status status;
    raft_status(node->core, &status);
    struct majority_check_result result = {.verdict = MAJORITY_CHECK_PENDING};
    size_t pending = 0;
    raft_index furthest_index = 0;
    for (size_t i = 0; i < status.peer_count; i++) {
        const struct raft_peer_status *peer = &status.peers[i];
        if (!members_has_id(target->voters, target->voter_count, peer->id)) {
            continue;
        }
        if (is_silent(node, check, peer)) {
            result.silent[result.silent_count++] = peer->id;
        } else if (!raft_has_responded(node->core, peer->id, check->round)) {
            pending++;
        } else if (result.furthest == 0 || peer->match_index > furthest_index) {
            result.furthest = peer->id;
            furthest_index = peer->match_index;
        }
    }
    const size_t dispensable = (target->voter_count - 1) / 2;
    if (result.silent_count > dispensable) {
        result.verdict = MAJORITY_CHECK_FAILED;
    } else if (result.silent_count + pending <= dispensable) {
        result.verdict = MAJORITY_CHECK_PASSED;
    }
    return result;
}

void majority_check_problem(const raft_node_id *silent, size_t count, struct problem *out_problem) {
    char list[PROBLEM_DETAIL_SIZE] = "";
    size_t size = 0;
    for (size_t i = 0; i < count && size < sizeof list; i++) {
        int written = snprintf(list + size, sizeof list - size, "%s%" PRIu64, i == 0 ? "" : ", ", silent[i]);
        size += written > 0 ? (size_t)written : 0;
    }
    problem_set(out_problem, PROBLEM_CONFLICT, false,
                "after the change, no majority of the voters would respond; silent: %s", list);
}
