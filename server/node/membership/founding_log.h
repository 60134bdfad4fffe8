/* Builds the initial log of every founding member (server/node/membership/formation.h): the first configuration, followed
 * by the newest feature level that all founders support (server/node/cluster_level.h). A new cluster thus has all features
 * from its first command on.
 *
 * Older versions write only the first entry. If a founder runs one, no founder writes the second entry, and the level is
 * raised later, as far as that version supports (server/node/clients/level_raise.h). */
#ifndef RAFTD_FOUNDING_LOG_H
#define RAFTD_FOUNDING_LOG_H

#include "server/members/members.h"

#include <stdint.h>

enum { FOUNDING_LOG_MAX = 2 };

struct founding_log {
    size_t count;
    struct raft_entry entries[FOUNDING_LOG_MAX]; /* Each holds one reference to its buffer. */
};

/* Builds the entries. If `level` is 0, omits the level entry. */
void founding_log_make(const struct members *founding, uint32_t level, struct founding_log *out_log);
void founding_log_release(struct founding_log *log);
/* Loads the founding log, which is already on disk, into the consensus core. */
void founding_log_restore(const struct members *founding, uint32_t level, struct raft *core);

#endif
