#include "server/node/membership/admission.h"

#include "server/node/node_state.h"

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

void admission_problem(const struct node *node, struct problem *out_problem) {
    const struct members_member *missing = find_missing(node, 0);
    if (missing == NULL) {
        problem_set(out_problem, PROBLEM_NOT_READY, false, "restored from a backup; its membership is still being set up");
        return;
    }
    problem_set(out_problem, PROBLEM_NOT_READY, false,
                "restored from a backup; commands are refused until all nodes of --cluster are in the "
                "cluster: node %" PRIu64 " (%.128s) is missing",
                missing->id, missing->url);
}

void admission_list_missing(const struct node *node, struct node_status *status) {
    const struct members_member *missing = NULL;
    while ((missing = find_missing(node, missing == NULL ? 0 : missing->id)) != NULL &&
           status->waiting_count < RAFT_MEMBERS_MAX) {
        struct node_waiting *waiting = &status->waiting[status->waiting_count++];
        *waiting = (struct node_waiting){.id = missing->id};
        memcpy(waiting->url, missing->url, sizeof waiting->url);
        snprintf(waiting->why, sizeof waiting->why,
                 "should join this cluster, which was %s: start it with an empty data directory and the same --cluster "
                 "list; if it has data, inspect that before you move it away: it may be newer",
                 node->admission->kind == NODE_FOUNDING_RESTORED ? "restored from a backup"
                                                                 : "recovered from a lost majority");
    }
}
