#include "api/http/multiplexed.h"

#include "api/http/http.h"

#include <string.h>

enum { LENGTH_DIGITS_MAX = 18 };

static bool is_valid_method(struct head_value method) {
    for (size_t i = 0; i < method.size; i++) {
        if (method.text[i] <= ' ' || method.text[i] >= 0x7F) {
            return false;
        }
    }
    return method.count == 1 && method.size > 0;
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

struct request *multiplexed_begin(struct api *api, int descriptor, const struct connection_transport *transport,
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

bool multiplexed_is_accepted(const struct request *request) {
    return expects_body(request) && !request->refused;
}

void multiplexed_receive(struct request *request, const char *bytes, size_t size) {
    size_t before = request->body.size;
    if (expects_body(request) && size > 0 && request_data(request, bytes, size) && request->head.chunked) {
        connections_add_time(request->connection, before, request->body.size);
    }
}

void multiplexed_end_body(struct request *request) {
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

void multiplexed_close(struct request *request) {
    struct connection *connection = request->connection;
    request_end(request);
    request_clear(request);
    connection->all->busy--;
    connections_remove(connection);
}
