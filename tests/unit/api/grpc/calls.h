/* A client of gRPC on a loopback socket, and a machine's other_api whose methods say back what they are told. */
#ifndef RAFTD_TESTS_GRPC_CALLS_H
#define RAFTD_TESTS_GRPC_CALLS_H

#include "api/grpc/grpc.h"
#include "api/http/extension_api.h"
#include "tests/unit/api/harness.h"

#include <gnutls/gnutls.h>
#include <nghttp2/nghttp2.h>

enum { CALLS_MAX = 64, CALLS_TEXT = 256 };

struct call_body;

/* What came back on one stream. */
struct call_reply {
    int32_t id;
    char http_status[8];
    char status[8]; /* "grpc-status", empty: none. */
    char text[CALLS_TEXT];
    char type[CALLS_TEXT];
    char *bytes; /* Owned; of the messages, with their prefixes. */
    size_t size;
    bool closed;
    uint32_t error;         /* With which it was closed. */
    struct call_body *body; /* Of what is said, while more may follow. */
};

struct caller {
    struct harness *harness;
    int client;
    nghttp2_session *session;
    const char *authority; /* By which it calls the node; NULL: its address. */
    gnutls_session_t tls;  /* NULL: without TLS. */
    gnutls_certificate_credentials_t credentials;
    size_t piece;             /* At most so many bytes of TLS are sent at once. */
    bool ended;               /* The server has closed. */
    bool leaves;              /* It has said GOAWAY, */
    char why[32];             /* with this text. */
    bool deaf;                /* Reads nothing. */
    size_t pings;             /* Answered. */
    struct call_body *bodies; /* Owned; of all calls. */
    struct call_reply replies[CALLS_MAX];
    size_t count;
};

/* What the methods have been told, all together. */
struct calls_seen {
    size_t begun;
    size_t messages;
    size_t half_closed;
    size_t cancelled;
    size_t drained;
    struct grpc_call last; /* As it was when it began. */
    struct grpc_call *open;
};
extern struct calls_seen calls_seen;

/* /test.Echo/One: a message for a message. /test.Echo/Stream: the same, until the client has said all. /test.Echo/Silent:
 * nothing. /test.Echo/Big: the message is a number: so many bytes, read piece by piece. /test.Echo/Whole: as many at once.
 * /test.Echo/Fail: code 11 and the message as text. /test.Echo/Admin: as One, for admins. /etcdserverpb.KV/Put: as One. */
extern const struct extension_api calls_api;

/* A server with that other_api, not started. */
struct harness *calls_create(void);
struct caller *caller_open(struct harness *harness);
/* The same on a connection that is there. */
struct caller *caller_on(struct harness *harness, int client);
/* The same inside TLS, when hands have been shaken. It offers these protocols, NULL-terminated; `certificate` and `key` are
 * files of its own, NULL: none. */
struct caller *caller_open_tls(struct harness *harness, const char *const *protocols, size_t piece, const char *certificate,
                               const char *key);
void caller_close(struct caller *caller);
/* As recv(2) without waiting, and send(2) for all of it. */
ssize_t caller_receive(struct caller *caller, void *bytes, size_t capacity);
bool caller_send(struct caller *caller, const void *bytes, size_t size);

/* Begins a call with one message; `ends`: it is all the client says. `name` and `value` are one more field; NULL: none.
 * NULL: the server takes no more calls on this connection. */
struct call_reply *caller_begin(struct caller *caller, const char *path, const char *message, size_t size, bool ends,
                                const char *name, const char *value);
/* One message more, of a call that has not ended. */
void caller_say(struct caller *caller, struct call_reply *reply, const char *message, size_t size);
/* The same as caller_begin without that field, whose one message stops after `sent` of its `size` bytes. */
struct call_reply *caller_begin_cut(struct caller *caller, const char *path, size_t size, size_t sent);
/* Turns until the stream is closed, or the connection. */
void caller_await(struct caller *caller, struct call_reply *reply);
/* Turns until so many bytes of messages have come. */
void caller_await_bytes(struct caller *caller, struct call_reply *reply, size_t size);
/* Turns until `done` says true of it; fails the test after a while. */
void caller_until(struct caller *caller, bool (*done)(const struct caller *caller));
/* Sends and receives what there is. */
void caller_turn(struct caller *caller);
/* A whole call with one message and a text for an answer. */
void check_call(struct caller *caller, const char *path, const char *message, const char *status, const char *answer);

#endif
