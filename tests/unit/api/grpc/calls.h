/* A gRPC test client on a loopback socket, and an extension API with echo methods for it to call. */
#ifndef RAFTD_TESTS_GRPC_CALLS_H
#define RAFTD_TESTS_GRPC_CALLS_H

#include "api/grpc/grpc.h"
#include "api/http/extension_api.h"
#include "tests/unit/api/harness.h"

#include <gnutls/gnutls.h>
#include <nghttp2/nghttp2.h>

enum { CALLS_MAX = 64, CALLS_TEXT = 256 };

struct call_body;

/* The response received on one stream. */
struct call_reply {
    int32_t id;
    char http_status[8];
    char status[8]; /* "grpc-status"; empty: none. */
    char text[CALLS_TEXT];
    char type[CALLS_TEXT];
    char *bytes; /* Owned; the messages, with their prefixes, and then a NUL. */
    size_t size;
    bool closed;
    uint32_t error;         /* HTTP/2 error code with which the stream was closed. */
    struct call_body *body; /* The request body, if more messages may follow. */
};

struct caller {
    struct harness *harness;
    int client;
    nghttp2_session *session;
    const char *authority; /* The :authority to send; NULL: 127.0.0.1:2371. caller_request omits an empty one. */
    gnutls_session_t tls;  /* NULL: without TLS. */
    gnutls_certificate_credentials_t credentials;
    size_t chunk_size;        /* Maximum number of TLS bytes in one write. */
    bool ended;               /* The server has closed the connection. */
    bool got_goaway;          /* The server has sent GOAWAY. */
    char goaway_text[32];     /* The debug data of that GOAWAY. */
    int32_t goaway_id;        /* The last stream that the latest GOAWAY reports as processed. */
    uint32_t goaway_error;    /* The error code of the latest GOAWAY. */
    size_t resets;            /* RST_STREAM frames that the server has sent. */
    bool got_settings;        /* The server has sent SETTINGS. */
    bool not_reading;         /* The client reads nothing. */
    size_t pings;             /* PINGs that the server has acknowledged. */
    struct call_body *bodies; /* Owned; the request bodies of all calls. */
    struct call_reply replies[CALLS_MAX];
    size_t count;
};

/* Counts the callbacks of all test methods. */
struct calls_seen {
    size_t begun;
    size_t messages;
    size_t half_closed;
    size_t cancelled;
    size_t drained;
    struct grpc_call last; /* Copy of the latest call, taken when it began. */
    struct grpc_call *open;
    struct grpc_call *held[CALLS_MAX]; /* The calls of /test.Echo/Write that have their message. */
    size_t held_count;
};
extern struct calls_seen calls_seen;

/* The test methods:
 *     /test.Echo/One        echoes one message
 *     /test.Echo/Stream     echoes messages until the client half-closes
 *     /test.Echo/Silent     never responds
 *     /test.Echo/Write      counts as a write, and leaves the response to the test
 *     /test.Echo/Big        sends as many bytes as the number in the request, in chunks
 *     /test.Echo/Whole      like Big, from one buffer
 *     /test.Echo/Fail       fails with code 11, and the request as the text
 *     /test.Echo/Admin      like One, but requires the admin role
 *     /etcdserverpb.KV/Put  like One
 */
extern const struct extension_api calls_api;

/* Creates a server with these methods, but does not start it. */
struct harness *calls_create(void);
struct caller *caller_open(struct harness *harness);
/* Creates a client on an existing connection. */
struct caller *caller_on(struct harness *harness, int client);
/* Connects and completes a TLS handshake that offers the NULL-terminated `protocols`. `certificate` and `key` are the
 * client's files, or NULL. */
struct caller *caller_open_tls(struct harness *harness, const char *const *protocols, size_t chunk_size,
                               const char *certificate, const char *key);
void caller_close(struct caller *caller);
/* caller_receive is a non-blocking recv(2). caller_send sends all bytes, and returns false on an error. */
ssize_t caller_receive(struct caller *caller, void *bytes, size_t capacity);
bool caller_send(struct caller *caller, const void *bytes, size_t size);

/* Begins a call with one message, and half-closes after it if `ends` is set. `name` and `value` are an extra header field,
 * or NULL. Returns NULL if the server accepts no more calls on this connection. */
struct call_reply *caller_begin(struct caller *caller, const char *path, const char *message, size_t size, bool ends,
                                const char *name, const char *value);
/* Begins a request that is not gRPC. `fields` are names and values in turn, NULL-terminated; NULL: none. `body` may be
 * NULL. The stream stays open after the body unless `ends` is set. */
struct call_reply *caller_request(struct caller *caller, const char *method, const char *path, const char *const *fields,
                                  const char *body, bool ends);
/* Sends another message on an open call. */
void caller_send_message(struct caller *caller, struct call_reply *reply, const char *message, size_t size);
/* Begins a call whose only message stops after `sent` of its `size` bytes. */
struct call_reply *caller_begin_partial(struct caller *caller, const char *path, size_t size, size_t sent);
/* Runs turns until the stream or the connection is closed. */
void caller_await(struct caller *caller, struct call_reply *reply);
/* Runs turns until `size` bytes of messages have arrived. */
void caller_await_bytes(struct caller *caller, struct call_reply *reply, size_t size);
/* Runs turns until `done` returns true. Fails the test after too many. */
void caller_until(struct caller *caller, bool (*done)(const struct caller *caller));
/* Waits until the acceptor's thread has handed the connection over. Then runs enough turns for the server to handle all
 * that the client has sent. */
void caller_settle(struct caller *caller);
/* Sends pending frames without running the server. They must fit into the socket, which must have no TLS. */
void caller_send_unseen(struct caller *caller);
/* Sends pending frames, runs one turn of the server, and receives its output. */
void caller_turn(struct caller *caller);
/* Makes a unary call, and checks its status and response message. `response` is NULL if no message is expected. */
void check_call(struct caller *caller, const char *path, const char *message, const char *status, const char *response);

#endif
