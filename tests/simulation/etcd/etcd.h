/* The simulation of `--machine etcd`: each node runs the real gateway of api/etcd, and a model judges what its clients see.
 *
 *     transport.c       gRPC calls in memory, in place of api/grpc
 *     model.c           etcd as a sequential program
 *     user_model.c      its users and roles
 *     ledger.c          feeds the committed log to the model, and accounts for each entry
 *     responses.c       checks the response to one request against the model
 *     *_clients.c       the clients, and the checks of their streams and locks
 *     world.c           creates all this, and runs the steps and the end
 *
 * The log gives the order of the writes, so no check searches for a history. */
#ifndef TESTS_SIMULATION_ETCD_ETCD_H
#define TESTS_SIMULATION_ETCD_ETCD_H

#include "tests/simulation/simulation.h"

/* Makes all members run the state machine `etcd`, and sets `simulation->etcd`. */
void world_create(struct simulation *simulation);
/* Call it before the cluster is destroyed. */
void world_destroy(struct world *world);
void world_step(struct world *world);
/* Ends the calls at a node that is about to be killed. `clean` is true for a shutdown, false for a crash. */
void world_stop_node(struct world *world, size_t at, bool clean);
/* Checks liveness in a cluster at rest: every member accepts a write, streams catch up, and overdue leases expire. */
void world_finish(struct world *world, const struct members *members);
/* Checks the whole log against the outcomes that the clients received. */
void world_check(struct world *world);
size_t world_count_requests(const struct world *world);

#endif
