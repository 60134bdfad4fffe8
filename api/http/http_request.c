/* The operations of a request on its HTTP/1 connection or HTTP/2 stream. The servers are in http.c and api/grpc. */
#include "api/http/http.h"

#include "api/http/connections.h"
#include "api/http/header_limit.h"

#include "server/base/fatal_message.h"

#include <linux/sockios.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>

enum { STREAM_BLOCK_BYTES = 16 * 1024 };

const char *http_field(const struct request *request, const char *name, size_t *out_size) {
    if (request->connection->transport != NULL) {
        struct head_value found = header_list_find(&request->connection->transport->fields, name);
        *out_size = found.size;
        return found.text;
    }
    const char *value = NULL;
    size_t size = 0;
    if (MHD_lookup_connection_value_n(request->connection->mhd, MHD_HEADER_KIND, name, strlen(name), &value, &size) !=
        MHD_YES) {
        return NULL;
    }
    *out_size = value != NULL ? size : 0;
    return value != NULL ? value : "";
}

/* Adds the size of one trailer field of a chunked body to `*context`. */
static enum MHD_Result add_trailer(void *context, enum MHD_ValueKind kind, const char *name, size_t name_size,
                                   const char *value, size_t value_size) {
    (void)kind;
    (void)name;
    (void)value;
    *(size_t *)context += name_size + value_size + strlen(": \r\n");
    return MHD_YES;
}

bool http_has_room(const struct request *request, size_t size) {
    if (request->connection->transport != NULL) {
        return true; /* The request's fields take no space from the response's. */
    }
    struct MHD_Connection *mhd = request->connection->mhd;
    const size_t pool_bytes = header_limit_pool_bytes(request->api);
    size_t text = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size;
    if (!request->head.chunked && text * (2 + HTTP_FIELD_BYTES) + HTTP_HEAD_BYTES + size <= pool_bytes) {
        return true; /* Even if each byte is a cookie. */
    }
    size_t fields = (size_t)MHD_get_connection_values(mhd, MHD_HEADER_KIND, NULL, NULL);
    fields += (size_t)MHD_get_connection_values_n(mhd, MHD_FOOTER_KIND, add_trailer, &text);
    size_t cookies = 0; /* libmicrohttpd copies the cookies and splits them into separate fields. */
    (void)http_field(request, MHD_HTTP_HEADER_COOKIE, &cookies);
    fields += (size_t)MHD_get_connection_values(mhd, MHD_COOKIE_KIND, NULL, NULL);
    text += cookies;
    return text + fields * HTTP_FIELD_BYTES + HTTP_HEAD_BYTES + size <= pool_bytes;
}

void http_stream(struct request *request, ssize_t (*read)(struct request *request, char *buffer, size_t capacity)) {
    request->connection->stream = read;
}

void http_set_due(struct request *request, uint64_t milliseconds) {
    connections_set_deadline(request->connection, milliseconds);
}

void http_set_no_due(struct request *request) {
    connections_set_no_deadline(request->connection);
}

size_t http_unsent(const struct request *request) {
    if (request->connection->transport != NULL) {
        return 0;
    }
    int bytes = 0;
    return ioctl(request->connection->descriptor, SIOCOUTQ, &bytes) == 0 && bytes > 0 ? (size_t)bytes : 0;
}

void http_cut(struct request *request) {
    connections_shut(request->connection);
    http_resume(request);
}

bool http_is_secured(const struct request *request) {
    return connections_session(request->connection) != NULL;
}

struct certificate_identity *http_certified(struct request *request) {
    struct connection *connection = request->connection;
    const struct api *api = connection->all->api;
    gnutls_session_t session = connections_session(connection);
    struct certificate_identity *certified =
        connection->transport != NULL ? connection->transport->certified : &connection->certified;
    certificate_identity_verify(certified, session != NULL ? tls_of_session(session) : NULL, session, api->now_ms);
    return certified;
}

void http_mark_peer(struct request *request, uint64_t id) {
    struct connection *connection = request->connection;
    if (!connection->peer && connection->listener == LISTENER_ALL) {
        acceptor_add_peer(request->api->acceptor, connection->descriptor);
    }
    connection->kept = connection->peer && connection->peer_id == id;
    connection->all->peers += connection->peer ? 0 : 1;
    connection->peer = true;
    account_set_buffers(request->client, 0); /* So that the account does not drop it. */
    connection->peer_id = id;
}

uint64_t http_ticket(struct request *request) {
    struct connections *connections = request->connection->all;
    request->ticket = connections->next_ticket++ << CONNECTIONS_SLOT_BITS | request->connection->slot;
    return request->ticket;
}

bool request_is_inside(const struct request *request) {
    const struct head_value *host = &request->head.host;
    return host->count == 1 && guard_host_is_for_members(&request->api->guard, host->text, host->size);
}

const char *request_member_url(const struct request *request, const char *url, const char *client_url) {
    if (client_url == NULL && request->api->guard.has_separate_ports) {
        return "";
    }
    return client_url == NULL || request_is_inside(request) ? url : client_url;
}

/* -- Responses -- */

void http_suspend(struct request *request) {
    request->connection->all->vain = 0;
    connections_suspend(request->connection);
}

void http_resume(struct request *request) {
    struct connection *connection = request->connection;
    if (connection->transport != NULL) {
        if (request->gone) {
            connections_shut(connection);
        } else {
            connection->transport->resume(connection->transport->context);
        }
        return;
    }
    connection->all->woken = true;
    if (connection->suspended) {
        connection->suspended = false;
        connection->all->suspended--;
        MHD_resume_connection(connection->mhd);
    }
}

static ssize_t on_stream(void *context, uint64_t position, char *buffer, size_t capacity) {
    (void)position;
    struct connection *connection = context;
    connection->all->vain = 0;
    if (connection->request.gone) {
        return MHD_CONTENT_READER_END_WITH_ERROR;
    }
    ssize_t size = connection->stream(&connection->request, buffer, capacity);
    if (size == HTTP_STREAM_END) {
        return MHD_CONTENT_READER_END_OF_STREAM;
    }
    if (size == 0) {
        connections_suspend(connection);
    }
    return size;
}

static enum MHD_Result copy_field(void *context, enum MHD_ValueKind kind, const char *name, const char *value) {
    (void)kind;
    if (strcasecmp(name, MHD_HTTP_HEADER_CONNECTION) == 0) {
        return MHD_YES;
    }
    return MHD_add_response_header(context, name, value);
}

/* Returns a response with the fields of `response`, whose body is the connection's stream. Destroys `response`. */
static struct MHD_Response *make_stream(struct connection *connection, struct MHD_Response *response) {
    struct MHD_Response *stream =
        MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, STREAM_BLOCK_BYTES, on_stream, connection, NULL);
    if (stream == NULL) {
        fatal_message_print("raftd: out of memory for an answer\n");
        abort();
    }
    if (strcmp(connection->request.method, "HEAD") == 0) {
        /* Otherwise libmicrohttpd sends the last chunk of a body that HEAD does not have. */
        MHD_set_response_options(stream, MHD_RF_HTTP_1_0_COMPATIBLE_STRICT, MHD_RO_END);
    }
    MHD_get_response_headers(response, copy_field, stream);
    MHD_add_response_header(stream, "X-Accel-Buffering", "no"); /* Otherwise nginx buffers small chunks. */
    MHD_add_response_header(stream, MHD_HTTP_HEADER_CONNECTION, "close");
    MHD_destroy_response(response);
    return stream;
}

void http_queue(struct request *request, unsigned status, struct MHD_Response *response, size_t size, bool waiting) {
    struct connection *connection = request->connection;
    if (connection->stream != NULL) {
        response = make_stream(connection, response);
    }
    if (connection->asked > 0) { /* libmicrohttpd accepts a response only in its callback, or while suspended. */
        connection->status = status;
        connection->response = response;
    } else {
        if (MHD_queue_response(connection->mhd, status, response) != MHD_YES) {
            request->gone = true;
        }
        connections_release_response(connection, response);
    }
    connection->all->answered++;
    connections_set_deadline_bytes(connection, size);
    if (waiting) {
        http_resume(request);
    }
}
