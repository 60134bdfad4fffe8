#include "server/node/clients/wait_queues.h"

#include "server/base/invariant.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/table.h"
#include "server/base/work.h"
#include "server/machine/btree/cow_tree.h"
#include "server/machine/traits.h"
#include "server/node/clients/reads.h"
#include "server/node/clients/wait_notices.h"
#include "server/node/contacts.h"
#include "server/node/node_state.h"

#include <stdlib.h>
#include <string.h>

constexpr size_t SWEPT_PLACES_PER_MS = 1000; /* Bounds the time that sweeps take. */

enum place_state { PLACE_WAITING, PLACE_GRANTED, PLACE_VACANT };

struct wait_place {
    struct wait_place *next;
    struct wait_place *previous;
    struct wait_queue *queue;
    enum place_state state;
    raft_node_id node;
    uint64_t waiter;
    uint64_t command_hash;
    uint64_t number;                /* Distinguishes the vacant places of equal commands. */
    uint64_t deadline_ms;           /* The end of the present state. */
    struct key_condition condition; /* Owns the value, and has no key. */
};

struct wait_queue {
    struct json_span key; /* Points at `key_bytes`. */
    struct wait_queue *next;
    struct wait_queue *previous;
    struct wait_queue *next_changed;
    struct wait_place *first;
    struct wait_place *last;
    struct wait_place *granted; /* nullptr: none. */
    size_t present_count;       /* The waiters whose conditions can hold while the key exists. */
    bool is_changed;            /* It is on that stack. */
    bool has_passed_over;       /* A waiter's condition holds, but its node does not respond. */
    char key_bytes[];
};

/* -- Orders of the tables -- */

static int compare_numbers(uint64_t left, uint64_t right) {
    return (left > right) - (left < right);
}

/* A pointer to a key serves as a queue. */
static int order_by_key(const void *left, const void *right) {
    const struct json_span *one = left;
    const struct json_span *other = right;
    return one->size != other->size ? compare_numbers(one->size, other->size) : memcmp(one->data, other->data, one->size);
}

static int order_by_waiter(const void *left, const void *right) {
    const struct wait_place *one = left;
    const struct wait_place *other = right;
    return one->node != other->node ? compare_numbers(one->node, other->node) : compare_numbers(one->waiter, other->waiter);
}

/* Finds any vacant place of a command in the table that order_vacant sorts. */
static int order_by_command(const void *left, const void *right) {
    const struct wait_place *one = left;
    const struct wait_place *other = right;
    return compare_numbers(one->command_hash, other->command_hash);
}

static int order_vacant(const void *left, const void *right) {
    const struct wait_place *one = left;
    const struct wait_place *other = right;
    const int order = order_by_command(left, right);
    return order != 0 ? order : compare_numbers(one->number, other->number);
}

/* -- Queues. An empty one is freed when it leaves the stack of changed queues. -- */

static void mark_changed(struct wait_queues *queues, struct wait_queue *queue) {
    if (!queue->is_changed) {
        queue->is_changed = true;
        queue->next_changed = queues->changed;
        queues->changed = queue;
    }
}

static struct wait_queue *open_queue(struct wait_queues *queues, struct json_span key) {
    struct wait_queue *queue = table_find(&queues->by_key, &key, order_by_key);
    if (queue == nullptr) {
        queue = memory_zalloc(sizeof *queue + key.size);
        queue->key = (struct json_span){memcpy(queue->key_bytes, key.data, key.size), key.size};
        table_add(&queues->by_key, queue, order_by_key);
        LIST_PUSH(queues->list, queue);
    }
    return queue;
}

static void free_queue(struct wait_queues *queues, struct wait_queue *queue) {
    table_remove(&queues->by_key, queue, order_by_key);
    LIST_UNLINK(queues->list, queue);
    free(queue);
}

void wait_queues_on_change(struct wait_queues *queues, struct json_span key) {
    struct wait_queue *queue = queues->list != nullptr ? table_find(&queues->by_key, &key, order_by_key) : nullptr;
    if (queue != nullptr) {
        mark_changed(queues, queue);
    }
}

void wait_queues_on_invalidated(struct wait_queues *queues) {
    for (struct wait_queue *queue = queues->list; queue != nullptr; queue = queue->next) {
        mark_changed(queues, queue);
    }
}

/* -- Places -- */

static size_t count_vacant_bytes(const struct wait_place *place) {
    return sizeof *place + sizeof *place->queue + place->queue->key.size;
}

static size_t count_present(const struct wait_place *place) {
    return place->state != PLACE_VACANT && place->condition.kind != KEY_CONDITION_ABSENT ? 1 : 0;
}

/* Undoes all that belongs to the place's state. It stays in its queue. */
static void end_state(struct wait_queues *queues, struct wait_place *place) {
    if (place->state == PLACE_VACANT) {
        table_remove(&queues->vacant, place, order_vacant);
        queues->vacant_bytes -= count_vacant_bytes(place);
        return;
    }
    table_remove(&queues->by_waiter, place, order_by_waiter);
    queues->waiter_count--;
    place->queue->present_count -= count_present(place);
    free((char *)place->condition.value.data);
    if (place->state == PLACE_GRANTED) {
        place->queue->granted = nullptr;
        mark_changed(queues, place->queue);
    }
}

static void remove_place(struct wait_queues *queues, struct wait_place *place) {
    struct wait_queue *queue = place->queue;
    end_state(queues, place);
    QUEUE_UNLINK(queue->first, queue->last, place);
    queues->place_count--;
    free(place);
    if (queue->first == nullptr) {
        mark_changed(queues, queue);
    }
}

static void vacate_place(struct node *node, struct wait_place *place) {
    struct wait_queues *queues = node->wait_queues;
    if (queues->vacant_bytes + count_vacant_bytes(place) > WAIT_QUEUES_VACANT_BYTES_MAX) {
        remove_place(queues, place);
        return;
    }
    end_state(queues, place);
    place->state = PLACE_VACANT;
    place->deadline_ms = node->now_ms + WAIT_QUEUES_VACANT_MS;
    queues->vacant_bytes += count_vacant_bytes(place);
    table_add(&queues->vacant, place, order_vacant);
}

/* Returns the place that the command has left, or else a new one at the end of the queue. The caller sets its state. */
static struct wait_place *take_place(struct wait_queues *queues, struct wait_queue *queue, uint64_t command_hash) {
    const struct wait_place wanted = {.queue = queue, .command_hash = command_hash, .number = queues->next_number++};
    struct wait_place *place = table_find(&queues->vacant, &wanted, order_by_command);
    if (place != nullptr && place->queue == queue) {
        end_state(queues, place);
        return place;
    }
    place = memory_copy(&wanted, sizeof wanted);
    QUEUE_APPEND(queue->first, queue->last, place);
    queues->place_count++;
    return place;
}

void wait_queues_clear(struct node *node) {
    struct wait_queues *queues = node->wait_queues;
    while (queues->list != nullptr) {
        struct wait_queue *queue = queues->list;
        for (struct wait_place *place = queue->first, *next; place != nullptr; place = next) {
            next = place->next;
            remove_place(queues, place);
        }
        free_queue(queues, queue);
    }
    if (queues->read_ticket != 0) {
        (void)reads_cancel(node->reads, queues->read_ticket);
    }
    *queues = (struct wait_queues){};
}

/* -- The state -- */

/* Returns true if the state has all that earlier leaders have committed, and the writes of earlier grants. */
static bool is_state_current(const struct node *node) {
    return !node_is_busy(node) && fitness_is_usable(&node->fitness) &&
           node->applier.applied.term == raft_current_term(node->core) && !node_is_behind(node);
}

/* Returns `out_entry`, or nullptr if the key does not exist. */
static const struct key_entry *read_key(const struct node *node, struct json_span key, struct key_entry *out_entry) {
    const struct key_source *source = machine_traits_of(node->options.machine)->key_source;
    const struct pair *pair = cow_tree_get(source->tree(node->applier.state), key.data, key.size);
    if (pair == nullptr) {
        return nullptr;
    }
    *out_entry = source->decode(node->applier.state, pair);
    return out_entry;
}

/* -- Notices from the waiters -- */

static void schedule_sweep(struct wait_queues *queues, uint64_t now_ms, uint64_t when_ms) {
    queues->sweep_ms = MIN(queues->sweep_ms, MAX(when_ms, now_ms + (queues->place_count / SWEPT_PLACES_PER_MS)));
}

static void join_queue(struct node *node, raft_node_id from, const struct wait_notice *notice) {
    struct wait_queues *queues = node->wait_queues;
    struct wait_queue *queue = open_queue(queues, notice->condition.key);
    struct wait_place *place = take_place(queues, queue, notice->command_hash);
    const struct json_span value = notice->condition.value;
    place->state = PLACE_WAITING;
    place->node = from;
    place->waiter = notice->waiter;
    place->deadline_ms = node->now_ms + MIN(MAX(notice->wait_ms, 1), NODE_TIMEOUT_MAX_MS);
    place->condition = (struct key_condition){.kind = notice->condition.kind, .modified = notice->condition.modified};
    place->condition.value = (struct json_span){value.size > 0 ? memory_copy(value.data, value.size) : nullptr, value.size};
    table_add(&queues->by_waiter, place, order_by_waiter);
    queues->waiter_count++;
    queue->present_count += count_present(place);
    schedule_sweep(queues, node->now_ms, place->deadline_ms);

    /* Most waiters join a lock that is held, and need no search of the queue. */
    struct key_entry entry;
    if (!is_state_current(node) || key_condition_holds(&place->condition, read_key(node, queue->key, &entry))) {
        mark_changed(queues, queue);
    }
}

void wait_queues_receive(struct node *node, raft_node_id from, const struct wait_notice *notice) {
    struct wait_queues *queues = node->wait_queues;
    const struct wait_place wanted = {.node = from, .waiter = notice->waiter};
    struct wait_place *place = table_find(&queues->by_waiter, &wanted, order_by_waiter);
    if (place == nullptr && notice->type == WAIT_NOTICE_JOIN) {
        join_queue(node, from, notice);
    } else if (place != nullptr && notice->type == WAIT_NOTICE_DONE) {
        remove_place(queues, place);
    } else if (place != nullptr && notice->type == WAIT_NOTICE_LEAVE) {
        vacate_place(node, place);
    }
}

/* -- Grants -- */

static bool is_responsive(const struct node *node, raft_node_id id) {
    if (id == node->options.id) {
        return true;
    }
    const struct contact *contact = contacts_find(node->contacts, id);
    return contact != nullptr && contact->absent_number == 0 &&
           node->now_ms < contact->responded_ms + node->options.election_timeout_ms;
}

static void notify_waiter(struct node *node, const struct wait_place *place, enum wait_notice_type type) {
    wait_notices_post(node, place->node, &(struct wait_notice){.type = type, .waiter = place->waiter});
}

static void grant_first(struct node *node, struct wait_queue *queue) {
    struct key_entry storage;
    const struct key_entry *entry = read_key(node, queue->key, &storage);
    queue->has_passed_over = false;
    if (entry != nullptr && queue->present_count == 0) { /* A lock that is held needs no search. */
        return;
    }
    for (struct wait_place *place = queue->first; place != nullptr; place = place->next) {
        work_count(1, 0);
        if (place->state != PLACE_WAITING || !key_condition_holds(&place->condition, entry)) {
            continue;
        }
        if (!is_responsive(node, place->node)) {
            queue->has_passed_over = true;
            continue;
        }
        place->state = PLACE_GRANTED;
        place->deadline_ms = node->now_ms + NODE_TIMEOUT_DEFAULT_MS;
        queue->granted = place;
        notify_waiter(node, place, WAIT_NOTICE_GRANT);
        return;
    }
}

static void serve_changed(struct node *node) {
    struct wait_queues *queues = node->wait_queues;
    while (queues->changed != nullptr) {
        struct wait_queue *queue = queues->changed;
        queues->changed = queue->next_changed;
        queue->is_changed = false;
        if (queue->first == nullptr) {
            free_queue(queues, queue);
        } else if (queue->granted == nullptr) {
            grant_first(node, queue);
        }
    }
}

/* -- Deadlines -- */

static void on_state_confirmed(void *context, const struct node_query_response *response) {
    const struct node *node = context;
    struct wait_queues *queues = node->wait_queues;
    queues->read_ticket = 0;
    if (response->problem.code == PROBLEM_NONE) {
        queues->confirmed_ms = queues->read_begun_ms;
        schedule_sweep(queues, node->now_ms, node->now_ms);
    }
}

static void confirm_state(struct node *node) {
    struct wait_queues *queues = node->wait_queues;
    if (queues->read_ticket == 0) {
        const struct node_query query = {.wait = {.timeout_ms = NODE_TIMEOUT_DEFAULT_MS, .forward = true}};
        queues->read_begun_ms = node->now_ms;
        queues->read_ticket = node_query(node, &query, on_state_confirmed, node);
    }
}

/* A waiter that was skipped only because its node does not respond gets a grant now, which blocks no other. */
static void end_wait(struct node *node, struct wait_place *place) {
    const struct wait_queue *queue = place->queue;
    struct key_entry entry;
    const bool is_passed_over = queue->has_passed_over && queue->granted == nullptr &&
                                key_condition_holds(&place->condition, read_key(node, queue->key, &entry));
    notify_waiter(node, place, is_passed_over ? WAIT_NOTICE_GRANT : WAIT_NOTICE_OVER);
    vacate_place(node, place);
}

static void sweep_place(struct node *node, struct wait_place *place) {
    struct wait_queues *queues = node->wait_queues;
    if (place->state == PLACE_GRANTED) {
        if (node->now_ms >= place->deadline_ms || !is_responsive(node, place->node)) {
            vacate_place(node, place);
        }
    } else if (place->state == PLACE_VACANT) {
        if (node->now_ms >= place->deadline_ms) {
            remove_place(queues, place);
        }
    } else if (place->deadline_ms <= queues->confirmed_ms) {
        end_wait(node, place);
    } else if (place->deadline_ms <= node->now_ms) {
        confirm_state(node);
    } else {
        schedule_sweep(queues, node->now_ms, place->deadline_ms);
    }
}

static void sweep_queues(struct node *node) {
    struct wait_queues *queues = node->wait_queues;
    queues->sweep_ms = node->now_ms + node->options.heartbeat_ms;
    for (struct wait_queue *queue = queues->list; queue != nullptr; queue = queue->next) {
        for (struct wait_place *place = queue->first, *next; place != nullptr; place = next) {
            next = place->next;
            sweep_place(node, place);
        }
        if (queue->has_passed_over) {
            mark_changed(queues, queue);
        }
    }
}

void wait_queues_turn(struct node *node) {
    struct wait_queues *queues = node->wait_queues;
    if (queues->list == nullptr || !is_state_current(node)) {
        return;
    }
    serve_changed(node); /* First, so that no wait ends although its condition holds. */
    if (node->now_ms >= queues->sweep_ms) {
        sweep_queues(node);
        serve_changed(node);
    }
    if (queues->list != nullptr) {
        node_wake(node, queues->sweep_ms);
    }
}

/* -- Invariants -- */

void wait_queues_check_invariants(const struct wait_queues *queues) {
    size_t count = 0;
    size_t waiter_count = 0;
    size_t vacant_bytes = 0;
    for (const struct wait_queue *queue = queues->list; queue != nullptr; queue = queue->next) {
        size_t present_count = 0;
        for (const struct wait_place *place = queue->first; place != nullptr; place = place->next) {
            INVARIANT("a key has at most one granted waiter", (place->state == PLACE_GRANTED) == (place == queue->granted));
            vacant_bytes += place->state == PLACE_VACANT ? count_vacant_bytes(place) : 0;
            waiter_count += place->state != PLACE_VACANT ? 1 : 0;
            present_count += count_present(place);
            count++;
        }
        INVARIANT("a queue counts the waiters that an existing key can satisfy", present_count == queue->present_count);
    }
    INVARIANT("the counters of the waiters' places equal their sums",
              count == queues->place_count && waiter_count == queues->waiter_count && vacant_bytes == queues->vacant_bytes);
}
