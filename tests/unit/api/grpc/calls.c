#include "tests/unit/api/grpc/calls.h"

#include "server/base/memory.h"

#include <check.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PREFIX = 5 };

struct calls_seen calls_seen;

/* -- The methods -- */

static void on_begin(struct grpc_call *call) {
    calls_seen.begun++;
    calls_seen.last = *call;
    calls_seen.open = call;
}

static void on_cancel(struct grpc_call *call) {
    calls_seen.cancelled++;
    calls_seen.open = calls_seen.open == call ? NULL : calls_seen.open;
}

static void echo(struct grpc_call *call, const char *bytes, size_t size) {
    calls_seen.messages++;
    grpc_send(call, memory_copy(bytes, size), size);
}

static void echo_once(struct grpc_call *call, const char *bytes, size_t size) {
    echo(call, bytes, size);
    grpc_end(call, GRPC_OK, NULL);
}

static void on_half_closed(struct grpc_call *call) {
    calls_seen.half_closed++;
    grpc_end(call, GRPC_OK, NULL);
}

static void on_drained(struct grpc_call *call) {
    (void)call;
    calls_seen.drained++;
}

static void ignore_message(struct grpc_call *call, const char *bytes, size_t size) {
    (void)call;
    (void)bytes;
    (void)size;
    calls_seen.messages++;
}

static void hold_call(struct grpc_call *call, const char *bytes, size_t size) {
    ck_assert(size > 1 && bytes[0] == '"' && bytes[size - 1] == '"');
    calls_seen.held[calls_seen.held_count++] = call;
}

static size_t read_chunk(void *context, char *bytes, size_t capacity) {
    (void)context;
    size_t size = capacity < 1000 ? capacity : 1000;
    memset(bytes, 'b', size);
    return size;
}

static void send_big(struct grpc_call *call, const char *bytes, size_t size) {
    char *text = memory_text(bytes, size);
    const struct grpc_source source = {.read = read_chunk};
    grpc_send_source(call, strtoul(text, NULL, 10), &source);
    free(text);
    grpc_end(call, GRPC_OK, NULL);
}

static void send_whole(struct grpc_call *call, const char *bytes, size_t size) {
    char *text = memory_text(bytes, size);
    size_t wanted = strtoul(text, NULL, 10);
    free(text);
    grpc_send(call, memory_zalloc(wanted), wanted);
    grpc_end(call, GRPC_OK, NULL);
}

static void fail_call(struct grpc_call *call, const char *bytes, size_t size) {
    char *text = memory_text(bytes, size);
    grpc_end(call, GRPC_OUT_OF_RANGE, text);
    free(text);
}

static const struct grpc_method methods[] = {
    {.path = "/test.Echo/One", .role = TOKENS_READ, .begin = on_begin, .message = echo_once, .cancel = on_cancel},
    {.path = "/test.Echo/Stream",
     .role = TOKENS_READ,
     .streams = true,
     .begin = on_begin,
     .message = echo,
     .half_closed = on_half_closed,
     .drained = on_drained,
     .cancel = on_cancel},
    {.path = "/test.Echo/Silent", .role = TOKENS_READ, .begin = on_begin, .message = ignore_message, .cancel = on_cancel},
    {.path = "/test.Echo/Write", .role = TOKENS_WRITE, .class = ROUTE_CLASS_PROPOSE, .message = hold_call},
    {.path = "/test.Echo/Big", .role = TOKENS_READ, .begin = on_begin, .message = send_big, .cancel = on_cancel},
    {.path = "/test.Echo/Whole", .role = TOKENS_READ, .begin = on_begin, .message = send_whole, .cancel = on_cancel},
    {.path = "/test.Echo/Fail", .message = fail_call},
    {.path = "/test.Echo/Admin", .begin = on_begin, .message = echo_once, .role = TOKENS_ADMIN, .class = ROUTE_CLASS_ADMIN},
    {.path = "/etcdserverpb.KV/Put", .begin = on_begin, .message = echo_once},
};

static const struct grpc_method *find_method(const char *path, size_t size) {
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
        if (strlen(methods[i].path) == size && memcmp(methods[i].path, path, size) == 0) {
            return &methods[i];
        }
    }
    return NULL;
}

static bool owns(const char *path, size_t size) {
    (void)path;
    (void)size;
    return false;
}

static void *create(struct api *api) {
    return api;
}

static void do_nothing(void *state) {
    (void)state;
}

const struct extension_api calls_api = {
    .owns = owns, .create = create, .destroy = do_nothing, .turn = do_nothing, .find_method = find_method};

struct harness *calls_create(void) {
    calls_seen = (struct calls_seen){0};
    struct harness *harness = harness_create();
    harness->options.extension_api = &calls_api;
    return harness;
}

/* -- The client -- */

struct call_body {
    struct call_body *next; /* Next in the caller's list. */
    char *bytes;
    size_t size;
    size_t at;
    bool ends;
};

static struct call_reply *find_reply(struct caller *caller, int32_t id) {
    for (size_t i = 0; i < caller->count; i++) {
        if (caller->replies[i].id == id) {
            return &caller->replies[i];
        }
    }
    return NULL;
}

static void copy_text(char *out, size_t capacity, const uint8_t *value, size_t size) {
    snprintf(out, capacity, "%.*s", (int)size, (const char *)value);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_size,
                     const uint8_t *value, size_t size, uint8_t flags, void *context) {
    (void)session;
    (void)flags;
    (void)name_size;
    struct call_reply *reply = find_reply(context, frame->hd.stream_id);
    const char *text = (const char *)name;
    if (strcmp(text, ":status") == 0) {
        copy_text(reply->http_status, sizeof reply->http_status, value, size);
    } else if (strcmp(text, "grpc-status") == 0) {
        copy_text(reply->status, sizeof reply->status, value, size);
    } else if (strcmp(text, "grpc-message") == 0) {
        copy_text(reply->text, sizeof reply->text, value, size);
    } else if (strcmp(text, "content-type") == 0) {
        copy_text(reply->type, sizeof reply->type, value, size);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes, size_t size, void *context) {
    (void)session;
    (void)flags;
    struct call_reply *reply = find_reply(context, id);
    reply->bytes = memory_realloc(reply->bytes, reply->size + size + 1);
    memcpy(reply->bytes + reply->size, bytes, size);
    reply->size += size;
    reply->bytes[reply->size] = '\0';
    return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t code, void *context) {
    (void)session;
    struct call_reply *reply = find_reply(context, id);
    reply->closed = true;
    reply->error = code;
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    (void)session;
    struct caller *caller = context;
    if (frame->hd.type == NGHTTP2_GOAWAY) {
        caller->got_goaway = true;
        caller->goaway_id = frame->goaway.last_stream_id;
        caller->goaway_error = frame->goaway.error_code;
        copy_text(caller->goaway_text, sizeof caller->goaway_text, frame->goaway.opaque_data,
                  frame->goaway.opaque_data_len);
    }
    caller->got_settings = caller->got_settings || frame->hd.type == NGHTTP2_SETTINGS;
    caller->resets += frame->hd.type == NGHTTP2_RST_STREAM ? 1 : 0;
    caller->pings += frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0 ? 1 : 0;
    return 0;
}

struct caller *caller_on(struct harness *harness, int client) {
    struct caller *caller = memory_zalloc(sizeof *caller);
    caller->harness = harness;
    caller->client = client;
    nghttp2_session_callbacks *callbacks;
    ck_assert_int_eq(nghttp2_session_callbacks_new(&callbacks), 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    ck_assert_int_eq(nghttp2_session_client_new(&caller->session, callbacks, caller), 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(caller->session, NGHTTP2_FLAG_NONE, NULL, 0);
    return caller;
}

struct caller *caller_open(struct harness *harness) {
    int client = client_open(harness);
    /* Nagle's algorithm would hold a frame back for a time that no number of turns is sure to cover. */
    const int on = 1;
    ck_assert_int_eq(setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
    return caller_on(harness, client);
}

static ssize_t push(gnutls_transport_ptr_t context, const void *bytes, size_t size) {
    const struct caller *caller = context;
    for (size_t at = 0; at < size; at += caller->chunk_size) {
        size_t left = size - at;
        if (!client_send(caller->harness, caller->client, (const char *)bytes + at,
                         left < caller->chunk_size ? left : caller->chunk_size)) {
            errno = EPIPE;
            return -1;
        }
    }
    return (ssize_t)size;
}

static ssize_t pull(gnutls_transport_ptr_t context, void *bytes, size_t capacity) {
    const struct caller *caller = context;
    return recv(caller->client, bytes, capacity, MSG_DONTWAIT);
}

struct caller *caller_open_tls(struct harness *harness, const char *const *protocols, size_t chunk_size,
                               const char *certificate, const char *key) {
    struct caller *caller = caller_open(harness);
    caller->chunk_size = chunk_size;
    gnutls_certificate_allocate_credentials(&caller->credentials);
    if (certificate != NULL) {
        ck_assert_int_eq(gnutls_certificate_set_x509_key_file(caller->credentials, certificate, key, GNUTLS_X509_FMT_PEM),
                         0);
    }
    gnutls_init(&caller->tls, GNUTLS_CLIENT | GNUTLS_NONBLOCK);
    gnutls_set_default_priority(caller->tls);
    gnutls_credentials_set(caller->tls, GNUTLS_CRD_CERTIFICATE, caller->credentials);
    gnutls_datum_t names[4];
    unsigned count = 0;
    for (; protocols[count] != NULL; count++) {
        names[count] = (gnutls_datum_t){(unsigned char *)(uintptr_t)protocols[count], (unsigned)strlen(protocols[count])};
    }
    gnutls_alpn_set_protocols(caller->tls, names, count, 0);
    gnutls_transport_set_ptr(caller->tls, caller);
    gnutls_transport_set_push_function(caller->tls, push);
    gnutls_transport_set_pull_function(caller->tls, pull);
    int result;
    while ((result = gnutls_handshake(caller->tls)) == GNUTLS_E_AGAIN) {
        harness_turn(harness);
    }
    ck_assert_msg(result == 0, "%s", gnutls_strerror(result));
    return caller;
}

ssize_t caller_receive(struct caller *caller, void *bytes, size_t capacity) {
    if (caller->tls == NULL) {
        return recv(caller->client, bytes, capacity, MSG_DONTWAIT);
    }
    ssize_t size = gnutls_record_recv(caller->tls, bytes, capacity);
    errno = size == GNUTLS_E_AGAIN ? EAGAIN : ECONNRESET;
    return size < 0 ? -1 : size;
}

bool caller_send(struct caller *caller, const void *bytes, size_t size) {
    if (caller->tls == NULL) {
        return client_send(caller->harness, caller->client, bytes, size);
    }
    for (size_t at = 0; at < size;) { /* Each call sends one TLS record. */
        ssize_t sent = gnutls_record_send(caller->tls, (const char *)bytes + at, size - at);
        if (sent < 0) {
            return false;
        }
        at += (size_t)sent;
    }
    return true;
}

void caller_close(struct caller *caller) {
    for (size_t i = 0; i < CALLS_MAX; i++) {
        free(caller->replies[i].bytes);
    }
    while (caller->bodies != NULL) {
        struct call_body *body = caller->bodies;
        caller->bodies = body->next;
        free(body->bytes);
        free(body);
    }
    nghttp2_session_del(caller->session);
    if (caller->tls != NULL) {
        gnutls_deinit(caller->tls);
        gnutls_certificate_free_credentials(caller->credentials);
    }
    close(caller->client);
    free(caller);
}

void caller_send_unseen(struct caller *caller) {
    const uint8_t *bytes;
    for (ssize_t size; (size = nghttp2_session_mem_send(caller->session, &bytes)) > 0;) {
        ck_assert_int_eq(send(caller->client, bytes, (size_t)size, 0), size);
    }
}

void caller_turn(struct caller *caller) {
    const uint8_t *bytes;
    ssize_t size;
    while ((size = nghttp2_session_mem_send(caller->session, &bytes)) > 0) {
        if (!caller_send(caller, bytes, (size_t)size)) {
            caller->ended = true;
            return;
        }
    }
    harness_turn(caller->harness);
    uint8_t input[65536];
    while (!caller->not_reading && (size = caller_receive(caller, input, sizeof input)) > 0) {
        ck_assert_int_eq(nghttp2_session_mem_recv(caller->session, input, (size_t)size), size);
    }
    caller->ended = caller->ended || (!caller->not_reading && (size == 0 || errno != EAGAIN));
}

static ssize_t read_body(nghttp2_session *session, int32_t id, uint8_t *buffer, size_t capacity, uint32_t *out_flags,
                         nghttp2_data_source *source, void *context) {
    (void)session;
    (void)id;
    (void)context;
    struct call_body *body = source->ptr;
    size_t left = body->size - body->at;
    size_t size = left < capacity ? left : capacity;
    if (size == 0) {
        return NGHTTP2_ERR_DEFERRED;
    }
    memcpy(buffer, body->bytes + body->at, size);
    body->at += size;
    if (body->at == body->size) {
        *out_flags |= body->ends ? NGHTTP2_DATA_FLAG_EOF : 0;
        free(body->bytes);
        body->bytes = NULL;
    }
    return (ssize_t)size;
}

static nghttp2_nv field(const char *name, const char *value) {
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NONE};
}

static struct call_reply *submit_request(struct caller *caller, const nghttp2_nv *fields, size_t count,
                                         struct call_body *body) {
    body->next = caller->bodies;
    caller->bodies = body;
    const nghttp2_data_provider provider = {.source.ptr = body, .read_callback = read_body};
    ck_assert_uint_lt(caller->count, CALLS_MAX);
    struct call_reply *reply = &caller->replies[caller->count];
    free(reply->bytes);
    *reply = (struct call_reply){0};
    reply->id = nghttp2_submit_request(caller->session, NULL, fields, count,
                                       body->size > 0 || !body->ends ? &provider : NULL, NULL);
    if (reply->id < 0) {
        return NULL;
    }
    caller->count++;
    reply->body = body->ends ? NULL : body;
    return reply;
}

static struct call_reply *begin_call(struct caller *caller, const char *path, struct call_body *body, const char *name,
                                     const char *value) {
    const nghttp2_nv fields[] = {field(":method", "POST"),
                                 field(":scheme", "http"),
                                 field(":path", path),
                                 field(":authority", caller->authority != NULL ? caller->authority : "127.0.0.1:2371"),
                                 field("content-type", "application/grpc"),
                                 field("te", "trailers"),
                                 field(name != NULL ? name : "user-agent", value != NULL ? value : "test")};
    return submit_request(caller, fields, sizeof fields / sizeof fields[0], body);
}

struct call_reply *caller_request(struct caller *caller, const char *method, const char *path, const char *const *fields,
                                  const char *body, bool ends) {
    nghttp2_nv list[16] = {field(":method", method), field(":scheme", "http"), field(":path", path),
                           field(":authority", caller->authority != NULL ? caller->authority : "127.0.0.1:2371")};
    size_t count = list[3].valuelen > 0 ? 4 : 3;
    for (; fields != NULL && fields[0] != NULL; fields += 2) {
        ck_assert_uint_lt(count, sizeof list / sizeof list[0]);
        list[count++] = field(fields[0], fields[1]);
    }
    struct call_body *content = memory_zalloc(sizeof *content);
    size_t size = body != NULL ? strlen(body) : 0;
    *content = (struct call_body){.bytes = memory_text(size > 0 ? body : "", size), .size = size, .ends = ends};
    return submit_request(caller, list, count, content);
}

static struct call_body *make_body(size_t size, bool ends) {
    struct call_body *body = memory_zalloc(sizeof *body);
    *body = (struct call_body){.bytes = memory_zalloc(PREFIX + size), .size = PREFIX + size, .ends = ends};
    for (size_t i = 0; i < 4; i++) {
        body->bytes[1 + i] = (char)(size >> (8 * (3 - i)));
    }
    return body;
}

struct call_reply *caller_begin(struct caller *caller, const char *path, const char *message, size_t size, bool ends,
                                const char *name, const char *value) {
    struct call_body *body = make_body(size, ends);
    memcpy(body->bytes + PREFIX, message, size);
    return begin_call(caller, path, body, name, value);
}

void caller_send_message(struct caller *caller, struct call_reply *reply, const char *message, size_t size) {
    struct call_body *more = make_body(size, false);
    struct call_body *body = reply->body;
    ck_assert_ptr_null(body->bytes); /* The previous message has been sent. */
    memcpy(more->bytes + PREFIX, message, size);
    more->next = body->next;
    *body = *more;
    free(more);
    nghttp2_session_resume_data(caller->session, reply->id);
}

struct call_reply *caller_begin_partial(struct caller *caller, const char *path, size_t size, size_t sent) {
    struct call_body *body = make_body(size, false);
    body->size = PREFIX + sent;
    return begin_call(caller, path, body, NULL, NULL);
}

void caller_until(struct caller *caller, bool (*done)(const struct caller *caller)) {
    for (int i = 0; i < 20000 && !done(caller); i++) {
        caller_turn(caller);
    }
    ck_assert(done(caller));
}

static bool is_served(void *context) {
    struct caller *caller = context;
    caller_turn(caller);
    return caller->got_settings || caller->ended;
}

void caller_settle(struct caller *caller) {
    harness_until(caller->harness, is_served, caller);
    for (int i = 0; i < 20; i++) {
        caller_turn(caller);
    }
}

void caller_await(struct caller *caller, struct call_reply *reply) {
    for (int i = 0; i < 20000 && !reply->closed && !caller->ended; i++) {
        caller_turn(caller);
    }
    ck_assert(reply->closed || caller->ended);
}

void caller_await_bytes(struct caller *caller, struct call_reply *reply, size_t size) {
    for (int i = 0; i < 20000 && reply->size < size && !caller->ended; i++) {
        caller_turn(caller);
    }
    ck_assert_uint_ge(reply->size, size);
}

void check_call(struct caller *caller, const char *path, const char *message, const char *status, const char *response) {
    struct call_reply *reply = caller_begin(caller, path, message, strlen(message), true, NULL, NULL);
    caller_await(caller, reply);
    ck_assert_str_eq(reply->http_status, "200");
    ck_assert_str_eq(reply->type, "application/grpc");
    ck_assert_str_eq(reply->status, status);
    ck_assert_uint_eq(reply->size, response != NULL ? PREFIX + strlen(response) : 0);
    ck_assert(response == NULL || memcmp(reply->bytes + PREFIX, response, strlen(response)) == 0);
}
