#include "server/node/clients/lease_secret.h"

#include "server/machine/registry.h"
#include "server/node/clients/cluster_time.h"
#include "server/node/clients/proposals.h"
#include "server/node/disk_space.h"
#include "server/node/node_state.h"

static bool any_needs_secret(const struct machine_traits *traits, const struct proposal_list *list) {
    for (const struct proposal *proposal = list->head; proposal != nullptr; proposal = proposal->next) {
        for (size_t i = proposal->resolved; i < proposal->count; i++) {
            if (traits->needs_secret(proposal->commands[i])) {
                return true;
            }
        }
    }
    return false;
}

/* The secret counts only behind the entry of its level. If an earlier term has left one, the state machine keeps that. */
void lease_secret_turn(struct node *node) {
    const struct machine_traits *traits = machine_traits_of(node->options.machine);
    if (traits->lacks_secret == nullptr || !node_is_leader(node) || !traits->lacks_secret(node->applier.state) ||
        node->lease_secret->term == raft_current_term(node->core) || disk_space_is_unwritable(node) ||
        cluster_level_newest(node) < MACHINE_LEVEL_LEASES || !any_needs_secret(traits, &node->proposals->queued)) {
        return;
    }
    char random[MACHINE_SECRET_RANDOM_BYTES];
    struct json_writer command = {};
    node->io.random(node->io.random_context, random, sizeof random);
    traits->write_secret(random, &command);
    if (cluster_time_propose(node, RAFT_COMMAND, (struct json_span){command.data, command.size}).index != 0) {
        node->lease_secret->term = raft_current_term(node->core);
    }
    json_writer_discard(&command);
}
