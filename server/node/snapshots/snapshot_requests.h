/* Clients who ask for a snapshot of this node (POST and GET /v1/snapshot): one that covers what was committed when they
 * asked, as far as there is a leader who can tell.
 *
 *     new --- that is applied here ---> waiting --- one covers it ---> [opening, on the long lane] ---> answered */
#ifndef RAFTD_SNAPSHOT_REQUESTS_H
#define RAFTD_SNAPSHOT_REQUESTS_H

#include "server/node/node.h"
#include "server/node/snapshots/snapshot_taking.h"

/* Who names no time-out waits so long for a file to be written and checked: who came back for a large state would want what
 * has changed meanwhile as well, and wait for the next file. */
enum { SNAPSHOT_REQUESTS_FILE_MS = 600000 };

struct snapshot_request {
    uint64_t ticket;
    uint64_t mark;             /* What was committed when it was made is to be covered (reads_catch_up). */
    uint64_t mark_deadline_ms; /* The mark is given up at this time. */
    raft_index index;          /* To be covered; 0: not judged yet. */
    bool open;                 /* The file is wanted, not only its name. */
    bool patient;              /* No time-out was named. */
    bool opening;
    bool again; /* It could not be opened, and another one is taken. */
    bool ended; /* `answer` is to be delivered. */
    uint64_t deadline_ms;
    struct node_snapshot_answer answer;
    node_snapshot_done done; /* NULL: the client is gone. */
    void *context;
};

struct snapshot_requests {
    struct snapshot_request *list; /* Owned. */
    size_t count;
    size_t capacity;
    bool is_opening; /* A file is being checked for one of them. */
};

void snapshot_requests_clear(struct snapshot_requests *requests);
bool snapshot_requests_cancel(struct snapshot_requests *requests, uint64_t ticket);
/* Before snapshots_turn: asks for what is not there yet. */
void snapshot_requests_turn(struct node *node);
/* Calls back all that have ended. */
void snapshot_requests_deliver(struct node *node);

#endif
