#include "server/node/clients/first_level.h"

#include "server/node/clients/level_raise.h"
#include "server/node/clients/member_levels.h"
#include "server/node/membership/admission.h"
#include "server/node/node_state.h"

static bool should_raise(const struct node *node) {
    return node->admission->must_raise_level && node->core != NULL && node->first_level->ticket == 0 &&
           !node->shutting_down && !own_membership_is_removed(node);
}

static void on_raise_done(void *context, const struct message_outcome *outcomes, size_t count) {
    struct node *node = context;
    (void)count;
    node->first_level->ticket = 0;
    node->first_level->next_ms = node->now_ms + FIRST_LEVEL_RETRY_MS;
    node->admission->must_raise_level = outcomes[0].problem.code != PROBLEM_NONE;
    node->work = true;
}

void first_level_turn(struct node *node) {
    struct first_level *first = node->first_level;
    if (!should_raise(node) || !node_is_due(node, first->next_ms)) {
        return;
    }
    struct member_levels levels;
    first->since = first->since == 0 ? node_new_number(node) : first->since;
    member_levels_probe(node, first->since, &levels);
    if (!levels.known) {
        return;
    }
    first->since = 0;
    if (levels.common > node->applier.level) {
        first->ticket =
            level_raise_add(node, levels.common, (struct node_wait){NODE_TIMEOUT_DEFAULT_MS, true}, on_raise_done, node);
    } else {
        node->admission->must_raise_level = false;
    }
}
