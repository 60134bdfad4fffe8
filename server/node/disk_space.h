/* Whose disk is full: commands are refused (507) while this leader's disk, or those of so many voters that no majority is
 * left, have no space for them. What the consensus module appends by itself goes on, and so do reads.
 *
 * A disk with an error, such as a directory with the wrong owner, has the same effect, but is never reported as full. A log
 * that would not survive a restart is such an error. That node also rejects all other entries, snapshots and votes. */
#ifndef RAFTD_DISK_SPACE_H
#define RAFTD_DISK_SPACE_H

#include "server/node/node_status.h"
#include "server/peers/message.h"
#include "storage/storage.h"

struct node;

/* What a follower has said of its disk. */
struct disk_space_peer {
    raft_node_id id;
    bool refused; /* It took no more entries, in `term`: none are sent until it has room. */
    raft_term term;
    uint64_t said_ms; /* When it said last that it is full. */
    uint64_t error;   /* As in struct message_disk_error. */
};

struct disk_space {
    struct storage_room room;      /* As the disk told last. */
    uint64_t measured_ms;          /* The time of the last turn before that. */
    bool is_freeable;              /* The node can free space that it holds for an undo or a backup, or is doing so. */
    uint64_t awaited_bytes;        /* The size of the commands that wait for that space; 0: none do. */
    uint64_t admitted;             /* Bytes let in that are not handed to the disk yet. */
    bool full;                     /* And that was reported. */
    bool refuses;                  /* The last entries from the leader found no room. */
    raft_index leader_commit;      /* As it told last. */
    raft_term majority_full_term;  /* Its leader said last that no majority has room; 0: it did not. */
    uint64_t handed_over_ms;       /* When this leader last tried to hand over. */
    struct disk_space_peer *peers; /* Owned: those that are full. */
    size_t peer_count;
    size_t peer_capacity;
    raft_node_id full_members[RAFT_MEMBERS_MAX]; /* The members with full disks, as the leader last reported them. */
    size_t full_count;
    struct message_disk_error voter_error; /* As the leader last reported it. */
    struct node_files_status files;
};

void disk_space_init(struct disk_space *space);
void disk_space_clear(struct disk_space *space);

/* What was let in is handed to the disk (server/node/disk_watch.h counts it from here on). */
void disk_space_handed_over(struct disk_space *space);

/* A leader that is full hands over to a voter that has room, when a majority has (§3.10). */
void disk_space_turn(struct node *node);
/* On the leader: is there room for these commands? False: *out_problem is storage_full. */
bool disk_space_admit(struct node *node, size_t count, uint64_t bytes, struct problem *out_problem);
/* Returns true if these commands do not fit, and must wait for the space that the node can free. */
bool disk_space_defer(struct node *node, size_t count, uint64_t bytes);
/* Returns true while deferred commands do not fit. */
bool disk_space_is_awaited(const struct node *node);
/* Records whether the node can free space. Call it in every turn. */
void disk_space_set_freeable(struct node *node, bool is_freeable);
/* On the leader: even a small command would be refused now. */
bool disk_space_bars_commands(const struct node *node);
/* So many disks are full that no leader could take commands. A follower knows it from its leader. */
bool disk_space_majority_is_full(const struct node *node);
/* On a follower: an AppendEntries says whether that is so. */
void disk_space_heard_leader(struct node *node, const struct message_request *request);
/* On a follower: may it store what this request would add to its log? False as above. */
bool disk_space_take(struct node *node, const struct raft_append_entries *append, struct problem *out_problem);
/* What the leader has committed found no room here: no query that asks for it gets an answer. */
bool disk_space_lacks(const struct node *node);
/* There is no room for commands here. */
bool disk_space_is_full(const struct node *node);
/* Returns the end for a message about the full disk: the cause if it lacks inodes, and otherwise "". */
const char *disk_space_get_cause(const struct node *node);
/* Appends that to an error about space. */
void disk_space_explain(const struct node *node, struct storage_message *error);
/* Returns true if the disk is full, or has an error. */
bool disk_space_is_unwritable(const struct node *node);
/* Like disk_space_is_unwritable, but returns false for a full disk on which the node can free space. */
bool disk_space_stays_unwritable(const struct node *node);
/* On the leader: returns false if the member's disk is known to be full, or to have an error. */
bool disk_space_is_writable_at(const struct node *node, raft_node_id id);
/* Returns the error of a member's disk, as in struct message_disk_error. Only the leader knows those of the others. */
uint64_t disk_space_get_error(const struct node *node, raft_node_id id);
/* Returns a voter whose disk has an error, or zeros. A follower has that from its leader. */
struct message_disk_error disk_space_find_error(const struct node *node);
/* Returns false with storage_full and the cause if the member's disk has an error. */
bool disk_space_check_error(const struct node *node, raft_node_id id, struct problem *out_problem);
/* For a cluster in which no majority can store commands: returns false with storage_full if a voter's disk has an error. */
bool disk_space_check_voters(const struct node *node, struct problem *out_problem);
/* Returns false with storage_full if the log would not survive a restart. */
bool disk_space_check_durable(const struct node *node, struct problem *out_problem);

/* An answer to AppendEntries: its sender is full, or is not. */
void disk_space_heard(struct node *node, raft_node_id id, const struct message_answer *answer);
/* It took no more, and has not said since that it has room. */
bool disk_space_refuses(const struct node *node, raft_node_id id);
/* Returns true if the leader must not count on the member in a future majority. While no majority has space, that applies
 * only to a member that rejects entries, so that members with larger disks can still be added. */
bool disk_space_excludes(const struct node *node, raft_node_id id);
/* Returns the target for a leadership transfer that avoids full disks, or 0 to leave the choice to the consensus core. */
raft_node_id disk_space_choose_successor(const struct node *node);

/* How many bytes entries take on the disk, about. */
uint64_t disk_space_bytes(const struct raft_entry *entries, size_t count);

#endif
