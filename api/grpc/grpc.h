/* The HTTP/2 server. It serves the gRPC methods of the extension API (api/http/extension_api.h), if any. libnghttp2 reads
 * and writes the HTTP/2 frames. This module adds calls, their deadlines, and the limits that keep one client from
 * exhausting the node.
 *
 * Once its first frame has arrived, a connection has no idle timeout: clients keep dozens that are silent for hours. The
 * server sends a PING to detect a dead client. At --max-connections, a new connection replaces the longest silent one that
 * has neither an authenticated call nor unread input, preferably one that has sent no frame. If there is none, the new
 * connection is closed, so that its client tries another node. Admitting it only for requests would not do: a refused
 * stream can end a watch for good.
 *
 * Threads: only the reactor's thread may call these functions. */
#ifndef RAFTD_API_GRPC_H
#define RAFTD_API_GRPC_H

#include "api/grpc/call.h"
#include "api/http/acceptor.h"

enum {
    GRPC_STREAMS_MAX = 10000,      /* Open calls on a connection; also the least value of grpc_calls_max. */
    GRPC_CALLS_PER_CONNECTION = 4, /* The factor from --max-connections to grpc_calls_max. */
    GRPC_HANDSHAKE_MS = 10000,     /* Timeout for the client's first frame, and for a header block to end. */
    GRPC_MESSAGE_MS = 60000,       /* Timeout for a whole request message to arrive. */
    GRPC_STALLED_MS = 60000,       /* Timeout for a client to read any of a stream's unsent bytes. */
    GRPC_SILENCE_MS = 60000,       /* Silence after which the server sends a PING; also the timeout for a blocked write. */
    GRPC_PING_TIMEOUT_MS = 20000,  /* Further silence after which the server closes the connection. */
    GRPC_DEADLINE_MARGIN_MS = 50,  /* Added to grpc-timeout, so that the client's own timer normally ends the call. */
    GRPC_NOTICE_MS = 500,          /* Longest time between the first GOAWAY and the final one. */
    GRPC_RECONNECT_DELAY_MS = 250, /* Delay of a new connection, after clients were sent away because of an outage. */
    GRPC_OUTAGE_CONNECTION_MS = 10000, /* Time until a connection that begins during an outage gets GOAWAY. */
    GRPC_CERTIFICATE_DELAY_MS = 1000,  /* Delay of a connection with an invalid certificate, after such a one was closed. */
    GRPC_PINGS_MAX = 1000              /* Client PINGs per GRPC_SILENCE_MS with no HEADERS or DATA between them. */
};

/* Streams of a connection that may close before their response begins; each stream with a response offsets one. Beyond it,
 * the connection is drained. A client may cancel all of its open calls at once, and any number of calls that have had a
 * response, as etcd's Go client does in each KeepAliveOnce. */
enum { GRPC_CANCELLED_MAX = 2 * GRPC_STREAMS_MAX };

/* An anonymous call has no valid credentials, whether its method needs none or it is rejected. A call that is granted its
 * role because tokens are off or optional is not anonymous. Anonymous calls are charged to api->anonymous, and do not count
 * toward grpc_calls_max. */
enum { GRPC_ANONYMOUS_MESSAGE_MAX = 1024 }; /* Bytes of the request of an anonymous call. */

/* etcd's default limits. --max-command-bytes replaces the second, and raises the first with it. */
enum { GRPC_MESSAGE_MAX = 2 * 1024 * 1024, GRPC_WRITE_DEFAULT = 1536 * 1024 };

enum { GRPC_CODE_COUNT = GRPC_UNAUTHENTICATED + 1 };

struct grpc_method_counts {
    const struct grpc_method *method;
    uint64_t started;
    uint64_t handled[GRPC_CODE_COUNT]; /* Ended calls, by their status. */
};

/* The calls by method and status, and the bytes of their messages. */
struct grpc_counters {
    struct grpc_method_counts *methods; /* Owned; in the order of their first call. */
    size_t count;
    size_t capacity;
    uint64_t sent_bytes;
    uint64_t received_bytes;
};

struct grpc;

/* Returns the number of open calls of all clients, except anonymous ones, up to which streams and locks are admitted. */
static inline size_t grpc_calls_max(const struct api *api) {
    size_t calls = (size_t)GRPC_CALLS_PER_CONNECTION * api->options.limits.connections_max;
    return calls > GRPC_STREAMS_MAX ? calls : GRPC_STREAMS_MAX;
}

/* Creates the server. If `find` is NULL, it rejects every gRPC call. Returns NULL if its epoll descriptor or library state
 * cannot be allocated. */
struct grpc *grpc_create(struct api *api, grpc_find_method find);
/* Cancels every call and frees the server. Does nothing if `grpc` is NULL. */
void grpc_destroy(struct grpc *grpc);

/* Takes ownership of an accepted connection and serves it, with TLS if `secured` is set. */
void grpc_add_connection(struct grpc *grpc, const struct accepted_connection *accepted, bool secured);

/* Returns the counts of all calls. Another transport of the same methods may add its calls. */
struct grpc_counters *grpc_counters(struct grpc *grpc);
/* Returns the counts of a method, and adds them if they are missing. The pointer is valid until the next call. */
struct grpc_method_counts *grpc_counters_find(struct grpc_counters *counters, const struct grpc_method *method);
/* Returns gRPC's name of a status code, such as "DeadlineExceeded". */
const char *grpc_code_name(enum grpc_code code);

int grpc_descriptor(const struct grpc *grpc);
uint64_t grpc_timeout_ms(const struct grpc *grpc, uint64_t now_ms);
/* Runs one turn. `ready` means that the descriptor may be readable. Queued responses are sent in either case. */
void grpc_run(struct grpc *grpc, bool ready);

/* Checks the credentials of all open calls again. Ends those that are no longer allowed, except for a unary call that is
 * being handled and has a timeout. */
void grpc_recheck_access(struct grpc *grpc);

/* Begins the shutdown: sends GOAWAY to all clients and ends streaming calls. Unary calls that are open or in flight are
 * still served. New connections get no response until grpc_stop, so that clients use other nodes. */
void grpc_drain(struct grpc *grpc);
/* After grpc_drain, returns true if no call needs the cluster, and none can arrive. */
bool grpc_is_drained(const struct grpc *grpc);
/* Returns true if a TLS handshake is in progress. */
bool grpc_has_handshakes(const struct grpc *grpc);
/* Completes grpc_drain once no more connections are added: sends the final GOAWAY on each. */
void grpc_stop(struct grpc *grpc);
/* Returns true if every connection has sent all its output and only waits for the client to close. */
bool grpc_is_idle(const struct grpc *grpc);

#endif
