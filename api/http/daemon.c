#include "api/http/daemon.h"

#include "api/http/http.h"

#include <string.h>

enum { HELD_RUNS_MAX = 32 }; /* A waiting request is held for this many runs of libmicrohttpd, and then suspended. */

/* Records that libmicrohttpd has made progress in this run. */
static void on_call(struct connections *connections) {
    connections->vain = 0;
}

static struct connection *connection_of(struct MHD_Connection *mhd) {
    return MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void release_hold(struct connection *connection) {
    if (connection->asked > 0) {
        connection->asked = 0;
        connection->all->held--;
    }
}

/* Ends the connection's request, whatever its outcome. */
static void complete_request(struct connection *connection) {
    /* A request without a complete header was rejected by libmicrohttpd. */
    connection->unread = connection->request.unread || connection->request.stage == REQUEST_TARGET;
    if (connection->suspended) { /* libmicrohttpd has found an error in the chunks that it had already read. */
        http_resume(&connection->request);
    }
    request_end(&connection->request);
    connection->stream = NULL;
    release_hold(connection);
    if (connection->response != NULL) {
        response_cache_release(&connection->kept_answer, connection->response);
        connection->response = NULL;
    }
    if (connection->busy) {
        connection->busy = false;
        connection->all->busy--;
    }
    connection->quiet_since_ms = connection->all->api->now_ms;
    uint64_t idle_ms = connection->all->api->options.limits.idle_timeout_ms;
    connections_await(connection,
                      connection->peer && idle_ms < CONNECTIONS_PEER_IDLE_MS ? CONNECTIONS_PEER_IDLE_MS : idle_ms);
}

/* -- Callbacks -- */

static void on_connection(void *context, struct MHD_Connection *mhd, void **socket_context,
                          enum MHD_ConnectionNotificationCode code) {
    struct connections *connections = context;
    on_call(connections);
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        int descriptor = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        *socket_context = connections_add(connections, mhd, descriptor);
    } else {
        struct connection *connection = *socket_context;
        if (connection->busy) { /* Version 1.0 ends some requests without calling on_completed. */
            complete_request(connection);
        }
        uint64_t peer_id = connection->kept && !connection->closing ? connection->peer_id : 0;
        request_clear(&connection->request);
        connections_remove(connection);
        if (peer_id != 0 && !connections->ending && !connections_keeps(connections, peer_id)) {
            node_peer_gone(connections->api->node, peer_id);
        }
    }
}

static void *on_target(void *context, const char *raw, struct MHD_Connection *mhd) {
    on_call(context);
    struct connection *connection = connection_of(mhd);
    request_target(&connection->request, raw != NULL ? raw : "");
    connections_begin(connection);
    connections_await(connection, CONNECTIONS_HEAD_MS);
    /* libmicrohttpd would now store each query parameter in the pool, and respond with 414 if there are many. The request
     * has a copy, so the query is emptied. `raw` points into libmicrohttpd's writable buffer. */
    char *query = raw != NULL ? (char *)(uintptr_t)strchr(raw, '?') : NULL;
    if (query != NULL) {
        query[1] = '\0';
    }
    return connection;
}

/* Saves libmicrohttpd from decoding paths, which on_request does not use. */
static size_t leave_encoded(void *context, struct MHD_Connection *mhd, char *text) {
    (void)context;
    (void)mhd;
    return strlen(text);
}

/* Keeps a waiting request active. Most responses come within a few runs, and polling for them costs less than the three
 * system calls that suspend and resume a connection. */
static void hold_request(struct connection *connection) {
    if (connection->asked++ == 0) {
        connection->all->held++;
    }
}

/* Passes the response of a held request to libmicrohttpd, if it is ready. */
static enum MHD_Result on_poll(struct connection *connection) {
    struct MHD_Response *response = connection->response;
    if (response != NULL) {
        release_hold(connection);
        connection->response = NULL;
        connection->all->woken = true; /* The library writes it in its next run. */
        enum MHD_Result result = MHD_queue_response(connection->mhd, connection->status, response);
        response_cache_release(&connection->kept_answer, response);
        return result;
    }
    if (connection->request.stage != REQUEST_WAITING || connection->request.gone) {
        return MHD_NO;
    }
    hold_request(connection);
    if (connection->asked > HELD_RUNS_MAX) {
        release_hold(connection);
        connections_suspend(connection);
    }
    return MHD_YES;
}

static enum MHD_Result on_end_of_body(struct connection *connection) {
    struct request *request = &connection->request;
    connections_set_no_deadline(connection); /* The node limits the wait; a response sets its own deadline. */
    request_handle(request);
    if (request->stage == REQUEST_WAITING) {
        hold_request(connection);
    }
    if (request->stage == REQUEST_WAITING && connection->hung_up) {
        connections_hang_up(connection);
    }
    return request->gone ? MHD_NO : MHD_YES;
}

static enum MHD_Result on_data(struct connection *connection, const char *data, size_t *size) {
    struct request *request = &connection->request;
    size_t before = request->body.size;
    if (connection->suspended) { /* libmicrohttpd goes on to the next chunk in its buffer. It offers it again later. */
        return MHD_YES;
    }
    if (!request_data(request, data, *size)) {
        return MHD_NO;
    }
    *size = 0;
    connection->unread_bytes = 0;
    connection->all->woken = true; /* There may be more. */
    if (request->head.chunked) {
        /* The deadline depends on the size, which was not declared. */
        connections_add_time(connection, before, request->body.size);
    }
    if (request->throttled.state == THROTTLE_WAITING) {
        connections_suspend(connection);
    }
    return MHD_YES;
}

static enum MHD_Result on_request(void *context, struct MHD_Connection *mhd, const char *url, const char *method,
                                  const char *version, const char *data, size_t *size, void **request_context) {
    (void)url;
    struct connections *connections = context;
    on_call(connections);
    if (connections->ending) {
        return MHD_NO;
    }
    struct connection *connection = *request_context;
    struct request *request = &connection->request;
    switch (request->stage) {
    case REQUEST_TARGET:
        head_read(mhd, method, &request->head);
        /* The version begins one byte after the target, unless a NUL has truncated the target. */
        request_check_head(request, method, version == request->target_end + 1, strcmp(version, "HTTP/1.0") != 0);
        if (request->route != NULL && request->route->changing && request->route->class != ROUTE_CLASS_PEER) {
            connection->write_ms = connections->api->now_ms;
        }
        if (request->stage == REQUEST_BODY) {
            connections_await(connection, connections_time_for(request->head.body_bytes));
        }
        return request->gone ? MHD_NO : MHD_YES;
    case REQUEST_BODY:
        if (*size == 0) {
            return on_end_of_body(connection);
        }
        return on_data(connection, data, size);
    case REQUEST_WAITING:
    case REQUEST_ANSWERED:
    case REQUEST_STREAMING:
        return on_poll(connection);
    case REQUEST_NONE:
    case REQUEST_HEAD:
    case REQUEST_WORKING:
        break;
    }
    return MHD_NO;
}

static void on_completed(void *context, struct MHD_Connection *mhd, void **request_context,
                         enum MHD_RequestTerminationCode code) {
    on_call(context);
    (void)request_context;
    (void)code;
    complete_request(connection_of(mhd));
}

/* -- The daemon -- */

/* The library rejects a header that exceeds its buffer by itself, and reports that only in its log. */
static void on_library_log(void *context, const char *format, va_list arguments) {
    static const char rejection[] = "Error processing request (HTTP response code is %u";
    const struct connections *connections = context;
    unsigned status = strncmp(format, rejection, sizeof rejection - 1) == 0 ? va_arg(arguments, unsigned) : 0;
    if (status == 413 || status == 414 || status == 431) {
        api_record_limit(connections->api, LIMIT_HEADER_BYTES);
    }
}

struct MHD_Daemon *daemon_start(struct connections *connections, enum daemon_kind kind, unsigned limit) {
    bool secured = kind == DAEMON_SECURED;
    const struct MHD_OptionItem more[] = {
        /* request.c rejects a malformed header (spaces in the target, no Host) with a problem. libmicrohttpd 1.0 lets such
         * a header through only in its most lenient mode. */
        {MHD_OPTION_STRICT_FOR_CLIENT, head_has_spaces() ? -1 : 0, NULL},
        {secured ? MHD_OPTION_HTTPS_CERT_CALLBACK2 : MHD_OPTION_END, 0, (void *)(uintptr_t)tls_retrieve},
        {MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)(uintptr_t)TLS_PRIORITIES},
        {MHD_OPTION_END, 0, NULL},
    };
    return MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ERROR_LOG |
                                (secured ? MHD_USE_TLS : 0),
                            0, NULL, NULL, on_request, connections, MHD_OPTION_EXTERNAL_LOGGER, on_library_log, connections,
                            MHD_OPTION_NOTIFY_CONNECTION, on_connection, connections, MHD_OPTION_NOTIFY_COMPLETED,
                            on_completed, connections, MHD_OPTION_URI_LOG_CALLBACK, on_target, connections,
                            MHD_OPTION_UNESCAPE_CALLBACK, leave_encoded, connections, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
                            (size_t)HTTP_POOL_BYTES, MHD_OPTION_CONNECTION_LIMIT, limit, MHD_OPTION_CONNECTION_TIMEOUT, 0U,
                            MHD_OPTION_ARRAY, more, MHD_OPTION_END);
}
