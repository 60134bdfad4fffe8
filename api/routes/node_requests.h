/* Sends GET requests to other nodes in parallel, for the paths that report on the cluster. Calls back once, when all
 * requests have completed. A dead node delays that by at most the timeout of its request. */
#ifndef RAFTD_API_NODE_REQUESTS_H
#define RAFTD_API_NODE_REQUESTS_H

#include "api/http/internal.h"

enum { NODE_REQUESTS_PATH_SIZE = 48 };

struct node_requests;

struct node_request {
    struct node_requests *requests; /* Borrowed. */
    raft_node_id id;
    char url[MEMBERS_URL_SIZE];
    char path[NODE_REQUESTS_PATH_SIZE]; /* Empty for this node, which gets no request. */
    uint64_t ticket;                    /* 0 if no request is in progress. */
    unsigned status;                    /* The HTTP status; 0 if there was no response. */
    struct peers_why why;               /* The reason why the request failed. */
    char *body;                         /* Owned. NULL unless the status is 200. */
    size_t size;
    struct json_span object; /* The body if it is a JSON object from the expected node and cluster; else empty. */
    bool wrong_node;         /* The body is a JSON object from another node or cluster. */
    uint64_t sent_us;        /* When the request was sent, by CLOCK_BOOTTIME. */
    uint64_t got_us;         /* When the request completed, by CLOCK_BOOTTIME. */
    uint64_t got_wall_ms;
    uint64_t connect_ticket;      /* 0 if no check of a new connection is in progress. */
    struct peers_why connect_why; /* The reason why that check failed; otherwise its text is empty. */
};

struct node_requests {
    struct api *api;             /* Borrowed. */
    void (*done)(void *context); /* Called from peers_run when all requests have completed. May destroy this struct. */
    void *context;
    size_t pending; /* Requests in progress. If no request was sent, this stays 0 and `done` is never called. */
    size_t count;
    size_t capacity;
    struct node_request list[]; /* In the order in which they were added. */
};

struct node_requests *node_requests_create(struct api *api, size_t capacity, void (*done)(void *context), void *context);
/* Cancels the requests in progress and frees the struct. Accepts NULL. */
void node_requests_destroy(struct node_requests *requests);

/* Sends GET `url` + `path` to the node `id`. If the response contains a client URL, caches it (client_urls.h). */
void node_requests_add(struct node_requests *requests, raft_node_id id, const char *url, const char *path,
                       uint32_t timeout_ms);

/* Sends a request to every other member, with the timeout API_NODE_REQUEST_TIMEOUT_MS, and adds this node to the list. If
 * there are no members yet, sends it to the nodes that this node waits for. Adds at most NODE_REQUESTS_ALL entries. */
enum { NODE_REQUESTS_ALL = RAFT_MEMBERS_MAX + 1 };
void node_requests_add_all(struct node_requests *requests, const char *path);

/* Also opens a new connection to each node that has a request for `path`. The request itself may reuse an open one, which
 * hides a new firewall rule or a lost host name. */
void node_requests_check_ports(struct node_requests *requests, const char *path);

#endif
