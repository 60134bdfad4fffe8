#include "server/node/streams/watch_pacing.h"

#include "server/base/min_max.h"
#include "server/machine/service/operation_stats.h"
#include "server/node/node.h"

enum {
    REST_FACTOR = 3,
    REFRESH_MS_MIN = 10000,
    REFRESH_SPREAD_MS = 18000,
    REFRESH_STRIDE_MS = 7919 /* A prime, so that the topics spread evenly. */
};

/* -- Rounds -- */

void watch_pacing_request(struct watch_pacing *pacing, const struct topic_pacing *topic, size_t at) {
    pacing->is_behind = true;
    pacing->settled = MIN(at, pacing->settled);
    pacing->next_ms = MIN(topic->next_ms, pacing->next_ms);
}

void watch_pacing_request_round(struct watch_pacing *pacing, uint64_t now_ms) {
    pacing->is_behind = true;
    pacing->settled = 0;
    pacing->next_ms = now_ms;
}

void watch_pacing_remove(struct watch_pacing *pacing, size_t at, size_t count) {
    /* The topic that has moved may be due, unless all were settled. */
    pacing->settled = pacing->settled > count ? count : MIN(at, pacing->settled);
    pacing->unswept = MIN(pacing->unswept, count);
}

size_t watch_pacing_begin_round(struct watch_pacing *pacing, bool has_new_entries, uint64_t now_ms) {
    if (has_new_entries || now_ms >= pacing->settled_ms) {
        pacing->settled = 0;
    }
    return pacing->settled;
}

void watch_pacing_end_round(struct watch_pacing *pacing, uint64_t spent_us, uint64_t now_ms) {
    pacing->rest_ms = MAX(pacing->rest_ms, now_ms + (REST_FACTOR * spent_us / 1000));
}

void watch_pacing_plan_round(struct watch_pacing *pacing, struct next_polls polls, size_t count, uint64_t now_ms) {
    if (pacing->settled > 0) {
        polls.due_ms = MIN(polls.due_ms, pacing->settled_ms);
        polls.idle_ms = MIN(polls.idle_ms, pacing->rest_ms);
    }
    pacing->is_behind = polls.due_ms != UINT64_MAX;
    pacing->settled = count;
    pacing->settled_ms = polls.due_ms;
    const uint64_t others_ms = MAX(polls.idle_ms, now_ms + NODE_QUERY_WATCH_PAUSE_MS);
    pacing->next_ms = pacing->is_behind ? MIN(polls.due_ms, others_ms) : polls.idle_ms;
}

/* -- Polls and runs -- */

uint64_t watch_pacing_next_poll_ms(const struct watch_pacing *pacing, const struct topic_pacing *topic, bool is_wanted) {
    const uint64_t rest_ms = MAX(pacing->rest_ms, topic->rest_ms);
    return is_wanted ? topic->next_ms : MAX(topic->next_ms, rest_ms);
}

void watch_pacing_record_poll(struct topic_pacing *topic, uint64_t now_ms) {
    topic->next_ms = now_ms + NODE_QUERY_WATCH_PAUSE_MS;
}

void watch_pacing_begin_run(struct topic_pacing *topic) {
    topic->refresh_ms = 0;
}

void watch_pacing_end_run(struct watch_pacing *pacing, struct topic_pacing *topic, struct paced_run run, uint64_t now_ms) {
    const uint64_t end_ms = now_ms + (REST_FACTOR * run.duration_ms);
    const bool is_slow = run.duration_ms >= OPERATION_SLOW_MS;
    if (!is_slow && !run.was_wanted) {
        pacing->rest_ms = MAX(pacing->rest_ms, end_ms);
    }
    if (run.is_refresh) {
        pacing->refresh_rest_ms = MAX(pacing->refresh_rest_ms, end_ms);
    }
    if (topic == NULL) {
        return;
    }
    if (!is_slow) {
        topic->rest_ms = 0;
    } else if (!run.was_wanted) {
        topic->rest_ms = end_ms + run.slow_turns_ms;
    }
    topic->slow_ms = is_slow ? run.duration_ms : 0;
}

uint64_t watch_pacing_slow_turn_ms(const struct topic_pacing *topic, uint64_t now_ms) {
    return topic->rest_ms > now_ms ? (1 + REST_FACTOR) * topic->slow_ms : 0;
}

/* -- Refreshes -- */

void watch_pacing_set_refresh(struct watch_pacing *pacing, struct topic_pacing *topic, uint64_t refresh_ms) {
    topic->refresh_ms = refresh_ms;
    pacing->refresh_ms = pacing->refresh_ms != 0 ? MIN(pacing->refresh_ms, refresh_ms) : refresh_ms;
}

void watch_pacing_plan_refresh(struct watch_pacing *pacing, struct topic_pacing *topic, size_t at, uint64_t now_ms) {
    if (topic->refresh_ms == 0) {
        watch_pacing_set_refresh(pacing, topic, now_ms + REFRESH_MS_MIN + (at * REFRESH_STRIDE_MS % REFRESH_SPREAD_MS));
    }
}

uint64_t watch_pacing_next_refresh_ms(const struct watch_pacing *pacing) {
    if (pacing->unswept > 0) {
        return pacing->refresh_rest_ms;
    }
    return pacing->refresh_ms != 0 ? MAX(pacing->refresh_ms, pacing->refresh_rest_ms) : UINT64_MAX;
}

void watch_pacing_begin_refreshes(struct watch_pacing *pacing, size_t count) {
    if (pacing->unswept == 0) {
        pacing->unswept = count;
        pacing->refresh_ms = 0;
    }
}

void watch_pacing_end_refreshes(struct watch_pacing *pacing, uint64_t spent_us, uint64_t now_ms) {
    pacing->refresh_rest_ms = now_ms + (REST_FACTOR * spent_us / 1000);
}

bool watch_pacing_take_refresh(struct watch_pacing *pacing, struct topic_pacing *topic, uint64_t now_ms) {
    if (topic->refresh_ms > now_ms) {
        watch_pacing_set_refresh(pacing, topic, topic->refresh_ms);
        return false;
    }
    const bool is_due = topic->refresh_ms != 0;
    topic->refresh_ms = 0;
    return is_due;
}
