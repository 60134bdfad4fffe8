/* Snapshots that the leader sends (ch. 5, Figure 5.3): the follower's half.
 *
 *     a piece --- the consensus module takes it ---> stored on the short lane ---> answered
 *     the last one ---> checked and restored on the long lane ---> in effect, in one turn ---> on disk ---> "installed"
 *
 * A chunk that has overtaken an earlier one waits in memory, without a response, until that one is stored.
 *
 * Nothing of this holds up the log, reads or heartbeats. What has been stored stays over a restart, and the leader goes on
 * after it; another file starts over. Nothing takes effect but a whole file whose every byte was checked, and "installed"
 * is said only when the write that names it is done. One file is put into effect at a time, and that is never interrupted.
 */
#ifndef RAFTD_SNAPSHOT_RECEIPT_H
#define RAFTD_SNAPSHOT_RECEIPT_H

#include "server/node/snapshots/snapshot_window.h"
#include "server/peers/message.h"

struct node;

/* A piece that the consensus module has not judged yet. */
struct snapshot_receipt_piece {
    uint64_t ticket;
    raft_round round;
    struct message_install install; /* One reference of its buffer. */
};

/* A chunk that waits for an earlier one. */
struct snapshot_receipt_early {
    struct snapshot_receipt_piece piece;
    uint64_t deadline_ms; /* By then the leader has given up the earlier one. */
};

enum { SNAPSHOT_RECEIPT_HOLD_MS = 10000 /* The longest wait for `in_place_ms`. */ };

struct snapshot_receipt {
    struct snapshot_receipt_piece *pieces; /* Owned. */
    size_t count;
    size_t capacity;
    size_t storing; /* Pieces with jobs. */
    size_t early_count;
    struct snapshot_receipt_early early[SNAPSHOT_WINDOW_MAX];
    /* Whole, and on its way into effect; length 0: none. Begun when no piece is being stored any more. */
    struct storage_snapshot installing;
    bool begun;
    bool is_in_effect; /* It has replaced the state. Before that, the node may name an equal snapshot of its own. */
    /* Not 0 if the new state did not fit beside the old one. Until this time, the second attempt waits for the responses
     * that keep the old state alive. */
    uint64_t in_place_ms;
    uint64_t write;                  /* The write that names it; 0: not begun. */
    raft_term term;                  /* The term of the leader that sent it. */
    bool mends;                      /* It takes the place of a state that differs (server/node/state_differs.h). */
    struct storage_snapshot mended;  /* The last one that did, on disk; length 0: none. */
    struct storage_snapshot refused; /* Whole, but of no use here; length 0: none. */
    struct problem refusal;          /* Why. */
    uint64_t refused_until_ms;       /* A program tries again then: it may have been killed, or fixed since. */
    uint64_t installed;              /* How many took effect in this life. */
};

/* Reports that a snapshot from the leader of `term` is on disk. */
typedef void (*snapshot_receipt_installed)(struct node *node, raft_term term, bool is_repair);

/* All jobs have ended. */
void snapshot_receipt_clear(struct snapshot_receipt *receipt);

/* A peer's MESSAGE_INSTALL_SNAPSHOT. */
void snapshot_receipt_receive(struct node *node, const struct message_request *request, uint64_t ticket);
/* The consensus module's answer to it: RAFT_INSTALL_ANSWER. */
void snapshot_receipt_judged(struct node *node, const struct raft_message *answer);
/* Rejects the early chunks that wait in vain, and begins to install a file that is complete. */
void snapshot_receipt_turn(struct node *node);
/* The turn's write, with this number, names the snapshot that took effect, if one did. */
void snapshot_receipt_write_begun(struct node *node, const struct storage_write *write, uint64_t number);
/* Call it when writes are done. Calls `on_installed` if one of them has named the snapshot. */
void snapshot_receipt_written(struct node *node, snapshot_receipt_installed on_installed);

void snapshot_receipt_check_invariants(const struct node *node);

#endif
