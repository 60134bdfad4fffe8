/* Frozen versions of the state machine's keys, from which streams read. Freezing takes constant time, but a view keeps all
 * pairs alive that are replaced later. So the views have a budget, and are freed a few nodes at a time. */
#ifndef RAFTD_KEY_VIEWS_H
#define RAFTD_KEY_VIEWS_H

#include "server/machine/btree/cow_garbage.h"
#include "server/node/node.h"

enum {
    /* The memory that all views but the oldest may keep alive. The oldest is limited by the size of its state. */
    KEY_VIEWS_BYTES_MAX = 64 * 1024 * 1024,
    KEY_VIEWS_CHANGE_BYTES = 512 /* An estimate for the tree nodes that a change copies. */
};

struct key_view {
    struct key_view *next;
    struct key_view *previous;
    struct cow_tree tree;
    raft_index index;
    size_t readers;
    bool revoked;         /* The tree is gone. Readers must release the view. */
    uint64_t state_bytes; /* The size of the state at `index`. */
    uint64_t churn_bytes; /* The value of `churn_bytes` in struct key_views at `index`. */
    struct node_state_hold *hold;
};

/* The tree of a view that is being freed. */
struct key_view_remains {
    struct key_view_remains *next;
    struct cow_garbage garbage;
    struct node_state_hold *hold; /* The tree shares reference counts with this state. */
};

/* Zero-initialise before use. */
struct key_views {
    struct key_view *oldest; /* A queue of the views that are not revoked. */
    struct key_view *newest;
    struct key_view_remains *remains; /* Owned; a stack. */
    uint64_t churn_bytes;             /* The memory that all changes so far have replaced. */
    uint64_t checked_bytes;           /* `churn_bytes` at the last check of the budget. */
};

/* Frees the remains. All views must have been released. */
void key_views_clear(struct key_views *views);
/* Returns a view of `tree`, which must be that of the node's current state. The caller must release it. */
struct key_view *key_views_acquire(struct key_views *views, struct node *node, const struct cow_tree *tree);
void key_views_release(struct key_views *views, struct key_view *view);
/* Revokes views until the others keep at most `bytes_max` alive. Spares the oldest, so that even a slow reader finishes. */
void key_views_trim(struct key_views *views, uint64_t bytes_max);
/* Frees a part of the remains. Returns true if more are left. */
bool key_views_collect(struct key_views *views);

#endif
