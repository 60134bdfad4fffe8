/* Serves a request on an HTTP/2 stream that is not a gRPC call. It takes the path of an HTTP/1 request
 * (api/http/request.h), and has a slot among the connections (api/http/connections.h). So authentication, the guard,
 * limits, deadlines, the audit log and metrics are the same for both protocols. The response may be sent during any call
 * here, or later. */
#include "api/grpc/internal.h"

#include "api/http/answer.h"
#include "api/http/connections.h"
#include "api/http/http.h"
#include "api/http/write_fields.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { LENGTH_DIGITS_MAX = 18 };

struct grpc_http_stream {
    struct connection_transport transport;
    struct request *request;     /* Owned; NULL during begin_request. */
    char *owned_body;            /* Owned; NULL: none. */
    const char *body;            /* The response body, unless it comes from `source` or is endless. */
    struct answer_source source; /* All zero: none. */
    size_t size;                 /* Bytes of the response body. */
    size_t sent;                 /* Bytes of it that nghttp2 has taken. */
    bool reset;                  /* The stream is being reset or freed, so nothing more is sent. */
};

/* -- The response -- */

/* Returns the number of bytes, 0 if none are available yet, or -1 on an error. */
static ssize_t read_body(struct grpc_http_stream *http, char *buffer, size_t capacity, bool *out_ended) {
    struct request *request = http->request;
    if (request->connection->stream != NULL) {
        ssize_t size = request->connection->stream(request, buffer, capacity);
        *out_ended = size == HTTP_STREAM_END;
        return *out_ended ? 0 : size;
    }
    ssize_t size = (ssize_t)MIN(http->size - http->sent, capacity);
    if (http->source.read != NULL) {
        size = http->source.read(http->source.context, http->sent, buffer, (size_t)size);
    } else {
        memcpy(buffer, http->body + http->sent, (size_t)size);
    }
    http->sent += size > 0 ? (size_t)size : 0;
    *out_ended = http->sent == http->size;
    return size;
}

static ssize_t on_read_body(nghttp2_session *session, int32_t id, uint8_t *buffer, size_t capacity, uint32_t *out_flags,
                            nghttp2_data_source *source, void *context) {
    (void)source;
    (void)context;
    struct grpc_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream == NULL) { /* It was ended for its memory. */
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    bool ended = false;
    ssize_t size = stream->http->reset ? 0 : read_body(stream->http, (char *)buffer, capacity, &ended);
    if (size < 0) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* The stream is reset. */
    }
    if (size == 0 && !ended) {
        stream->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    *out_flags |= ended ? NGHTTP2_DATA_FLAG_EOF : 0;
    return size;
}

/* nghttp2 copies the field, and converts its name to lower case. */
static nghttp2_nv make_field(const char *name, const char *value) {
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name), strlen(value), 0};
}

static void submit_response(struct grpc_stream *stream, const struct request *request, const struct answer *answer,
                            const struct fields *fields) {
    char status[FIELD_NUMBER_SIZE];
    char length[FIELD_NUMBER_SIZE];
    snprintf(status, sizeof status, "%u", answer->status);
    snprintf(length, sizeof length, "%zu", answer->size);
    nghttp2_nv list[FIELDS_MAX + 2] = {make_field(":status", status)};
    size_t count = 1;
    for (size_t i = 0; i < fields->count; i++) {
        if (strcmp(fields->names[i], "Connection") != 0) { /* HTTP/2 forbids it, and has GOAWAY instead. */
            list[count++] = make_field(fields->names[i], fields->values[i]);
        }
    }
    bool endless = request->connection->stream != NULL;
    bool has_content = answer->status != 204 && answer->status != 304;
    if (has_content) {
        list[count++] = endless ? make_field("X-Accel-Buffering", "no") : make_field("Content-Length", length);
    }
    bool has_body = has_content && (endless || answer->size > 0) && strcmp(request->method, "HEAD") != 0;
    const nghttp2_data_provider provider = {.read_callback = on_read_body};
    nghttp2_submit_response(stream->connection->session, stream->id, list, count, has_body ? &provider : NULL);
    grpc_connection_wake(stream->connection);
}

static void on_respond(void *context, const struct request *request, const struct answer *answer,
                       const struct fields *fields) {
    struct grpc_stream *stream = context;
    struct grpc_http_stream *http = stream->http;
    http->owned_body = answer->body;
    http->body = answer->body != NULL ? answer->body : answer->fixed_body;
    http->size = answer->size;
    if (answer->source != NULL) {
        http->source = *answer->source;
    }
    if (!http->reset) {
        submit_response(stream, request, answer, fields);
    }
}

static void on_resume(void *context) {
    struct grpc_stream *stream = context;
    if (stream->http->request != NULL && stream->http->request->stage == REQUEST_BODY) { /* The throttle has admitted it. */
        grpc_stream_open_window(stream, true);
    }
    if (stream->deferred && !stream->http->reset) {
        stream->deferred = false;
        nghttp2_session_resume_data(stream->connection->session, stream->id);
        grpc_connection_wake(stream->connection);
    }
}

static bool admit_lasting(void *context) {
    const struct grpc_stream *stream = context;
    const struct grpc *grpc = stream->connection->grpc;
    return grpc->authenticated_streams <= grpc_calls_limit(grpc->api, true);
}

static void on_reset(void *context) {
    struct grpc_stream *stream = context;
    if (!stream->http->reset) {
        stream->http->reset = true;
        free(stream->http->owned_body); /* The stream lasts until the client has read enough for RST_STREAM to go out. */
        stream->http->owned_body = NULL;
        if (stream->http->request != NULL) {
            charge_set(&stream->http->request->response_charge, 0);
        }
        nghttp2_submit_rst_stream(stream->connection->session, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_CANCEL);
        grpc_connection_wake(stream->connection);
    }
}

/* -- The request -- */

static bool is_valid_method(struct head_value method) {
    return method.count == 1 && method.size > 0 && text_is_visible(method.text, method.size);
}

static bool is_valid_length(struct head_value length) {
    return length.count == 0 ||
           (length.size > 0 && length.size <= LENGTH_DIGITS_MAX && strspn(length.text, "0123456789") == length.size);
}

/* Returns why the request is malformed (RFC 9113 §8.1.1), or NULL. */
static const char *find_malformation(const struct header_list *fields, const struct head *head) {
    if (fields->malformed) {
        return "the name or the value of a header field has a byte that HTTP/2 does not allow";
    }
    if (!is_valid_method(header_list_find(fields, ":method")) || header_list_find(fields, ":path").count != 1) {
        return "the request must have one :method and one :path";
    }
    if (!is_valid_length(head->content_length)) {
        return "Content-Length is not a number";
    }
    return head->transfer_encoding.count > 0 ? "HTTP/2 has no Transfer-Encoding" : NULL;
}

/* Checks the header fields of `transport`, which must outlive the request. `descriptor` is the shared socket, and is only
 * used to find the client's address. Returns the request, which may already have its response. */
static struct request *begin_request(struct api *api, int descriptor, const struct connection_transport *transport,
                                     bool has_body) {
    struct connection *connection = connections_add_multiplexed(http_connections(api->http), transport, descriptor);
    struct request *request = &connection->request;
    struct head_value method = header_list_find(&transport->fields, ":method");
    struct head_value path = header_list_find(&transport->fields, ":path");
    request_target(request, path.count > 0 ? path.text : "");
    connections_begin(connection);
    header_list_read_head(&transport->fields, &request->head);
    request->head.malformation = find_malformation(&transport->fields, &request->head);
    request->head.chunked = has_body && request->head.content_length.count == 0;
    /* As in HTTP/1.0, the host may be missing: browsers always send it, but the health checks of proxies do not. */
    request_check_head(request, is_valid_method(method) ? method.text : "", true, false);
    if (request->stage == REQUEST_BODY) {
        connections_await(connection, connections_time_for(request->head.body_bytes));
    }
    return request;
}

/* Returns false once the request has its response, or was cut off: the client may send more until it learns of that. */
static bool expects_body(const struct request *request) {
    return request->stage == REQUEST_BODY && !request->connection->closing;
}

/* Returns true if the request has passed all checks so far, and waits for its body. */
static bool is_accepted(const struct request *request) {
    return expects_body(request) && !request->refused;
}

/* Returns the memory of a request with these fields, which has two copies of its target. HPACK lets a client repeat large
 * fields in a few bytes. */
static size_t request_footprint(const struct header_list *fields) {
    return GRPC_STREAM_BYTES + GRPC_HANDLER_BYTES + sizeof(struct connection) + fields->capacity + (2 * fields->size);
}

/* Responds without creating a request, and therefore without a body. */
static void reject_unread(struct grpc_stream *stream) {
    const nghttp2_nv list[] = {make_field(":status", "429"), make_field("Retry-After", "1")};
    api_record_limit(stream->call.api, LIMIT_ANONYMOUS_BYTES);
    grpc_stream_record(stream, GRPC_RESOURCE_EXHAUSTED, NULL);
    nghttp2_submit_response(stream->connection->session, stream->id, list, sizeof list / sizeof list[0], NULL);
}

/* Marks a request with a role as authenticated. Rejects it if too many such streams are open. */
static void count_authenticated(struct grpc_stream *stream, struct request *request) {
    struct grpc *grpc = stream->connection->grpc;
    bool is_full = grpc->authenticated_streams >= grpc_calls_limit(grpc->api, false);
    if (is_full || !account_admits(stream->connection->client, stream->charge.bytes)) {
        api_record_limit(grpc->api, is_full ? LIMIT_OPEN_CALLS : LIMIT_REQUEST_MEMORY);
        answer_reject(request, PROBLEM_OVERLOADED, "too many HTTP/2 streams are open; try again soon");
        return;
    }
    grpc_stream_mark_authenticated(stream);
    connections_set_client(request->connection, stream->call.client);
}

void grpc_http_stream_begin(struct grpc_stream *stream, bool has_body) {
    struct grpc_connection *connection = stream->connection;
    header_list_validate(&connection->fields);
    if (!charge_try(&stream->charge, request_footprint(&connection->fields))) {
        reject_unread(stream);
        return;
    }
    struct grpc_http_stream *http = memory_zalloc(sizeof *http);
    http->transport = (struct connection_transport){.context = stream,
                                                    .fields = connection->fields,
                                                    .listener = connection->listener,
                                                    .client = stream->call.client,
                                                    .session = connection->channel.session,
                                                    .certified = &connection->certified,
                                                    .respond = on_respond,
                                                    .resume = on_resume,
                                                    .reset = on_reset,
                                                    .admit_lasting = admit_lasting};
    connection->fields = (struct header_list){0};
    stream->http = http;
    struct request *request = begin_request(stream->call.api, connection->channel.descriptor, &http->transport, has_body);
    http->request = request;
    if (is_accepted(request) && request->route != NULL && request->route->role != TOKENS_NO_ROLE) {
        count_authenticated(stream, request);
    }
    const struct head_value *expect = &request->head.expect;
    if (has_body && is_accepted(request) && expect->count > 0 && strcasecmp(expect->text, "100-continue") == 0) {
        const nghttp2_nv status = make_field(":status", "100");
        nghttp2_submit_headers(connection->session, NGHTTP2_FLAG_NONE, stream->id, NULL, &status, 1, NULL);
    }
}

void grpc_http_stream_receive(struct grpc_stream *stream, const char *bytes, size_t size) {
    struct request *request = stream->http->request;
    size_t before = request->body.size;
    if (expects_body(request) && size > 0 && request_data(request, bytes, size) && request->head.chunked) {
        connections_add_time(request->connection, before, request->body.size);
    }
    if (request->throttled.state != THROTTLE_WAITING) {
        grpc_stream_open_window(stream, request->throttled.state == THROTTLE_ARRIVING);
    }
}

void grpc_http_stream_receive_trailer(const struct grpc_stream *stream) {
    if (is_accepted(stream->http->request)) {
        header_list_validate(&stream->connection->fields);
        write_fields_check_trailer(stream->http->request, &stream->connection->fields);
    }
}

void grpc_http_stream_half_close(const struct grpc_stream *stream) {
    struct request *request = stream->http->request;
    if (!expects_body(request)) {
        return;
    }
    if (!request->refused && !request->head.chunked && request->body.size != request->head.body_bytes) {
        request->refused = true;
        problem_set(&request->problem, PROBLEM_BAD_REQUEST, false, "the size of the body differs from Content-Length");
    }
    connections_set_no_deadline(request->connection);
    request_handle(request);
}

size_t grpc_http_stream_weigh(const struct grpc_stream *stream) {
    return stream->http->request->body_charge.bytes + stream->http->request->response_charge.bytes;
}

void grpc_http_stream_destroy(struct grpc_stream *stream) {
    struct grpc_http_stream *http = stream->http;
    http->reset = true;
    struct connection *connection = http->request->connection;
    request_end(http->request);
    request_clear(http->request);
    connection->all->busy--;
    connections_remove(connection);
    if (http->source.close != NULL) {
        http->source.close(http->source.context);
    }
    free(http->owned_body);
    free(http->transport.fields.text);
    free(http);
    stream->http = NULL;
}
