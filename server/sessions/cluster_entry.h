/* Entries that are the cluster's own business, beside commands and sessions: the level is raised, or cluster time has come
 * so far. Nodes come to the same state because they do it at the same index.
 *
 * To the consensus module they are entries for the host (RAFT_SESSION) that have bytes, which those that open or close a
 * session never have. The bytes are one of the few texts here. A program that does not know a text was overtaken by a newer
 * one: it must not go on as if the entry were nothing.
 *
 * Levels. What the cluster stores and computes is what its level says: 0 is raftd before there were levels, and each later
 * one adds entries, commands and formats (docs/architecture.md has the rules for the next). */
#ifndef RAFTD_CLUSTER_ENTRY_H
#define RAFTD_CLUSTER_ENTRY_H

#include "server/json/json.h"
#include "server/machine/machine.h"
#include "server/raft/raft.h"

#include <stdbool.h>
#include <stdint.h>

enum {
    CLUSTER_LEVEL_TIME = MACHINE_LEVEL_TIME, /* The first level that an entry raises to. */
    CLUSTER_LEVEL_RECORDS = 1,               /* Entries share records on the disk. */
    CLUSTER_LEVEL_FOUNDING = 2, /* Who knows it founds a cluster with a level (server/node/membership/founding_log.h). */
    CLUSTER_LEVEL_NEWEST = MACHINE_LEVEL_EVENTS
};

enum cluster_entry_kind {
    CLUSTER_ENTRY_LEVEL, /* From here on the cluster has `level`. */
    CLUSTER_ENTRY_TIME   /* It is as late as the entry's stamp says: the machine ends what is due. */
};

struct cluster_entry {
    enum cluster_entry_kind kind;
    uint32_t level; /* Of CLUSTER_ENTRY_LEVEL: 1 to CLUSTER_LEVEL_NEWEST. */
};

/* Is it one of these, known or not? */
bool cluster_entry_is(const struct raft_entry *entry);
/* The entry's bytes, one JSON value; they last as long as the process. */
struct json_span cluster_entry_text(const struct cluster_entry *entry);
/* False: a newer raftd wrote that. */
bool cluster_entry_read(struct json_span text, struct cluster_entry *out_entry);

#endif
