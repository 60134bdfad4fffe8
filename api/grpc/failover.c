/* Moves clients to a new connection without failing their calls: at shutdown, when a certificate has lapsed, and while
 * this node has an outage (server/node/outage.h).
 *
 * A client library reconnects at once after GOAWAY, and uses the node again as soon as it receives SETTINGS. New
 * connections must work, because of Status and stale reads. So in an outage the server refuses each call that needs the
 * cluster, and delays its SETTINGS on the next connections. The library repeats the call on another node in that time.
 *
 * A client without another node repeats the call here. The server recognizes the repetition, and from then on serves the
 * connection as usual: calls wait for a leader, or get an error that names the cause. */
#include "api/grpc/internal.h"

#include "api/grpc/outcome.h"
#include "server/base/min_max.h"

#include <string.h>

enum {
    CHECK_MS = 500,         /* Interval at which connections are checked during an outage. */
    FINGERPRINT_BYTES = 48, /* Bytes at each end of a request that its fingerprint covers. */
    REPEAT_MS = 2000        /* Time within which a client reconnects to repeat a refused call. */
};

/* -- GOAWAY and refused calls -- */

/* A graceful close has two steps (RFC 9113, 6.8). The first GOAWAY stops new calls, and a PING finds out when those in
 * flight have arrived. The final GOAWAY names the last call that was processed.
 *
 * A call that had no effect can be refused: the final GOAWAY leaves it out, or it is reset with REFUSED_STREAM. gRPC
 * libraries then repeat it once on another connection, even if it is a write. So no other call may be reported in either
 * way, whether this module or nghttp2 has created the frame. session.c checks that before each frame is sent. */
static const uint8_t notice_ping[8] = {'d', 'r', 'a', 'i', 'n', 'i', 'n', 'g'};

void grpc_connection_drain(struct grpc_connection *connection, enum grpc_drain_step step, const char *reason) {
    struct grpc_drain *drain = &connection->drain;
    if (drain->wanted == GRPC_DRAIN_NONE) {
        drain->reason = reason;
    }
    drain->wanted = MAX(step, drain->wanted);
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

bool grpc_connection_disowns_call(const struct grpc_connection *connection, const nghttp2_frame *frame) {
    if (frame->hd.type == NGHTTP2_GOAWAY) {
        return frame->goaway.last_stream_id < find_last_processed(connection);
    }
    if (frame->hd.type == NGHTTP2_RST_STREAM && frame->rst_stream.error_code == NGHTTP2_REFUSED_STREAM) {
        const struct grpc_stream *stream = nghttp2_session_get_stream_user_data(connection->session, frame->hd.stream_id);
        return stream != NULL && !stream->refused;
    }
    return false;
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
        nghttp2_submit_goaway(connection->session, NGHTTP2_FLAG_NONE, drain->last_id,
                              connection->too_many_pings ? NGHTTP2_ENHANCE_YOUR_CALM : NGHTTP2_NO_ERROR,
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

/* -- Repetitions of refused calls -- */

static uint64_t make_fingerprint(const struct grpc_method *method, const char *bytes, size_t size) {
    uint64_t words[2 * FINGERPRINT_BYTES / sizeof(uint64_t)] = {0};
    size_t part = MIN(size, FINGERPRINT_BYTES);
    memcpy(mempcpy(words, bytes, part), bytes + size - part, part);
    uint64_t hash = (uintptr_t)method ^ size << 32;
    for (size_t i = 0; i * sizeof *words < 2 * part; i++) {
        hash = (hash ^ hash >> 29 ^ words[i]) * UINT64_C(0x9E3779B97F4A7C15);
    }
    return hash;
}

/* Returns true if the call repeats the refused one. A new call with the same request has a later deadline, because its
 * connection was delayed. Some libraries round the timeout to three digits. */
static bool is_repetition(const struct grpc_stream *stream, const struct grpc_refusal *refusal) {
    uint64_t begun_ms = stream->connection->begun_ms;
    uint64_t shift_ms = stream->deadline_ms > refusal->deadline_ms ? stream->deadline_ms - refusal->deadline_ms
                                                                   : refusal->deadline_ms - stream->deadline_ms;
    return refusal->fingerprint == stream->fingerprint && begun_ms >= refusal->at_ms &&
           begun_ms < refusal->at_ms + REPEAT_MS && shift_ms <= GRPC_RECONNECT_DELAY_MS / 2 + stream->call.timeout_ms / 100;
}

void grpc_stream_check_repetition(struct grpc_stream *stream, const char *bytes, size_t size) {
    struct grpc_connection *connection = stream->connection;
    const struct grpc *grpc = connection->grpc;
    stream->fingerprint = make_fingerprint(stream->call.method, bytes, size);
    bool repeats = connection->has_no_other_node;
    if (connection->delayed && node_outage(grpc->api->node) != NULL) {
        for (size_t i = 0; i < GRPC_REFUSALS_MAX && !repeats; i++) {
            repeats = is_repetition(stream, &grpc->refusals[i]);
        }
    }
    stream->call.has_no_other_node = repeats;
    if (!stream->call.method->streams) { /* Streams rarely have a deadline, so a new one can resemble a repetition. */
        connection->has_no_other_node = repeats;
    }
}

/* Makes grpc_failover_delay_ms hold back the connections that clients open in the next moments. */
static void delay_reconnections(struct grpc *grpc) {
    grpc->delay_until_ms = grpc->api->now_ms + REPEAT_MS;
}

bool grpc_stream_try_refuse(struct grpc_stream *stream) {
    struct grpc *grpc = stream->connection->grpc;
    if (!stream->call.unprocessed || stream->call.may_take_effect || stream->headers_sent) {
        return false;
    }
    if (grpc->draining) {
        grpc_stream_refuse(stream, GRPC_SERVER_STOPPED);
        return true;
    }
    if (stream->connection->has_no_other_node || node_outage(grpc->api->node) == NULL) {
        return false;
    }
    grpc->refusals[grpc->refusal_count++ % GRPC_REFUSALS_MAX] = (struct grpc_refusal){
        .fingerprint = stream->fingerprint, .at_ms = grpc->api->now_ms, .deadline_ms = stream->deadline_ms};
    delay_reconnections(grpc);
    grpc_stream_refuse(stream, GRPC_CANNOT_SERVE);
    return true;
}

/* -- Outages -- */

bool grpc_is_leaderless(const struct grpc *grpc) {
    const struct node_outage *outage = node_outage(grpc->api->node);
    return outage != NULL && outage->cause == NODE_OUTAGE_NO_LEADER;
}

/* Ends the calls that require a leader. If `refuses` is set, also refuses those that wait for one. */
static void end_waiting_calls(const struct grpc_connection *connection, bool refuses) {
    for (struct grpc_stream *stream = connection->streams; stream != NULL; stream = stream->next) {
        struct grpc_call *call = &stream->call;
        if (stream->open && (call->requires_leader || (refuses && call->needs_cluster && !call->long_lived))) {
            call->unprocessed = !call->requires_leader;
            grpc_stream_fail(stream, GRPC_UNAVAILABLE, GRPC_NO_LEADER);
        }
    }
}

static void check_connection(struct grpc_connection *connection, const struct node_outage *outage) {
    struct grpc *grpc = connection->grpc;
    bool is_older = connection->begun_ms < outage->since_ms;
    if (is_older) { /* The client may have found another node since an earlier outage. */
        connection->has_no_other_node = false;
    }
    if (outage->cause == NODE_OUTAGE_NO_LEADER) {
        end_waiting_calls(connection, is_older);
    }
    if (connection->drain.wanted == GRPC_DRAIN_NONE &&
        (is_older || grpc->api->now_ms >= connection->begun_ms + GRPC_OUTAGE_CONNECTION_MS)) {
        delay_reconnections(grpc);
        grpc_connection_drain(connection, GRPC_DRAIN_NOTICE, GRPC_CANNOT_SERVE);
    }
}

void grpc_failover_turn(struct grpc *grpc) {
    const struct node_outage *outage = node_outage(grpc->api->node);
    if (outage == NULL || grpc->connections == NULL) {
        grpc->outage_check_ms = 0;
        return;
    }
    if (grpc->api->now_ms >= grpc->outage_check_ms) {
        grpc->outage_check_ms = grpc->api->now_ms + CHECK_MS;
        for (struct grpc_connection *connection = grpc->connections; connection != NULL; connection = connection->next) {
            check_connection(connection, outage);
        }
    }
    grpc_schedule_sweep(grpc, grpc->outage_check_ms);
}

uint64_t grpc_failover_delay_ms(const struct grpc *grpc) {
    return grpc->api->now_ms < grpc->delay_until_ms && node_outage(grpc->api->node) != NULL ? GRPC_RECONNECT_DELAY_MS : 0;
}
