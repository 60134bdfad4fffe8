/* The interface between the gRPC server and its methods: one call, from its headers to its status.
 *
 *     begin -> (message)* -> half_closed -> grpc_end        or, at any time: cancel
 *
 * The server handles HTTP/2, flow control, framing, deadlines and authorization; the method gives the call its meaning.
 * Everything runs on the reactor's thread. A method may respond inside any of its callbacks, or later. It must not use the
 * call after grpc_end or `cancel`. */
#ifndef RAFTD_API_GRPC_CALL_H
#define RAFTD_API_GRPC_CALL_H

#include "api/http/access.h"
#include "api/http/internal.h"

/* gRPC status codes. */
enum grpc_code {
    GRPC_OK = 0,
    GRPC_CANCELLED = 1,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_NOT_FOUND = 5,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_UNAUTHENTICATED = 16
};

/* Returns the HTTP status that etcd's JSON gateway uses for `code`. */
unsigned grpc_http_status(enum grpc_code code);

#define GRPC_TOO_MANY_UNREAD "etcdserver: too many large responses wait to be read"

struct grpc_call;

/* Produces a message in chunks while it is sent. The size must be known in advance, because it is sent first. */
struct grpc_source {
    void *context;
    /* Writes the next bytes, at least one and at most `capacity`. Returns their number. */
    size_t (*read)(void *context, char *bytes, size_t capacity);
    void (*close)(void *context); /* Called once: after the last byte, or if the call ends earlier. May be NULL. */
};

/* A gRPC method. All callbacks except `message` may be NULL. */
struct grpc_method {
    const char *path;      /* "/etcdserverpb.KV/Range" */
    enum tokens_role role; /* Required role, if authentication is on. TOKENS_NO_ROLE: none. */
    enum route_class class;
    enum route_users users;
    bool allows_limited; /* As in struct route. */
    bool streams;        /* The client may send many messages. Otherwise it must send exactly one. */
    bool endless;        /* The responses to its one message never end. */
    bool blocks;         /* A response may take arbitrarily long. */
    bool at_most_once;   /* A repetition of the call would write keys again (outcome.h). */
    bool logs_in;        /* Clients call it before each new stream, and give up that stream if it fails for good. */
    void (*begin)(struct grpc_call *call);
    /* Receives a complete message. `bytes` is valid until the callback returns. */
    void (*message)(struct grpc_call *call, const char *bytes, size_t size);
    /* Called when the client has sent its last message. */
    void (*half_closed)(struct grpc_call *call);
    /* Called when all queued messages have been passed to the connection, so that the method can send more. */
    void (*drained)(struct grpc_call *call);
    /* Called when the server ends the call: for example, the client has disconnected or cancelled, or the deadline has
     * passed. The method must undo what it has begun, and cannot send anything. */
    void (*cancel)(struct grpc_call *call);
};

struct grpc_call {
    struct api *api;
    const struct grpc_method *method;
    struct access_principal principal;
    struct account_client *client; /* Pays for what the call holds; shared by the calls of a connection. */
    bool inside;                   /* The client used the host of a member's own URL. Only for ROUTE_CLASS_STATUS. */
    bool from_java;                /* The user agent is grpc-java, which jetcd uses (outcome.c). */
    bool requires_leader;   /* Metadata "hasleader: true": the call ends if the node has an outage without a leader. */
    bool has_no_other_node; /* The client has repeated a refused call at this node (api/grpc/failover.c). */
    /* Set by the method, at the latest in `cancel`: a command of the call has taken effect, or still may (outcome.h). */
    bool may_take_effect;
    uint64_t begun_us;   /* Start of the call, on the monotonic clock. */
    uint64_t timeout_ms; /* "grpc-timeout" plus GRPC_DEADLINE_MARGIN_MS; 0: none. */
    const char *problem; /* The name of a problem, to audit and to count; NULL: none. */
    const char *denial;  /* For the audit log: see access_find_denial. Borrowed until grpc_end returns. */
    void *state;         /* Reserved for the method. */
    uint64_t ticket;     /* Reserved for the method. */

    size_t held_bytes;  /* Set by the method: the memory that its listing or its watches take, or may keep alive. */
    bool long_lived;    /* Set by the method: no timeout ends the call, so the loss of its credentials must. */
    bool is_probe;      /* Set by the method: the call counts as no request of a client. */
    bool needs_cluster; /* Set by the method: the call waits for the leader, or for the log. */
    /* Set by the method before grpc_end: this node cannot serve the call. If it has an outage or is stopping, the server
     * may then refuse the stream instead of sending the status, so that the client repeats the call on another node. */
    bool unprocessed;
};

/* Queues a message and takes ownership of `bytes`, which must come from malloc. If the account rejects it,
 * drops the message; the call then fails at grpc_end, or is cancelled soon. */
void grpc_send(struct grpc_call *call, char *bytes, size_t size);
/* Queues a message of `size` bytes, which are read from `source` as the connection can take them. */
void grpc_send_source(struct grpc_call *call, size_t size, const struct grpc_source *source);
/* Returns the number of queued bytes that have not been passed to the connection. */
size_t grpc_unsent(const struct grpc_call *call);
/* Returns the socket of the call's connection. */
int grpc_call_socket(const struct grpc_call *call);
/* Ends the call. The status is sent after all queued messages. `text` is copied, and may be NULL. The server replaces the
 * status if it has dropped a message, or if `may_take_effect` is set and a client would repeat the call. */
void grpc_end(struct grpc_call *call, enum grpc_code code, const char *text);

enum { GRPC_UNAUTHORIZED_TEXT_SIZE = PROBLEM_DETAIL_SIZE + 64 };
/* Formats etcd's error for a call without a token, and returns `out_text`. Clients match that text, so it grows only if the
 * token file lists certificates and the client's was not accepted: then `problem` explains why. */
const char *grpc_format_no_token(const struct api *api, const struct access_principal *principal,
                                 const struct problem *problem, char out_text[GRPC_UNAUTHORIZED_TEXT_SIZE]);

/* Returns the method with this path, or NULL. The extension API supplies this function (api/http/extension_api.h). */
typedef const struct grpc_method *(*grpc_find_method)(const char *path, size_t size);

/* Returns the size limit for the request of a call that changes the state. */
size_t grpc_write_limit(const struct api *api);

#endif
