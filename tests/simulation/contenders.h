/* Clients of `hashmap` whose writes wait in the leader's queues (server/node/waiter.h).
 *
 * Most of them contend for one or two locks. One instead waits alone, each time for a new key whose condition holds
 * throughout, so it must never hear that its wait is over. */
#ifndef TESTS_SIMULATION_CONTENDERS_H
#define TESTS_SIMULATION_CONTENDERS_H

#include "simulation.h"

/* Sets simulation->contenders, if the seed has any. It owns no further memory. */
void contenders_create(struct simulation *simulation);
void contenders_step(struct simulation *simulation);
/* Runs the cluster until each has left its queue. The faults must have ended. */
void contenders_finish(struct simulation *simulation);
/* Checks that a cluster at rest hands a lock over in order of arrival, and that no write fails. */
void contenders_check_order(struct simulation *simulation);

#endif
