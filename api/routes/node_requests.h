/* Questions to other nodes side by side, for what this node shows of the cluster: each is a GET below the node's URL.
 * Whoever asks is called once, when all have ended; a dead node costs its time-out, not more. */
#ifndef RAFTD_API_ASK_NODES_H
#define RAFTD_API_ASK_NODES_H

#include "api/http/internal.h"

enum { ASK_NODES_PATH_SIZE = 48 };

struct ask_nodes;

struct ask_nodes_one {
    struct ask_nodes *ask; /* Borrowed. */
    raft_node_id id;
    char url[MEMBERS_URL_SIZE];
    char path[ASK_NODES_PATH_SIZE]; /* Empty: it is this node, which is not asked. */
    uint64_t ticket;                /* 0: no question is under way. */
    unsigned status;                /* HTTP; 0: there was no answer, */
    char why[PROBLEM_DETAIL_SIZE];  /* for this reason. */
    char *body;                     /* Of a 200; owned. NULL: there was none. */
    size_t size;
    struct json_span object; /* The body, if it is a JSON object of that node and of this cluster; else empty. */
    bool stranger;           /* It is an object of another node or cluster. */
    uint64_t sent_us;        /* By CLOCK_BOOTTIME, as the next one. */
    uint64_t got_us;
    uint64_t got_wall_ms;
};

struct ask_nodes {
    struct api *api;             /* Borrowed. */
    void (*done)(void *context); /* All have ended. In peers_run; it may destroy this. */
    void *context;
    size_t open; /* Questions under way. 0 after the last one was added: nobody was asked, and `done` is not called. */
    size_t count;
    size_t capacity;
    struct ask_nodes_one list[]; /* In the order in which they were added. */
};

struct ask_nodes *ask_nodes_create(struct api *api, size_t capacity, void (*done)(void *context), void *context);
/* Ends what is under way. NULL is a no-op. */
void ask_nodes_destroy(struct ask_nodes *ask);

/* Asks the node with this id at this URL. A client URL that it tells is remembered (client_urls.h). */
void ask_nodes_add(struct ask_nodes *ask, raft_node_id id, const char *url, const char *path, uint32_t timeout_ms);

/* Asks all members, each for no longer than API_ASK_TIMEOUT_MS. This node is in the list, too; before there are members, so
 * are those that it waits for. That is up to ASK_NODES_ALL. */
enum { ASK_NODES_ALL = RAFT_MEMBERS_MAX + 1 };
void ask_nodes_all(struct ask_nodes *ask, const char *path);

#endif
