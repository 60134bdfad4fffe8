#include "server/node/membership/admission.h"

#include "server/node/membership/rules.h"
#include "server/node/node_state.h"
#include "server/node/outage.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Returns the first node of the --cluster list with an ID above `after` that is not a voter, or NULL. */
static const struct members_member *find_missing(const struct node *node, raft_node_id after) {
    const struct members *now = &members_history_current(&node->members_history)->members;
    const struct members *list = &node->options.cluster;
    for (size_t i = 0; i < list->count; i++) {
        const struct members_member *member = members_find(now, list->list[i].id);
        if (list->list[i].id > after && (member == NULL || !member->voter || member->outgoing)) {
            return &list->list[i];
        }
    }
    return NULL;
}

void admission_turn(struct node *node) {
    if (node->admission->kind != NODE_FOUNDING_NONE && node->core != NULL &&
        members_history_is_committed(&node->members_history, node->core) && find_missing(node, 0) == NULL) {
        node->admission->must_raise_level = node->admission->kind == NODE_FOUNDING_RESTORED;
        node->admission->kind = NODE_FOUNDING_NONE;
        node->work = true;
    }
}

bool admission_is_open(const struct node *node) {
    return node->admission->kind != NODE_FOUNDING_NONE && node->core != NULL;
}

bool admission_blocks_commands(const struct node *node) {
    return node->admission->kind == NODE_FOUNDING_RESTORED && node->core != NULL;
}

bool admission_delays_commands(struct node *node) {
    uint64_t *until_ms = &node->admission->delay_until_ms;
    if (!node->admission->must_raise_level || node->options.machine->stamp == NULL) {
        return false;
    }
    *until_ms = *until_ms != 0 ? *until_ms : node->now_ms + node->options.election_timeout_ms;
    return !node_is_due(node, *until_ms);
}

static bool leader_blocks_commands(const struct node *node) {
    return node->admission->leader_reason[0] != '\0' && node->admission->leader_term == raft_current_term(node->core) &&
           node_leader(node) != 0;
}

bool admission_awaits_members(const struct node *node) {
    return admission_blocks_commands(node) || leader_blocks_commands(node);
}

void admission_problem(const struct node *node, struct problem *out_problem) {
    if (!admission_blocks_commands(node)) {
        problem_set(out_problem, PROBLEM_NOT_READY, false, "%s", node->admission->leader_reason);
        return;
    }
    const struct members_member *missing = find_missing(node, 0);
    if (missing == NULL) {
        problem_set(out_problem, PROBLEM_NOT_READY, false, "restored from a backup; its membership is still being set up");
        return;
    }
    if (missing->profile.name[0] != '\0') {
        problem_set(out_problem, PROBLEM_NOT_READY, false,
                    "restored from a backup; writes are rejected until all members have joined: %s (%.128s) is missing. "
                    "If it is gone, restart all with RAFTD_KEEP_INITIAL_CLUSTER=true and a list without it",
                    strlen(missing->profile.name) <= 64 ? missing->profile.name : "a member", missing->url);
        return;
    }
    problem_set(out_problem, PROBLEM_NOT_READY, false,
                "restored from a backup; commands are refused until all nodes of --cluster are in the "
                "cluster: node %" PRIu64 " (%.128s) is missing",
                missing->id, missing->url);
}

void admission_announce(const struct node *node, struct message_request *request) {
    request->awaiting[0] = '\0';
    if (admission_blocks_commands(node)) {
        struct problem problem;
        admission_problem(node, &problem);
        memcpy(request->awaiting, problem.detail, sizeof request->awaiting);
    }
}

void admission_receive(struct node *node, const struct message_request *request) {
    struct admission *admission = node->admission;
    if (request->raft.term != raft_current_term(node->core)) {
        return;
    }
    if (admission->leader_reason[0] == '\0') {
        admission->leader_since_ms = node->now_ms;
    }
    admission->leader_term = request->raft.term;
    memcpy(admission->leader_reason, request->awaiting, strlen(request->awaiting) + 1);
}

bool admission_is_overdue(const struct node *node, const struct problem *rejection) {
    const bool is_shut_out = node->options.profile.name[0] != '\0' && own_membership_is_removed(node);
    const bool has_waited =
        leader_blocks_commands(node) && node->now_ms - node->admission->leader_since_ms >= NODE_OUTAGE_MS;
    return rejection->code == PROBLEM_NOT_READY && (is_shut_out || has_waited);
}

void admission_list_missing(const struct node *node, struct node_status *status) {
    const struct members_member *missing = NULL;
    while ((missing = find_missing(node, missing == NULL ? 0 : missing->id)) != NULL) {
        char why[sizeof status->waiting->why];
        snprintf(why, sizeof why,
                 "should join this cluster, which was %s: start it with an empty data directory and the same --cluster "
                 "list; if it has data, inspect that before you move it away: it may be newer",
                 node->admission->kind == NODE_FOUNDING_RESTORED ? "restored from a backup"
                                                                 : "recovered from a lost majority");
        node_add_waiting(status, missing->id, missing->url, why);
    }
}

static bool is_allowed(const struct node *node, const struct message_request *request) {
    const struct message_address *sender = &request->address;
    if (request->kind != MESSAGE_CHANGE) {
        return members_history_self(&node->members_history, sender->from, sender->from_incarnation) != NULL;
    }
    const struct members *members = &members_history_current(&node->members_history)->members;
    const struct change *change = &request->change.change;
    /* A member that has forwarded its own removal may repeat the request. */
    return (node_is_leader(node) && !change->own && change_is_done(change, members)) ||
           rules_may_change(members, admission_is_open(node) ? &node->options.cluster : NULL, sender, change);
}

bool admission_check_sender(const struct node *node, const struct message_request *request, struct problem *out_problem) {
    if (node->options.profile.name[0] == '\0' || is_allowed(node, request)) {
        return true;
    }
    const bool is_applicant = request->kind == MESSAGE_CHANGE && request->change.change.own;
    if (is_applicant && leader_blocks_commands(node) && !admission_is_open(node)) {
        admission_problem(node, out_problem); /* Only the founder has the list of the awaited members. */
    } else if (is_applicant && (request->change.forward || node_is_leader(node))) {
        problem_set(
            out_problem, PROBLEM_CONFLICT, false,
            "run `member add`, and start this node with an empty data directory and the state existing: the cluster "
            "has no place for it at %.100s",
            change_subject(&request->change.change)->url);
    } else { /* The sender tries again: this node may be the one whose configuration is outdated. */
        problem_set(out_problem, PROBLEM_NOT_READY, false, "node %" PRIu64 " does not have node %" PRIu64 " as a member",
                    node->options.id, request->address.from);
    }
    return false;
}
