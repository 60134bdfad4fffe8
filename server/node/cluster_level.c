#include "server/node/cluster_level.h"

#include "server/machine/library_level.h"
#include "server/machine/registry.h"
#include "server/node/node_state.h"

#include <inttypes.h>

uint32_t cluster_level_known(const struct node *node) {
    return library_level_newest(node->options.machine) - node->options.levels_unknown;
}

const char *cluster_level_adds(const struct node *node) {
    const struct machine_traits *traits = machine_traits_of(node->options.machine);
    if (node->core == NULL || node->applier.applied.index == 0) {
        return NULL; /* The cluster's level is not known yet. */
    }
    for (uint32_t level = cluster_level_newest(node) + 1; level <= cluster_level_known(node); level++) {
        if (traits->level_adds[level] != NULL) {
            return traits->level_adds[level];
        }
        if (level == MACHINE_LEVEL_TIME) {
            return "faster batches";
        }
        if (level == MACHINE_LEVEL_STAMPS && node->options.machine->stamp != NULL) {
            return "the time of day and random numbers in commands";
        }
        if (level == CLUSTER_LEVEL_BUDGET) {
            return "idempotency keys that outlast large results, and fit the memory";
        }
        if (level == CLUSTER_LEVEL_IDLE_HASH) {
            return "a comparison of the state between idle nodes";
        }
    }
    return NULL;
}

uint32_t cluster_level_newest(const struct node *node) {
    const struct cluster_level *level = &node->cluster_level;
    return level->index != 0 && level->logged > node->applier.level ? level->logged : node->applier.level;
}

void cluster_level_appended(struct node *node, const struct raft_entry *entry) {
    struct cluster_entry known;
    if (cluster_entry_is(entry) && cluster_entry_read((struct json_span){entry->data, entry->size}, &known) &&
        known.kind == CLUSTER_ENTRY_LEVEL && known.level > cluster_level_newest(node)) {
        node->cluster_level = (struct cluster_level){.index = entry->id.index, .logged = known.level};
    }
}

void cluster_level_truncated(struct node *node, raft_index from) {
    if (node->cluster_level.index >= from) {
        node->cluster_level.index = 0;
    }
}

void cluster_level_applied(struct node *node, raft_index index) {
    if (node->cluster_level.index == 0 || node->cluster_level.index > index) {
        return;
    }
    node->cluster_level.index = 0;
    /* Not logged while the log is replayed at startup, nor for a new cluster, which never ran an older version. */
    if (node->io.diagnostics != NULL && node->core != NULL && index != CLUSTER_LEVEL_FOUNDING_INDEX) {
        diagnostics_write(node->io.diagnostics, DIAGNOSTICS_INFO, "upgrade",
                          "since index %" PRIu64 " the cluster uses what is new in this version: no node can go back to an "
                          "older one",
                          index);
    }
}
