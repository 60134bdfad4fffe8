#include "server/node/clients/waiters.h"

#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/table.h"
#include "server/machine/traits.h"
#include "server/node/clients/forwards.h"
#include "server/node/clients/wait_notices.h"
#include "server/node/clients/wait_queues.h"
#include "server/node/node_state.h"
#include "server/node/retries.h"

#include <inttypes.h>
#include <stdlib.h>

struct node_waiter {
    uint64_t id; /* Must be first, for table_by_id. */
    struct node_waiter *next;
    struct node_waiter *previous;
    struct waiter_list *list;
    struct key_condition condition;
    uint64_t command_hash;
    const struct origin *origin;
    struct node_wait wait;
    uint64_t begun_ms;
    uint64_t until_ms;      /* The end of the wait. */
    struct problem problem; /* The decision. */
    node_wait_done done;
    void *context;
};

static void move_waiter(struct node_waiter *waiter, struct waiter_list *to) {
    if (waiter->list != nullptr) {
        QUEUE_UNLINK(waiter->list->first, waiter->list->last, waiter);
    }
    if (to != nullptr) {
        QUEUE_APPEND(to->first, to->last, waiter);
    }
    waiter->list = to;
}

static void free_waiter(struct waiters *waiters, struct node_waiter *waiter) {
    move_waiter(waiter, nullptr);
    table_remove(&waiters->by_id, waiter, table_by_id);
    free(waiter);
}

void waiters_clear(struct node *node) {
    struct waiters *waiters = node->waiters;
    struct waiter_list *lists[] = {&waiters->waiting, &waiters->decided, &waiters->notified};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        while (lists[i]->first != nullptr) {
            free_waiter(waiters, lists[i]->first);
        }
    }
    wait_queues_clear(node);
    wait_notices_clear(node->wait_notices);
}

/* -- The node that keeps the queues -- */

/* Returns the keeper, or 0 if the term has none yet. */
static raft_node_id get_keeper(const struct node *node) {
    return node->core != nullptr && node->waiters->term == raft_current_term(node->core) ? node->waiters->keeper : 0;
}

static void notify_keeper(struct node *node, const struct wait_notice *notice) {
    if (get_keeper(node) != 0) {
        wait_notices_post(node, get_keeper(node), notice);
    }
}

static void request_place(struct node *node, const struct node_waiter *waiter) {
    const struct wait_notice notice = {.type = WAIT_NOTICE_JOIN,
                                       .waiter = waiter->id,
                                       .command_hash = waiter->command_hash,
                                       .wait_ms = waiter->until_ms > node->now_ms ? waiter->until_ms - node->now_ms : 0,
                                       .condition = waiter->condition};
    notify_keeper(node, &notice);
}

/* During an upgrade from 1.2.0, the leader may have no queues, so each node orders its own waiters. */
static raft_node_id choose_keeper(const struct node *node) {
    if (node_leader(node) == 0) {
        return get_keeper(node) != node->options.id ? get_keeper(node) : 0;
    }
    return node->applier.level >= MACHINE_LEVEL_STRICT ? node_leader(node) : node->options.id;
}

static void follow_keeper(struct node *node) {
    struct waiters *waiters = node->waiters;
    const raft_node_id keeper = choose_keeper(node);
    if (keeper == waiters->keeper && waiters->term == raft_current_term(node->core)) {
        return;
    }
    waiters->keeper = keeper;
    waiters->term = raft_current_term(node->core);
    wait_queues_clear(node);
    for (const struct node_waiter *waiter = waiters->waiting.first; waiter != nullptr; waiter = waiter->next) {
        request_place(node, waiter);
    }
}

/* -- Joining and leaving -- */

/* Sets the problem, and returns true, if the waiter must end although the keeper has not decided. */
static bool find_obstacle(const struct node *node, const struct node_waiter *waiter, struct problem *out_problem) {
    const struct node_outage *outage = node_outage(node);
    if (node->shutting_down) {
        waiting_shutting_down_problem(node, false, out_problem);
    } else if (!waiter->wait.forward && !node_is_leader(node)) {
        waiting_not_leader_problem(node, out_problem);
    } else if (outage != nullptr && node->now_ms >= node_outage_stream_end_ms(outage, waiter->begun_ms)) {
        *out_problem = outage->problem;
    } else if (node->now_ms < waiter->until_ms + waiter->wait.timeout_ms) {
        return false;
    } else if (node_leader(node) == 0) {
        own_membership_no_leader_problem(node, out_problem);
    } else {
        problem_set(out_problem, PROBLEM_TIMEOUT, false,
                    "the leader, node %" PRIu64 ", did not decide in time whether the condition holds", node_leader(node));
    }
    return true;
}

/* Returns true if the table of sessions has the write's outcome. A session is named after the index that has opened it, and
 * this node may not have applied that yet. */
static bool is_settled(const struct node *node, const struct origin *origin) {
    return origin != nullptr && origin->session <= node->applier.applied.index && !node_is_busy(node) &&
           node_is_known_retry(node, origin);
}

/* A retry must not wait: its first attempt may have made the condition false, as by taking a lock. */
static void check_waiter(struct node *node, struct node_waiter *waiter) {
    if (is_settled(node, waiter->origin) || find_obstacle(node, waiter, &waiter->problem)) {
        move_waiter(waiter, &node->waiters->decided);
    }
}

struct node_waiter *node_join_queue(struct node *node, const struct node_waiting_write *write, node_wait_done done,
                                    void *context) {
    struct waiters *waiters = node->waiters;
    struct node_waiter *waiter = memory_alloc(sizeof *waiter);
    /* The leader may still have places of this node's last run. */
    *waiter = (struct node_waiter){.id = (node->forwards->run + node_new_number(node)) % RAFT_NUMBER_MAX,
                                   .condition = write->condition,
                                   .command_hash = sessions_hash_of_result(write->command).low % RAFT_NUMBER_MAX,
                                   .origin = write->origin,
                                   .wait = write->wait,
                                   .begun_ms = node->now_ms,
                                   .until_ms = node->now_ms + write->wait_ms,
                                   .done = done,
                                   .context = context};
    table_add(&waiters->by_id, waiter, table_by_id);
    move_waiter(waiter, &waiters->waiting);
    check_waiter(node, waiter);
    if (waiter->list == &waiters->waiting) {
        request_place(node, waiter);
    }
    node->work = true;
    return waiter;
}

void node_leave_queue(struct node *node, struct node_waiter *waiter, bool has_taken_effect) {
    if (waiter->problem.code != PROBLEM_CONDITION_FAILED) { /* Otherwise the place is vacant already. */
        const enum wait_notice_type type = has_taken_effect ? WAIT_NOTICE_DONE : WAIT_NOTICE_LEAVE;
        notify_keeper(node, &(struct wait_notice){.type = type, .waiter = waiter->id});
    }
    free_waiter(node->waiters, waiter);
    node->work = true;
}

/* -- Notices -- */

/* A grant may be for this node's last run, and arrive before this one knows the keeper. */
static void receive_decision(struct node *node, raft_node_id from, const struct wait_notice *notice) {
    struct waiters *waiters = node->waiters;
    struct node_waiter *waiter = table_find(&waiters->by_id, &notice->waiter, table_by_id);
    if (waiter == nullptr && notice->type == WAIT_NOTICE_GRANT) {
        wait_notices_post(node, from, &(struct wait_notice){.type = WAIT_NOTICE_LEAVE, .waiter = notice->waiter});
    }
    if (waiter == nullptr || waiter->list != &waiters->waiting || from != get_keeper(node)) {
        return;
    }
    if (notice->type == WAIT_NOTICE_OVER) {
        problem_set(&waiter->problem, PROBLEM_CONDITION_FAILED, false,
                    "the wait is over: the condition does not hold, or earlier writes still wait for this key");
    }
    move_waiter(waiter, &waiters->decided);
}

/* Returns true if the state machine can evaluate the condition of a join. */
static bool is_supported(const struct node *node, const struct wait_notice *notice) {
    const struct machine_traits *traits = machine_traits_of(node->options.machine);
    return traits->key_source != nullptr && (traits->stores_text || notice->condition.kind != KEY_CONDITION_EQUALS);
}

static void receive_notices(struct node *node, raft_node_id from, struct json_span array) {
    struct json_cursor cursor = json_open(array);
    struct json_span object;
    struct wait_notice notice;
    while (json_next_element(&cursor, &object) && wait_notice_read(object, 0, &notice, nullptr)) {
        if (notice.type == WAIT_NOTICE_GRANT || notice.type == WAIT_NOTICE_OVER) {
            receive_decision(node, from, &notice);
        } else if (get_keeper(node) == node->options.id && is_supported(node, &notice)) {
            wait_queues_receive(node, from, &notice);
        }
        free(notice.key_bytes);
    }
}

void waiters_receive(struct node *node, const struct message_request *request, uint64_t ticket) {
    const struct message_address *address = &request->address;
    follow_keeper(node);
    if (request->waiters.term == raft_current_term(node->core) &&
        members_history_self(&node->members_history, address->from, address->from_incarnation) != nullptr) {
        receive_notices(node, address->from, request->waiters.notices);
    }
    struct message_answer response;
    node_init_response(node, MESSAGE_WAITERS, request->round, &response);
    node_reply(node, ticket, &response);
}

static void receive_own_notices(struct node *node) {
    struct json_writer array;
    if (wait_notices_take_own(node, &array)) {
        receive_notices(node, node->options.id, (struct json_span){array.data, array.size});
        json_writer_discard(&array);
    }
}

/* -- The turn -- */

static void sweep_waiters(struct node *node) {
    struct waiters *waiters = node->waiters;
    if (node->shutting_down || node_is_due(node, waiters->sweep_ms)) {
        waiters->sweep_ms = node->now_ms + node->options.heartbeat_ms;
        node_wake(node, waiters->sweep_ms);
        for (struct node_waiter *waiter = waiters->waiting.first, *next; waiter != nullptr; waiter = next) {
            next = waiter->next;
            check_waiter(node, waiter);
        }
    }
}

static void exchange_notices(struct node *node) {
    follow_keeper(node);
    receive_own_notices(node); /* Joins. */
    wait_queues_turn(node);
    receive_own_notices(node); /* Decisions. */
    wait_notices_send(node);
}

void waiters_turn(struct node *node) {
    struct waiters *waiters = node->waiters;
    if (node->core != nullptr) {
        exchange_notices(node);
    }
    if (waiters->waiting.first != nullptr) {
        sweep_waiters(node);
    }
    while (waiters->decided.first != nullptr) {
        struct node_waiter *waiter = waiters->decided.first;
        const struct problem problem = waiter->problem;
        move_waiter(waiter, &waiters->notified);
        waiter->done(waiter->context, &problem);
    }
}
