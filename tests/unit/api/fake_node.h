/* A node that does as the test tells it, in the place of server/node/turn/node.c: whatever calls a node_ function is linked
 * with it.
 */
#ifndef RAFTD_TESTS_FAKE_NODE_H
#define RAFTD_TESTS_FAKE_NODE_H

#include "server/node/key_stream.h"
#include "server/node/node.h"
#include "server/node/waiter.h"

enum fake_call_kind {
    FAKE_PROPOSE,
    FAKE_CHANGE_SESSION,
    FAKE_AWAIT_LEVEL,
    FAKE_QUERY,
    FAKE_READ_SESSION,
    FAKE_LOG,
    FAKE_TRANSFER,
    FAKE_CHANGE,
    FAKE_SNAPSHOT,
    FAKE_WATCH,
    FAKE_WATCH_QUERY,
    FAKE_WATCH_KEYS,
    FAKE_JOIN_QUEUE, /* Its key is in texts[0]. It is cancelled once it has left the queue. */
    FAKE_RECEIVE,
    FAKE_EVENTS /* Is told of, and no call to be answered. */
};

/* What was asked, kept as long as the node. */
struct fake_call {
    enum fake_call_kind kind;
    uint64_t ticket;
    bool cancelled;
    bool withdrawn; /* As well. */
    bool answered;
    size_t count;    /* Of commands, or of a piece's bytes. */
    char *texts[16]; /* Copies of the first commands, or the query. */
    size_t sizes[16];
    uint64_t session; /* Of a proposal, or the one to change or read. */
    uint64_t sequence;
    uint32_t timeout_ms;
    bool forward;
    enum node_consistency consistency;
    enum node_catch_up catch_up;
    raft_index min_index;
    raft_node_id to;
    raft_index from;
    size_t limit;
    enum message_kind message;
    void *context;
    node_propose_done propose_done;
    node_level_done level_done;
    node_query_done query_done;
    node_log_done log_done;
    node_transfer_done transfer_done;
    node_change_done change_done;
    struct change change;
    bool open; /* The snapshot's file as well. */
    node_snapshot_done snapshot_done;
    struct node_watcher watcher; /* Opened or ended by fake_node_turn; the test calls the rest. */
    struct node_query_watcher
        query_watcher; /* Ended by fake_node_turn, where the node has a problem, or told by the test. */
    bool knows;        /* The watcher said that it has this one: */
    struct sessions_hash known;
    struct key_watcher key_watcher; /* Ended by fake_node_turn; the test sends the events. */
    struct key_position position;   /* Its last key is in texts[1]. The result of node_watch_keys_position. */
    unsigned resumed;               /* How often the watch was. */
    node_wait_done wait_done;
    enum key_condition_kind awaited;
    uint32_t wait_ms;
    bool has_taken_effect; /* The argument of node_leave_queue. */
};

struct node {
    struct token_table *tokens; /* Owned; only a test changes it. */
    const char *secure_url;     /* The result of node_secure_url, unless it is NULL. */

    struct node_status status;
    struct node_metrics measures;
    uint64_t traced;           /* The last ticket that was to be traced. */
    const struct trace *trace; /* Borrowed; NULL: none. */
    struct failover failover;  /* At events_ms. */
    raft_node_id leader;
    bool ready;
    struct node_outage outage;        /* The result of node_outage, unless its cause is NODE_OUTAGE_NONE. */
    raft_node_id full_member;         /* Another member whose disk is full; 0: none. */
    bool behind;                      /* The result of node_is_behind. */
    bool is_new;                      /* The result of node_is_new. */
    bool knows_users;                 /* The result of node_knows_users. */
    bool forwarded;                   /* Pending commands have left the node, so node_withdraw cannot drop them. */
    bool full;                        /* No command finds room. */
    uint64_t queued_bytes_max;        /* 0: the default. */
    uint64_t free_bytes;              /* The largest request that the queue has space for; 0: any. */
    bool hold;                        /* Answers nobody until told otherwise. */
    struct problem problem;           /* Unless PROBLEM_NONE: how every call ends. */
    struct problem decision;          /* How a wait in a queue ends otherwise; PROBLEM_NONE grants it. */
    size_t good_lines;                /* With a problem: so many lines of a proposal are done before it. */
    const char *result;               /* JSON; of proposals and queries. */
    const struct machine *machine;    /* Answers these instead; NULL: none. */
    void *machine_state;              /* Its own; borrowed. */
    size_t state_holds;               /* Holds that are not released yet. */
    size_t state_holds_taken;         /* All holds so far. */
    bool joins_as_learner;            /* An addition ends with a learner that no change is promoting. */
    bool is_unconfirmed;              /* The table of sessions has a result that may not answer a retry. */
    bool duplicate;                   /* Of proposals: it is a first attempt's, ... (Of changes: it was so already.) */
    bool omitted;                     /* ... and was not kept. */
    const struct raft_entry *entries; /* Of the log. */
    size_t entry_count;
    struct snapshot_directory *snapshots; /* Where status.snapshot's file is. Borrowed. */
    raft_index highest_index;             /* Indexes go on from here. */
    struct fake_call calls[128];
    size_t call_count;
    struct disk_job jobs[8]; /* The jobs that run in the next turn. */
    size_t job_count;
    struct node_snapshot_piece pieces[64]; /* To be read in the next turn, */
    size_t piece_count;                    /* so many. */
    struct event events[8];                /* What node_events tells, */
    size_t event_count;
    uint64_t events_ms;   /* and as of when. */
    raft_node_id gone[8]; /* Peers that were said to be, in order. */
    size_t gone_count;
    uint64_t next_ticket;
    void (*called)(void *context, enum fake_call_kind kind); /* Of each call, when it is made; NULL: nobody. */
    void *called_context;
    void (*reply)(void *context, uint64_t ticket, const struct message_answer *answer);
    void *reply_context;
    raft_index checked; /* What node_watch_query_index says. */
};

/* A member of a cluster of three, following node 2. */
struct node *fake_node_create(void);
void fake_node_destroy(struct node *node);
/* Answers those who wait, unless told to hold. */
void fake_node_turn(struct node *node);
/* Answers the last call, even if told to hold. */
void fake_node_answer_last(struct node *node);
/* Begins an outage at `now_ms`. */
void fake_node_begin_outage(struct node *node, enum node_outage_cause cause, uint64_t now_ms);
/* The call made last. */
struct fake_call *fake_node_last(struct node *node);

#endif
