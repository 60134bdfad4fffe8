/* Postpones the destruction of a replaced state while responses still share its memory. Reference counts within a state are
 * not atomic, so the state goes to another thread only after the last response has dropped its references.
 *
 * A holder also keeps alive what later commands replace. This file charges that memory to the holder's client. */
#include "server/node/state_hold.h"

#include "server/base/invariant.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/common/account.h"
#include "server/machine/btree/cow_tree.h"
#include "server/machine/traits.h"
#include "server/node/node_state.h"

#include <stdlib.h>

enum {
    RECHARGE_BYTES = 1024 * 1024, /* The holds are charged again whenever commands have replaced this much. */
    PATH_BYTES = 448,             /* An estimate for the tree nodes that a change copies. */
    PAIR_BYTES = 64,              /* The memory of a pair beside its key and value. */
    SEARCHED_HOLDS = 64, /* Holds that a change visits. If all may keep the replaced pair, the older ones count it, too. */
    LARGE_PART = 8       /* A hold is large if it keeps this part of the account. */
};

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
    size_t other_bytes;      /* The most that it can keep beside the state's pairs: tree nodes and history. */
    uint64_t first_modified; /* `modified` of the first put after the hold was taken; 0: there was none. */
    uint64_t exempt_bytes;   /* Replaced bytes that are no pairs of this hold, nor of any older one. */
    uint64_t outside_bytes;  /* Further replaced bytes that are no pairs of this hold, because of `has_key`. */
    bool (*has_key)(const void *context, struct json_span key); /* NULL: it may refer to any key. */
    const void *context;
};

struct node_state_hold *node_hold_state(struct node *node) {
    struct node_state_hold *hold = memory_alloc(sizeof *hold);
    *hold = (struct node_state_hold){.node = node, .state = node->applier.state, .replaced_bytes = node->replaced_bytes};
    const struct key_source *source = machine_traits_of(node->options.machine)->key_source;
    hold->other_bytes =
        source != NULL ? cow_tree_count(source->tree(hold->state)) * sizeof(struct cow_node) / COW_NODE_PAIRS_MIN : 0;
    LIST_PUSH(node->state_hold, hold);
    return hold;
}

void node_hold_history(struct node_state_hold *hold, size_t bytes) {
    hold->other_bytes += bytes;
}

void node_narrow_hold(struct node_state_hold *hold, bool (*has_key)(const void *context, struct json_span key),
                      const void *context) {
    hold->has_key = has_key;
    hold->context = context;
}

void node_abandon_hold(struct node_state_hold *hold) {
    charge_close(&hold->charge); /* At shutdown, the account is freed before the hold. */
}

void node_count_replaced(struct node *node, const struct key_change *change) {
    size_t pair_bytes = change->replaced_bytes > 0 ? PAIR_BYTES + change->replaced_bytes : 0;
    node->replaced_bytes += PATH_BYTES + pair_bytes;
    struct node_state_hold *hold = node->state_hold;
    for (; hold != NULL && hold->first_modified == 0 && change->kind == KEY_CHANGE_PUT && change->modified > 0;
         hold = hold->next) {
        hold->first_modified = change->modified;
    }
    hold = node->state_hold;
    for (int i = 0; hold != NULL && i < SEARCHED_HOLDS; i++, hold = hold->next) {
        hold->exempt_bytes += i == 0 ? PATH_BYTES : 0;
        if (hold->first_modified != 0 && change->replaced_modified >= hold->first_modified) {
            hold->exempt_bytes += pair_bytes;
            break;
        }
        if (pair_bytes > 0 && hold->has_key != NULL && !hold->has_key(hold->context, change->key)) {
            hold->outside_bytes += pair_bytes;
        }
    }
}

bool node_hold_is_too_large(const struct node_state_hold *hold) {
    size_t part = account_size(hold->charge.client) / LARGE_PART;
    return hold->kept_bytes > part && !account_admits(hold->charge.client, part / 2);
}

void node_charge_hold(struct node_state_hold *hold, struct account_client *client, size_t own_bytes, size_t shared_bytes) {
    if (hold->charge.client == NULL) {
        hold->charge = charge_open(client, CHARGE_STATE);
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
    uint64_t exempt = 0;
    uint64_t covered = 0; /* What was replaced after the last hold on the whole state in this walk. */
    for (struct node_state_hold *hold = node->state_hold; hold != NULL; hold = hold->next) {
        uint64_t replaced = node->replaced_bytes - hold->replaced_bytes;
        uint64_t left = replaced - (hold->is_whole && covered > charged ? covered : charged);
        exempt += hold->exempt_bytes;
        uint64_t most = replaced - exempt - hold->outside_bytes + hold->other_bytes;
        left = MIN(left, most);
        hold->kept_bytes = left < hold->shared_bytes ? (size_t)left : hold->shared_bytes;
        charged += hold->kept_bytes;
        covered = hold->is_whole ? replaced : covered;
        charge_set(&hold->charge, hold->own_bytes + hold->kept_bytes);
    }
}

struct replaced_state {
    const struct machine *machine;
    void *state;
    struct sessions *sessions;
};

static void destroy_state(void *context) {
    const struct replaced_state *replaced = context;
    replaced->machine->destroy(replaced->state);
    sessions_destroy(replaced->sessions);
}

static void finish_destruction(void *context, bool has_run) {
    if (!has_run) {
        destroy_state(context);
    }
    free(context);
}

void node_free_state(struct node *node, const struct machine *machine, void *state, struct sessions *sessions) {
    const struct replaced_state replaced = {.machine = machine, .state = state, .sessions = sessions};
    const struct disk_job job = {
        .context = memory_copy(&replaced, sizeof replaced), .work = destroy_state, .done = finish_destruction};
    node->io.disk.run(node->io.disk.context, DISK_LANE_LONG, &job);
}

void node_release_state(struct node_state_hold *hold) {
    if (hold == NULL) {
        return;
    }
    struct node *node = hold->node;
    if (hold->next != NULL) {
        hold->next->exempt_bytes += hold->exempt_bytes;
    }
    if (hold->state == node->applier.state) {
        LIST_UNLINK(node->state_hold, hold);
    } else if (hold->previous != NULL || hold->next != NULL) {
        struct node_state_hold *first = hold->previous != NULL ? hold->previous : hold;
        LIST_UNLINK(first, hold);
    } else if (node->disk_ended) {
        node->options.machine->destroy(hold->state);
    } else {
        node_free_state(node, node->options.machine, hold->state, NULL);
    }
    charge_close(&hold->charge);
    free(hold);
}

/* -- Invariants -- */

void state_hold_check_invariants(const struct node *node) {
    for (const struct node_state_hold *hold = node->state_hold; hold != NULL; hold = hold->next) {
        INVARIANT("a hold's client is charged for what the hold keeps",
                  hold->charge.client == NULL || hold->charge.bytes == hold->own_bytes + hold->kept_bytes);
    }
}
