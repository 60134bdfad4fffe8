/* Refuses calls that this node cannot serve, and recognizes a client that repeats such a call here (see failover.c). */
#include "api/grpc/internal.h"

#include "api/grpc/outcome.h"

enum {
    FINGERPRINT_BYTES = 48, /* Bytes at each end of a request that its fingerprint covers. */
    REPEAT_MS = 2000        /* Time within which a client reconnects to repeat a refused call. */
};

/* FNV-1a. */
static uint64_t hash_bytes(uint64_t hash, const char *bytes, size_t size) {
    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ (unsigned char)bytes[i]) * 0x100000001B3U;
    }
    return hash;
}

static uint64_t make_fingerprint(const struct grpc_method *method, const char *bytes, size_t size) {
    size_t part = size < FINGERPRINT_BYTES ? size : FINGERPRINT_BYTES;
    uint64_t hash = hash_bytes((uintptr_t)method ^ size << 32, bytes, part);
    return size > part ? hash_bytes(hash, bytes + size - part, part) : hash;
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

void grpc_delay_reconnections(struct grpc *grpc) {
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
    grpc_delay_reconnections(grpc);
    grpc_stream_refuse(stream, GRPC_CANNOT_SERVE);
    return true;
}

bool grpc_is_leaderless(const struct grpc *grpc) {
    const struct node_outage *outage = node_outage(grpc->api->node);
    return outage != NULL && outage->cause == NODE_OUTAGE_NO_LEADER;
}
