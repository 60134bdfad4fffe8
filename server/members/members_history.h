/* The membership by log index: the consensus module's configurations, with the URLs and incarnations that only the host
 * knows. The newest configuration in the log is in effect; truncation restores the previous one (§4.1). */
#ifndef RAFTD_MEMBERS_HISTORY_H
#define RAFTD_MEMBERS_HISTORY_H

#include "server/members/members.h"

struct members_history_at {
    raft_index index; /* Index of the configuration's entry; 0: no members yet. */
    struct members members;
    raft_term term; /* Term of that entry; 0: the configuration came from a snapshot. */
};

struct members_history {
    struct members_history_at *list; /* Owned; ascending by index. list[0] is empty, or the oldest one retained. */
    size_t count;
    size_t capacity;
};

void members_history_init(struct members_history *history);
void members_history_clear(struct members_history *history);
/* Parses a configuration entry and appends it. Returns false, and changes nothing, if it is invalid. */
bool members_history_append(struct members_history *history, const struct raft_entry *entry);
/* Parses a configuration entry. Returns false if it is invalid. */
bool members_history_read(const struct raft_entry *entry, struct members *out_members);
/* Installs the configuration of a snapshot that covers the log up to `through`: `members`, in effect since `index`.
 * Discards all configurations up to `through`, even uncommitted ones, and keeps later ones. */
void members_history_reset(struct members_history *history, raft_index through, raft_index index,
                           const struct members *members);
/* Discards the configurations that were superseded at or before `index`. */
void members_history_compact(struct members_history *history, raft_index index);
void members_history_truncate(struct members_history *history, raft_index index);
const struct members_history_at *members_history_current(const struct members_history *history);
/* Returns true if the current configuration is committed. Between receiving a message and performing the turn's actions,
 * the core's log may already have another entry at that index; the configuration then counts as uncommitted. */
bool members_history_is_committed(const struct members_history *history, const struct raft *raft);
/* Returns the newest configuration at or before `index`. */
const struct members_history_at *members_history_as_of(const struct members_history *history, raft_index index);
/* Returns the member `id` from the newest configuration that has it, or NULL if none does. A removed server must still be
 * notified of its removal (§4.2.2). Borrowed until the history changes. */
const struct members_member *members_history_find(const struct members_history *history, raft_node_id id);
/* Returns the member with this ID and incarnation in the current configuration, or NULL. */
const struct members_member *members_history_self(const struct members_history *history, raft_node_id id,
                                                  const char *incarnation);
/* Returns true if a known configuration up to `through` has this incarnation as a member that is not just joining. */
bool members_history_was_member(const struct members_history *history, raft_node_id id, const char *incarnation,
                                raft_index through);
/* Returns true if a known configuration up to `through` lists this incarnation: as a member of any kind, or as removed. */
bool members_history_has_added(const struct members_history *history, raft_node_id id, const char *incarnation,
                               raft_index through);

#endif
