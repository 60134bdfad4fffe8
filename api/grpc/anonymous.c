/* Counts the calls without valid credentials. When their budget is used up, the connection that holds most of it pays, not
 * the newest call: probes and logins are anonymous too, and must get through. */
#include "api/grpc/internal.h"

#include <assert.h>

void grpc_anonymous_add(struct grpc_stream *stream) {
    stream->anonymous = true;
    stream->connection->anonymous.streams++;
    stream->connection->grpc->anonymous.streams++;
}

bool grpc_anonymous_admit(struct grpc_stream *stream) {
    if (stream->connection->anonymous.open >= GRPC_ANONYMOUS_CONNECTION_MAX) {
        return false;
    }
    stream->admitted = true;
    stream->connection->anonymous.open++;
    stream->connection->grpc->anonymous.open++;
    return true;
}

void grpc_anonymous_close(struct grpc_stream *stream) {
    if (stream->admitted) {
        stream->admitted = false;
        stream->connection->anonymous.open--;
        stream->connection->grpc->anonymous.open--;
    }
}

void grpc_anonymous_remove(struct grpc_stream *stream) {
    grpc_anonymous_close(stream);
    if (stream->anonymous) {
        stream->anonymous = false;
        stream->connection->anonymous.streams--;
        stream->connection->grpc->anonymous.streams--;
    }
}

struct grpc_stream *grpc_anonymous_excess_call(const struct grpc *grpc) {
    if (grpc->anonymous.open <= GRPC_ANONYMOUS_OPEN_MAX) {
        return NULL;
    }
    /* The list begins with the newest connection, so a tie goes to the oldest. */
    const struct grpc_connection *largest = grpc->connections;
    assert(largest != NULL);
    for (const struct grpc_connection *at = largest; at != NULL; at = at->next) {
        largest = at->anonymous.open >= largest->anonymous.open ? at : largest;
    }
    struct grpc_stream *oldest = NULL;
    for (struct grpc_stream *stream = largest->streams; stream != NULL; stream = stream->next) {
        oldest = stream->admitted ? stream : oldest;
    }
    return oldest;
}

struct grpc_connection *grpc_anonymous_excess_connection(const struct grpc *grpc) {
    if (grpc->anonymous.streams <= GRPC_ANONYMOUS_STREAMS_MAX) {
        return NULL;
    }
    struct grpc_connection *largest = grpc->connections;
    for (struct grpc_connection *at = largest; at != NULL; at = at->next) {
        largest = at->anonymous.streams >= largest->anonymous.streams ? at : largest;
    }
    return largest;
}

struct allowance *grpc_stream_budget(const struct grpc_stream *stream, struct allowance *shared) {
    return stream->anonymous ? &stream->connection->grpc->anonymous_bytes : shared;
}
