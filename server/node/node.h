/* One server of a cluster, as the rest of the program sees it; server/node/turn does what is promised here. It is the only
 * place where the consensus module's actions become I/O. The way of one proposal (docs/architecture.md) runs through here:
 * node_propose -> raft -> transport and disk side by side -> commit -> machine -> done.
 *
 * Model. The node owns the consensus module, the machine's state, the cache of recent entries, and everybody who waits:
 * proposals, queries, reads of the log, peers' requests. It is driven by one loop: node_tick begins a turn, calls below
 * gather what happened, node_turn then steps the module, performs its actions once and answers who can be answered.
 * Network, disk and time come in through `struct node_io` and the `now_ms` of calls, so that a simulator can stand in for
 * all three. It has no HTTP and no Raft logic of its own.
 *
 * Before a cluster is formed (server/node/membership/formation) the node waits: it answers peers' probes, status and
 * stale-free health, and holds proposals and queries until their time is over.
 *
 * Memory. The node takes one reference of each body it is handed and drops it when done. Callbacks' arguments are borrowed
 * for the call. Callbacks run inside node_turn (those of node_read_log and node_watch also inside node_entries_read), never
 * inside the call that asked; they may call node functions except node_turn and node_destroy.
 *
 * Threads: one at a time. See struct node_standby for the only call that may begin inside another.
 */
#ifndef RAFTD_NODE_H
#define RAFTD_NODE_H

#include "server/base/limits.h"
#include "server/members/change.h"
#include "server/node/events.h"
#include "server/node/failovers.h"
#include "server/node/fitness.h"
#include "server/node/traces.h"
#include "server/common/diagnostics.h"
#include "server/disk/disk.h"
#include "server/machine/machine.h"
#include "server/node/node_metrics.h"
#include "server/node/node_status.h"
#include "server/node/outage.h"
#include "server/members/members.h"
#include "server/peers/message.h"
#include "server/common/problem.h"
#include "server/sessions/origin.h"
#include "server/sessions/sessions_hash.h"
#include "server/peers/transport.h"
#include "storage/snapshot/snapshot_file.h"

#include <poll.h>

struct node;

/* Limits, all named, documented in docs/limits.md and tested at their edge. */
enum {
    NODE_TIMEOUT_DEFAULT_MS = 5000,
    NODE_TIMEOUT_MAX_MS = 60000,
    NODE_LOG_LIMIT_DEFAULT = 100, /* Entries in one answer of /v1/log. */
    NODE_LOG_LIMIT_MAX = 1000,
    NODE_BATCH_ENTRIES_MAX = 4096
};

/* A cluster founded on another's state, whose --cluster list is not in yet (server/node/membership/admission.h). */
enum node_founding {
    NODE_FOUNDING_NONE,
    NODE_FOUNDING_RESTORED, /* From a backup: no command before all are in. */
    NODE_FOUNDING_RECOVERED /* From a lost majority's survivor: it serves alone meanwhile. */
};

/* A node's record of the restored cluster that it has founded or requested to join (server/node/membership/admission.h). */
struct node_provisional {
    uint64_t version; /* The version of that cluster's backup; 0 once the store may contain commands. */
    char cluster_id[STORAGE_CLUSTER_ID_SIZE + 1]; /* Empty if there is no record. */
};

/* A node's record of the version that has applied its log (server/node/versions/lineage.h). */
struct node_lineage {
    uint64_t id;                     /* 0: the node is suspended. */
    uint64_t last_id;                /* While `id` is 0: the last lineage that the node knows; 0: none. */
    raft_index reached;              /* The node has applied no later command. UINT64_MAX: it may have applied any. */
    raft_index unconfirmed_at;       /* The state may differ from the leader's from this index on; 0: it has its version. */
    char version[NODE_VERSION_SIZE]; /* Empty if there is no record. */
};

/* A node's record of its checkpoint (server/node/versions/checkpoint.h). */
struct node_checkpoint {
    struct storage_snapshot file; /* Length 0: none. */
    raft_index replay_floor;
};

/* The crash of a library that has ended this node's last run. */
struct node_crash {
    raft_index index;              /* The entry that it was applying; 0: none. */
    bool is_repeated;              /* The same library had crashed at that entry before, so the node halts before it. */
    bool was_restoring;            /* The same library crashed in `restore`. */
    char error[NODE_FAILURE_SIZE]; /* Such as "the library has crashed with signal 11". */
};

struct node_options {
    raft_node_id id;
    const char *url;        /* --advertise. Borrowed for the node's life, like all pointers here. */
    struct members cluster; /* The --cluster list; of a node alone: itself; with --join empty. */
    const char *join_url;   /* --join; NULL: none. Counts on a blank disk only. */
    uint32_t expect;      /* --expect: so many found a cluster that find each other (server/node/membership/discovery.h), */
    const char *discover; /* under this name, for messages. 0: --cluster lists them; else that is empty at first. */
    bool learner;         /* --learner: joins to stay one. */
    bool replace;         /* --replace: takes the place of the node of this id that lost its disk. */
    bool lacks_tls;       /* The node has raftd's own options and no certificate, so it cannot call an https URL. */
    struct members_profile profile; /* Empty unless the node has a name. */
    const char *replace_command;    /* The command that restarts this node with --replace; NULL: unknown. */
    bool is_reserved;               /* Joins only in the place of an unstarted member (membership/reservations.h). */
    uint32_t founding_delay_ms;     /* A blank node waits this long for a call from a cluster before it founds one. */
    uint64_t backup_version;        /* The version of the file of --restore: higher is newer. 0: no file. */
    enum node_founding founding;    /* Whether the list is still to be taken in. */
    const struct machine *machine;
    bool sole_voter;         /* Of the newest configuration in its log, all of which is committed, then. */
    uint32_t founding_level; /* Up to this, no member can run an older program: none of those has this machine. */
    uint32_t levels_unknown; /* For tests: stands in for a program that knows so many levels of the cluster less. */
    uint32_t heartbeat_ms;
    uint32_t election_timeout_ms;
    uint64_t seed;        /* Of election time-outs and of the cluster id. */
    uint64_t cache_bytes; /* Recent entries kept in memory once they are on disk and applied (entry_cache.h). */
    struct limits limits;
    uint64_t snapshot_entries;   /* At least 1. A snapshot is due after so many (server/node/snapshots/snapshots.h), */
    uint64_t snapshot_log_bytes; /* or after so much of the log, or as much as the state; 0: as said there. */
    uint32_t batch_entries;      /* In one AppendEntries; 0: NODE_BATCH_ENTRIES_MAX, which is the most. */
    uint32_t piece_bytes;        /* Of a snapshot in one request; 0: MESSAGE_CHUNK_BYTES_MAX, which is the most. */
    uint32_t journal_changes;    /* For tests: replaces KEY_JOURNAL_CHANGES unless it is 0. */

    struct node_provisional provisional;        /* The record on disk. */
    struct node_lineage lineage;                /* The record on disk. */
    struct node_checkpoint checkpoint;          /* The record on disk. */
    struct state_hash_report applied;           /* The record on disk (server/node/snapshots/replay_check.h). */
    struct fitness_contradiction contradiction; /* The record on disk. */
    struct node_crash crash;
    bool can_start_over; /* The driver acts on node_must_start_over. */
};

/* Keeps the node running during a long call of the state machine (docs/architecture.md, "Long calls"). Between `begin` and
 * `end`, the driver may run whole turns, from any one thread. It must hold back the `done` of disk jobs, and run no turns
 * during node_create. */
struct node_standby {
    void *context;
    void (*begin)(void *context);                     /* NULL: the node is never busy. */
    bool (*end)(void *context, uint64_t *out_now_ms); /* Returns true, and the current time, if the driver has run. */
};

struct node_io {
    struct transport transport;
    struct disk disk;
    /* Where snapshots lie; opened with the one that the store names. Outlives the node, like everything here. */
    struct snapshot_directory *snapshots;
    /* Answers a peer's request that came in by node_receive. Borrowed for the call. */
    void (*reply)(void *context, uint64_t ticket, const struct message_answer *answer);
    void *reply_context;
    const struct diagnostics *diagnostics; /* NULL: silent. */
    /* Fills `bytes` with what nobody can guess (cluster id). Tests and the simulator bring a seeded one. */
    void (*random)(void *context, void *bytes, size_t size);
    void *random_context;
    /* Microseconds on a clock that only runs forward, never 0; for what is measured, and for how much is applied at once.
     * NULL: nothing is measured, and all is applied at once. */
    uint64_t (*clock_us)(void *context);
    uint64_t (*utc_ms)(void *context); /* Returns the time of day, for stamps and timers. */
    void *clock_context;
    struct node_standby standby;
    /* Returns true if the process is close to its memory limit. The disk's jobs call it too. May be NULL. */
    bool (*is_memory_short)(void);
    int64_t (*free_memory_bytes)(void); /* Returns by how much the process can still grow. May be NULL. */
    /* Writes and syncs the record, in a disk job. Unless `awaited` is NULL, also stores NODE_FOUNDING_RESTORED with that
     * list. */
    void (*store_provisional)(void *context, const struct node_provisional *record, const struct members *awaited);
    /* Writes and syncs the record before it returns. Only a machine with `version` needs it. */
    void (*store_lineage)(void *context, const struct node_lineage *record);
    /* The same for any library or program. The record is valid only for the store with that incarnation. */
    void (*store_checkpoint)(void *context, const char *incarnation, const struct node_checkpoint *record);
    /* The same for any node. An empty record is deleted. */
    void (*store_contradiction)(void *context, const char *incarnation, struct fitness_contradiction record);
    /* Writes the record without a sync, in a disk job. May be NULL. */
    void (*store_applied)(void *context, const char *incarnation, struct state_hash_report record);
    void *store_context;
};

/* `storage` has been opened; what it holds decides whether the node waits to form or goes on. It is read during the call,
 * state and exactly-once table come from the snapshot that it names; afterwards it is only compacted, by jobs of io.disk
 * (all other access is the disk's own). NULL: the store's contents make no sense together, or the snapshot is damaged or of
 * another machine (sentence in `out_message`). */
struct node *node_create(const struct node_options *options, const struct node_io *io, struct storage *storage,
                         uint64_t now_ms, struct storage_message *out_message);
void node_destroy(struct node *node); /* NULL is a no-op. Everybody must have been answered (node_shut_down). */

/* -- The loop -- */

/* Begins a turn: the time is now. Call it after waiting, before anything that came meanwhile is handed in: promises to a
 * leader are counted from this time. Whose time is over counts as silent only in node_turn: what it sent may have waited
 * here. */
void node_tick(struct node *node, uint64_t now_ms);
/* Ends it: steps the consensus module with all that was gathered and performs its actions once. The time is read anew,
 * after the last query was handed in: leases are judged by it. */
void node_turn(struct node *node, uint64_t now_ms);
/* When node_turn should run next if nothing happens before. */
uint64_t node_next_deadline_ms(const struct node *node);
/* True: something was gathered that node_turn has not seen yet. */
bool node_has_work(const struct node *node);
/* Returns the event that needs a turn, while a service's program runs a query. Otherwise its `fd` is -1. */
struct pollfd node_get_query_event(const struct node *node);

/* -- From disk and network -- */

void node_written(struct node *node, uint64_t number);
/* Part of a large write is on disk. */
void node_disk_moves(struct node *node);
/* What the disk has room for, all writes reported so far included. Never told: for everything. */
void node_room(struct node *node, const struct storage_room *room);
void node_entries_read(struct node *node, uint64_t token, struct raft_entry *entries, size_t count,
                       struct buffer *buffer); /* Takes over the array and the reference. */
/* The end of a transport.send. `answer` is borrowed and NULL unless answered; `why` is a few words ("connection refused"),
 * never NULL. */
void node_answered(struct node *node, uint64_t token, enum transport_end end, const struct message_answer *answer,
                   const char *why);
/* A peer's request; io.reply answers it exactly once with `ticket` (never 0). Borrowed: what is needed longer is copied or
 * retained (`body`). */
void node_receive(struct node *node, const struct message_request *request, struct buffer *body, uint64_t ticket);
/* Reports that a peer has closed a connection that it had used for several requests. Its process may have ended. */
void node_peer_disconnected(struct node *node, raft_node_id id);

/* -- From clients. Every call is answered exactly once by its callback, at the latest at its time-out, unless it is
 * cancelled. -- */

/* The end of a batch of commands: one line for each, in order. */
typedef void (*node_propose_done)(void *context, const struct message_outcome *outcomes, size_t count);

/* How long a client waits, and whether another node may be asked for it. */
struct node_wait {
    uint32_t timeout_ms; /* Above 0. */
    bool forward;        /* False: a node that does not lead refuses. */
};

/* Receives the commands of a proposal and their outcomes, exactly once: before `done`, and also after node_cancel or
 * node_withdraw. `count` is 0 if the node is destroyed first. It may call the state machine's `keys`. */
struct node_observer {
    void (*notify)(void *context, const struct json_span *commands, const struct message_outcome *outcomes, size_t count);
    void *context;
};

/* Commands that are to be appended in order. Borrowed for the call; of the body one reference is taken. */
struct node_proposal {
    struct buffer *body;
    const struct json_span
        *commands; /* Each one scanned JSON value inside the body, checked by the machine with node_check. */
    size_t count;
    /* What makes a retry of each known (§6.3): it is answered with the first answer, `duplicate`. NULL: nothing does. Keys
     * lie inside the body (origin_with_key). One that opens or closes a session has an empty command, and needs no body: it
     * is answered by the session's index, or session_expired when there is none to close. */
    const struct origin *origins;
    /* For the forwarded requests of several clients: true for each command that begins a request. NULL: one request. */
    const bool *starts;
    bool continues;                 /* A later piece of a forwarded request. A full queue does not reject it. */
    uint64_t waited_ms;             /* The time for which a follower has kept it. */
    struct message_attempt attempt; /* That of a forward; otherwise zero. */
    struct node_observer observer;  /* May be zero. */
};

/* Any role: a follower passes them to the leader; without a leader they are held. Answers a ticket for node_cancel. */
uint64_t node_propose(struct node *node, const struct node_proposal *proposal, struct node_wait wait,
                      node_propose_done done, void *context);

/* Returns true if a large command should be proposed now: the queue has space for it, and is short or moves quickly. */
bool node_has_room(const struct node *node, uint64_t bytes);
/* Returns the limit of the queue, --max-queued-bytes. */
uint64_t node_queued_bytes_max(const struct node *node);

/* Raises the cluster's level to the newest that this program knows, for good: older programs cannot go on from there. The
 * result is {"level":N}, also when the cluster has it already. level_too_low: some member does not know it, or is silent.
 */
uint64_t node_upgrade(struct node *node, struct node_wait wait, node_propose_done done, void *context);

/* The command that was proposed with that ticket is traced from here to the client, on all nodes that know how. At once
 * after node_propose, and only of one command. */
void node_trace(struct node *node, uint64_t ticket);
/* What this node noted of the traced write at that index; false: nothing. */
bool node_trace_read(const struct node *node, raft_index index, struct trace *out_trace);

/* Would the machine take this command? False: `out_problem` is invalid_command with the machine's sentence. If it has
 * `check`, the node must not be busy. `*out_may_ignore` is false if machine_list_ignored is known to list nothing. */
bool node_check(const struct node *node, struct json_span command, bool *out_may_ignore, struct problem *out_problem);

/* Returns true during a call of the state machine (struct node_standby). */
bool node_is_busy(const struct node *node);
/* Returns true if that call runs a service's commands. It then lasts a few seconds at most, and holds the whole queue. A
 * planned transfer or stop waits for its end, so that the next leader gets the renewals before it expires keys. */
bool node_is_preparing(const struct node *node);
/* Returns true if that call applies an entry that was in the log at the start. */
bool node_is_replaying(const struct node *node);
enum { NODE_HUNG_MS = 30000 }; /* Duration of one such call after which another node should lead. */
/* The machine's, until the next turn. The node must not be busy. */
const void *node_machine_state(const struct node *node);
/* Keeps that state from being destroyed if a snapshot replaces it. A caller that keeps references into the state beyond
 * this turn takes a hold, and releases it after dropping them, before node_destroy. Releasing NULL is a no-op. */
struct node_state_hold *node_hold_state(struct node *node);
void node_release_state(struct node_state_hold *hold);
struct account_client;
/* Charges a hold to `client`, which may be NULL, until it is released. `own_bytes` count at once. `shared_bytes` is the
 * size of the part of the state that the holder refers to, which counts only as commands replace keys. A later call updates
 * the sizes, and keeps the client. */
void node_charge_hold(struct node_state_hold *hold, struct account_client *client, size_t own_bytes, size_t shared_bytes);
/* Reports that the holder also refers to up to `bytes` of values that were replaced before the hold was taken. */
void node_hold_history(struct node_state_hold *hold, size_t bytes);
/* Reports that the holder now refers only to keys for which `has_key` is true. `context` must outlive the hold. */
void node_narrow_hold(struct node_state_hold *hold, bool (*has_key)(const void *context, struct json_span key),
                      const void *context);
/* Stops charging the client for a hold that will soon be released. */
void node_abandon_hold(struct node_state_hold *hold);
/* Like node_charge_hold, for a holder that refers to the current value of every key. */
void node_charge_whole_state(struct node_state_hold *hold, struct account_client *client);
struct key_change;
/* Records the memory that a change has replaced, and which holds cannot keep it alive. */
void node_count_replaced(struct node *node, const struct key_change *change);
/* Returns true if the hold keeps a large part of an account that is nearly used up. */
bool node_hold_is_too_large(const struct node_state_hold *hold);

enum { NODE_MESSAGE_WORK = 32 /* Units of work (server/base/work.h) to send a client a message, besides its bytes. */ };

enum node_consistency {
    NODE_LINEARIZABLE,
    NODE_LEASE, /* The same while clocks drift apart by no more than raft.h allows; without a round of heartbeats (§6.4.1).
                 */
    NODE_STALE
};

/* How a stale read waits until this node has applied the writes that it has responded to (server/node/served.h). */
enum node_catch_up {
    NODE_CATCH_UP_BEST_EFFORT, /* If they do not arrive within a second, it reads the older state. */
    NODE_CATCH_UP_REQUIRED,    /* It times out instead. */
    NODE_CATCH_UP_NONE         /* It does not wait, because it continues an earlier read. */
};
/* Returns true if this node has not yet applied a write that it has responded to. */
bool node_is_behind(const struct node *node);
/* Returns true until this node has applied the entry that added it to its cluster. Its state may lack what was written
 * before that entry, so it is not ready: queries and watches wait, and backups are rejected. */
bool node_is_new(const struct node *node);
/* Returns true if etcd's users were ever used, according to this node's state, the log at its start, or a leader. */
bool node_knows_users(const struct node *node);
/* Marks the transfer or membership change that has just returned `ticket`. While etcd's Auth is enabled, the leader rejects
 * an anonymous one. The node that has admitted it may not know of Auth yet. */
void node_set_anonymous(struct node *node, uint64_t ticket, bool is_anonymous);

struct node_query_answer {
    struct problem problem; /* PROBLEM_NONE: done. */
    raft_index index;       /* Applied when the query was answered. */
    raft_term term;         /* Of the entry at index. */
    struct json_span result;
};
typedef void (*node_query_done)(void *context, const struct node_query_answer *answer);

/* What is asked, and how new the state has to be for it. Borrowed for the call; of the body one reference is taken. */
struct node_query {
    struct buffer *body;    /* NULL: the machine is not asked, and `done` may look at the state itself. */
    struct json_span query; /* One scanned JSON value inside the body. */
    /* Not 0: in place of a query, the last applied proposal of that session. The result is the object
     * {"session","seq","index","term","result"} ("result_omitted":true when it was not kept), before the first one
     * {"session","seq":0}. session_expired: there is no such session. */
    uint64_t session;
    uint64_t owner; /* The owner of that session (origin_owner); 0: none. */
    enum node_consistency consistency;
    enum node_catch_up catch_up;
    bool reads_keys;      /* The query is one of `hashmap`, for a service's keys. The program does not see it. */
    raft_index min_index; /* Nothing older is told. */
    struct node_wait wait;
};

uint64_t node_query(struct node *node, const struct node_query *query, node_query_done done, void *context);
/* Lets a query wait if the client's account has no space for a response of `bytes` now. Call it only in the `done` of a
 * query that has succeeded. Returns 0 if the caller must respond. Otherwise returns the query's ticket: the query runs
 * again on a newer state, at the latest when its timeout ends. */
uint64_t node_postpone_query(struct node *node, struct account_client *client, size_t bytes);
/* Calls `done` like an empty stale query, in the turn in which the long call ends. Returns a ticket. */
uint64_t node_notify_when_idle(struct node *node, struct node_wait wait, node_query_done done, void *context);
/* Calls `done` like an empty linearizable query. Returns a ticket. */
static inline uint64_t node_notify_when_current(struct node *node, uint32_t timeout_ms, node_query_done done,
                                                void *context) {
    return node_query(node, &(struct node_query){.wait = {timeout_ms, true}}, done, context);
}
/* Has `on_state` called in each turn, after entries were applied and before any client sees the new state. It may be NULL.
 */
void node_observe_state(struct node *node, void (*on_state)(void *context), void *context);

struct node_log_answer {
    struct problem problem;
    raft_index first_index;
    raft_index last_index;
    raft_index commit_index;
    const struct raft_entry *entries;
    size_t count;
};
typedef void (*node_log_done)(void *context, const struct node_log_answer *answer);

/* Entries from `from` (0: the first that is kept) on, at most `limit`, uncommitted ones included; fewer when they are
 * large. */
uint64_t node_read_log(struct node *node, raft_index from, size_t limit, node_log_done done, void *context);

struct node_transfer_answer {
    struct problem problem; /* PROBLEM_NONE: done. */
    raft_node_id leader;    /* Who leads now, */
    raft_term term;         /* and in which term. */
};
typedef void (*node_transfer_done)(void *context, const struct node_transfer_answer *answer);

/* Hands leadership over to the voter `to`, 0: to the one whose log is the furthest (§3.10). Any role: a follower asks the
 * leader. Meanwhile the leader holds what is proposed to it. */
uint64_t node_transfer(struct node *node, raft_node_id to, struct node_wait wait, node_transfer_done done, void *context);

struct node_change_answer {
    struct problem problem; /* PROBLEM_NONE: done. */
    raft_index index;       /* Of the configuration that says so, committed. */
    struct members members;
    bool unchanged; /* It was so before: there was nothing to do. */
};
typedef void (*node_change_done)(void *context, const struct node_change_answer *answer);

/* Changes who the members are (ch. 4). Any role: a follower asks the leader. Answers when the new configuration is
 * committed. One change at a time: another one meanwhile is change_in_progress. */
uint64_t node_change(struct node *node, const struct change *change, struct node_wait wait, node_change_done done,
                     void *context);

struct node_snapshot_answer {
    struct problem problem; /* PROBLEM_NONE: done. */
    struct storage_snapshot snapshot;
    struct snapshot_file *file; /* The callback's to close, if it was asked for; else NULL. */
    bool is_stale;              /* No leader confirmed in time that the file covers all committed commands. */
};
typedef void (*node_snapshot_done)(void *context, const struct node_snapshot_answer *answer);

/* A snapshot of this node that covers all that is committed now, whoever leads; where no leader can be asked within a
 * second, what this node has applied by then. Taken, unless there is one; done when it counts. `open`: its file as well,
 * checked. `timeout_ms` 0: however large it is (SNAPSHOT_REQUESTS_FILE_MS). */
uint64_t node_snapshot(struct node *node, bool open, uint32_t timeout_ms, node_snapshot_done done, void *context);

/* Of an open file. */
struct node_snapshot_piece {
    struct snapshot_file *file;
    uint64_t offset;
    char *bytes; /* `size` of them are put here. */
    size_t size;
    void (*done)(void *context, bool read); /* Never inside node_snapshot_read. False: the disk failed, or it has ended. */
    void *context;
};

/* Reads it on a disk thread. The file and the bytes are that one's until it is done. False: the threads have ended. */
bool node_snapshot_read(struct node *node, const struct node_snapshot_piece *piece);
/* Closes it on a disk thread: the last one to close a large file that was removed waits until its space is given back. NULL
 * is a no-op. */
void node_snapshot_close(struct node *node, struct snapshot_file *file);
/* Reports that the caller has closed the file of that index itself. */
void node_snapshot_closed(struct node *node, raft_index index);
/* The disk's threads have ended: what is to be closed from here on is closed at once. */
void node_disk_ended(struct node *node);

/* Whom a watch's commands go to. */
struct node_watcher {
    void *context;
    struct account_client *client; /* Commands wait for space in its account; may be NULL. */
    /* The watch has begun; the first command will have index `next` or a higher one. */
    void (*opened)(void *context, raft_index next);
    /* The next committed command, applied here. False: it was taken, but there is no room for more; none come until
     * node_watch_resume. */
    bool (*command)(void *context, const struct raft_entry *entry);
    /* No more will come: the log no longer has what is next (compacted, `first_index` says where it begins; 0 otherwise),
     * the node waits to form (not_ready) or ends (shutting_down). Without `opened` before, the watch never began. */
    void (*ended)(void *context, const struct problem *problem, raft_index first_index);
};

/* Every committed command from `from` on, in order and without gaps, for as long as the watcher likes; 0: those after all
 * that is committed now, or, where no leader can be asked within a second, after what is applied here by then. Any role; a
 * `from` beyond the log's end waits. No-ops and configurations are passed over. Ends by `ended` or by node_cancel, after
 * either of which no callback is called. */
uint64_t node_watch(struct node *node, raft_index from, const struct node_watcher *watcher);
/* There is room again. Not from inside the callbacks. */
void node_watch_resume(struct node *node, uint64_t ticket);

enum {
    NODE_QUERY_WATCH_PAUSE_MS = 20,    /* Equal queries are read anew once in this time at most. */
    NODE_QUERY_WATCH_SILENT_MS = 30000 /* Timeout for the first result of a streamed query. */
};

/* A result of a query that is watched. */
struct node_query_result {
    raft_index index; /* The state has it at this index, */
    raft_term term;   /* whose entry is of this term. */
    struct json_span result;
    struct sessions_hash hash; /* Of the result's bytes: the same on every node. */
};

/* Whom the results of a watched query go to. */
struct node_query_watcher {
    void *context;
    struct account_client *client; /* Results wait for space in its account; may be NULL. */
    /* The result was read, and it is the one that the watcher knows. Called once, in place of the first `result`. */
    void (*known)(void *context, raft_index index);
    /* Another result than the last one told. False: it was taken, but there is no room for more; none come until
     * node_watch_query_resume, and then the newest. */
    bool (*result)(void *context, const struct node_query_result *result);
    /* No more will come: the machine refuses the query, its first read failed as node_query's may, the node ends
     * (shutting_down), or has an outage (server/node/outage.h). */
    void (*ended)(void *context, const struct problem *problem);
    /* Replaces `ended` if a service refuses the query deliberately; may be NULL. */
    void (*refused)(void *context, const struct message_outcome *refusal);
};

/* The result of a query, and each newer one, for as long as the watcher likes. Results in between may be left out, the last
 * one never is. What is told never comes from an earlier state than what was told before. After a state that differed from
 * the majority's was repaired, its result is told again. The query is read anew whenever its result may have changed: once
 * for all who watch the same bytes, and at most every NODE_QUERY_WATCH_PAUSE_MS. Ends by `ended` or by node_cancel, after
 * either of which no callback is called.
 *
 * Consistency and time are the first result's. `known`: the hash of the result that the watcher has; NULL: it has none. */
uint64_t node_watch_query(struct node *node, const struct node_query *query, const struct sessions_hash *known,
                          const struct node_query_watcher *watcher);
/* There is room again. Not from inside the callbacks. */
void node_watch_query_resume(struct node *node, uint64_t ticket);
/* Up to which index the result last told (or known) is known to be the newest. 0: it is not known just now. */
raft_index node_watch_query_index(const struct node *node, uint64_t ticket);

/* The client is gone: its callback will not be called. What it proposed goes on. Unknown tickets are ignored. */
void node_cancel(struct node *node, uint64_t ticket);
/* The same, but for what has not left this node's queue, where it waits for a leader: that is never proposed. For clients
 * that do not name what they repeat, and would overwrite what came meanwhile. Returns false if the request has taken
 * effect, or still may. */
bool node_withdraw(struct node *node, uint64_t ticket);

/* -- Looking -- */

void node_status(const struct node *node, struct node_status *out_status);

/* Borrowed until the next turn. */
const struct node_metrics *node_measures(const struct node *node);
/* Returns the counts of a service's operations. They are borrowed, and may be read while the node is busy. */
struct operation_stats *node_get_operation_stats(const struct node *node);

/* What happened to this node in the last day, oldest first; answers how many, and the node's time. */
size_t node_events(const struct node *node, struct event out_events[EVENTS_MAX], uint64_t *out_now_ms);

/* The last failover as this node saw it (server/node/failovers.h), and the node's time. False: it saw none. */
bool node_failover(const struct node *node, struct failover *out_failover, uint64_t *out_now_ms);

/* For the headers of every answer. */
struct node_brief {
    const char *cluster_id; /* Borrowed until the next turn; empty: outside a cluster. */
    raft_node_id id;
    raft_node_id leader;
    raft_term term;
    raft_index applied_index;
    bool removed;        /* From its cluster. */
    bool awaits_members; /* The cluster was restored, and rejects commands until all members have joined. */
};
void node_brief(const struct node *node, struct node_brief *out_brief);

/* True when a leader is known and everything committed when this node started is applied; else a sentence in `out_why`. */
bool node_ready(const struct node *node, char *out_why, size_t why_size);

/* The event after the first `*inout_count` that were noted, which is counted then; those that are not kept any more are
 * passed over. False: there is none. */
bool node_event(const struct node *node, uint64_t *inout_count, struct event *out_event);

/* -- Finding others under one name (server/node/membership/discovery.h) -- */

/* The name is to be looked up now; asked again, not before DISCOVERY_LOOKUP_MS have passed. */
bool node_searches(struct node *node);
/* What the name stands for, this node's own place among them; or a sentence why that is not known (else empty). */
void node_found(struct node *node, const char *const *urls, size_t count, const char *why);

/* Restored or recovered, and not all of the list vote yet, or the level of a restored cluster is still to be raised. */
bool node_is_taking_in(const struct node *node);
/* Returns true if the node has given up its provisional cluster. The driver then shuts it down, replaces its store with a
 * blank one, and creates it again with the same record. */
bool node_must_start_over(const struct node *node);

/* The option that says of other nodes what counts on a blank disk only, "--join", "--discover" or "--cluster", though this
 * node is in a cluster already and its only member; NULL: there is none. */
const char *node_ignored_option(const struct node *node);

/* The URL of member `id`, from the configuration or the --cluster list; NULL when unknown. */
const char *node_member_url(const struct node *node, raft_node_id id);
/* Returns the peer URL that a named member, also this one, has announced in the last election timeouts, or NULL. Borrowed.
 */
const char *node_announced_url(const struct node *node, raft_node_id id);
/* Returns the URL for a request to member `id`, which may be 0, at `url`. That is `url`, except while a new member replays
 * configurations from before the cluster had TLS: it then uses https. The result is borrowed, and may be in `buffer`. */
const char *node_secure_url(const struct node *node, raft_node_id id, const char *url, char buffer[MEMBERS_URL_SIZE]);
/* Returns why the leader cannot call the URL to which this node has moved, or "". Borrowed. */
const char *node_url_problem(const struct node *node);
/* Returns the ID of a node that is no member, and waits to create a cluster with this member. Returns 0 if there is none.
 */
raft_node_id node_outsider(const struct node *node);
/* Returns the current configuration. Borrowed until the next turn. */
const struct members *node_members(const struct node *node);
/* Fills in the address of a request to member `to`. */
void node_address(const struct node *node, const struct members_member *to, struct message_address *out_address);
/* Returns members_label of a node, also of one that only --cluster lists. */
struct members_label node_label(const struct node *node, raft_node_id id);

/* Queues blocking work for the disk threads, and never calls its `done` itself. Returns false if the threads have ended. */
bool node_run_disk_job(struct node *node, enum disk_lane lane, const struct disk_job *job);

/* -- The end -- */

enum node_departure {
    NODE_DEPARTURE_FREE,     /* The node leads no other member. */
    NODE_DEPARTURE_TRANSFER, /* It leads, and the others have a majority without it. */
    NODE_DEPARTURE_NEEDED    /* It leads, and the others have no majority without it. */
};
/* Returns what it takes for this node to stop. */
enum node_departure node_departure(const struct node *node);
/* Refuses with shutting_down what is queued here and what comes from now on. What is in a log, or with the leader, has
 * NODE_SHUT_DOWN_GRACE_MS to get its answer in later turns; after that it is shutting_down with an unknown outcome. A
 * leader hands over (§3.10). */
void node_shut_down(struct node *node);
/* After node_shut_down: leadership is handed over, what was proposed under it has its answer, and the next leader has
 * committed what it needed this node for; or none of that will be. Until then other nodes must be able to reach this one.
 */
bool node_may_end(const struct node *node);
/* Returns true while a leader hands its state over (server/node/handover.h), which extends a shutdown. */
bool node_is_handing_over(const struct node *node);
/* Stops applying and takes a checkpoint, if the state machine is not built in. Returns true once that is done, has failed
 * or is needless. Until then, call it again after each turn. */
bool node_save_state(struct node *node);
/* Writes the commit index, so that the next start restores the state that was served. Call it after the last turn, or
 * after the actions of a turn. */
void node_store_commit_index(struct node *node);

#endif
