/* Postpones the destruction of a replaced state while responses still share its memory. Reference counts within a state are
 * not atomic, so the state goes to another thread only after the last response has dropped its references.
 *
 * A holder also keeps alive what later commands replace. This file charges that memory to the holder's client. */
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/common/account.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/restoring.h"

#include <stdlib.h>

enum { RECHARGE_BYTES = 1024 * 1024 /* The holds are charged again whenever commands have replaced this much. */ };

/* The holds on one state form a list, newest first. They own the state once that is replaced (restoring_adopt). */
struct node_state_hold {
    struct node_state_hold *next;
    struct node_state_hold *previous;
    struct node *node;
    void *state;
    struct charge charge;
    uint64_t replaced_bytes; /* The node's `replaced_bytes` when the hold was taken. */
    size_t own_bytes;        /* As passed to node_charge_hold. */
    size_t shared_bytes;     /* As passed to node_charge_hold. */
    bool is_whole;           /* Charged by node_charge_whole_state. */
    size_t kept_bytes;       /* The part of `shared_bytes` that the state may no longer have. */
};

struct node_state_hold *node_hold_state(struct node *node) {
    struct node_state_hold *hold = memory_alloc(sizeof *hold);
    *hold = (struct node_state_hold){.node = node, .state = node->applier.state, .replaced_bytes = node->replaced_bytes};
    LIST_PUSH(node->state_hold, hold);
    return hold;
}

void node_charge_hold(struct node_state_hold *hold, struct account_client *client, size_t own_bytes, size_t shared_bytes) {
    if (hold->charge.client == NULL) {
        hold->charge = charge_open(client, CHARGE_RESPONSE);
    }
    hold->own_bytes = own_bytes;
    hold->shared_bytes = shared_bytes;
    charge_set(&hold->charge, own_bytes + hold->kept_bytes);
}

void node_charge_whole_state(struct node_state_hold *hold, struct account_client *client) {
    hold->is_whole = true;
    node_charge_hold(hold, client, 0, hold->node->options.machine->size(hold->state));
}

/* A replaced byte is charged once: to the newest hold that may keep it. Of what was replaced after a hold on the whole
 * state was taken, an older hold of that kind keeps nothing that the newer one does not keep, too. */
void node_recharge_holds(struct node *node) {
    if (node->replaced_bytes - node->charged_bytes < RECHARGE_BYTES) {
        return;
    }
    node->charged_bytes = node->replaced_bytes;
    uint64_t charged = 0;
    uint64_t covered = 0; /* What was replaced after the last hold on the whole state in this walk. */
    for (struct node_state_hold *hold = node->state_hold; hold != NULL; hold = hold->next) {
        uint64_t replaced = node->replaced_bytes - hold->replaced_bytes;
        uint64_t left = replaced - (hold->is_whole && covered > charged ? covered : charged);
        hold->kept_bytes = left < hold->shared_bytes ? (size_t)left : hold->shared_bytes;
        charged += hold->kept_bytes;
        covered = hold->is_whole ? replaced : covered;
        charge_set(&hold->charge, hold->own_bytes + hold->kept_bytes);
    }
}

void node_release_state(struct node_state_hold *hold) {
    if (hold == NULL) {
        return;
    }
    struct node *node = hold->node;
    struct restored replaced = {.machine = node->options.machine, .state = hold->state};
    if (hold->state == node->applier.state) {
        LIST_UNLINK(node->state_hold, hold);
    } else if (hold->previous != NULL || hold->next != NULL) {
        struct node_state_hold *first = hold->previous != NULL ? hold->previous : hold;
        LIST_UNLINK(first, hold);
    } else if (node->disk_ended) {
        restoring_discard(&replaced);
    } else {
        restoring_discard_elsewhere(node, &replaced);
    }
    charge_close(&hold->charge);
    free(hold);
}
