/* Members that begin with an earlier release and are upgraded when they restart, so that the feature level rises amid
 * faults. In some runs the members share the newest level, and a new leader appends it at once. In the others it is newer
 * than the previous release's, and waits for their reports. */
#include "simulation.h"

static uint32_t pick(struct simulation *simulation, uint32_t bound) {
    return (uint32_t)draw(simulation, FAULT_LEVELS, bound);
}

static uint32_t get_known_level(const struct member *member) {
    return LEVEL_NEWEST - member->options.levels_unknown;
}

void levels_draw(struct simulation *simulation, uint32_t lowest) {
    if (simulation->plan.rate[FAULT_LEVELS] == 0 || pick(simulation, 3) == 0) {
        return;
    }
    const uint32_t oldest = lowest + pick(simulation, LEVEL_NEWEST - lowest);
    const uint32_t shared = pick(simulation, 2) == 0 ? LEVEL_PREVIOUS : MIN(oldest, (uint32_t)LEVEL_PREVIOUS);
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        struct node_options *options = &simulation->cluster->members[i].options;
        options->levels_unknown = i == 0 || pick(simulation, 3) > 0 ? LEVEL_NEWEST - oldest : 0;
        options->levels_unshared = LEVEL_PREVIOUS - shared;
    }
    simulation->plan.founding_level = oldest;
}

void levels_upgrade(struct simulation *simulation, size_t at) {
    struct node_options *options = &simulation->cluster->members[at].options;
    if (options->levels_unknown > 0 && pick(simulation, 2) == 0) {
        options->levels_unknown = 0;
        TELL(simulation, "node %zu has a newer program", at + 1);
    }
}

/* -- Invariants -- */

void levels_check_beginning(struct simulation *simulation) {
    struct truth *truth = simulation->truth;
    const raft_index at = CLUSTER_LEVEL_FOUNDING_INDEX;
    if (simulation->plan.founding_level == 0 || truth->committed < at) {
        return;
    }
    const struct raft_entry *entry = &truth_find(truth, at, truth->at[at].committed)->entry;
    struct cluster_entry first;
    ck_assert_msg(cluster_entry_is(entry) && cluster_entry_read((struct json_span){entry->data, entry->size}, &first) &&
                      first.level >= simulation->plan.founding_level,
                  "the cluster does not begin with level %" PRIu32, simulation->plan.founding_level);
}

static void check_member(const struct simulation *simulation, const struct member *member) {
    const struct node *node = member->node;
    const struct members *members = node_members(node);
    const uint32_t level = cluster_level_newest(node);
    const bool is_shared = level + member->options.levels_unshared <= LEVEL_PREVIOUS;
    for (size_t i = 0; i < members->count && !is_shared; i++) {
        const struct member *listed = &simulation->cluster->members[members->list[i].id - 1];
        ck_assert_msg(members->list[i].unstarted || level <= get_known_level(listed),
                      "node %zu has a level in its log that node %zu does not know", member->at + 1, listed->at + 1);
    }
    const struct proposal *last = node->proposals->appended.tail;
    if (node_is_leader(node) && last != nullptr && last->term == raft_current_term(node->core)) {
        ck_assert_msg(level >= cluster_level_shared(node), "node %zu has appended a command ahead of its level",
                      member->at + 1);
    }
}

/* -- Faults -- */

/* Returns true if the node has an entry that raises the level, and has not applied it. */
static bool is_rising(const struct node *node) {
    return node->cluster_level.index > CLUSTER_LEVEL_FOUNDING_INDEX;
}

void levels_step(struct simulation *simulation) {
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        const struct member *member = &simulation->cluster->members[i];
        if (member->node == nullptr) {
            continue;
        }
        check_member(simulation, member);
        if (simulation->plan.rate[FAULT_CRASH] == 0 || member->node->core == nullptr) {
            continue;
        }
        if (is_rising(member->node) && pick(simulation, 4) == 0) {
            TELL(simulation, "node %zu crashes while the level rises", i + 1);
            faults_kill(simulation, i);
        } else if (member->options.levels_unknown > 0 && pick(simulation, STEPS_DEFAULT / 4) == 0) {
            TELL(simulation, "node %zu is killed for its upgrade", i + 1);
            faults_kill(simulation, i);
        }
    }
}
