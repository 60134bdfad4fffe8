/* The findings about a state machine that fails, or whose states differ. All nodes run the same code on the same commands,
 * so nodes that fail in the same way share one finding. */
#include "api/routes/doctor/checkup.h"

#include "server/base/text.h"
#include "server/machine/registry.h"

#include <inttypes.h>
#include <string.h>

enum { LATE_TIMER_MS = 60000 }; /* The threshold of the alert RaftdTimersLate. */

static bool has_status(const struct checkup *checkup, const struct checkup_node *node) {
    return !node->awaited && checkup_is_ours(checkup, node);
}

/* -- Nodes that share a finding -- */

struct group {
    size_t count;
    raft_node_id only_id;              /* The ID of the only node; 0 if there are several. */
    char names[CHECKUP_TEXT_SIZE / 2]; /* "node 2", "nodes 1, 3" or "all 3 nodes". */
};

/* Returns true if `other` has the condition, and in the same way as `node`. */
typedef bool (*group_test)(const struct checkup_node *node, const struct checkup_node *other);

/* Collects the nodes that share a condition with `node`. Returns true if `node` is the first of them. */
static bool collect_group(const struct checkup *checkup, const struct checkup_node *node, group_test is_alike,
                          struct group *out_group) {
    const struct checkup_node *first = NULL;
    char labels[CHECKUP_TEXT_SIZE] = "";
    size_t count = 0;
    for (const struct checkup_node *other = checkup->nodes; other < checkup->nodes + checkup->count; other++) {
        if (has_status(checkup, other) && is_alike(node, other)) {
            first = first != NULL ? first : other;
            text_append(labels, sizeof labels, "%s%s", count > 0 ? ", " : "", other->label.text);
            count++;
        }
    }
    *out_group = (struct group){.count = count, .only_id = count == 1 ? node->id : 0};
    if (count > 1 && count == checkup->count) {
        text_append(out_group->names, sizeof out_group->names, "all %zu nodes", count);
    } else {
        text_append(out_group->names, sizeof out_group->names, "%s %s", count == 1 ? "node" : "nodes", labels);
    }
    return first == node;
}

/* -- Failures -- */

static bool is_halted_alike(const struct checkup_node *node, const struct checkup_node *other) {
    return other->is_halted && other->halted_at == node->halted_at;
}

/* Returns a node in service that has applied the entry, or NULL. */
static const struct checkup_node *find_node_beyond(const struct checkup *checkup, raft_index index) {
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (checkup_takes_part(checkup, node) && !node->is_halted && !node->is_suspended && node->applied_index >= index) {
            return node;
        }
    }
    return NULL;
}

static void check_halt(const struct checkup *checkup, const struct checkup_node *node, struct checkup_findings *findings) {
    struct group group;
    if (!collect_group(checkup, node, is_halted_alike, &group)) {
        return;
    }
    struct checkup_finding *found = checkup_add(findings, &finding_halted, group.only_id);
    found->is_evident = true;
    checkup_say(found->problem, "%s %s halted: the state machine fails ", group.names, group.count == 1 ? "is" : "are");
    checkup_say(found->evidence, "node %s: %s", node->label.text, node->machine_error);
    if (node->halted_at != 0) {
        text_append(found->problem, sizeof found->problem, "at entry %" PRIu64, node->halted_at);
        const struct checkup_node *beyond = find_node_beyond(checkup, node->halted_at);
        found->facts.cause = beyond != nullptr ? ENTRY_APPLIED_ELSEWHERE : ENTRY_FAILS;
        found->facts.other = beyond != nullptr ? beyond->id : 0;
        found->facts.number = node->halted_at;
    } else {
        text_append(found->problem, sizeof found->problem, "to start, or to load its state");
        found->facts.cause = START_FAILS;
        checkup_say(found->facts.text, "%s", group.names);
    }
}

static bool is_down_alike(const struct checkup_node *node, const struct checkup_node *other) {
    (void)node; /* The error may contain a node's own path. */
    return other->is_service_down;
}

static void check_service_start(const struct checkup *checkup, const struct checkup_node *node,
                                struct checkup_findings *findings) {
    struct group group;
    if (!collect_group(checkup, node, is_down_alike, &group)) {
        return;
    }
    struct checkup_finding *found = checkup_add(findings, &finding_service_down, group.only_id);
    found->is_evident = true;
    checkup_say(found->problem, "%s cannot start the service's program", group.names);
    checkup_say(found->evidence, "node %s: %s", node->label.text, node->machine_error);
}

static bool has_failed_alike(const struct checkup_node *node, const struct checkup_node *other) {
    return !other->is_halted && !other->is_service_down && other->machine_failures > 0 &&
           other->is_rebuilding == node->is_rebuilding && strcmp(other->machine_error, node->machine_error) == 0;
}

static void check_failures(const struct checkup *checkup, const struct checkup_node *node,
                           struct checkup_findings *findings) {
    struct group group;
    if (!collect_group(checkup, node, has_failed_alike, &group)) {
        return;
    }
    struct checkup_finding *found = checkup_add(findings, &finding_machine_failed, group.only_id);
    checkup_say(found->evidence, "failure %" PRIu64 " since node %s started: %s", node->machine_failures, node->label.text,
                node->machine_error);
    checkup_note(found, RUNS_SERVICE, node->is_service);
    if (node->is_service) {
        checkup_say(found->problem, "the service's program has failed on %s, and was started again", group.names);
    } else {
        checkup_say(found->problem, "the state machine has failed on %s, and its state %s", group.names,
                    node->is_rebuilding ? "is being rebuilt" : "was rebuilt");
    }
}

static void check_timers(const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->timer_error[0] != '\0') {
        struct checkup_finding *found = checkup_add(findings, &finding_timer_fails, node->id);
        checkup_say(found->problem, "a timer of the service fails, and will run again");
        checkup_say(found->evidence, "the timer %s", node->timer_error);
    }
    if (node->timer_lateness_ms >= LATE_TIMER_MS) {
        struct checkup_finding *found = checkup_add(findings, &finding_timers_late, node->id);
        checkup_say(found->problem, "timers of the service are late");
        checkup_say(found->evidence, "the oldest fell due %" PRIu64 " s ago", node->timer_lateness_ms / 1000);
    }
}

static void check_shared_process(const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->shared_process[0] != '\0') {
        struct checkup_finding *found = checkup_add(findings, &finding_shared_process, node->id);
        checkup_say(found->problem, "on node %s, a slow query delays writes, because both share one process",
                    node->label.text);
        checkup_say(found->evidence, "%s", node->shared_process);
    }
}

/* -- States that differ -- */

/* The user's code cannot make the states of a service or a built-in state machine differ. */
static bool runs_own_code(const struct checkup_node *node) {
    const bool is_built_in = machine_by_name(node->machine) != NULL || machine_is_shipped_library(node->machine);
    return !node->is_service && !is_built_in;
}

static void check_divergence(const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->diverged_since != 0) {
        struct checkup_finding *found = checkup_add(findings, &finding_diverged, node->id);
        checkup_say(found->problem, "the state of node %s differs from the majority's; it serves no queries",
                    node->label.text);
        checkup_say(found->evidence, "it differs since index %" PRIu64 " or before", node->diverged_since);
        checkup_note(found, RUNS_OWN_CODE, runs_own_code(node));
    } else if (node->repairs > 0) {
        struct checkup_finding *found = checkup_add(findings, &finding_repaired, node->id);
        checkup_say(found->problem, "the state of node %s differed from the majority's, and was repaired",
                    node->label.text);
        checkup_say(found->evidence, "repair %" PRIu64 " since it started; it differed since index %" PRIu64 " or before",
                    node->repairs, node->repaired_since);
        checkup_note(found, RUNS_OWN_CODE, runs_own_code(node));
    }
}

static void check_alarm(const struct checkup *checkup, const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->divergence_alarm) {
        struct checkup_finding *found = checkup_add(findings, &finding_divergence_alarm, 0);
        checkup_say(found->problem, "states differ, and no majority agrees on one: the cluster serves only stale reads");
        checkup_say(found->evidence,
                    "the leader, node %s, reports this; state_hash in %s/v1/cluster shows which nodes agree",
                    node->label.text, checkup->client_url);
        checkup_note(found, RUNS_OWN_CODE, runs_own_code(node));
    }
}

static void check_suspension(const struct checkup *checkup, const struct checkup_node *node,
                             struct checkup_findings *findings) {
    if (node->is_suspended && !node->is_halted) {
        struct checkup_finding *found = checkup_add(findings, &finding_suspended, node->id);
        checkup_say(found->problem, "node %s waits for another member's state, and applies no commands", node->label.text);
        checkup_say(found->evidence, "the state machine has changed, here or on the leader; this node runs %s",
                    node->machine_version[0] != '\0' ? node->machine_version : "code without a version");
        const struct checkup_voters voters = checkup_voters(checkup);
        checkup_note(found, VOTERS_ABSENT, voters.here < voters.all);
    }
}

/* -- Choices between two states -- */

static bool prefers_checkpoint_alike(const struct checkup_node *node, const struct checkup_node *other) {
    (void)node;
    return other->checkpoint_preferred_at != 0;
}

/* Returns true if a node would start from a snapshot of the chosen state even without its checkpoint. */
static bool is_choice_in_snapshot(const struct checkup *checkup, raft_index index) {
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        const raft_index chosen_at = node->checkpoint_preferred_at != 0 ? node->checkpoint_preferred_at : index;
        if (has_status(checkup, node) && node->snapshot_index >= chosen_at) {
            return true;
        }
    }
    return false;
}

static void check_preferred_checkpoint(const struct checkup *checkup, const struct checkup_node *node,
                                       struct checkup_findings *findings) {
    struct group group;
    if (!collect_group(checkup, node, prefers_checkpoint_alike, &group)) {
        return;
    }
    struct checkup_finding *found = checkup_add(findings, &finding_checkpoint_preferred, group.only_id);
    checkup_say(found->problem, "%s continued from a checkpoint, because a replay of the log does not give the same state",
                group.names);
    checkup_say(found->evidence, "on node %s, the two differ at index %" PRIu64, node->label.text,
                node->checkpoint_preferred_at);
    checkup_note(found, IN_SNAPSHOT, is_choice_in_snapshot(checkup, node->checkpoint_preferred_at));
}

static bool ignores_checkpoint_alike(const struct checkup_node *node, const struct checkup_node *other) {
    return other->checkpoint_ignored_at != 0 && strcmp(other->machine_version, node->machine_version) == 0;
}

static void check_ignored_checkpoint(const struct checkup *checkup, const struct checkup_node *node,
                                     struct checkup_findings *findings) {
    struct group group;
    if (!collect_group(checkup, node, ignores_checkpoint_alike, &group)) {
        return;
    }
    struct checkup_finding *found = checkup_add(findings, &finding_checkpoint_ignored, group.only_id);
    checkup_say(found->problem, "%s cannot use the checkpoint of the last stop", group.names);
    if (node->machine_version[0] == '\0') { /* With a version, other code never replays the log. */
        found->severity = CHECKUP_WARNING;
        text_append(found->problem, sizeof found->problem, ", so new code may have changed past writes");
    }
    checkup_say(found->evidence, "on node %s, it has index %" PRIu64, node->label.text, node->checkpoint_ignored_at);
}

void checkup_machine(const struct checkup *checkup, struct checkup_findings *findings) {
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (has_status(checkup, node)) {
            check_halt(checkup, node, findings);
            check_service_start(checkup, node, findings);
            check_failures(checkup, node, findings);
            check_timers(node, findings);
            check_shared_process(node, findings);
            check_preferred_checkpoint(checkup, node, findings);
            check_ignored_checkpoint(checkup, node, findings);
            check_divergence(node, findings);
            check_suspension(checkup, node, findings);
            check_alarm(checkup, node, findings);
        }
    }
}
