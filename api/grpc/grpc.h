/* gRPC over HTTP/2, for the state machine whose other_api names methods (api/http/extension_api.h). libnghttp2 reads and
 * writes the frames; what is added here is the calls, their deadlines, and what keeps one client from taking all there is.
 *
 * A connection that has said hello stays for as long as its client is there: clients hold dozens that are silent for hours.
 * Who is gone is found by a PING of ours. There are as many as --max-connections; one more closes the one that has been
 * without a call for the longest.
 *
 * Threads: the reactor's only. */
#ifndef RAFTD_API_GRPC_H
#define RAFTD_API_GRPC_H

#include "api/grpc/call.h"
#include "api/http/acceptor.h"

enum {
    GRPC_STREAMS_MAX = 10000,  /* Open calls of all clients, except anonymous ones. */
    GRPC_HELLO_MS = 10000,     /* For the client's first frame, and for a header to end that has begun. */
    GRPC_MESSAGE_MS = 60000,   /* For a message to come whole, */
    GRPC_STALLED_MS = 60000,   /* and for a client to take something of what waits for it. */
    GRPC_SILENCE_MS = 60000,   /* After which a client is asked whether it is there, */
    GRPC_ANSWER_MS = 20000,    /* and given up when it says nothing for so long. */
    GRPC_LEADERLESS_MS = 3000, /* After which calls end that want a node with a leader. */
    GRPC_PINGS_MAX = 1000      /* In GRPC_SILENCE_MS, while neither side says anything else. */
};

/* The budget of anonymous calls: those without valid credentials, whether their method needs none or they are rejected.
 * They take nothing of the limits above. */
enum {
    GRPC_ANONYMOUS_CONNECTION_MAX = 256, /* Open calls on a connection. */
    GRPC_ANONYMOUS_OPEN_MAX = 2048,      /* Open calls of all connections. */
    GRPC_ANONYMOUS_STREAMS_MAX = 8192,   /* The same, with ended calls whose response is not sent yet. */
    GRPC_ANONYMOUS_MESSAGE_MAX = 1024,   /* Bytes of a request. */
    GRPC_ANONYMOUS_BYTES_MAX = 16 << 20, /* Incomplete requests, and large unsent responses. */
    GRPC_ANONYMOUS_FRAMES_MAX = 1024     /* Queued frames for a client that does not read, and has never authenticated. */
};

struct grpc;

/* NULL: no epoll descriptor is to be had. */
struct grpc *grpc_create(struct api *api, grpc_find_method find);
/* Cancels every call. NULL is a no-op. */
void grpc_destroy(struct grpc *grpc);

/* Serves a connection that was accepted, and owns it from then on. `secured`: its client speaks TLS. */
void grpc_take(struct grpc *grpc, const struct door_guest *guest, bool secured);

int grpc_descriptor(const struct grpc *grpc);
uint64_t grpc_timeout_ms(const struct grpc *grpc, uint64_t now_ms);
/* `ready`: the descriptor may be. What methods have sent goes out either way. */
void grpc_run(struct grpc *grpc, bool ready);

/* Checks the credentials of all open calls again. Ends those that are no longer allowed, except for a unary call that is
 * being handled and has a timeout. */
void grpc_recheck_access(struct grpc *grpc);

/* Shutdown: clients are told to go elsewhere, streams end, single requests are still answered. */
void grpc_stop(struct grpc *grpc);
bool grpc_is_idle(const struct grpc *grpc);

#endif
