/* The timeline of this node's recent events: elections, leaders, configurations, snapshots and alarms. It records only
 * changes and keeps only the newest. It is purely diagnostic. */
#ifndef RAFTD_EVENTS_H
#define RAFTD_EVENTS_H

#include "server/raft/raft.h"

#include <stdbool.h>

struct node;

enum {
    EVENTS_MAX = 1024,
    EVENT_KEPT_MS = 24 * 60 * 60 * 1000 /* Older events are not reported. */
};

enum event_kind {
    EVENT_STARTED,
    EVENT_PRE_CANDIDATE,
    EVENT_CANDIDATE,
    EVENT_LEADER,    /* This node became leader. */
    EVENT_FOLLOWS,   /* This node follows leader `subject`. */
    EVENT_NO_LEADER, /* This node lost its leader. */
    EVENT_MEMBERS,   /* The configuration at index `subject` took effect. */
    EVENT_SNAPSHOT,  /* The snapshot at index `subject` became the current one. */
    EVENT_DISK_FULL,
    EVENT_DISK_STALLED,
    EVENT_DISK_WELL, /* The disk is no longer full or stalled. */
    EVENT_DIVERGED,
    EVENT_MENDED,
    EVENT_REMOVED,
    EVENT_SILENT,        /* Member `subject` stopped responding. Recorded by the leader. */
    EVENT_ANSWERS,       /* Member `subject` responds again. Recorded by the leader. */
    EVENT_TAKES_OVER,    /* This node campaigns because leader `subject` transfers leadership to it. */
    EVENT_MAJORITY_LOST, /* This member has had no leader for longer than an election takes. */
    EVENT_MAJORITY_REGAINED
};

static inline const char *event_kind_name(enum event_kind kind) {
    static const char *const names[] = {
        [EVENT_STARTED] = "started",
        [EVENT_PRE_CANDIDATE] = "pre_candidate",
        [EVENT_CANDIDATE] = "candidate",
        [EVENT_LEADER] = "leader",
        [EVENT_FOLLOWS] = "follows",
        [EVENT_NO_LEADER] = "no_leader",
        [EVENT_MEMBERS] = "members",
        [EVENT_SNAPSHOT] = "snapshot",
        [EVENT_DISK_FULL] = "disk_full",
        [EVENT_DISK_STALLED] = "disk_stalled",
        [EVENT_DISK_WELL] = "disk_well",
        [EVENT_DIVERGED] = "diverged",
        [EVENT_MENDED] = "mended",
        [EVENT_REMOVED] = "removed",
        [EVENT_SILENT] = "silent",
        [EVENT_ANSWERS] = "answers",
        [EVENT_TAKES_OVER] = "takes_over",
        [EVENT_MAJORITY_LOST] = "majority_lost",
        [EVENT_MAJORITY_REGAINED] = "majority_regained",
    };
    return names[kind];
}

/* What a configuration changed for one member. */
enum event_change {
    EVENT_CHANGE_NONE,
    EVENT_CHANGE_ADDED,
    EVENT_CHANGE_REMOVED,
    EVENT_CHANGE_REPLACED,
    EVENT_CHANGE_PROMOTED,
    EVENT_CHANGE_DEMOTED
};

struct event {
    uint64_t at_ms; /* On the node's clock. */
    enum event_kind kind;
    bool handed_over; /* The election of this term was caused by a leadership transfer. */
    raft_term term;
    uint64_t subject;
    enum event_change change; /* Only with EVENT_MEMBERS. */
    raft_node_id member;      /* The member that `change` applies to. */
};

/* A sample of the node's state. Events are the differences between two samples. */
struct event_sample {
    enum raft_role role;
    raft_node_id leader;
    raft_term term;
    raft_index members_index;
    raft_index snapshot_index;
    bool full;
    bool stalled;
    bool diverged;
    bool removed;
    bool is_leaderless; /* This node is a member, and knows no leader. */
};

/* Zero-initialise to begin. */
struct events {
    struct event events[EVENTS_MAX];
    uint64_t count;          /* Events recorded since startup; the newest is events[(count - 1) % EVENTS_MAX]. */
    uint64_t leader_changes; /* The number of terms in which this node saw a leader. */
    uint64_t elections;      /* The number of times that this node became a candidate. */
    raft_term led_term;      /* The newest term in which this node saw a leader. */
    raft_term handed_term;   /* The newest term whose election was caused by a leadership transfer. */
    uint64_t leaderless_ms;  /* When `seen.is_leaderless` last became true. */
    uint64_t contact_ms;     /* The last contact with a leader or a majority before that; 0 if there was none. */
    bool is_majority_lost;
    struct event_sample seen;
};

/* Records what changed in this turn. Call it at the end of the turn. `snapshot_index` is the index of the current snapshot,
 * or 0. */
void events_turn(struct node *node, raft_index snapshot_index);

/* Records that the election of `term` is caused by a leadership transfer. */
void events_hand_over(struct node *node, raft_term term);

/* Records that this node campaigns at the request of `leader`. */
void events_take_over(struct node *node, raft_node_id leader);

/* Copies the events of the last day, oldest first. Returns their number. */
size_t events_read(const struct events *events, uint64_t now_ms, struct event out_events[EVENTS_MAX]);

#endif
