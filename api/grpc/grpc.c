/* Creates the gRPC server, and shuts it down. */
#include "api/grpc/internal.h"

#include "api/grpc/outcome.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { ACKS_MAX = 2 * GRPC_INPUT_BYTES / 9 /* Most acknowledgements that a client can cause before the next write. */ };

struct grpc *grpc_create(struct api *api, grpc_find_method find) {
    struct grpc *grpc = memory_zalloc(sizeof *grpc);
    grpc->api = api;
    grpc->find = find;
    grpc->anonymous_bytes.max = GRPC_ANONYMOUS_BYTES_MAX;
    grpc->next_sweep_ms = UINT64_MAX;
    grpc->events = epoll_create1(EPOLL_CLOEXEC);
    grpc->callbacks = grpc_session_callbacks();
    if (grpc->events < 0 || grpc->callbacks == NULL || nghttp2_option_new(&grpc->options) != 0 ||
        ((api->options.tls != NULL || api->options.peer_tls != NULL) && !grpc_identity_open(&grpc->identity))) {
        grpc_destroy(grpc);
        return NULL;
    }
    /* nghttp2's HTTP validation rejects an :authority with a scheme, which clients send. */
    nghttp2_option_set_no_http_messaging(grpc->options, 1);
    nghttp2_option_set_no_auto_window_update(grpc->options, 1);
    nghttp2_option_set_no_closed_streams(grpc->options, 1);
    nghttp2_option_set_max_outbound_ack(grpc->options, ACKS_MAX);
    return grpc;
}

void grpc_destroy(struct grpc *grpc) {
    if (grpc == NULL) {
        return;
    }
    while (grpc->connections != NULL) {
        grpc_connection_destroy(grpc->connections);
    }
    grpc_identity_close(&grpc->identity);
    nghttp2_option_del(grpc->options);
    nghttp2_session_callbacks_del(grpc->callbacks);
    if (grpc->events >= 0) {
        close(grpc->events);
    }
    free(grpc->counters.methods);
    free(grpc);
}

struct grpc_counters *grpc_counters(struct grpc *grpc) {
    return &grpc->counters;
}

int grpc_descriptor(const struct grpc *grpc) {
    return grpc->events;
}

uint64_t grpc_timeout_ms(const struct grpc *grpc, uint64_t now_ms) {
    if (grpc->busy != NULL) {
        return 0;
    }
    if (grpc->next_sweep_ms == UINT64_MAX) {
        return UINT64_MAX;
    }
    return grpc->next_sweep_ms > now_ms ? grpc->next_sweep_ms - now_ms : 0;
}

void grpc_recheck_access(struct grpc *grpc) {
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = connection->next) {
        for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
            grpc_stream_recheck_access(stream);
        }
        if (grpc->api->now_ms >= connection->certified.expires_ms) { /* It may be idle. */
            (void)grpc_connection_close_if_lapsed(connection);
        }
    }
}

void grpc_drain(struct grpc *grpc) {
    grpc->draining = true;
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = connection->next) {
        grpc_connection_drain(connection, GRPC_DRAIN_NOTICE, GRPC_SERVER_STOPPED);
    }
}

bool grpc_is_drained(const struct grpc *grpc) {
    for (const struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (at->released && !at->closing && at->drain.sent != GRPC_DRAIN_FINAL) {
            return false;
        }
        for (const struct grpc_stream *stream = at->streams; stream != NULL; stream = stream->next) {
            const struct grpc_call *call = &stream->call;
            if (stream->open && !call->long_lived && (call->needs_cluster || !stream->has_message)) {
                return false;
            }
        }
    }
    return true;
}

bool grpc_has_handshakes(const struct grpc *grpc) {
    for (const struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (at->channel.handshaking) {
            return true;
        }
    }
    return false;
}

void grpc_stop(struct grpc *grpc) {
    grpc->draining = true;
    grpc->stopping = true;
    struct grpc_connection *following;
    for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = following) {
        following = connection->next;
        if (connection->channel.handshaking) {
            grpc_connection_destroy(connection);
        } else {
            grpc_connection_drain(connection, GRPC_DRAIN_FINAL, GRPC_SERVER_STOPPED);
        }
    }
}

bool grpc_is_idle(const struct grpc *grpc) {
    for (const struct grpc_connection *at = grpc->connections; at != NULL; at = at->next) {
        if (!at->closing) {
            return false;
        }
    }
    return true;
}
