/* Maintains the run queue of connections, and the time of the next sweep of deadlines. */
#include "api/grpc/internal.h"

void grpc_connection_wake(struct grpc_connection *connection) {
    struct grpc *grpc = connection->grpc;
    if (!connection->busy) {
        connection->busy = true;
        connection->next_busy = NULL;
        *(grpc->last_busy != NULL ? &grpc->last_busy->next_busy : &grpc->busy) = connection;
        grpc->last_busy = connection;
    }
}

void grpc_connection_unschedule(struct grpc_connection *connection) {
    if (!connection->busy) {
        return;
    }
    struct grpc *grpc = connection->grpc;
    struct grpc_connection *previous = NULL;
    for (struct grpc_connection *at = grpc->busy; at != connection; at = at->next_busy) {
        previous = at;
    }
    *(previous != NULL ? &previous->next_busy : &grpc->busy) = connection->next_busy;
    if (grpc->last_busy == connection) {
        grpc->last_busy = previous;
    }
    connection->busy = false;
}

void grpc_schedule_sweep(struct grpc *grpc, uint64_t at_ms) {
    grpc->next_sweep_ms = at_ms < grpc->next_sweep_ms ? at_ms : grpc->next_sweep_ms;
}
