/* One request, from its first line to the last byte of its response. The HTTP library calls the functions here. A request
 * is rejected as early as possible. A complete request goes to its route's handler, which responds at once or makes it
 * wait.
 *
 *     target -> head -> (data)* -> handle -> [waiting] -> responded | streaming
 *
 * A handler that has to wait starts an operation with a callback, calls request_wait, and responds in that callback. Until
 * then the library neither reads from the connection nor times it out. If the client hangs up, `cancel` is called, and no
 * other callback. */
#ifndef RAFTD_API_REQUEST_H
#define RAFTD_API_REQUEST_H

#include "api/http/access.h"
#include "api/http/head.h"
#include "api/http/internal.h"
#include "api/http/parameters.h"
#include "api/http/route.h"
#include "api/http/submission.h"
#include "api/http/target.h"

struct connection;
struct user_request;

enum request_stage {
    REQUEST_NONE,    /* Between requests. */
    REQUEST_TARGET,  /* The request line has arrived. */
    REQUEST_HEAD,    /* The header fields have arrived, and are being checked. */
    REQUEST_BODY,    /* The body is being received. */
    REQUEST_WORKING, /* The request is complete, and its handler is running. */
    REQUEST_WAITING, /* Suspended until a callback responds. */
    REQUEST_RESPONDED,
    REQUEST_STREAMING /* The response is a stream without a fixed end. */
};

struct request_body {
    char *data; /* Owned until request_take_body. */
    size_t size;
    size_t capacity;
    size_t limit;
    bool drop; /* The body is read and discarded. */
};

struct request {
    struct api *api;
    struct connection *connection;
    struct account_client *client; /* Pays for what the request holds; shared by the requests of a connection. */
    enum request_stage stage;
    const char *method;
    const struct route *route;             /* NULL: none. */
    const struct extension_api *other_api; /* The extension API that owns the path; NULL: raftd's own API does. */
    char allow[ROUTE_ALLOW_SIZE];
    char *text; /* Owned; the raw target, and after it the decoded path. Kept from request to request. */
    size_t text_capacity;
    const char *target_end; /* The end of the target in the library's buffer. */
    struct access_principal who;
    struct target target;
    struct head head;
    struct parameters parameters;
    uint64_t begun_us; /* The time at which the request was complete; 0: it never was. */
    uint64_t path_id;  /* The number in the path, where the route has one. */
    struct request_body body;
    struct throttle_entry throttled;
    struct charge body_charge;     /* Lasts until the request ends, because its command or query keeps the body. */
    struct charge response_charge; /* The buffer of the response, or the space that is reserved for it. */
    bool v1;
    bool preflight; /* A CORS preflight request for a page of a listed origin. */
    bool refused;   /* The response will be `problem`, as soon as it can be sent. */
    bool unread;    /* The response was sent while the body may still be arriving, so the connection ends with it. */
    bool gone;      /* The client has hung up, so no response is sent. */
    bool listed_origin;
    struct problem problem;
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
    uint64_t access_ticket;          /* The read index that the handler waits for (user_access.h); 0: none. */
    struct catch_up_waiter catch_up; /* Its wait while `who.must_catch_up` is set. */
    struct submission submission;    /* Its write or read (api/submit). */
    size_t bad_offset;               /* The offset at which the body of a rejected command stops being JSON. */
};

/* Begins a request; `raw` is the target as it was received. api/http/http.c and api/grpc/http_stream.c call this and the
 * following functions. */
void request_target(struct request *request, const char *raw);
/* Checks `request->head`, which the caller has filled in. `complete_target` is false if a NUL has truncated the target.
 * The caller reads the body only in REQUEST_BODY. In REQUEST_WAITING, a rejection follows once the token is checked. */
void request_check_head(struct request *request, const char *method, bool complete_target, bool needs_host);
/* Adds a part of the body. Returns false if the connection must be closed. */
bool request_data(struct request *request, const char *bytes, size_t size);
/* Rejects a request whose framing between two chunks is longer than the library can read. The connection must be closed
 * afterwards. */
void request_refuse_framing(struct request *request);
/* Handles a request whose body is complete. On return, the request has its response or is waiting. */
void request_handle(struct request *request);
/* Resets the request to REQUEST_NONE for the next one on the connection. Cancels it if it is still waiting. */
void request_end(struct request *request);
/* Reports that the client has hung up. */
void request_hung_up(struct request *request);
/* Reports that the request's deadline has passed. Returns false if the connection must be closed. */
bool request_due(struct request *request);
/* Frees the memory that is kept from one request to the next. */
void request_clear(struct request *request);

struct user_request request_describe_user(struct request *request);

/* -- For handlers -- */

/* Defers the response. `cancel` undoes what the handler has started; it is called at most once, and never after a
 * response. */
void request_wait(struct request *request, void (*cancel)(struct request *request), void *state);
/* Like request_wait, for a call of the node that has returned the request's `ticket`. Cancelling cancels that call. */
void request_wait_node(struct request *request);
/* Has `due` called at the time of http_set_due while the request waits. The handler then sets the next time, or none. */
void request_wait_due(struct request *request, void (*due)(struct request *request));
/* Marks the request as streaming, after http_stream. The stream continues until it ends by itself, or until its client
 * disconnects, which calls `cancel`. `due` is called at the time of http_set_due, and must set the next time. `state` is
 * kept. */
void request_stream(struct request *request, void (*cancel)(struct request *request), void (*due)(struct request *request));
/* Responds to a GET whose keys are denied. For one of etcd's users, first waits for a read index, and runs the handler
 * again. */
void request_deny(struct request *request, const struct problem *problem);
/* Closes the connection without a response, so that a client with several endpoints tries another one. /metrics counts that
 * as a 503. */
void request_close(struct request *request);
/* Returns true if the client has addressed this node by the host of a member's own URL, as inside a network of
 * containers. */
bool request_is_inside(const struct request *request);
/* Returns a member's URL for the client of this request: `url` if request_is_inside or if `client_url` is NULL, and
 * otherwise `client_url`. With separate ports, `url` serves no clients, so an unknown client URL is returned as "". */
const char *request_member_url(const struct request *request, const char *url, const char *client_url);
/* Replaces a byte order mark with spaces. If the body is compressed, responds with an error and returns false.
 * Only the handlers of ROUTE_MESSAGE need to call it. */
bool request_check_json_encoding(struct request *request);
/* Returns the bytes of the body, which the caller must free. */
char *request_take_bytes(struct request *request);
/* Returns the body as a counted buffer. The caller owns its only reference. */
struct buffer *request_take_body(struct request *request);

/* Returns true for a read of a tool, such as the page, which does not count as a client's. The request must have a route.
 */
static inline bool request_is_probe(const struct request *request) {
    return request->route->is_monitoring || (request->head.probe.count > 0 && !request->route->changing);
}

#endif
