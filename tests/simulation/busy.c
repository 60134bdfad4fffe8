/* Long calls of the state machine. The node is then in the middle of a turn, and further steps of the simulation run inside
 * the call, as the standby thread runs further turns (struct node_standby). */
#include "simulation.h"

enum { BUSY_STEPS_MAX = 12, BUSY_NODES_MAX = 3 };

static size_t count_busy_nodes(const struct cluster *cluster) {
    size_t count = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        count += member_is_busy(&cluster->members[i]) ? 1 : 0;
    }
    return count;
}

static bool run_long_call(void *context, struct member *member) {
    struct simulation *simulation = context;
    simulation->call_utc_ms[member->at] = member_utc_ms(member);
    if (simulation->step == 0 || count_busy_nodes(simulation->cluster) > BUSY_NODES_MAX ||
        simulation->busy_steps >= simulation->options.steps || !fault_happens(simulation, FAULT_BUSY)) {
        return false;
    }
    TELL(simulation, "node %zu is busy", member->at + 1);
    simulation->cluster->turned(simulation->cluster->turned_context, member); /* Checks the turn so far. */
    for (uint64_t steps = 1 + draw(simulation, FAULT_BUSY, BUSY_STEPS_MAX); steps > 0; steps--) {
        simulation->busy_steps++;
        simulation_step(simulation);
    }
    TELL(simulation, "node %zu is idle again", member->at + 1);
    simulation->cluster->acting = member->at;
    return true;
}

void busy_draw(struct simulation *simulation) {
    if ((simulation->plan.rate[FAULT_BUSY] > 0 && simulation->etcd == NULL) || simulation->service != NULL) {
        simulation->cluster->on_call = run_long_call;
        simulation->cluster->on_call_context = simulation;
    }
}
