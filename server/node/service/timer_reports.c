#include "server/node/service/timer_reports.h"

#include "server/base/min_max.h"
#include "server/base/text.h"
#include "server/node/node_state.h"
#include "server/node/service/timer_queue.h"

#include <stdio.h>

enum {
    SHOWN_KEY_BYTES = 128,
    LINES_PER_SECOND = 10, /* Each of many timers may have an error of its own. */
    SCANNED_PER_MS = 100   /* The average rate at which requests for the status may scan failed timers. */
};

static const struct hashmap *get_map(const struct node *node) {
    const struct service_state *state = node->applier.state;
    return &state->map;
}

void timer_reports_clear(struct timer_reports *reports) {
    json_writer_discard(&reports->failed_key);
}

/* -- The log -- */

static void format_problem(const struct pair *timer, const struct problem *problem, char out_text[NODE_FAILURE_SIZE]) {
    struct json_writer literal = {0};
    json_write_string(&literal, timer->bytes,
                      text_without_partial_character(timer->bytes, MIN((size_t)timer->key_size, SHOWN_KEY_BYTES)));
    snprintf(out_text, NODE_FAILURE_SIZE, "%.*s: %s", (int)literal.size, literal.data, problem->detail);
    out_text[text_without_partial_character(out_text, strlen(out_text))] = '\0';
    text_replace_surrogates(out_text);
    json_writer_discard(&literal);
}

static enum diagnostics_level choose_level(struct timer_reports *reports, const struct node *node,
                                           const struct problem *problem, bool is_retry) {
    if (reports->logged_second != node->now_ms / 1000) {
        reports->logged_second = node->now_ms / 1000;
        reports->logged_lines = 0;
    }
    if (reports->logged_lines == LINES_PER_SECOND) {
        return DIAGNOSTICS_DEBUG;
    }
    const enum diagnostics_level usual = problem->is_deliberate ? DIAGNOSTICS_INFO : DIAGNOSTICS_WARNING;
    const enum diagnostics_level unless_repeated = node_log_level(node, usual, "timer", problem->detail);
    const enum diagnostics_level level = is_retry ? unless_repeated : usual;
    reports->logged_lines += level != DIAGNOSTICS_DEBUG ? 1 : 0;
    return level;
}

void timer_reports_add(struct timer_reports *reports, const struct node *node, const struct pair *timer,
                       const struct problem *problem, bool is_retry) {
    char text[NODE_FAILURE_SIZE];
    format_problem(timer, problem, text);
    /* server/make/reload.sh finds these lines by their first words. */
    diagnostics_write(node->io.diagnostics, choose_level(reports, node, problem, is_retry), "machine", "a timer %s: %s",
                      problem->is_deliberate ? "was refused, and has ended" : "failed, and will run again", text);
    if (!problem->is_deliberate) {
        memcpy(reports->error, text, strlen(text) + 1);
        reports->failed_key.size = 0;
        json_write_bytes(&reports->failed_key, timer->bytes, timer->key_size);
        reports->failed_modified = hashmap_modified(&get_map(node)->now, timer);
    }
}

/* -- The status -- */

static bool has_failed_timer(const struct timer_reports *reports, const struct hashmap_view *view) {
    if (reports->failed_modified == 0) {
        return false;
    }
    const struct pair *pair = cow_tree_get(&view->tree, reports->failed_key.data, reports->failed_key.size);
    return pair != NULL && hashmap_modified(view, pair) == reports->failed_modified;
}

/* Returns the earliest of the timers' own times, or UINT64_MAX. */
static uint64_t scan_lane(const struct hashmap_expiry *lane) {
    uint64_t oldest_ms = UINT64_MAX;
    for (size_t i = 0; i < lane->count; i++) {
        oldest_ms = MIN(oldest_ms, hashmap_timer_ms(lane->heap[i].pair));
    }
    return oldest_ms;
}

/* Returns the time of the oldest timer, or UINT64_MAX. A failed one is ordered by its next attempt, also while taken. */
static uint64_t find_oldest_ms(struct timer_reports *reports, const struct hashmap_timers *timers, uint64_t now_ms) {
    if (now_ms >= reports->next_scan_ms) {
        const struct hashmap_expiry *failed = &timers->lanes[TIMER_LANE_FAILED];
        const struct hashmap_expiry *delayed = &timers->lanes[TIMER_LANE_DELAYED];
        reports->oldest_failed_ms =
            MIN(MIN(scan_lane(failed), scan_lane(delayed)), scan_lane(&timers->lanes[TIMER_LANE_TAKEN]));
        reports->next_scan_ms = now_ms + ((failed->count + delayed->count) / SCANNED_PER_MS);
    }
    struct timer_place first = {.item.expires_ms = UINT64_MAX};
    hashmap_timers_find_first(timers, UINT32_MAX, &first);
    return MIN(first.item.expires_ms, reports->oldest_failed_ms);
}

void timer_reports_describe(struct timer_reports *reports, const struct node *node,
                            struct node_machine_status *out_status) {
    out_status->timer_error[0] = '\0';
    out_status->timer_lateness_ms = 0;
    if (!node->is_service || !node_is_leader(node) || node_is_replaying(node)) { /* A restore frees the state. */
        return;
    }
    if (has_failed_timer(reports, &get_map(node)->now)) {
        memcpy(out_status->timer_error, reports->error, sizeof reports->error);
    }
    const uint64_t utc_ms = node->io.utc_ms(node->io.clock_context);
    out_status->timer_lateness_ms = utc_ms - MIN(find_oldest_ms(reports, &get_map(node)->timers, node->now_ms), utc_ms);
}
