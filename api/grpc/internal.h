/* What the files of this room share. */
#ifndef RAFTD_API_GRPC_INSIDE_H
#define RAFTD_API_GRPC_INSIDE_H

#include "api/grpc/channel.h"
#include "api/grpc/grpc.h"
#include "api/grpc/headers.h"
#include "api/grpc/incoming.h"

#include <nghttp2/nghttp2.h>

enum {
    GRPC_INPUT_BYTES = 64 * 1024,  /* Read at once, */
    GRPC_OUTPUT_BYTES = 64 * 1024, /* and written at once, and the frame that goes beyond it. */
    GRPC_FRAME_BYTES = 16 * 1024 + 9,
    GRPC_WINDOW_BYTES = 1024 * 1024 /* Clients may send so much before they hear from us. */
};

/* A message that is to go out. */
struct grpc_outgoing {
    struct grpc_outgoing *next;
    unsigned char prefix[5];
    size_t sent; /* Of prefix and message. */
    size_t size; /* Of the message. */
    char *bytes; /* Owned; NULL: it is read from `source`. */
    struct grpc_source source;
};

struct grpc_stream {
    struct grpc_call call; /* First: a call is its stream. */
    struct grpc_connection *connection;
    struct grpc_stream *previous;
    struct grpc_stream *next;
    struct grpc_stream *next_drained;
    int32_t id;
    bool open;        /* The method has the call. */
    bool half_closed; /* The client says no more. */
    bool heard;       /* The one message of a call that does not stream has come. */
    bool answered;    /* The header of the answer has been handed over, */
    bool deferred;    /* and the library waits for more after it. */
    bool drained;     /* In the connection's list. */
    bool ended;       /* `code` and `text` follow what is still to go out. */
    bool noted;       /* What became of it has been counted. */
    bool overflowed;  /* There was no room for a message: it fails. */
    bool anonymous;   /* It counts in the budget of anonymous calls. */
    bool admitted;    /* It counts as an open one there. */
    enum grpc_code code;
    char *text; /* Owned; NULL: none. */
    struct grpc_incoming incoming;
    struct grpc_outgoing *first;
    struct grpc_outgoing *last;
    struct grpc_outgoing alone; /* The place of one that comes while none waits, as most do. */
    size_t unsent;
    size_t owned;         /* Bytes of messages that are kept here, */
    size_t held;          /* and of the allowance for them. */
    uint64_t moved_ms;    /* When something of it went out, or it began to wait for that. */
    uint64_t message_ms;  /* By when the message that is coming must be whole; UINT64_MAX: none is. */
    uint64_t deadline_ms; /* UINT64_MAX: none. */
};

/* The use of the budget of anonymous calls. */
struct grpc_anonymous_use {
    size_t streams;
    size_t open;
};

struct grpc_connection {
    struct grpc *grpc;
    struct grpc_connection *previous;
    struct grpc_connection *next;
    struct grpc_connection *next_busy;
    bool busy; /* In the list of those to be looked at. */
    struct grpc_channel channel;
    nghttp2_session *session;
    struct grpc_stream *streams;
    struct grpc_stream *drained; /* Their methods are to hear of it. */
    size_t stream_count;
    struct grpc_head head; /* Of the header that is coming. */
    struct certificate_identity certified;
    struct grpc_anonymous_use anonymous;
    bool authenticated; /* It has had a call that was not anonymous. */
    bool greeted;       /* Its first frame has come. */
    bool expelled;      /* It has asked too much of us. */
    bool closing;       /* All is said; it waits for the client to close. */
    char *rest;         /* Owned; what the system did not take; NULL: nothing. */
    size_t rest_size;
    size_t rest_sent;
    uint64_t begun_ms;
    uint64_t heard_ms;  /* When its client last said something, */
    uint64_t taken_ms;  /* and took something. */
    uint64_t header_ms; /* Since when a header is coming; 0: none is. */
    uint64_t asked_ms;  /* When it was asked whether it is there; 0: it has answered. */
    unsigned pings;     /* Of its client, without a word of anybody else, */
    uint64_t pings_ms;  /* since then. */
};

struct grpc {
    struct api *api;
    grpc_find_method find;
    int events;                    /* Our epoll descriptor. */
    struct grpc_identity identity; /* Of this node, where it has TLS. */
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;
    struct grpc_connection *connections;
    struct grpc_connection *busy; /* In the order in which they came to be. */
    struct grpc_connection *last_busy;
    size_t stream_count;
    struct grpc_anonymous_use anonymous;
    struct allowance anonymous_bytes;
    uint64_t next_sweep_ms;
    uint64_t leaderless_ms; /* Since when no leader is known here; 0: one is. */
    bool stopping;
    char input[GRPC_INPUT_BYTES];
    char output[GRPC_OUTPUT_BYTES + GRPC_FRAME_BYTES]; /* Of the connection that is being written to. */
    size_t output_size;
};

#define GRPC_TOO_MANY_ANONYMOUS "etcdserver: too many requests without a token"

#define GRPC_NO_LEADER "etcdserver: no leader"
/* No leader has been known here for GRPC_LEADERLESS_MS. */
static inline bool grpc_is_leaderless(const struct grpc *grpc) {
    return grpc->leaderless_ms != 0 && grpc->api->now_ms - grpc->leaderless_ms >= GRPC_LEADERLESS_MS;
}

/* -- turns.c -- */

/* There is something to read or to write: it has its turn in this run of the loop, or the next. */
void grpc_connection_wake(struct grpc_connection *connection);
/* There is not. */
void grpc_connection_rest(struct grpc_connection *connection);
/* Deadlines are looked at by then. */
void grpc_sweep_by(struct grpc *grpc, uint64_t at_ms);

/* -- connection.c -- */

/* Writes and reads for a while. What was read is answered in its next turn, together with what the node says to it. May
 * free the connection. */
void grpc_connection_turn(struct grpc_connection *connection);
struct grpc_connection *grpc_connection_create(struct grpc *grpc, int descriptor, bool secured);
void grpc_connection_destroy(struct grpc_connection *connection);
/* Tells its client to call elsewhere, or on a new one: calls that have begun go on. */
void grpc_connection_leave(struct grpc_connection *connection);
/* The same, and ends it at once. */
void grpc_connection_end(struct grpc_connection *connection);
/* Ends what is late, and answers when the next of it is. May free the connection. */
uint64_t grpc_connection_sweep(struct grpc_connection *connection, uint64_t now_ms);

/* -- session.c: what the library calls -- */

/* NULL: out of memory. */
nghttp2_session_callbacks *grpc_session_callbacks(void);

/* -- stream.c -- */

struct grpc_stream *grpc_stream_create(struct grpc_connection *connection, int32_t id);
void grpc_stream_destroy(struct grpc_stream *stream);
/* The whole header is in connection->head. */
void grpc_stream_begin(struct grpc_stream *stream);
void grpc_stream_data(struct grpc_stream *stream, const char *bytes, size_t size);
void grpc_stream_half_close(struct grpc_stream *stream);
/* Takes the call from its method, and ends it. */
void grpc_stream_fail(struct grpc_stream *stream, enum grpc_code code, const char *text);
/* Ends the call if its credentials no longer allow it. */
void grpc_stream_recheck_access(struct grpc_stream *stream);
/* The deadlines of its call. Answers the next one. */
uint64_t grpc_stream_sweep(struct grpc_stream *stream, uint64_t now_ms);

/* -- credentials.c -- */

/* Finds the client's role from the header. Returns false with the problem if the call may not begin. `method` may be NULL.
 */
bool grpc_stream_authenticate(struct grpc_stream *stream, const struct grpc_method *method, struct problem *out_problem);
/* Checks the credentials of an open call again. Returns false with the problem if the call must end. */
bool grpc_stream_reauthenticate(struct grpc_stream *stream, struct problem *out_problem);
/* Audits the problem, and returns the status for it. The text may be written to `buffer`. */
enum grpc_code grpc_stream_note_denied(struct grpc_stream *stream, const struct problem *problem,
                                       char buffer[GRPC_UNAUTHORIZED_TEXT_SIZE], const char **out_text);

/* -- anonymous.c: the budget of anonymous calls -- */

/* Counts a new stream. Every stream is anonymous until its header is checked. */
void grpc_anonymous_add(struct grpc_stream *stream);
/* Counts an anonymous call as open. Returns false if its connection has too many. */
bool grpc_anonymous_admit(struct grpc_stream *stream);
/* Stops counting a call as open. */
void grpc_anonymous_close(struct grpc_stream *stream);
/* Stops counting a stream. */
void grpc_anonymous_remove(struct grpc_stream *stream);
/* Returns the call that must end because too many are open: the oldest of the connection that has most. NULL: none must. */
struct grpc_stream *grpc_anonymous_excess_call(const struct grpc *grpc);
/* Returns the connection that must be closed because too many responses are unread. NULL: none must. */
struct grpc_connection *grpc_anonymous_excess_connection(const struct grpc *grpc);
/* Returns the budget for the bytes of this stream: `shared`, unless it is anonymous. */
struct allowance *grpc_stream_budget(const struct grpc_stream *stream, struct allowance *shared);

/* -- noting.c -- */

/* Its answer begins, or it ends without one; the first time counts. `problem`: why its client is refused; NULL: it is not.
 */
void grpc_stream_note(struct grpc_stream *stream, enum grpc_code code, const char *problem);
/* Audits a call that ends because of its credentials, even if it has sent responses. */
void grpc_stream_note_rejected(struct grpc_stream *stream, enum grpc_code code, const char *problem);
/* Its client is gone before that. */
void grpc_stream_note_gone(struct grpc_stream *stream);

/* -- outgoing.c: what is to go out on a stream -- */

/* The library writes the trailers, or the whole answer where nothing was sent. */
void grpc_stream_finish(struct grpc_stream *stream);
/* The next `size` bytes of its messages; there are as many. */
void grpc_stream_write(struct grpc_stream *stream, char *bytes, size_t size);
/* Forgets what has not gone out. */
void grpc_stream_drop(struct grpc_stream *stream);
/* An answer to who asks for something else than gRPC. */
void grpc_stream_refuse(struct grpc_stream *stream);

#endif
