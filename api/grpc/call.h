/* One call of gRPC as the methods see it: from its header to its status.
 *
 *     begin -> (message)* -> half_closed -> grpc_end        or, at any time: cancel
 *
 * The wire (HTTP/2, flow control, framing, deadlines, who may) is below this; what a call means is above it. Everything
 * runs on the loop's thread. A method may answer inside any of these functions or later; after grpc_end or cancel there is
 * no call any more. */
#ifndef RAFTD_API_GRPC_CALL_H
#define RAFTD_API_GRPC_CALL_H

#include "api/http/access.h"
#include "api/http/internal.h"

/* Codes of gRPC. */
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

/* The status of HTTP that says the same, as etcd's JSON gateway has it. */
unsigned grpc_http_status(enum grpc_code code);

struct grpc_call;

/* A message that is written piece by piece while it is sent. Its size is known from the start: it goes out first. */
struct grpc_source {
    void *context;
    /* Writes the next bytes, at least one and at most `capacity`. */
    size_t (*read)(void *context, char *bytes, size_t capacity);
    void (*close)(void *context); /* Once: all is written, or the call has ended before. */
};

/* Functions may be NULL, but for `message`. */
struct grpc_method {
    const char *path;      /* "/etcdserverpb.KV/Range" */
    enum tokens_role role; /* Who may call it, where tokens are asked for. TOKENS_NO_ROLE: everybody. */
    enum route_class class;
    bool streams; /* The client may send many messages. Otherwise there is exactly one, and `message` is called when it is
                     whole. */
    bool endless; /* The responses to its one message never end. */
    void (*begin)(struct grpc_call *call);
    /* A whole message, borrowed for the call. */
    void (*message)(struct grpc_call *call, const char *bytes, size_t size);
    /* The client of a stream has said all it wants to say. */
    void (*half_closed)(struct grpc_call *call);
    /* What was sent has gone to the system: there is room for more. */
    void (*drained)(struct grpc_call *call);
    /* The client is gone, has cancelled, or its deadline has passed: undo what was begun; nothing can be sent. */
    void (*cancel)(struct grpc_call *call);
};

struct grpc_call {
    struct api *api;
    const struct grpc_method *method;
    struct access_who who;
    bool inside;     /* As request_is_inside; of calls that ask for the cluster's status. */
    bool has_token;  /* It carries a token. */
    bool has_leader; /* Metadata "hasleader: true": the wire ends it when this node has known no leader for a while. */
    /* Set by the method, at the latest in `cancel`: a command of the call has taken effect, or still may (outcome.h). */
    bool may_take_effect;
    uint64_t begun_us;   /* Of the monotonic clock. */
    uint64_t timeout_ms; /* Of "grpc-timeout"; 0: none. */
    const char *problem; /* How the audit log calls what ends it; NULL: nothing. */
    void *state;         /* The method's own. */
    uint64_t ticket;     /* Likewise. */

    bool long_lived; /* Set by the method: no timeout ends the call, so the loss of its credentials must. */
};

/* Sends a message; takes `bytes`, which come from malloc, over. Where too many large ones wait to be read it is dropped,
 * and the call fails: at grpc_end, or soon by cancel. */
void grpc_send(struct grpc_call *call, char *bytes, size_t size);
/* Sends one of `size` bytes that are read as there is room for them. */
void grpc_send_source(struct grpc_call *call, size_t size, const struct grpc_source *source);
/* Bytes of messages that have not gone to the system. */
size_t grpc_unsent(const struct grpc_call *call);
/* Ends the call when all was sent. `text` is copied; NULL: none. */
void grpc_end(struct grpc_call *call, enum grpc_code code, const char *text);

enum { GRPC_UNAUTHORIZED_TEXT_SIZE = PROBLEM_DETAIL_SIZE + 64 };
/* Formats etcd's error for a call without a token, and returns `out_text`. Clients match that text, so it grows only if the
 * token file lists certificates and the client's was not accepted: then `problem` explains why. */
const char *grpc_format_no_token(const struct api *api, const struct access_who *who, const struct problem *problem,
                                 char out_text[GRPC_UNAUTHORIZED_TEXT_SIZE]);

/* The method of that path; NULL: there is none. Another API that speaks gRPC names it (api/http/extension_api.h). */
typedef const struct grpc_method *(*grpc_find_method)(const char *path, size_t size);

#endif
