#include "server/node/streams/query_watches.h"

#include "server/base/invariant.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/table.h"
#include "server/base/work.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/service/operation_stats.h"
#include "server/node/clients/reads.h"
#include "server/node/node_state.h"
#include "server/node/program/service_program.h"

#include <assert.h>
#include <stdlib.h>

enum { QUERY_WATCHES_END_WORK = 512 /* Units of work to end a watch, and to close its connection. */ };

/* -- Topics and their watches -- */

static int compare_topics(const void *left, const void *right) {
    const struct query_request *one = &((const struct query_watches_topic *)left)->query;
    const struct query_request *other = &((const struct query_watches_topic *)right)->query;
    return one->reads_keys != other->reads_keys ? one->reads_keys - other->reads_keys : key_compare(one->text, other->text);
}

static struct query_watches_topic *find_or_add_topic(struct query_watches *watches, const struct node_query *query) {
    const struct query_watches_topic wanted = {
        .query = {.text = query->query, .reads_keys = query->reads_keys, .is_watched = true}};
    struct query_watches_topic *topic = table_find(&watches->topics, &wanted, compare_topics);
    if (topic == NULL) {
        topic = memory_alloc(sizeof *topic);
        *topic = wanted;
        topic->query.body = buffer_retain(query->body);
        topic->at = watches->count;
        table_add(&watches->topics, topic, compare_topics);
        watches->list = memory_grow(watches->list, &watches->capacity, watches->count + 1, sizeof(void *));
        watches->list[watches->count++] = topic;
    }
    return topic;
}

static struct query_watches_watch *find_watch(const struct query_watches *watches, uint64_t ticket) {
    return table_find(&watches->tickets, &ticket, table_by_id);
}

static void mark_gone(struct query_watches *watches, struct query_watches_watch *watch) {
    table_remove(&watches->tickets, watch, table_by_id);
    watches->watch_count--;
    if (watch->topic->payer == watch) {
        read_set_clear(watch->node->read_sets, &watch->topic->reads);
        watch->topic->payer = NULL;
    }
    watch->state = QUERY_WATCHES_GONE;
    watch->next_gone = watches->gone;
    watches->gone = watch;
}

/* Frees ended watches and empty topics. Nothing is freed elsewhere, so callbacks may cancel any watch. */
static void free_gone(struct query_watches *watches) {
    while (watches->gone != NULL) {
        struct query_watches_watch *watch = watches->gone;
        struct query_watches_topic *topic = watch->topic;
        watches->gone = watch->next_gone;
        QUEUE_UNLINK(topic->first, topic->last, watch);
        free(watch);
        if (topic->first == NULL) {
            table_remove(&watches->topics, topic, compare_topics);
            watches->list[topic->at] = watches->list[--watches->count];
            watches->list[topic->at]->at = topic->at;
            watch_pacing_remove(&watches->pacing, topic->at, watches->count);
            watches->run.topic = watches->run.topic != topic ? watches->run.topic : NULL;
            buffer_release(topic->query.body);
            free(topic);
        }
    }
}

void query_watches_clear(struct node *node) {
    struct query_watches *watches = node->query_watches;
    for (free_gone(watches); watches->count > 0; free_gone(watches)) {
        mark_gone(watches, watches->list[0]->first);
    }
    free(watches->list);
    *watches = (struct query_watches){0};
}

/* -- From clients -- */

static void request_result(struct query_watches_topic *topic, struct query_watches *watches) {
    topic->wanted = true;
    watch_pacing_request(&watches->pacing, &topic->pacing, topic->at);
}

static void end_watch(struct query_watches_watch *watch, const struct problem *problem) {
    mark_gone(watch->node->query_watches, watch);
    watch->watcher.ended(watch->watcher.context, problem);
}

/* Opens the watch once its initial read completes, that is, once the state is as new as its consistency requires. */
static void on_initial_read(void *context, const struct node_query_response *response) {
    struct query_watches_watch *watch = context;
    assert(watch->state == QUERY_WATCHES_READING);
    if (response->problem.code != PROBLEM_NONE) {
        end_watch(watch, &response->problem);
        return;
    }
    watch->state = QUERY_WATCHES_OPEN;
    watch->min_seen_index = response->index;
    request_result(watch->topic, watch->node->query_watches);
}

uint64_t node_watch_query(struct node *node, const struct node_query *query, const struct sessions_hash *known,
                          const struct node_query_watcher *watcher) {
    struct query_watches *watches = node->query_watches;
    struct query_watches_watch *added = memory_zalloc(sizeof *added);
    *added = (struct query_watches_watch){
        .node = node,
        .topic = find_or_add_topic(watches, query),
        .ticket = node_new_number(node),
        .stale = query->consistency == NODE_STALE,
        .has_hash = known != NULL,
        .added_ms = node->now_ms,
        .watcher = *watcher,
    };
    if (known != NULL) {
        added->hash = *known;
    }
    QUEUE_APPEND(added->topic->first, added->topic->last, added);
    table_add(&watches->tickets, added, table_by_id);
    watches->watch_count++;
    const struct node_query read = {.consistency = query->consistency, .min_index = query->min_index, .wait = query->wait};
    added->read = node_query(node, &read, on_initial_read, added);
    return added->ticket;
}

bool query_watches_cancel(struct node *node, uint64_t ticket) {
    struct query_watches_watch *watch = find_watch(node->query_watches, ticket);
    if (watch == NULL) {
        return false;
    }
    if (watch->state == QUERY_WATCHES_READING) {
        reads_cancel(node->reads, watch->read);
    }
    mark_gone(node->query_watches, watch);
    node->work = true;
    return true;
}

/* Returns true if the topic's latest result still has to be sent to the watcher. */
static bool needs_result(const struct query_watches_watch *watch) {
    return watch->resend || !watch->has_hash || !sessions_hash_equal(watch->hash, watch->topic->hash);
}

void node_watch_query_resume(struct node *node, uint64_t ticket) {
    struct query_watches_watch *watch = find_watch(node->query_watches, ticket);
    if (watch == NULL || watch->state != QUERY_WATCHES_PAUSED) {
        return;
    }
    watch->state = QUERY_WATCHES_OPEN;
    /* The query may not have run since, because no watch of the topic was open. */
    if (needs_result(watch) || watch->topic->checked != node->applier.applied.index) {
        request_result(watch->topic, node->query_watches);
        node->work = true;
    }
}

raft_index node_watch_query_index(const struct node *node, uint64_t ticket) {
    const struct query_watches_watch *watch = find_watch(node->query_watches, ticket);
    if (watch == NULL || !watch->begun || watch->resend || !fitness_is_usable(&node->fitness)) {
        return 0;
    }
    return !needs_result(watch) && watch->topic->checked > watch->min_seen_index ? watch->topic->checked
                                                                                 : watch->min_seen_index;
}

/* -- Sending results -- */

static void notify_watch(struct query_watches_watch *watch, const struct node_query_result *result) {
    assert(result->index >= watch->min_seen_index);
    watch->min_seen_index = result->index;
    if (needs_result(watch)) {
        watch->hash = result->hash;
        watch->has_hash = watch->begun = true;
        watch->resend = false;
        work_count(NODE_MESSAGE_WORK, result->result.size);
        bool has_space = watch->watcher.result(watch->watcher.context, result);
        if (!has_space && watch->state == QUERY_WATCHES_OPEN) {
            watch->state = QUERY_WATCHES_PAUSED;
        }
    } else if (!watch->begun) {
        watch->begun = true;
        watch->watcher.known(watch->watcher.context, result->index);
    }
}

/* Notifies the topic's open watches for one slice of work. The others are first in line for the next result, which they
 * request. Watches that a callback adds are still in the READING state and are skipped. */
static void notify_topic(struct query_watches_topic *topic, const struct node_query_result *result) {
    const struct query_watches_watch *last = topic->last;
    struct query_watches_watch *watch;
    uint64_t slice = work_done;
    do {
        watch = topic->first;
        assert(watch != NULL);
        QUEUE_UNLINK(topic->first, topic->last, watch);
        QUEUE_APPEND(topic->first, topic->last, watch);
        if (watch->state == QUERY_WATCHES_OPEN &&
            (watch->min_seen_index > result->index || /* It has joined during the query. */
             (needs_result(watch) && reads_awaits_memory(watch->node, watch->watcher.client, result->result.size)))) {
            topic->wanted = true;
        } else if (watch->state == QUERY_WATCHES_OPEN) {
            notify_watch(watch, result);
        }
    } while (watch != last && !work_slice_is_over(slice));
    topic->wanted |= watch != last;
}

static void end_all(struct query_watches_topic *topic, const struct message_outcome *rejection) {
    for (struct query_watches_watch *watch = topic->first; watch != NULL; watch = watch->next) {
        if (watch->state != QUERY_WATCHES_OPEN && watch->state != QUERY_WATCHES_PAUSED) {
            continue;
        }
        if (watch->min_seen_index > rejection->id.index) { /* It has joined during the query. */
            topic->wanted = true;
            continue;
        }
        if (rejection->problem.is_deliberate && watch->watcher.refused != NULL) {
            mark_gone(watch->node->query_watches, watch);
            watch->watcher.refused(watch->watcher.context, rejection);
        } else {
            end_watch(watch, &rejection->problem);
        }
    }
}

static void deliver_response(struct node *node, struct query_watches_topic *topic,
                             const struct node_query_response *response) {
    /* Either may have happened during a long query. */
    if (!fitness_is_usable(&node->fitness) || own_membership_is_removed(node)) {
        topic->wanted = true;
    } else if (response->problem.code == PROBLEM_NONE) {
        topic->hash = sessions_hash_of_result(response->result);
        topic->checked = response->index;
        topic->has_succeeded = true;
        notify_topic(topic, &(struct node_query_result){response->index, response->term, response->result, topic->hash});
    } else {
        end_all(topic, &(struct message_outcome){.problem = response->problem,
                                                 .id = {.index = response->index, .term = response->term},
                                                 .result = response->result});
    }
}

static struct query_watches_watch *find_open(const struct query_watches_topic *topic) {
    struct query_watches_watch *watch = topic->first;
    while (watch != NULL && watch->state != QUERY_WATCHES_OPEN) {
        watch = watch->next;
    }
    return watch;
}

/* -- Running queries -- */

static void begin_rest(struct node *node, struct query_watches_run run, uint64_t duration_ms) {
    struct query_watches *watches = node->query_watches;
    struct topic_pacing *pacing = run.topic != NULL ? &run.topic->pacing : NULL;
    struct paced_run paced = {.duration_ms = duration_ms, .was_wanted = run.was_wanted, .is_refresh = run.is_refresh};
    if (pacing != NULL && pacing->slow_ms > 0) {
        for (size_t i = 0; i < watches->count; i++) {
            paced.slow_turns_ms += watch_pacing_slow_turn_ms(&watches->list[i]->pacing, node->now_ms);
        }
    }
    watch_pacing_end_run(&watches->pacing, pacing, paced, node->now_ms);
}

/* Returns true at the first timeout of a query that has worked. A watch lasts long enough to meet a rare stall. */
static bool forgive_timeout(struct query_watches_topic *topic, const struct query_end *end) {
    const bool had_timed_out = topic->has_timed_out;
    topic->has_timed_out = end->is_timeout;
    return end->is_timeout && !had_timed_out && topic->has_succeeded;
}

static void on_query_end(struct node *node, uint64_t ticket, const struct query_end *end) {
    struct query_watches *watches = node->query_watches;
    struct query_watches_topic *topic = watches->run.topic;
    (void)ticket;
    begin_rest(node, watches->run, end->duration_ms);
    watches->run.topic = NULL;
    if (topic == NULL) {
        return;
    }
    if (end->elapsed_ms > 0 && !watches->run.was_wanted) {
        const struct operation_call call = {topic->query.text, OPERATION_QUERY, node->now_ms};
        operation_stats_add_watched_run(node_get_operation_stats(node), &call, end->elapsed_ms, watches->run.lap);
    }
    if (end->must_repeat || forgive_timeout(topic, end)) {
        topic->wanted = true;
        return;
    }
    deliver_response(node, topic, &end->response);
    topic->payer = find_open(topic);
    if (topic->payer != NULL && topic->checked == end->response.index) {
        read_set_update(node, &topic->reads, end->reads, topic->checked, topic->payer->watcher.client);
    } else {
        read_set_clear(node->read_sets, &topic->reads);
    }
}

static void run_query(struct node *node, struct query_watches_topic *topic, bool is_refresh) {
    struct query_watches *watches = node->query_watches;
    const struct query_watches_run pending = watches->run; /* A query of a service's keys may overtake it. */
    watches->run = (struct query_watches_run){topic, topic->wanted || is_refresh, is_refresh, watches->laps};
    watches->reads++;
    topic->wanted = false;
    watch_pacing_begin_run(&topic->pacing);
    queries_begin(node, &topic->query, on_query_end, 0);
    if (watches->run.topic != NULL) {
        watches->is_blocked = true;
    } else {
        watches->run = pending;
    }
}

bool query_watches_go_first(const struct node *node) {
    return node->query_watches->is_blocked && !queries_was_watched(node);
}

/* Returns the time that a round has taken. A service's queries do not block the node, so a long round was a stall. */
static uint64_t measure_round_us(const struct node *node, uint64_t begun_us) {
    const uint64_t spent_us = node_metrics_now_us(node) - begun_us;
    return node->is_service ? MIN(spent_us, OPERATION_SLOW_MS * UINT64_C(1000)) : spent_us;
}

static bool has_budget(uint64_t spent_us, uint64_t slice) {
    return spent_us < APPLIER_TURN_US && !work_slice_is_over(slice);
}

/* -- Polling -- */

/* Returns true if the changes since the last check concern the query. If only its reads deny that, it plans a refresh. */
static bool check_changes(struct node *node, struct query_watches_topic *topic) {
    const struct machine *machine = node->options.machine;
    const struct json_span text = topic->query.text;
    if (topic->checked == 0 || machine->may_have_changed == NULL) {
        return true;
    }
    if (!machine->may_have_changed(node_machine_state(node), text.data, text.size, topic->checked)) {
        return false;
    }
    if (read_set_may_have_changed(node, &topic->reads)) {
        return true;
    }
    watch_pacing_plan_refresh(&node->query_watches->pacing, &topic->pacing, topic->at, node->now_ms);
    return false;
}

static void poll_topic(struct node *node, struct query_watches_topic *topic) {
    watch_pacing_record_poll(&topic->pacing, node->now_ms);
    if (!topic->wanted && !check_changes(node, topic)) {
        topic->checked = node->applier.applied.index;
    } else if (queries_must_wait(node, &topic->query)) {
        topic->wanted = true;
    } else {
        run_query(node, topic, false);
    }
}

/* -- Refreshes -- */

/* Makes all refreshes due for a new process, which may have other code. */
static void check_process(struct node *node) {
    struct query_watches *watches = node->query_watches;
    if (watches->starts != node->service_program->starts) {
        watches->starts = node->service_program->starts;
        for (size_t i = 0; i < watches->count; i++) {
            if (watches->list[i]->checked != 0) {
                watch_pacing_set_refresh(&watches->pacing, &watches->list[i]->pacing, node->now_ms);
            }
        }
    }
}

static void refresh_topic(struct node *node, struct query_watches_topic *topic) {
    struct query_watches *watches = node->query_watches;
    if (queries_must_wait(node, &topic->query)) {
        watch_pacing_set_refresh(&watches->pacing, &topic->pacing, node->now_ms + NODE_QUERY_WATCH_PAUSE_MS);
        return;
    }
    watch_pacing_record_poll(&topic->pacing, node->now_ms);
    run_query(node, topic, true);
    if (topic->wanted) {
        request_result(topic, watches);
    }
}

/* Continues the sweep for due refreshes, until a query is pending or the turn's time budget is spent. */
static void refresh_topics(struct node *node) {
    struct query_watches *watches = node->query_watches;
    struct watch_pacing *pacing = &watches->pacing;
    if (node->now_ms < watch_pacing_next_refresh_ms(pacing)) {
        return;
    }
    const uint64_t begun_us = node_metrics_now_us(node);
    const uint64_t slice = work_done;
    uint64_t spent_us = 0;
    watches->is_blocked |= queries_is_pending(node);
    watch_pacing_begin_refreshes(pacing, watches->count);
    while (pacing->unswept > 0 && !watches->is_blocked && has_budget(spent_us, slice)) {
        struct query_watches_topic *topic = watches->list[--pacing->unswept];
        if (watch_pacing_take_refresh(pacing, &topic->pacing, node->now_ms)) {
            refresh_topic(node, topic);
            spent_us = measure_round_us(node, begun_us);
        }
    }
    watch_pacing_end_refreshes(pacing, spent_us, node->now_ms);
}

/* -- The turn -- */

static bool is_due(const struct query_watches_topic *topic, raft_index applied) {
    return topic->wanted || (topic->checked != applied && find_open(topic) != NULL);
}

/* Returns the earliest time at which the topic's query may run. */
static uint64_t next_poll_ms(const struct node *node, const struct query_watches_topic *topic) {
    const struct query_watches *watches = node->query_watches;
    if (watches->is_blocked && queries_is_blocked(node, &topic->query)) {
        return UINT64_MAX;
    }
    return watch_pacing_next_poll_ms(&watches->pacing, &topic->pacing, topic->wanted);
}

static void plan_round(struct node *node) {
    struct query_watches *watches = node->query_watches;
    struct next_polls polls = {UINT64_MAX, UINT64_MAX};
    for (size_t i = watches->pacing.settled; i < watches->count; i++) {
        const struct query_watches_topic *topic = watches->list[i];
        uint64_t *soonest_ms = is_due(topic, watches->polled_index) ? &polls.due_ms : &polls.idle_ms;
        uint64_t at_ms = next_poll_ms(node, topic);
        *soonest_ms = MIN(at_ms, *soonest_ms);
    }
    watch_pacing_plan_round(&watches->pacing, polls, watches->count, node->now_ms);
}

/* Topics that overtake a rest or a pending query take turns among themselves, so that the others keep their places. */
static size_t *get_cursor(const struct node *node) {
    struct query_watches *watches = node->query_watches;
    return watches->is_blocked || node->now_ms < watches->pacing.rest_ms ? &watches->overtaking_from : &watches->from;
}

static void move_cursor(struct query_watches *watches, size_t *cursor, size_t next) {
    if (cursor == &watches->from && next <= *cursor) {
        watches->laps++;
    }
    *cursor = next;
}

/* Polls the due topics round-robin until the turn's time budget is spent. */
static void poll_topics(struct node *node) {
    struct query_watches *watches = node->query_watches;
    uint64_t begun_us = node_metrics_now_us(node);
    uint64_t spent_us = 0;
    uint64_t slice = work_done;
    const bool overtakes_rest = node->now_ms < watches->pacing.rest_ms;
    const bool has_new_entries = watches->polled_index != node->applier.applied.index;
    size_t begin = watch_pacing_begin_round(&watches->pacing, has_new_entries, node->now_ms);
    size_t count = watches->count - begin; /* Topics that callbacks add wait for the next round. */
    size_t first = *get_cursor(node) < count ? *get_cursor(node) : 0;
    watches->polled_index = node->applier.applied.index;
    for (size_t i = 0; i < count && has_budget(spent_us, slice); i++) {
        struct query_watches_topic *topic = watches->list[begin + ((first + i) % count)];
        if (!is_due(topic, watches->polled_index) || node->now_ms < next_poll_ms(node, topic)) {
            continue;
        }
        if (queries_is_blocked(node, &topic->query)) {
            watches->is_blocked = true;
            continue;
        }
        size_t *cursor = get_cursor(node);
        poll_topic(node, topic);
        move_cursor(watches, cursor, (first + i + 1) % count);
        spent_us = measure_round_us(node, begun_us);
    }
    if (!overtakes_rest) {
        watch_pacing_end_round(&watches->pacing, spent_us, node->now_ms);
    }
    plan_round(node);
}

/* Resends all results after a repair, because results from the diverged state may have been wrong. */
static void resend_results(struct query_watches *watches) {
    for (size_t i = 0; i < watches->count; i++) {
        for (struct query_watches_watch *watch = watches->list[i]->first; watch != NULL; watch = watch->next) {
            watch->resend = watch->begun;
        }
        request_result(watches->list[i], watches);
    }
}

/* Tracks divergence and replacement of the state. Returns true if the state may be queried. */
static bool check_state(struct node *node) {
    struct query_watches *watches = node->query_watches;
    bool was_diverged = watches->diverged_ms != 0;
    if (!fitness_is_usable(&node->fitness)) {
        watches->diverged_ms = was_diverged ? watches->diverged_ms : node->now_ms;
        return false;
    }
    for (size_t i = 0; i < watches->count && watches->replaced != node->applier.replaced; i++) {
        watches->pacing.settled = 0;
        watches->list[i]->checked = 0; /* Snapshots do not contain the state machine's change tracking. */
    }
    watches->replaced = node->applier.replaced;
    if (was_diverged) {
        watches->diverged_ms = 0;
        resend_results(watches);
    }
    return true;
}

/* Returns when the node's outage ends the watch, or UINT64_MAX. A watch that allows stale reads needs no leader. */
static uint64_t outage_end_ms(const struct node *node, bool stale, uint64_t added_ms) {
    const struct node_outage *outage = node_outage(node);
    if (outage == NULL || (stale && outage->cause == NODE_OUTAGE_NO_LEADER)) {
        return UINT64_MAX;
    }
    return node_outage_stream_end_ms(outage, added_ms);
}

bool query_watches_must_end(const struct node *node, bool stale, uint64_t added_ms, struct problem *out_problem) {
    if (node->shutting_down) {
        waiting_shutting_down_problem(node, false, out_problem);
    } else if (own_membership_is_removed(node)) {
        own_membership_removed_problem(node, out_problem);
    } else if (node_is_due(node, outage_end_ms(node, stale, added_ms))) {
        *out_problem = node_outage(node)->problem;
    } else {
        return false;
    }
    work_count(QUERY_WATCHES_END_WORK, 0);
    return true;
}

static void end_unservable_watches(struct node *node) {
    struct problem problem;
    bool healthy = !node->shutting_down && node_outage(node) == NULL;
    uint64_t slice = work_done;
    for (size_t i = 0; i < node->query_watches->count && !healthy; i++) {
        struct query_watches_watch *watch = node->query_watches->list[i]->first;
        for (; watch != NULL && !work_slice_is_over(slice); watch = watch->next) {
            bool is_open = watch->state == QUERY_WATCHES_OPEN || watch->state == QUERY_WATCHES_PAUSED;
            if (is_open && query_watches_must_end(node, watch->stale, watch->added_ms, &problem)) {
                end_watch(watch, &problem);
            }
        }
    }
    node->work |= work_slice_is_over(slice);
}

static bool is_round_due(const struct node *node) {
    const struct query_watches *watches = node->query_watches;
    return watches->pacing.is_behind || watches->polled_index != node->applier.applied.index;
}

/* Polls and refreshes take turns at going first, so that neither starves while the program is always busy. */
static void run_due_queries(struct node *node) {
    struct query_watches *watches = node->query_watches;
    const bool polls_first = watches->run.is_refresh;
    if (!polls_first) {
        refresh_topics(node);
    }
    if (is_round_due(node) && node->now_ms >= watches->pacing.next_ms) {
        poll_topics(node);
    }
    if (polls_first) {
        refresh_topics(node);
    }
    if (is_round_due(node)) {
        node_wake(node, watches->pacing.next_ms);
    }
    if (!watches->is_blocked) {
        node_wake(node, watch_pacing_next_refresh_ms(&watches->pacing));
    }
}

void query_watches_turn(struct node *node) {
    struct query_watches *watches = node->query_watches;
    if (watches->count == 0) {
        return;
    }
    bool readable = check_state(node) && !own_membership_is_removed(node);
    check_process(node);
    if (watches->is_blocked && !queries_is_pending(node)) {
        watches->is_blocked = false;
        watch_pacing_request_round(&watches->pacing, node->now_ms);
    }
    if (readable) {
        run_due_queries(node);
    }
    end_unservable_watches(node);
    free_gone(watches);
}

/* -- Invariants -- */

static bool has_valid_payer(const struct query_watches_topic *topic) {
    const struct query_watches_watch *payer = topic->payer;
    return payer != NULL && payer->state != QUERY_WATCHES_GONE && payer->watcher.client == topic->reads.charge.client;
}

void query_watches_check_invariants(const struct query_watches *watches) {
    size_t count = 0;
    bool are_in_place = true;
    for (size_t i = 0; i < watches->count; i++) {
        const struct query_watches_topic *topic = watches->list[i];
        INVARIANT("a topic's reads are charged to one of its watches", !topic->reads.is_known || has_valid_payer(topic));
        are_in_place = are_in_place && topic->at == i && topic->first != NULL;
        for (const struct query_watches_watch *watch = topic->first; watch != NULL; watch = watch->next) {
            count += watch->state != QUERY_WATCHES_GONE ? 1 : 0;
        }
    }
    INVARIANT("the listed topics have all query watches that are counted", are_in_place && watches->watch_count == count);
}
