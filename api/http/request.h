/* One request, from its first line to the last byte of its answer. The HTTP library calls in; what can be refused is
 * refused as early as it is known; a whole request goes to its route's handler, which answers at once or makes it wait.
 *
 *     target -> head -> (data)* -> handle -> [waiting] -> answered | streaming
 *
 * A handler that has to wait starts something that ends in a callback, calls request_wait, and answers in that callback.
 * Meanwhile the library neither reads from its connection nor times it. When its client hangs up, `cancel` is called and
 * nothing else will be. */
#ifndef RAFTD_API_REQUEST_H
#define RAFTD_API_REQUEST_H

#include "api/http/access.h"
#include "api/http/head.h"
#include "api/http/internal.h"
#include "api/http/parameters.h"
#include "api/http/route.h"
#include "api/http/submission.h"
#include "api/http/target.h"
#include "server/machine/ignored_members.h"

struct connection;
struct user_request;

enum request_stage {
    REQUEST_NONE,    /* Between requests. */
    REQUEST_TARGET,  /* Its first line is there. */
    REQUEST_HEAD,    /* Its header fields are there, and being judged. */
    REQUEST_BODY,    /* Its body is coming. */
    REQUEST_WORKING, /* Whole, in its handler. */
    REQUEST_WAITING, /* Suspended until somebody answers it. */
    REQUEST_ANSWERED,
    REQUEST_STREAMING /* Being answered for as long as it likes. */
};

struct request_body {
    char *data; /* Owned until request_take_body. */
    size_t size;
    size_t capacity;
    size_t limit;
    bool drop; /* Read and forget. */
};

struct request {
    struct api *api;
    struct connection *connection;
    struct account_client *client; /* Pays for what the request holds; shared by the requests of a connection. */
    enum request_stage stage;
    const char *method;
    const struct route *route;             /* NULL: none. */
    const struct extension_api *other_api; /* Whose business the path is; NULL: this interface's own. */
    char allow[ROUTE_ALLOW_SIZE];
    char *text; /* Owned; the raw target, and after it the decoded path. Kept from request to request. */
    size_t text_capacity;
    const char *target_end; /* Where the target ends for the library. */
    struct access_principal who;
    struct target target;
    struct head head;
    struct parameters parameters;
    uint64_t begun_us; /* When it was whole; 0: it never was. */
    uint64_t path_id;  /* The number in the path, where the route has one. */
    struct request_body body;
    struct throttle_entry throttled;
    struct charge body_charge;     /* Lasts until the request ends, because its command or query keeps the body. */
    struct charge response_charge; /* The buffer of the response, or the space that is reserved for it. */
    bool v1;
    bool preflight; /* A browser asks for a page of a listed origin whether it may ask. */
    bool refused;   /* To be answered with `problem` as soon as may be. */
    bool unread;    /* Answered while its body may still be coming: the connection ends with it. */
    bool gone;      /* The client has hung up: there is nobody to answer. */
    bool listed_origin;
    struct problem problem;
    struct ignored_members ignored; /* The value of Raft-Ignored. */
    /* While waiting or streaming: */
    void (*cancel)(struct request *request);
    void (*due)(struct request *request);
    /* Ends the request when its credentials are no longer valid (revocation.h). NULL: the request is short, and completes.
     */
    void (*revoke)(struct request *request, const struct problem *problem);
    /* Returns false if the principal's present prefixes no longer allow the request (api/permission). May be NULL. */
    bool (*recheck)(const struct request *request, struct problem *out_problem);
    void *held;         /* Owned; the keys or the query that `recheck` checks. */
    void *state;        /* The handler's own; freed by its callback or its cancel. */
    const void *format; /* The propose_format or query_format of a request that waits for the state machine. */
    uint64_t ticket;
    uint64_t access_ticket;       /* The read index that the handler waits for (user_access.h); 0: none. */
    struct submission submission; /* Its write or read (api/submit). */
    size_t bad_offset;            /* The offset at which the body of a rejected command stops being JSON. */
};

/* The library's calls, by api/http/http.c and api/grpc/http_stream.c. `raw` is the target as it came. */
void request_target(struct request *request, const char *raw);
/* Checks `request->head`, which the caller has filled in. `complete_target` is false if a NUL has truncated the target. */
void request_check_head(struct request *request, const char *method, bool complete_target, bool needs_host);
/* Part of the body. False: end the connection. */
bool request_data(struct request *request, const char *bytes, size_t size);
/* What stands between the pieces of the body is longer than the library can read: it is answered, and has to be closed. */
void request_refuse_framing(struct request *request);
/* The body is complete: answered or waiting when this returns. */
void request_handle(struct request *request);
/* Back to REQUEST_NONE, ready for the next one on the connection; cancels what still waits. */
void request_end(struct request *request);
/* The client has hung up. */
void request_hung_up(struct request *request);
/* The time given to it is over. False: its connection must be closed. */
bool request_due(struct request *request);
/* Frees what is kept from request to request. */
void request_clear(struct request *request);

struct user_request request_describe_user(struct request *request);

/* -- For handlers -- */

/* The answer will come later; `cancel` undoes what was started (called at most once, never after an answer). */
void request_wait(struct request *request, void (*cancel)(struct request *request), void *state);
/* The same where the node is asked, which answers the request's `ticket`: what was asked is cancelled. */
void request_wait_node(struct request *request);
/* While it waits, `due` is called when the time of http_set_due has come; the handler sets the next, or none. */
void request_wait_due(struct request *request, void (*due)(struct request *request));
/* After an answer that is a stream (http_stream): it goes on until it ends by itself or its client is gone, when `cancel`
 * is called. `due` is called when the time of http_set_due has come; the handler sets the next. The state stays. */
void request_stream(struct request *request, void (*cancel)(struct request *request), void (*due)(struct request *request));
/* Responds to a GET whose keys are denied. For one of etcd's users, first waits for a read index, and runs the handler
 * again. */
void request_deny(struct request *request, const struct problem *problem);
/* Closes the connection without an answer, so that clients with several nodes ask another one. /metrics counts it as 503.
 */
void request_close(struct request *request);
/* Its client has called this node by the host of a member's own URL, as inside a network of containers. */
bool request_is_inside(const struct request *request);
/* The URL of a member for the client of this request: `url` for one that is inside, `client_url` for others, unless it is
 * NULL. With separate ports, `url` serves no clients, so an unknown client URL is returned as "". */
const char *request_member_url(const struct request *request, const char *url, const char *client_url);
/* Replaces a byte order mark with spaces. If the body is UTF-16, as PowerShell writes it, or is compressed, responds with
 * an error and returns false. Only the handlers of ROUTE_MESSAGE need to call it. */
bool request_check_json_encoding(struct request *request);
/* Returns the bytes of the body, which the caller must free. */
char *request_take_bytes(struct request *request);
/* Hands the body over as a counted buffer with one reference, the caller's. */
struct buffer *request_take_body(struct request *request);

/* Returns true for a read of a tool, such as the page, which does not count as a client's. The request must have a route.
 */
static inline bool request_is_probe(const struct request *request) {
    return request->route->is_monitoring || (request->head.probe.count > 0 && !request->route->changing);
}

#endif
