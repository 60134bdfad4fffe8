#include "server/node/service/timers.h"

#include "server/base/min_max.h"
#include "server/base/text.h"
#include "server/node/node_state.h"
#include "server/node/outcomes.h"
#include "server/node/service/clock_check.h"
#include "server/node/service_program.h"

#include <stdio.h>

enum {
    RETRY_MS_MIN = 1000,
    RETRY_MS_MAX = 60000,
    CLOCK_CHECK_MS = 1000,             /* The time of day may jump. */
    HELD_CHECK_MS = 5,                 /* The interval of checks while a timer waits for commands. */
    LISTED_MAX = 2 * TIMERS_ROUND_MAX, /* The heap has the timers of earlier rounds until their entries are applied. */
    SHOWN_KEY_BYTES = 128
};

static struct hashmap *get_map(const struct node *node) {
    struct service_state *state = node->applier.state;
    return &state->map;
}

static uint64_t read_utc_ms(const struct node *node) {
    return node->io.utc_ms(node->io.clock_context);
}

void timers_clear(struct timers *timers) {
    json_writer_discard(&timers->failed_key);
}

/* -- Choosing -- */

bool timers_are_due(struct node *node) {
    const struct hashmap_expiry *queue = &get_map(node)->timers;
    if (queue->count == 0) {
        return false;
    }
    const uint64_t utc_ms = read_utc_ms(node);
    if (queue->heap[0].expires_ms > utc_ms) {
        node_wake(node, node->now_ms + MIN(queue->heap[0].expires_ms - utc_ms, CLOCK_CHECK_MS));
        return false;
    }
    return true;
}

/* Moves timers that wait for the quarantine behind the other due ones. */
static void let_others_pass(struct node *node, const struct hashmap_expiry_item *items, uint64_t utc_ms) {
    for (size_t i = 0; i < LISTED_MAX; i++) {
        if (service_program_delays(node, pair_value(items[i].pair))) {
            hashmap_expiry_move(&get_map(node)->timers, items[i].pair, utc_ms + RETRY_MS_MIN);
        }
    }
}

void timers_collect(struct node *node, uint64_t waited_ms, struct timer_round *round) {
    const uint64_t utc_ms = read_utc_ms(node);
    if (!clock_check_accepts(node, utc_ms)) {
        return; /* The next heartbeat causes a turn. */
    }
    struct hashmap_expiry_item items[LISTED_MAX];
    size_t count = 0;
    if (waited_ms < utc_ms) {
        count = hashmap_expiry_list_first(&get_map(node)->timers, utc_ms - waited_ms, items, LISTED_MAX);
    }
    for (size_t i = 0; i < count && round->count < TIMERS_ROUND_MAX; i++) {
        const struct pair *pair = items[i].pair;
        if (draft_has_pair(round->batch->draft, pair) && !service_program_delays(node, pair_value(pair))) {
            round->pairs[round->count] = pair;
            round->commands[round->count++] = pair_value(pair);
        }
    }
    if (round->count == 0 && count == LISTED_MAX) {
        let_others_pass(node, items, utc_ms);
    }
    if (round->count == 0) {
        node_wake(node, node->now_ms + HELD_CHECK_MS);
    }
}

/* -- Running -- */

static void record_failure(struct timer_round *round, const struct pair *timer) {
    round->failed[round->failed_count++] = timer;
}

static void on_outcome(void *context, struct effects *effects) {
    struct timer_round *round = context;
    const struct pair *timer = round->pairs[round->done++];
    const bool was_full = round->batch->exceeds_quota;
    if (effects->refused.size > 0 && effects->refusal.size == 0) {
        outcomes_read_effects(effects, &round->problem);
        record_failure(round, timer);
        return;
    }
    round->key.size = 0;
    round->key.need_comma = false;
    json_write_string(&round->key, timer->bytes, timer->key_size);
    effects->timer = (struct json_span){round->key.data, round->key.size};
    service_batch_add_prepared(round->batch, pair_value(timer), effects);
    if (round->batch->exceeds_quota && !was_full) {
        problem_set(&round->problem, PROBLEM_INVALID_COMMAND, false, "it adds data, but the state is at its quota");
        record_failure(round, timer);
    }
}

void timers_prepare(struct timer_round *round, struct runner *runner) {
    const struct service_batch *batch = round->batch;
    if (!runner->features.runs_timers) {
        problem_set(&round->problem, PROBLEM_INVALID_COMMAND, false,
                    "the program cannot run timers: give it the library of raftd 0.8.0 or later");
        while (round->done < round->count) {
            record_failure(round, round->pairs[round->done++]);
        }
        return;
    }
    const struct runner_commands commands = {.list = round->commands,
                                             .timers = round->pairs,
                                             .count = service_batch_is_full(batch) ? 1 : round->count,
                                             .index = batch->first_index,
                                             .may_schedule = batch->may_schedule};
    runner_prepare(runner, commands,
                   &(struct runner_client){.draft = batch->draft, .on_outcome = on_outcome, .context = round});
    json_writer_discard(&round->key);
}

/* -- Failures -- */

static void report_failure(struct node *node, const struct pair *timer, const struct problem *problem) {
    struct timers *timers = node->timers;
    struct json_writer literal = {0};
    json_write_string(&literal, timer->bytes,
                      text_without_partial_character(timer->bytes, MIN((size_t)timer->key_size, SHOWN_KEY_BYTES)));
    snprintf(timers->error, sizeof timers->error, "%.*s: %s", (int)literal.size, literal.data, problem->detail);
    timers->error[text_without_partial_character(timers->error, strlen(timers->error))] = '\0';
    text_replace_surrogates(timers->error);
    json_writer_discard(&literal);
    timers->failed_key.size = 0;
    json_write_bytes(&timers->failed_key, timer->bytes, timer->key_size);
    timers->failed_modified = hashmap_modified(&get_map(node)->now, timer);
    diagnostics_write(node->io.diagnostics, node_log_level(node, DIAGNOSTICS_WARNING, "timer", problem->detail), "machine",
                      "a timer failed, and will run again: %s", timers->error);
}

void timers_finish(struct node *node, struct timer_round *round, const struct problem *problem) {
    const bool fails_all = problem->code != PROBLEM_NONE;
    const struct pair *const *failed = fails_all ? round->pairs : round->failed;
    const size_t count = fails_all ? round->count : round->failed_count;
    const uint64_t utc_ms = read_utc_ms(node);
    for (size_t i = 0; i < count; i++) {
        const uint64_t late_ms = utc_ms - MIN(hashmap_timer_ms(failed[i]), utc_ms);
        hashmap_expiry_move(&get_map(node)->timers, failed[i], utc_ms + MIN(MAX(late_ms, RETRY_MS_MIN), RETRY_MS_MAX));
    }
    if (count > 0) {
        report_failure(node, failed[count - 1], fails_all ? problem : &round->problem);
    }
}

void timers_describe_failure(const struct node *node, char out_text[NODE_FAILURE_SIZE]) {
    const struct timers *timers = node->timers;
    out_text[0] = '\0';
    if (timers->failed_modified == 0 || !node_is_leader(node)) {
        return;
    }
    const struct hashmap_view *view = &get_map(node)->now;
    const struct pair *pair = cow_tree_get(&view->tree, timers->failed_key.data, timers->failed_key.size);
    if (pair != NULL && hashmap_modified(view, pair) == timers->failed_modified) {
        memcpy(out_text, timers->error, sizeof timers->error);
    }
}
