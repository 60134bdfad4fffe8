/* Postpones the destruction of a replaced state while responses still share its memory. Reference counts within a state are
 * not atomic, so the state goes to another thread only after the last response has dropped its references. */
#include "server/base/memory.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/restoring.h"

#include <stdlib.h>

/* All holders of one state share it. It owns the state once that is replaced (restoring_adopt). */
struct node_state_hold {
    struct node *node;
    void *state;
    size_t holders;
};

struct node_state_hold *node_hold_state(struct node *node) {
    if (node->state_hold == NULL) {
        node->state_hold = memory_alloc(sizeof *node->state_hold);
        *node->state_hold = (struct node_state_hold){.node = node, .state = node->applier.state};
    }
    node->state_hold->holders++;
    return node->state_hold;
}

void node_release_state(struct node_state_hold *hold) {
    if (hold == NULL || --hold->holders > 0) {
        return;
    }
    struct node *node = hold->node;
    struct restored replaced = {.machine = node->options.machine, .state = hold->state};
    if (node->state_hold == hold) {
        node->state_hold = NULL;
    } else if (node->disk_ended) {
        restoring_discard(&replaced);
    } else {
        restoring_discard_elsewhere(node, &replaced);
    }
    free(hold);
}
