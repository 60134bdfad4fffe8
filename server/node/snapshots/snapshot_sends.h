/* Snapshots on their way to followers that need what the log no longer has (ch. 5, Figure 5.3): the leader's half.
 *
 *     due ---> probing --- the follower reports how much it has ---> opening ---> streaming
 *      ^                                                                              | all of it
 *      |                                                                              v
 *     idle <--- a chunk fails or is rejected ---                  probing <---> finishing --- installed ---> following
 *
 * The consensus module asks for a transfer once; a failed one it asks for again with its next heartbeat, and that goes on
 * from what the follower has stored, also after the follower's death. Chunks travel beside heartbeats and everything else,
 * several at a time on a distant link (snapshot_window.h). The leader probes the follower before the file is
 * opened; an open file is checked once, shared by all transfers of it, and read by jobs.
 *
 * Installed is not enough: the follower then needs the log after the snapshot. Both are kept until it has followed past it,
 * or has come no further for long, whether it answers or not: its disk may be full. */
#ifndef RAFTD_SNAPSHOT_SENDS_H
#define RAFTD_SNAPSHOT_SENDS_H

#include "server/node/snapshots/snapshot_window.h"
#include "server/peers/message.h"

struct call;
struct node;
struct snapshot_file;

enum {
    SNAPSHOT_SENDS_CALL_MS = 10000,     /* For one piece to be answered, however slow the network is. */
    SNAPSHOT_SENDS_PATIENCE_FACTOR = 30 /* Of election time-outs without progress: then nothing is kept for a follower. */
};

/* Being sent to somebody, or about to be. */
struct snapshot_sends_file {
    struct snapshot_sends_file *next;
    struct storage_snapshot snapshot;
    struct snapshot_file *reader; /* Owned; NULL: not open yet. */
    size_t uses;                  /* By transfers, and jobs. */
    bool opening;
};

enum snapshot_send_state {
    SNAPSHOT_SEND_IDLE,      /* Waits to be asked for again. */
    SNAPSHOT_SEND_DUE,       /* Asked for; the follower must be asked what it has. */
    SNAPSHOT_SEND_PROBING,   /* An empty chunk is in flight, which requests that. */
    SNAPSHOT_SEND_OPENING,   /* Its file is being opened. */
    SNAPSHOT_SEND_STREAMING, /* Chunks are being read from the disk, or are in flight. */
    SNAPSHOT_SEND_FINISHING, /* It has everything and puts it into effect; to be asked again. */
    SNAPSHOT_SEND_FOLLOWING  /* Done; the log after it is kept. */
};

/* The end of one that snapshot_sends_mend began: it has been put into effect; or it is of no use there, and a newer one is
 * needed. */
typedef void (*snapshot_sends_sent)(struct node *node, raft_node_id to, bool installed);

/* A request without a response yet. */
struct snapshot_send_chunk {
    uint64_t serial;
    uint64_t end; /* The offset after its last byte. */
    size_t depth; /* The number of chunks in flight when it was sent, including itself. */
};

struct snapshot_send {
    raft_node_id to;
    enum snapshot_send_state state;
    raft_round round; /* The module's request. */
    raft_term term;
    uint64_t serial;                  /* Of what is under way: ends of anything else are not for this one. */
    struct snapshot_sends_file *file; /* A use; NULL: none chosen. */
    raft_index index;                 /* Of the snapshot. */
    uint64_t stored;                  /* There. */
    uint64_t next_offset;             /* The start of the next chunk to read. */
    uint64_t most;                    /* Of the file, that was ever there: what comes again is no progress. */
    uint64_t progress_ms;             /* When the follower first answered, or last came further; 0: it never answered. */
    uint64_t began_ms;                /* When it was first asked for, then when the follower first answered. */
    uint64_t ask_ms;                  /* Finishing: when to ask again. */
    uint64_t told;                    /* Stored there when that was last reported, and one more. */
    bool complained;                  /* It was reported that it is refused. */
    snapshot_sends_sent sent;         /* Not asked for by the module: its receiver's state differs. Else NULL. */

    bool is_reading; /* A job reads the next chunk. */
    size_t in_flight_count;
    struct snapshot_send_chunk in_flight[SNAPSHOT_WINDOW_MAX];
    struct snapshot_window window;
    uint64_t follower_window; /* The number of chunks in flight that the follower accepts. */
    /* The link's round trip; UINT64_MAX before the first response. It never rises during a transfer, because later
     * requests queue behind the chunks, and a window that counted this wait would lengthen it. */
    uint64_t round_trip_us;
};

struct snapshot_sends {
    struct snapshot_send list[RAFT_MEMBERS_MAX];
    size_t count;
    struct snapshot_sends_file *files; /* Owned. */
    raft_index unusable; /* The index of the last snapshot that could not be opened, or that a follower could not use. */
};

/* All jobs have ended. */
void snapshot_sends_clear(struct snapshot_sends *sends);

/* The consensus module's RAFT_INSTALL_SNAPSHOT: begins, or goes on with, a transfer in this turn. */
void snapshot_sends_begin(struct node *node, const struct raft_message *request);
/* Sends the newest snapshot to a node whose state differs from the majority's, whatever its log has. No-op while one is on
 * its way there. A failed one goes on when this is called again, unless its index is below `index_min`. */
void snapshot_sends_mend(struct node *node, raft_node_id to, raft_index index_min, snapshot_sends_sent sent);
/* Takes every transfer a step further, where there is one; after the turn's actions. */
void snapshot_sends_turn(struct node *node);
/* The end of a piece's call. `answer` is NULL unless answered; `why` says why. */
void snapshot_sends_answered(struct node *node, const struct call *call, const struct message_answer *answer,
                             const char *why);

/* The log after this index is still needed by somebody who gets a snapshot; UINT64_MAX: by nobody. */
raft_index snapshot_sends_keep_after(const struct node *node);
/* How much of a snapshot `to` has; -1: it gets none. */
int snapshot_sends_percent(const struct node *node, raft_node_id to);
/* Returns true if the transfer to `to` has made no progress for as long as a chunk may take. */
bool snapshot_sends_is_stalled(const struct node *node, raft_node_id to);

void snapshot_sends_check_invariants(const struct node *node);

#endif
