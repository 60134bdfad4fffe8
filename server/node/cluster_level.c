#include "server/node/cluster_level.h"

#include "server/machine/registry.h"
#include "server/node/node_state.h"

#include <inttypes.h>

_Static_assert((int)CLUSTER_LEVEL_NEWEST == (int)SNAPSHOT_LEVEL_MAX, "a snapshot can tell every level");

uint32_t cluster_level_known(const struct node *node) {
    return CLUSTER_LEVEL_NEWEST - node->options.levels_unknown;
}

const char *cluster_level_adds(const struct node *node) {
    const struct machine *machine = node->options.machine;
    const uint32_t reached = cluster_level_newest(node);
    const uint32_t known = cluster_level_known(node);
    if (node->core == NULL || node->applier.applied.index == 0) {
        return NULL; /* The cluster's level is not known yet. */
    }
    if (reached < MACHINE_LEVEL_TIME && known >= MACHINE_LEVEL_TIME) {
        return machine == machine_hashmap() ? "keys that expire, conditions, transactions and faster batches"
                                            : "faster batches";
    }
    if (reached < MACHINE_LEVEL_LIMITS && known >= MACHINE_LEVEL_LIMITS && machine == machine_etcd()) {
        return "a longer history for watches and more keys on a lease";
    }
    if (reached < MACHINE_LEVEL_EVENTS && known >= MACHINE_LEVEL_EVENTS && machine == machine_etcd()) {
        return "larger txns and deletions, and watches that start at the compacted revision";
    }
    if (reached < MACHINE_LEVEL_LEASES && known >= MACHINE_LEVEL_LEASES && machine == machine_etcd()) {
        return "lease IDs that no client can compute";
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
