/* Query watches: sends a client the result of a query, and each newer result as this node's state changes.
 *
 *     reading --- read index known and applied ---> open <--- buffer full, resume ---> paused
 *
 * Equal queries share one topic. Its query runs when a watcher waits for a result, or when more entries were applied and
 * the state machine does not rule out a change. Results are not stored: a paused watcher gets the newest one when it
 * resumes.
 *
 * A service's query reports what it has read (read_sets.h), and may last across turns (queries.h). watch_pacing.h
 * decides when a query may run.
 *
 * The state may be rolled back (server/node/state_differs.h). No results are sent while it differs from the majority's.
 * After the repair, every watcher gets the result again. */
#ifndef RAFTD_QUERY_WATCHES_H
#define RAFTD_QUERY_WATCHES_H

#include "server/node/program/queries.h"
#include "server/node/streams/read_sets.h"
#include "server/node/streams/watch_pacing.h"
#include "server/node/node.h"

enum query_watches_state {
    QUERY_WATCHES_READING, /* Waits for its initial read: the first result must not be older than the read index. */
    QUERY_WATCHES_OPEN,
    QUERY_WATCHES_PAUSED, /* The watcher has no buffer space. */
    QUERY_WATCHES_GONE    /* Cancelled or ended; freed at the end of the turn. */
};

struct query_watches_topic;

struct query_watches_watch {
    uint64_t ticket; /* Must be first, for the table. */
    struct node *node;
    struct query_watches_topic *topic;
    struct query_watches_watch *next; /* In the queue of its topic. */
    struct query_watches_watch *previous;
    struct query_watches_watch *next_gone;
    uint64_t read; /* The ticket of the initial read. */
    enum query_watches_state state;
    bool stale;    /* The watch allows stale reads, so it needs no leader. */
    bool has_hash; /* `hash` is of the last result sent, or of the result that the watcher already had. */
    struct sessions_hash hash;
    bool begun;                /* The watcher has received its first `result` or `known` callback. */
    bool resend;               /* The state was repaired: the next result is sent even if it is unchanged. */
    raft_index min_seen_index; /* The index of the watch's last read. No later result may be older. */
    uint64_t added_ms;
    struct node_query_watcher watcher;
};

struct query_watches_topic {
    struct query_request query;        /* It holds one reference to its body. */
    size_t at;                         /* The position in `list` of struct query_watches. */
    struct query_watches_watch *first; /* Owned; a queue. */
    struct query_watches_watch *last;
    bool wanted;        /* A watcher waits for the result, even if nothing new was applied. */
    raft_index checked; /* The newest index at which the result is known to have `hash`; 0 if none. */
    struct sessions_hash hash;
    struct topic_pacing pacing;
    bool has_succeeded;                      /* Some run has had a result. */
    bool has_timed_out;                      /* The last run has reached the time limit of a handler. */
    struct read_set reads;                   /* For a service's program. */
    const struct query_watches_watch *payer; /* The watch whose client is charged for `reads`. */
};

struct query_watches_run {
    struct query_watches_topic *topic; /* NULL if no query runs, or if its topic has lost all watches. */
    bool was_wanted;                   /* A refresh counts as wanted. */
    bool is_refresh;
    uint64_t lap;
};

struct query_watches {
    struct query_watches_topic **list; /* Owned. */
    size_t count;
    size_t capacity;
    void *topics;                     /* A table (server/base/table.h) of the same topics, by their query. */
    void *tickets;                    /* A table of the watches that are not gone. */
    size_t watch_count;               /* The number of those watches. */
    struct query_watches_watch *gone; /* A stack of the other watches. */
    struct watch_pacing pacing;
    size_t from;             /* The position in `list` at which the next round starts. */
    size_t overtaking_from;  /* The same for a round during a rest or a pending query. */
    uint64_t laps;           /* The number of times that `from` has gone around the list. */
    raft_index polled_index; /* The applied index at the last round. */
    uint64_t replaced;       /* The value of `applier.replaced` at the last check. */
    uint64_t reads;          /* The number of queries run since the process started. */
    uint64_t diverged_ms;    /* Since when the state is known to differ; 0 if it does not. */

    struct query_watches_run run; /* The query that has begun last, and has not ended. */
    bool is_blocked;              /* The next round begins once the pending query has ended (queries_is_pending). */
    uint64_t starts;              /* `starts` of the service's program at the last check. */
};

void query_watches_clear(struct node *node);
/* Cancels a watch. Returns false if the ticket is unknown. The other client calls are in server/node/node.h. */
bool query_watches_cancel(struct node *node, uint64_t ticket);
/* Returns true, with the reason, if the node can no longer serve an open watch that began at `added_ms`. */
bool query_watches_must_end(const struct node *node, bool stale, uint64_t added_ms, struct problem *out_problem);
/* Returns true if watches have waited for another client's query, and so go before the next one. */
bool query_watches_go_first(const struct node *node);
/* Sends changed results to all open watches. Costs nothing while there are no watches. */
void query_watches_turn(struct node *node);

void query_watches_check_invariants(const struct query_watches *watches);

#endif
