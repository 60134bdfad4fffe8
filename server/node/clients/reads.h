/* The pending reads (§6.4).
 *
 *     requesting --- read index known ---> waiting --- applied that far ---> responded
 *
 * All queries of one kind (linearizable, lease) that arrive in a turn share one request for a read index, a "question". The
 * leader makes it to the consensus module, and a follower to the leader by /raft/v1/read_index. While READS_REQUESTS_MAX
 * requests of a kind are pending at the leader, newer queries are collected for the next one. */
#ifndef RAFTD_READS_H
#define RAFTD_READS_H

#include "server/node/clients/query_forwards.h"
#include "server/node/node.h"

enum {
    READS_REQUESTS_MAX = 2,
    READS_MARK_MS = 1000 /* Without a responsive leader, a mark expires, and the applied state must suffice. */
};

enum reads_state {
    READS_NEW,        /* Its index has not been requested. */
    READS_REQUESTING, /* It waits for the read index of request `question`. */
    READS_WAITING,    /* `index` must be applied. */
    READS_FORWARDED,  /* The leader is running the query (query_forwards.h). */
    READS_RETURNED,   /* `response` is set. */
    READS_RUNNING,    /* The state machine is running the query. */
    READS_ENDED       /* The next reads_deliver removes it from the list. */
};

struct reads_query {
    uint64_t ticket; /* Must be first, for table_by_id. */
    enum reads_state state;
    bool lease; /* The leader's lease suffices (§6.4.1). */
    bool forward;
    bool mark;      /* There is no query, and no callback. */
    bool is_urgent; /* Is delivered even after the slice is over. */
    bool is_stale;
    bool reads_keys;    /* As in struct node_query. */
    bool is_for_leader; /* The leader is to run it, so this node's state does not matter. */
    uint64_t question;
    raft_index index;    /* The larger of read index and min_index. */
    raft_index served;   /* A best-effort stale read waits for this index, too; 0: for none. */
    uint64_t give_up_ms; /* When it stops waiting for `served`, unless that is known to be committed. */
    uint64_t deadline_ms;
    uint64_t session;    /* Not 0: the query is about this session (§6.3), and has no body. */
    uint64_t owner;      /* As in struct node_query. */
    struct buffer *body; /* One reference. */
    struct json_span query;
    node_query_done done; /* NULL: the client is gone. */
    void *context;
    struct account_client *client;        /* As passed to node_postpone_query. Borrowed while `done` is set. */
    size_t response_bytes;                /* As passed to node_postpone_query; 0: the query was not postponed. */
    struct node_query_response *response; /* The leader's response to the forwarded query, or NULL. Owned. */
};

/* A pending request to the leader for a read index. */
struct reads_request {
    uint64_t question;
    bool lease;
    raft_index committed; /* The commit index when the request was sent. */
    raft_term term;       /* The term in which the request was sent. */
};

/* A follower's request for a read index, to be passed to this node's consensus module. */
struct reads_peer {
    uint64_t question;
    raft_node_id from; /* 0: the sender is not the member with its ID, but perhaps an earlier incarnation. */
    bool lease;
    bool asked; /* The module has it. That happens in the turn of its arrival, with a clock reading from after it. */
    uint64_t ticket;
    raft_round round;
};

/* The first queries of the list, which wait for an index or for a leader. A turn skips them until one of them may end or
 * request its index. Skipping can only delay a query: it passes the same checks before its response. */
struct reads_parked {
    size_t count;
    size_t cancelled;     /* This many of them have lost their client. */
    raft_index index;     /* The lowest index that one waits for. */
    uint64_t deadline_ms; /* The earliest deadline. */
    raft_node_id leader;  /* The leader when they were parked, or 0. */
};

struct reads {
    struct reads_query *list; /* Owned. In order of tickets. */
    size_t count;
    size_t capacity;
    size_t delivering; /* The position in `list` of the last query that has succeeded. */
    struct reads_parked parked;
    struct reads_peer *peers; /* Owned. */
    size_t peer_count;
    size_t peer_capacity;
    struct reads_request requests[2 * READS_REQUESTS_MAX];
    size_t request_count;
    uint64_t retry_ms;    /* The earliest time for another request, after the leader has rejected one or was unreachable. */
    raft_term retry_term; /* The term of the request that has failed. `retry_ms` does not apply to a later leader. */
    struct query_forwards forwards;
    size_t peer_query_count; /* The number of queries in `list` that followers have forwarded. */
};

void reads_clear(struct reads *reads);

/* Sets a mark, for a caller that starts at the current commit index, and returns its ticket. The mark remains until all
 * that was committed when it was set is applied here, but for at most READS_MARK_MS. */
uint64_t reads_catch_up(struct node *node, uint32_t timeout_ms);
bool reads_is_catching_up(const struct reads *reads, uint64_t ticket);
bool reads_cancel(struct reads *reads, uint64_t ticket);

/* Requests a read index for the new queries. */
void reads_turn(struct node *node);
/* Runs the queries whose index is applied, as far as time allows, and fails those that have timed out. */
void reads_deliver(struct node *node);
/* Like reads_deliver, but only for node_notify_when_idle. It makes no long call. */
void reads_resume_deferred(struct node *node);

/* Handles the consensus module's result for raft_read. */
void reads_confirmed(struct node *node, const struct raft_read_answer *answer);
/* Ends this node's MESSAGE_READ_INDEX with that context. `response` is NULL if there was none. */
void reads_on_response(struct node *node, uint64_t context, const struct message_answer *response);
/* Handles a peer's MESSAGE_READ_INDEX. */
void reads_receive(struct node *node, const struct message_request *request, uint64_t ticket);
/* Returns true if a response or an event of `bytes` must wait for memory, and then schedules a turn to check again. */
bool reads_awaits_memory(const struct node *node, struct account_client *client, size_t bytes);

void reads_check_invariants(const struct node *node);

#endif
