#include "server/node/clients/key_views.h"

#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/node/node_state.h"

#include <assert.h>
#include <stdlib.h>

enum {
    COLLECTED_NODES = 64, /* Tree nodes that one call frees, with at most 2,000 pairs. */
    CHECKS_PER_BUDGET = 64
};

struct key_view *key_views_acquire(struct key_views *views, struct node *node, const struct cow_tree *tree) {
    struct key_view *view = views->newest;
    if (view == NULL || view->index != node->applier.applied.index) {
        view = memory_alloc(sizeof *view);
        *view = (struct key_view){.tree = cow_tree_share(tree),
                                  .index = node->applier.applied.index,
                                  .state_bytes = node->options.machine->size(node->applier.state),
                                  .churn_bytes = views->churn_bytes,
                                  .hold = node_hold_state(node)};
        QUEUE_APPEND(views->oldest, views->newest, view);
    }
    view->readers++;
    return view;
}

static void revoke_view(struct key_views *views, struct key_view *view) {
    struct key_view_remains *remains = memory_alloc(sizeof *remains);
    *remains = (struct key_view_remains){.next = views->remains, .hold = view->hold};
    cow_garbage_add(&remains->garbage, &view->tree);
    views->remains = remains;
    view->hold = NULL;
    view->revoked = true;
    QUEUE_UNLINK(views->oldest, views->newest, view);
}

void key_views_release(struct key_views *views, struct key_view *view) {
    if (--view->readers > 0) {
        return;
    }
    if (!view->revoked) {
        revoke_view(views, view);
    }
    free(view);
}

/* Returns an upper estimate of the memory that the view has, and neither the next view nor the current state. */
static uint64_t retained_bytes(const struct key_views *views, const struct key_view *view) {
    uint64_t churn_bytes = (view->next != NULL ? view->next->churn_bytes : views->churn_bytes) - view->churn_bytes;
    return churn_bytes < view->state_bytes ? churn_bytes : view->state_bytes;
}

/* Returns the view to revoke, or NULL if the views are within their budget. */
static struct key_view *find_excess(const struct key_views *views, uint64_t bytes_max) {
    struct key_view *largest = views->oldest->next;
    uint64_t total = 0;
    for (struct key_view *view = largest; view != NULL; view = view->next) {
        total += retained_bytes(views, view);
        largest = retained_bytes(views, view) > retained_bytes(views, largest) ? view : largest;
    }
    return total > bytes_max ? largest : NULL;
}

void key_views_trim(struct key_views *views, uint64_t bytes_max) {
    if (views->oldest == NULL || views->churn_bytes - views->checked_bytes <= bytes_max / CHECKS_PER_BUDGET) {
        return;
    }
    views->checked_bytes = views->churn_bytes;
    for (struct key_view *view; (view = find_excess(views, bytes_max)) != NULL;) {
        revoke_view(views, view);
    }
}

bool key_views_collect(struct key_views *views) {
    struct key_view_remains *remains = views->remains;
    if (remains == NULL) {
        return false;
    }
    cow_garbage_collect(&remains->garbage, COLLECTED_NODES);
    if (remains->garbage.count == 0) {
        views->remains = remains->next;
        cow_garbage_clear(&remains->garbage);
        node_release_state(remains->hold);
        free(remains);
    }
    return views->remains != NULL;
}

void key_views_clear(struct key_views *views) {
    assert(views->oldest == NULL);
    while (key_views_collect(views)) {
    }
}
