/* Moves clients to other nodes while this one has an outage (server/node/outage.h).
 *
 * A client library reconnects at once after GOAWAY, and uses the node again as soon as it receives SETTINGS. New
 * connections must work, because of Status and stale reads. So the server refuses each call that needs the cluster, and
 * delays its SETTINGS on the next connections. The library repeats the call on one of its other nodes in that time.
 *
 * A client without another node repeats the call here. The server recognizes the repetition, and from then on serves the
 * connection as usual: calls wait for a leader, or get an error that names the cause. */
#include "api/grpc/internal.h"

#include "api/grpc/outcome.h"

enum { CHECK_MS = 500 /* Interval at which connections are checked during an outage. */ };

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
        grpc_delay_reconnections(grpc);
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
