#include "server/node/clients/watches.h"

#include "server/base/invariant.h"
#include "server/base/memory.h"
#include "server/base/table.h"
#include "server/base/work.h"
#include "server/node/clients/reads.h"
#include "server/node/node_state.h"
#include "server/node/state_differs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

void watches_clear(struct watches *watches) {
    free(watches->list);
    *watches = (struct watches){0};
}

uint64_t node_watch(struct node *node, raft_index from, const struct node_watcher *watcher) {
    struct watches *watches = node->watches;
    watches->list = memory_grow(watches->list, &watches->capacity, watches->count + 1, sizeof *watches->list);
    struct watches_watch *watch = &watches->list[watches->count++];
    *watch = (struct watches_watch){.ticket = node_new_number(node),
                                    .next = from,
                                    .served = node->served.index,
                                    .begun_ms = node->now_ms,
                                    .watcher = *watcher};
    watch->mark = from == 0 ? reads_catch_up(node, READS_MARK_MS) : 0;
    node->work = true;
    return watch->ticket;
}

static struct watches_watch *find(struct watches *watches, uint64_t ticket) {
    struct watches_watch *watch =
        watches->count == 0 ? NULL : bsearch(&ticket, watches->list, watches->count, sizeof *watches->list, table_by_id);
    return watch != NULL && watch->state != WATCHES_GONE ? watch : NULL;
}

bool watches_cancel(struct watches *watches, uint64_t ticket) {
    struct watches_watch *watch = find(watches, ticket);
    if (watch != NULL) {
        watch->state = WATCHES_GONE;
        watches->gone++;
    }
    return watch != NULL;
}

void node_watch_resume(struct node *node, uint64_t ticket) {
    struct watches_watch *watch = find(node->watches, ticket);
    if (watch != NULL && watch->state == WATCHES_PAUSED) {
        watch->state = WATCHES_OPEN;
        node->watches->settled = 0;
        node->work = true;
    }
}

/* Callbacks may add watches, which moves the list: from here on a watch is named by its place in it. */
static struct watches_watch *watch_at(struct node *node, size_t at) {
    return &node->watches->list[at];
}

static void end(struct node *node, size_t at, const struct problem *problem, raft_index first_index) {
    struct node_watcher watcher = watch_at(node, at)->watcher;
    watch_at(node, at)->state = WATCHES_GONE;
    node->watches->gone++;
    watcher.ended(watcher.context, problem, first_index);
}

static void hand_out(struct node *node, size_t at, const struct raft_entry *entry) {
    struct watches_watch *watch = watch_at(node, at);
    assert(watch->state == WATCHES_OPEN && watch->next == entry->id.index);
    watch->awaited_bytes = reads_awaits_memory(node, watch->watcher.client, entry->size) ? entry->size : 0;
    if (watch->awaited_bytes > 0) {
        return;
    }
    watch->next++;
    if (entry->type != RAFT_COMMAND) {
        return;
    }
    struct node_watcher watcher = watch->watcher;
    work_count(NODE_MESSAGE_WORK, entry->size);
    bool room = watcher.command(watcher.context, entry);
    watch = watch_at(node, at);
    if (!room && watch->state == WATCHES_OPEN) {
        watch->state = WATCHES_PAUSED;
    }
}

static void load(struct node *node, size_t at) {
    struct watches_watch *watch = watch_at(node, at);
    raft_index last = entry_cache_first(&node->cache) - 1;
    raft_index applied = node->applier.applied.index;
    watch->token = node_new_number(node);
    node->watches->reads++;
    node->io.disk.read(node->io.disk.context, watch->token, watch->next, last < applied ? last : applied,
                       WATCHES_READ_BYTES);
}

static bool wants_more(struct node *node, size_t at) {
    const struct watches_watch *watch = watch_at(node, at);
    return watch->state == WATCHES_OPEN && watch->token == 0 && watch->next <= node->applier.applied.index &&
           !reads_awaits_memory(node, watch->watcher.client, watch->awaited_bytes);
}

static void feed(struct node *node, size_t at) {
    while (wants_more(node, at)) {
        raft_index next = watch_at(node, at)->next;
        if (next >= entry_cache_first(&node->cache)) {
            hand_out(node, at, entry_cache_range(&node->cache, next, 1));
        } else if (node->watches->reads < WATCHES_READS_MAX) {
            load(node, at);
        } else {
            return; /* The end of another's read is followed by another turn. */
        }
    }
}

static raft_index first_index(const struct node *node) {
    return raft_base(node->core).index + 1;
}

/* Why this one cannot be served, or not any longer. */
static bool must_end(struct node *node, size_t at, raft_index first, struct problem *out_problem) {
    const struct node_outage *outage = node_outage(node);
    raft_index next = watch_at(node, at)->next;
    if (node->shutting_down) {
        waiting_shutting_down_problem(node, false, out_problem);
    } else if (fitness_is_contradicted(&node->fitness)) {
        fitness_set_problem(&node->fitness, node->options.id, false, out_problem);
    } else if (node->core == NULL) {
        problem_set(out_problem, PROBLEM_NOT_READY, false, "node %" PRIu64 " is not in a cluster yet", node->options.id);
    } else if (own_membership_is_removed(node)) { /* The watch would stall silently. */
        own_membership_removed_problem(node, out_problem);
    } else if (node_is_new(node) && outage != NULL) { /* A watch has no timeout of its own. */
        *out_problem = outage->problem;
    } else if (next != 0 && next < first) {
        problem_set(out_problem, PROBLEM_COMPACTED, false, "the log begins at index %" PRIu64, first);
    } else {
        return false;
    }
    return true;
}

/* Ends a watch that has received every applied command, if the node has an outage. It would otherwise stay silent. */
static void end_during_outage(struct node *node, size_t at) {
    const struct watches_watch *watch = watch_at(node, at);
    const struct node_outage *outage = node_outage(node);
    if (outage != NULL && watch->state == WATCHES_OPEN && watch->next > node->applier.applied.index &&
        node_is_due(node, node_outage_stream_end_ms(outage, watch->begun_ms))) {
        end(node, at, &outage->problem, 0);
    }
}

static void move_on(struct node *node, size_t at, raft_index first) {
    struct problem problem;
    if (watch_at(node, at)->state == WATCHES_GONE) {
        return;
    }
    if (must_end(node, at, first, &problem)) {
        end(node, at, &problem, problem.code == PROBLEM_COMPACTED ? first : 0);
        return;
    }
    struct watches_watch *watch = watch_at(node, at);
    if (node_is_new(node) ||
        (watch->state == WATCHES_NEW && watch->mark != 0 && reads_is_catching_up(node->reads, watch->mark))) {
        return;
    }
    if (watch->state == WATCHES_NEW) {
        watch->state = WATCHES_OPEN;
        raft_index applied = node->applier.applied.index;
        raft_index reached = node->state_differs->reached; /* What is applied once more is not new. */
        raft_index newest = applied > reached ? applied : reached;
        watch->next = watch->next != 0 ? watch->next : (newest > watch->served ? newest : watch->served) + 1;
        struct node_watcher watcher = watch->watcher;
        watcher.opened(watcher.context, watch->next);
    }
    feed(node, at);
    end_during_outage(node, at);
}

static void forget_gone(struct watches *watches) {
    size_t kept = 0;
    for (size_t i = 0; i < watches->count; i++) {
        if (watches->list[i].state != WATCHES_GONE || watches->list[i].token != 0) {
            watches->list[kept++] = watches->list[i];
        }
    }
    watches->gone -= watches->count - kept;
    watches->count = kept;
    watches->settled = 0;
}

static bool is_settled(const struct watches_watch *watch, raft_index applied) {
    return watch->state != WATCHES_NEW && (watch->state != WATCHES_OPEN || watch->next > applied);
}

void watches_turn(struct node *node) {
    struct watches *watches = node->watches;
    if (watches->count == 0) {
        return;
    }
    raft_index first = node->core == NULL ? 0 : first_index(node);
    if (watches->applied != node->applier.applied.index || watches->first != first || node->shutting_down ||
        node_outage(node) != NULL || own_membership_is_removed(node)) {
        watches->applied = node->applier.applied.index;
        watches->first = first;
        watches->settled = 0;
    }
    size_t begin = watches->settled;
    size_t count = watches->count - begin; /* Those that callbacks add have their turn in the next. */
    uint64_t slice = work_done;
    size_t visited = 0;
    for (; visited < count && !work_slice_is_over(slice); visited++) {
        move_on(node, begin + (watches->turn + visited) % count, first);
    }
    watches->turn += visited < count ? visited : 1;
    node->work = node->work || visited < count;
    while (visited == count && watches->settled < watches->count &&
           is_settled(watch_at(node, watches->settled), watches->applied)) {
        watches->settled++;
    }
    if (2 * watches->gone >= watches->count) {
        forget_gone(watches);
    }
}

bool watches_loaded(struct node *node, uint64_t token, const struct raft_entry *entries, size_t count) {
    size_t at = 0;
    while (at < node->watches->count && watch_at(node, at)->token != token) {
        at++;
    }
    if (at == node->watches->count) {
        return false;
    }
    watch_at(node, at)->token = 0;
    node->watches->reads--;
    /* What is applied stays in the log until it is compacted; then the next turn says so. */
    assert(count > 0 || watch_at(node, at)->state == WATCHES_GONE || watch_at(node, at)->next < first_index(node));
    for (size_t i = 0;
         i < count && watch_at(node, at)->state == WATCHES_OPEN && (i == 0 || watch_at(node, at)->awaited_bytes == 0);
         i++) {
        hand_out(node, at, &entries[i]);
    }
    return true;
}

/* -- Invariants -- */

void watches_check_invariants(const struct watches *watches) {
    size_t gone = 0;
    size_t reads = 0;
    for (size_t i = 0; i < watches->count; i++) {
        const struct watches_watch *watch = &watches->list[i];
        INVARIANT("a turn skips no watch that has work", i >= watches->settled || is_settled(watch, watches->applied));
        gone += watch->state == WATCHES_GONE ? 1 : 0;
        reads += watch->token != 0 ? 1 : 0;
    }
    INVARIANT("the counters of the watches equal their numbers", watches->gone == gone && watches->reads == reads);
}
