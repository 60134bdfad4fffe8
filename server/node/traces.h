/* Traces single writes (POST /v1/propose?trace=true): records when this node performed each step, by its own clock. The
 * leader marks a traced entry in its AppendEntries, so every node records its own steps for that entry. GET
 * /v1/trace/{index} merges them.
 *
 * The newest TRACES_MAX traces are kept, in memory only. A trace accepts steps for TRACES_OPEN_MS. Traces are purely
 * diagnostic, and while none is open the recording functions return at once. */
#ifndef RAFTD_TRACES_H
#define RAFTD_TRACES_H

#include "server/raft/raft.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct message_outcome;
struct message_request;
struct node;
struct storage_write;

enum {
    TRACES_MAX = 8,
    TRACES_OPEN_MS = 60000,
    TRACE_STEPS_MAX = 2 * RAFT_MEMBERS_MAX + 12 /* Two per member, plus the other kinds below. */
};

/* In these comments, `node` is `trace_step.node`: the other node involved, if any. */
enum trace_step_kind {
    TRACE_ASKED,     /* The command arrived from a client (0), or was forwarded by `node`. */
    TRACE_PASSED_ON, /* Forwarded to the leader, `node`. */
    TRACE_APPENDED,  /* Appended to this leader's log. */
    TRACE_SENT,      /* First sent to `node`. */
    TRACE_RECEIVED,  /* Received from the leader, `node`. */
    TRACE_WRITING,   /* Handed to the disk. */
    TRACE_STORED,    /* On disk. */
    TRACE_CONFIRMED, /* `node` acknowledged that the entry is on its disk. */
    TRACE_COMMITTED, /* This node learned that the entry is committed. */
    TRACE_APPLIED,
    TRACE_TOLD,     /* The leader, `node`, responded to the forwarded command. */
    TRACE_ANSWERED, /* This node responded to the client (0) or to `node`. */
    TRACE_CUT,      /* Another entry replaced it in the log. */
    TRACE_COVERED   /* A snapshot was installed in its place, before it was applied. */
};

static inline const char *trace_step_name(enum trace_step_kind kind) {
    static const char *const names[] = {
        [TRACE_ASKED] = "asked",     [TRACE_PASSED_ON] = "passed_on", [TRACE_APPENDED] = "appended",
        [TRACE_SENT] = "sent",       [TRACE_RECEIVED] = "received",   [TRACE_WRITING] = "writing",
        [TRACE_STORED] = "stored",   [TRACE_CONFIRMED] = "confirmed", [TRACE_COMMITTED] = "committed",
        [TRACE_APPLIED] = "applied", [TRACE_TOLD] = "told",           [TRACE_ANSWERED] = "answered",
        [TRACE_CUT] = "cut",         [TRACE_COVERED] = "covered",
    };
    return names[kind];
}

struct trace_step {
    uint64_t at_us;
    raft_node_id node;
    enum trace_step_kind kind;
};

struct trace {
    bool open;
    uint64_t ticket;         /* The proposal's ticket if it waits on this node; otherwise 0. */
    uint64_t forward;        /* The number of the request that forwards it; 0 if none. */
    raft_node_id from;       /* The node that forwarded it here; 0 if none. */
    struct raft_entry_id id; /* {0,0} until the entry is known. */
    uint64_t write;          /* The number of the disk write that contains it; 0 if none yet. */
    uint64_t begun_ms;
    size_t count;
    struct trace_step steps[TRACE_STEPS_MAX];
};

/* Zero-initialise to begin. */
struct traces {
    struct trace list[TRACES_MAX];
    uint64_t begun; /* Traces started so far; the newest is list[(begun - 1) % TRACES_MAX]. */
    size_t open;
};

/* Starts tracing the proposal with `ticket`. `from` is the node that forwarded it, or 0 for a client. */
void traces_begin(struct node *node, uint64_t ticket, raft_node_id from);
bool traces_has(const struct node *node, uint64_t ticket);

/* -- Recording steps. These may be called for any write, traced or not. -- */

void traces_appended(struct node *node, uint64_t ticket, struct raft_entry_id id);
/* Records the number of the request that forwards the proposal. */
void traces_forwarding(struct node *node, uint64_t ticket, uint64_t forward);
void traces_forward_completed(struct node *node, uint64_t forward, raft_node_id leader,
                              const struct message_outcome *outcome);
void traces_responded(struct node *node, uint64_t ticket);
/* Marks the traced entries in an outgoing request and records the step. `context` is as in requests_in_flight_send. */
void traces_sent(struct node *node, raft_node_id to, struct message_request *request, uint64_t context);
void traces_received(struct node *node, const struct message_request *request);
void traces_writing(struct node *node, const struct storage_write *write, uint64_t number);
void traces_written(struct node *node, uint64_t number);
/* Records that node `from` has stored this leader's log up to `match_index`. */
void traces_confirmed(struct node *node, raft_node_id from, raft_index match_index);
/* Records which traced entries have been committed, applied or replaced, and closes expired traces. */
void traces_poll(struct node *node);

#endif
