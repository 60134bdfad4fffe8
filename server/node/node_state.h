/* The state that the parts of a node share, with a pointer to each part. server/node/turn/node_parts.h allocates the
 * parts. */
#ifndef RAFTD_NODE_STATE_H
#define RAFTD_NODE_STATE_H

#include "server/common/log_repeats.h"
#include "server/members/members_history.h"
#include "server/node/applier.h"
#include "server/node/cluster_level.h"
#include "server/node/entry_cache.h"
#include "server/node/fitness.h"
#include "server/node/node.h"
#include "server/node/own_membership.h"
#include "server/node/served.h"
#include "server/sessions/cluster_clock.h"

/* After SIGTERM, what is in flight may finish for this long. */
enum { NODE_SHUT_DOWN_GRACE_MS = 2000 };

/* The parts. Each is a `struct NAME` that NAME.c owns, and `node->NAME` points to it. A part is opaque unless its header is
 * included. */
#define NODE_PARTS(PART)                                                                                                   \
    PART(log_repeats)                                                                                                      \
    PART(disk_watch)                                                                                                       \
    PART(disk_space)                                                                                                       \
    PART(outbox)                                                                                                           \
    PART(requests_in_flight)                                                                                               \
    PART(contacts)                                                                                                         \
    PART(lag)                                                                                                              \
    PART(links)                                                                                                            \
    PART(peer_table)                                                                                                       \
    PART(proposals)                                                                                                        \
    PART(arrivals)                                                                                                         \
    PART(forwards)                                                                                                         \
    PART(waiters)                                                                                                          \
    PART(wait_queues)                                                                                                      \
    PART(wait_notices)                                                                                                     \
    PART(state_quota)                                                                                                      \
    PART(auto_compaction)                                                                                                  \
    PART(cluster_time)                                                                                                     \
    PART(retry_budget)                                                                                                     \
    PART(lease_secret)                                                                                                     \
    PART(login_key)                                                                                                        \
    PART(revocations)                                                                                                      \
    PART(token_changes)                                                                                                    \
    PART(level_raise)                                                                                                      \
    PART(reads)                                                                                                            \
    PART(log_reads)                                                                                                        \
    PART(watches)                                                                                                          \
    PART(query_watches)                                                                                                    \
    PART(key_streams)                                                                                                      \
    PART(leader_transfer)                                                                                                  \
    PART(leader_shutdown)                                                                                                  \
    PART(member_requests)                                                                                                  \
    PART(member_change_leader)                                                                                             \
    PART(snapshots)                                                                                                        \
    PART(snapshot_requests)                                                                                                \
    PART(snapshot_sends)                                                                                                   \
    PART(snapshot_receipt)                                                                                                 \
    PART(formation)                                                                                                        \
    PART(discovery)                                                                                                        \
    PART(joining)                                                                                                          \
    PART(admission)                                                                                                        \
    PART(leaderless)                                                                                                       \
    PART(reservations)                                                                                                     \
    PART(state_differs)                                                                                                    \
    PART(state_repair)                                                                                                     \
    PART(lineage)                                                                                                          \
    PART(handover)                                                                                                         \
    PART(checkpoint)                                                                                                       \
    PART(replay_check)                                                                                                     \
    PART(machine_failures)                                                                                                 \
    PART(rebuild)                                                                                                          \
    PART(service_program)                                                                                                  \
    PART(service_queries)                                                                                                  \
    PART(read_sets)                                                                                                        \
    PART(timers)                                                                                                           \
    PART(preparer)                                                                                                         \
    PART(clock_check)                                                                                                      \
    PART(events)                                                                                                           \
    PART(node_metrics)                                                                                                     \
    PART(traces)                                                                                                           \
    PART(failovers)

struct node {
    struct node_options options;
    struct node_io io;
    struct storage_identity identity;
    bool has_custom_machine; /* The state machine may fail, or change its behaviour: see turn/custom_machine.h. */
    bool is_service;         /* The log holds effects: see service/preparer.h. This excludes `has_custom_machine`. */
    uint64_t now_ms;
    uint64_t *wake_ms;               /* The time of the next turn: the earliest that any part requested in the last turn. */
    uint64_t next_number;            /* The next ticket or token. Numbers are unique within this run, and never 0. */
    void (*on_state)(void *context); /* See node_observe_state. */
    void *state_context;
    void (*turn)(struct node *node, uint64_t now_ms); /* node_turn, for the end of a long call; NULL during node_create. */
    bool work;                                        /* There is work that node_turn has not processed yet. */
    bool shutting_down;
    bool disk_ended; /* The disk threads have ended and accept no more jobs. */
    uint64_t shut_down_deadline_ms;

    struct raft *core;     /* NULL while waiting to form. */
    uint64_t writes_begun; /* Number of the newest write handed to the disk. */
    uint64_t writes_done;
    /* Added to the core's write numbers, which start at 1, to get the disk's. It grows with each write that does not come
     * from the core. */
    uint64_t core_write_offset;

    struct members_history members_history;
    struct entry_cache cache;
    struct applier applier;
    struct fitness fitness;
    struct node_state_hold *state_hold; /* The newest hold on applier.state; NULL if it has no holder. */
    uint64_t replaced_bytes;            /* An upper estimate of the memory that all changes of keys have replaced. */
    uint64_t charged_bytes;             /* `replaced_bytes` when the holds were last charged. */
    struct cluster_clock clock;
    struct cluster_level cluster_level;
    struct own_membership own_membership;
    struct served served;

    bool ready_known;         /* `ready_index` is known. */
    raft_index ready_index;   /* The node is not ready until it has applied this index; see lag.h. */
    raft_index leader_commit; /* The highest commit index that a leader has sent; the log may not reach it yet. */
    raft_index users_index;   /* Entries up to this index are known to concern users; see node_knows_users. */
    bool unready;             /* The node cannot serve, since `unready_since_ms`. If that lasts, it has an outage. */
    uint64_t unready_since_ms;
    struct node_outage outage;
    raft_node_id logged_leader; /* The leader to which `log_repeats` applies; 0: none. */

#define NODE_PART_POINTER(name) struct name *name;
    NODE_PARTS(NODE_PART_POINTER)
};

uint64_t node_new_number(struct node *node);
/* Returns true if `when_ms` has been reached. Otherwise schedules a turn for that time. Call it only during a turn, and
 * last in a condition, so that the node wakes only if it will have something to do. */
bool node_is_due(const struct node *node, uint64_t when_ms);
/* Schedules a turn for `when_ms`, or at once if that has passed. Use it for a deadline that is set after this turn's
 * node_is_due check. */
void node_wake(const struct node *node, uint64_t when_ms);
/* Returns the level for a line that can recur (log_repeats.h). A change of the leader makes each line new again. */
enum diagnostics_level node_log_level(const struct node *node, enum diagnostics_level level, const char *subject,
                                      const char *cause);
/* Resets `log_repeats` if the leader has changed. */
void node_check_logged_leader(struct node *node);
/* Passes a write to the disk. Returns the write's number. */
uint64_t node_write(struct node *node, const struct storage_write *write);
/* Returns true if the write with this number has begun, and is not done. */
bool node_is_writing(const struct node *node, uint64_t number);
/* Starts the consensus core once the cluster is formed. The caller has restored the core's log. */
void node_start_core(struct node *node, struct raft *core);
/* Returns a new core with this node's options and an empty log. */
struct raft *node_make_core(struct node *node, struct raft_hard_state hard_state);
/* Initialises the common fields of a response: sender, term and round, without a problem. */
void node_init_response(const struct node *node, enum message_kind kind, raft_round round,
                        struct message_answer *out_response);
void node_reply(struct node *node, uint64_t ticket, const struct message_answer *response);
void node_reply_problem(struct node *node, uint64_t ticket, enum message_kind kind, raft_round round,
                        const struct problem *problem);
bool node_is_leader(const struct node *node);
/* Returns the leader's ID, or 0 if it is unknown. */
raft_node_id node_leader(const struct node *node);

/* Adds a node to those that the status lists as awaited, unless the list is full. */
void node_add_waiting(struct node_status *status, raft_node_id id, const char *url, const char *why);

/* -- Helpers for pending requests, from clients or from peers that forward for a client -- */

enum { WAITING_MARGIN_MS = 500 /* Extra time beyond the client's timeout, for the leader's response to arrive. */ };

/* Returns true if the deadline has passed or the node is shutting down. During shutdown, a request that has `begun` may
 * wait until the grace period ends. */
bool waiting_is_over(const struct node *node, bool begun, uint64_t deadline_ms);

/* Sets PROBLEM_SHUTTING_DOWN. `unknown` means that the request may still take effect. */
void waiting_shutting_down_problem(const struct node *node, bool unknown, struct problem *out_problem);
/* Sets PROBLEM_NOT_LEADER, for a request that must not be forwarded to the leader. */
void waiting_not_leader_problem(const struct node *node, struct problem *out_problem);

/* A peer's pending request. It is the context of the callback that responds to it. */
struct waiting_peer {
    struct node *node;
    enum message_kind kind;
    raft_round round;
    uint64_t ticket;
};

struct waiting_peer *waiting_peer_create(struct node *node, const struct message_request *request, uint64_t ticket);
/* Returns the wait options for a peer's request: the timeout is capped like a client's, and it is not forwarded again. */
struct node_wait waiting_peer_wait(uint64_t timeout_ms);
/* Returns a response with `problem`. If that is PROBLEM_NONE, the caller fills in the result. */
struct message_answer waiting_peer_response(const struct waiting_peer *peer, const struct problem *problem);
/* Sends the response and frees `peer`. */
void waiting_peer_end(struct waiting_peer *peer, const struct message_answer *response);

#endif
