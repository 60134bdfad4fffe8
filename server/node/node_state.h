/* What the parts of a node share, and where each finds the others. The parts themselves are put together in
 * server/node/turn/node_parts.h. */
#ifndef RAFTD_NODE_STATE_H
#define RAFTD_NODE_STATE_H

#include "server/members/members_history.h"
#include "server/node/applier.h"
#include "server/node/cluster_level.h"
#include "server/node/entry_cache.h"
#include "server/node/node.h"
#include "server/node/own_membership.h"
#include "server/node/served.h"
#include "server/sessions/cluster_clock.h"

/* After SIGTERM, what is in flight may finish for this long. */
enum { NODE_SHUT_DOWN_GRACE_MS = 2000 };

struct node {
    struct node_options options;
    struct node_io io;
    struct storage_identity identity;
    uint64_t now_ms;
    uint64_t *wake_ms;    /* When the node turns again, for all that its parts have asked in the last turn. */
    uint64_t next_number; /* Tickets and tokens: unique in the node's life, never 0. */
    bool work;            /* Something was gathered that node_turn has not seen. */
    bool shutting_down;
    bool disk_ended; /* Nothing is handed to it any more. */
    uint64_t shut_down_deadline_ms;

    struct raft *core;     /* NULL while waiting to form. */
    uint64_t writes_begun; /* Number of the newest write handed to the disk. */
    uint64_t writes_done;
    uint64_t core_write_offset; /* The core counts its writes from 1: number on disk = number in the core + this, which
                                   grows with each write that is none of the core's. */

    struct members_history members_history;
    struct entry_cache cache;
    struct applier applier;
    struct node_state_hold *state_hold; /* The hold on applier.state; NULL if it has no holder. */
    struct cluster_clock clock;
    struct cluster_level cluster_level;
    struct own_membership own_membership;
    struct served served;

    bool ready_known;       /* What was committed when this node started is known: */
    raft_index ready_index; /* it is ready when this much is applied. */

    /* The parts, each owned by the file that it is named after. Only who includes its header sees into one. */
    struct disk_watch *disk_watch;
    struct disk_space *disk_space;
    struct outbox *outbox;
    struct requests_in_flight *requests_in_flight;
    struct contacts *contacts;
    struct peer_table *peer_table;
    struct proposals *proposals;
    struct forwards *forwards;
    struct cluster_time *cluster_time;
    struct level_raise *level_raise;
    struct first_level *first_level;
    struct reads *reads;
    struct log_reads *log_reads;
    struct watches *watches;
    struct query_watches *query_watches;
    struct leader_transfer *leader_transfer;
    struct leader_shutdown *leader_shutdown;
    struct member_requests *member_requests;
    struct member_change_leader *member_change_leader;
    struct snapshots *snapshots;
    struct snapshot_requests *snapshot_requests;
    struct snapshot_sends *snapshot_sends;
    struct snapshot_receipt *snapshot_receipt;
    struct formation *formation;
    struct discovery *discovery;
    struct joining *joining;
    struct taking_in *taking_in;
    struct leaderless *leaderless;
    struct state_differs *state_differs;
    struct state_repair *state_repair;
    struct events *events;
    struct node_metrics *node_metrics;
    struct traces *traces;
    struct failovers *failovers;
};

uint64_t node_new_number(struct node *node);
/* Has that time come? If not, the node turns again when it does. In a turn only, and last in a condition: only what would
 * happen then is to wake the node. */
bool node_is_due(const struct node *node, uint64_t when_ms);
/* The node turns again then, at once if that time has come: for a time that is set after it was asked for in this turn. */
void node_wake(const struct node *node, uint64_t when_ms);
/* Hands a write to the disk and answers its number. */
uint64_t node_write(struct node *node, const struct storage_write *write);
/* The cluster is formed: starts the consensus module with the log as the store (or the caller) has it. */
void node_start_core(struct node *node, struct raft *core);
/* The core with this node's options; its log is still empty. */
struct raft *node_make_core(struct node *node, struct raft_hard_state hard_state);
/* Fills in an envelope for a request to that member. */
void node_address(const struct node *node, const struct members_member *to, struct message_address *out_address);
/* An answer of this node to a request, with nothing but who and when filled in. */
void node_answer_to(const struct node *node, enum message_kind kind, raft_round round, struct message_answer *out_answer);
void node_reply(struct node *node, uint64_t ticket, const struct message_answer *answer);
void node_reply_problem(struct node *node, uint64_t ticket, enum message_kind kind, raft_round round,
                        const struct problem *problem);
bool node_is_leader(const struct node *node);
/* 0 when unknown. */
raft_node_id node_leader(const struct node *node);

/* -- What all who wait at a node for an answer have in common: clients, and peers that ask for a client of theirs -- */

enum { WAITING_MARGIN_MS = 500 /* The leader's answer travels: it gets this much longer than the client waits. */ };

/* The entry of that ticket in a list of `count` entries of `size` bytes, each of which begins with its ticket. NULL: there
 * is none. */
void *waiting_find(void *list, size_t count, size_t size, uint64_t ticket);

/* Its time is over, or the node's: what is `begun` has until the end of the grace to get its answer. */
bool waiting_is_over(const struct node *node, bool begun, uint64_t deadline_ms);

/* `unknown`: what was asked for may take effect all the same. */
void waiting_shutting_down_problem(const struct node *node, bool unknown, struct problem *out_problem);
/* For who does not want to be passed on to the one that leads. */
void waiting_not_leader_problem(const struct node *node, struct problem *out_problem);

/* A peer waits for what is done here: the context of the callback that ends it. */
struct waiting_peer {
    struct node *node;
    enum message_kind kind;
    raft_round round;
    uint64_t ticket;
};

struct waiting_peer *waiting_peer_create(struct node *node, const struct message_request *request, uint64_t ticket);
/* How long it waits, at most as long as a client may. What it asks for is not passed on again. */
struct node_wait waiting_peer_wait(uint64_t timeout_ms);
/* An answer to be filled in; with a problem there is nothing to fill in. */
struct message_answer waiting_peer_answer(const struct waiting_peer *peer, const struct problem *problem);
/* Sends it; the peer waits no longer. */
void waiting_peer_end(struct waiting_peer *peer, const struct message_answer *answer);

#endif
