/* Sends a client to a new connection without failing its calls.
 *
 * A graceful close has two steps (RFC 9113, 6.8). The first GOAWAY stops new calls, and a PING finds out when those in
 * flight have arrived. The final GOAWAY names the last call that was processed.
 *
 * A call that had no effect can be refused: the final GOAWAY leaves it out, or it is reset with REFUSED_STREAM. gRPC
 * libraries then repeat it once on another connection, even if it is a write. */
#include "api/grpc/internal.h"

#include <string.h>

static const uint8_t notice_ping[8] = "draining";

void grpc_connection_drain(struct grpc_connection *connection, enum grpc_drain_step step, const char *reason) {
    struct grpc_drain *drain = &connection->drain;
    if (drain->wanted == GRPC_DRAIN_NONE) {
        drain->reason = reason;
    }
    drain->wanted = step > drain->wanted ? step : drain->wanted;
    grpc_connection_wake(connection);
}

void grpc_connection_on_ping_ack(struct grpc_connection *connection, const uint8_t payload[8]) {
    if (connection->drain.sent == GRPC_DRAIN_NOTICE && memcmp(payload, notice_ping, sizeof notice_ping) == 0) {
        grpc_connection_drain(connection, GRPC_DRAIN_FINAL, NULL);
    }
}

uint64_t grpc_connection_sweep_drain(struct grpc_connection *connection, uint64_t now_ms) {
    if (connection->drain.wanted != GRPC_DRAIN_NOTICE || connection->drain.sent != GRPC_DRAIN_NOTICE) {
        return UINT64_MAX;
    }
    if (now_ms < connection->drain.final_ms) {
        return connection->drain.final_ms;
    }
    grpc_connection_drain(connection, GRPC_DRAIN_FINAL, NULL);
    return UINT64_MAX;
}

void grpc_stream_refuse(struct grpc_stream *stream, const char *reason) {
    grpc_stream_record(stream, GRPC_UNAVAILABLE, NULL);
    stream->ended = true;
    stream->refused = true;
    stream->deadline_ms = UINT64_MAX;
    stream->connection->drain.resets_due = true;
    grpc_connection_drain(stream->connection, GRPC_DRAIN_FINAL, reason);
}

static int32_t find_last_processed(const struct grpc_connection *connection) {
    int32_t last = connection->drain.last_closed_id;
    for (const struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
        last = !stream->refused && stream->id > last ? stream->id : last;
    }
    return last;
}

bool grpc_connection_submit_goaway(struct grpc_connection *connection) {
    struct grpc_drain *drain = &connection->drain;
    if (drain->wanted <= drain->sent) {
        return false;
    }
    if (drain->wanted == GRPC_DRAIN_NOTICE && connection->established) {
        nghttp2_submit_shutdown_notice(connection->session);
        nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, notice_ping);
        drain->final_ms = connection->grpc->api->now_ms + GRPC_NOTICE_MS;
        grpc_schedule_sweep(connection->grpc, drain->final_ms);
    } else {
        drain->wanted = GRPC_DRAIN_FINAL;
        drain->last_id = find_last_processed(connection);
        nghttp2_submit_goaway(connection->session, NGHTTP2_FLAG_NONE, drain->last_id, NGHTTP2_NO_ERROR,
                              (const uint8_t *)drain->reason, strlen(drain->reason));
    }
    drain->sent = drain->wanted;
    return true;
}

void grpc_connection_reset_refused(struct grpc_connection *connection) {
    if (!connection->drain.resets_due) {
        return;
    }
    connection->drain.resets_due = false;
    for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
        if (stream->refused && !stream->headers_sent && stream->id <= connection->drain.last_id) {
            stream->headers_sent = true;
            nghttp2_submit_rst_stream(connection->session, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_REFUSED_STREAM);
        }
    }
}
