/* Frees replaced states, and accounts for those that responses still hold. node.h declares the calls of a holder. */
#ifndef RAFTD_STATE_HOLD_H
#define RAFTD_STATE_HOLD_H

struct machine;
struct node;
struct sessions;

/* Frees a state and its sessions on the disk's long lane, because a million keys would block the event loop for a second.
 * Either may be NULL. */
void node_free_state(struct node *node, const struct machine *machine, void *state, struct sessions *sessions);

/* Updates the charges of node_charge_hold. Called in every turn. */
void node_recharge_holds(struct node *node);

void state_hold_check_invariants(const struct node *node);

#endif
