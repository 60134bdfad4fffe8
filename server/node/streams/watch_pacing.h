/* Decides when watched queries may run, so that they leave most of the time to requests. It knows nothing of the node.
 *
 * A round polls the topics that are due. Then all topics rest for three times as long, as they do after a quick query that
 * has lasted across turns. A slow query rests alone, so a quick one waits only while a slow one runs. A wanted topic, whose
 * result a watcher waits for, skips every rest. A round during a rest does not extend it, or it might never end.
 *
 * A query may have read a clock or a file. So a refresh is due within 30 s of a change that does not seem to concern it.
 * A sweep runs the due refreshes, from the last topic to the first, so that a removal hides none. Refreshes have a rest of
 * their own, which does not hold changed topics back. */
#ifndef RAFTD_WATCH_PACING_H
#define RAFTD_WATCH_PACING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct topic_pacing {
    uint64_t next_ms;    /* The earliest time for the next poll. */
    uint64_t rest_ms;    /* The end of the rest after a slow run. */
    uint64_t slow_ms;    /* The duration of the last run if it was slow, or 0. */
    uint64_t refresh_ms; /* The time of the refresh; 0 if none is planned. */
};

struct watch_pacing {
    bool is_behind;           /* Some topic is due and has not been polled yet. */
    size_t settled;           /* The number of first topics that rounds skip, until `settled_ms` or the next entry. */
    uint64_t settled_ms;      /* The earliest time for a poll of a settled topic that is due. */
    uint64_t next_ms;         /* The earliest time for the next round. */
    uint64_t rest_ms;         /* The end of the rest of all topics. */
    uint64_t refresh_ms;      /* No topic has an earlier refresh; 0 if none has one. It omits unswept topics. */
    uint64_t refresh_rest_ms; /* The end of the rest between refreshes. */
    size_t unswept;           /* The number of first topics that the sweep has yet to visit. */
};

/* A run of a query that has ended. */
struct paced_run {
    uint64_t duration_ms;   /* Its time across turns. */
    bool was_wanted;        /* It has not waited for a rest, so it earns none. */
    bool is_refresh;        /* It delays the next refresh, even if it was wanted. */
    uint64_t slow_turns_ms; /* The sum of watch_pacing_slow_turn_ms, if the topic's previous run was slow; otherwise 0. */
};

/* The earliest times for a poll of a topic that is not settled. Each is UINT64_MAX if there is no such topic. */
struct next_polls {
    uint64_t due_ms;  /* The time for the topics that are due. */
    uint64_t idle_ms; /* The time for the others. */
};

/* Plans a round for the topic at position `at`, which is now wanted. */
void watch_pacing_request(struct watch_pacing *pacing, const struct topic_pacing *topic, size_t at);
/* Plans an immediate round of all topics. */
void watch_pacing_request_round(struct watch_pacing *pacing, uint64_t now_ms);
/* Records that the last topic has taken the place of the one at position `at`, which leaves `count` topics. */
void watch_pacing_remove(struct watch_pacing *pacing, size_t at, size_t count);

/* Returns the position of the first topic that the round must consider. */
size_t watch_pacing_begin_round(struct watch_pacing *pacing, bool has_new_entries, uint64_t now_ms);
/* Begins the rest after a round. */
void watch_pacing_end_round(struct watch_pacing *pacing, uint64_t spent_us, uint64_t now_ms);
/* Settles all `count` topics, and plans a round for the earliest due one. If none is due, the plan is for a round after the
 * next entry. During the rest of a slow query, rounds continue for the other topics. */
void watch_pacing_plan_round(struct watch_pacing *pacing, struct next_polls polls, size_t count, uint64_t now_ms);

/* Returns the earliest time for the topic's next poll. */
uint64_t watch_pacing_next_poll_ms(const struct watch_pacing *pacing, const struct topic_pacing *topic, bool is_wanted);
void watch_pacing_record_poll(struct topic_pacing *topic, uint64_t now_ms);
/* Cancels the topic's refresh. */
void watch_pacing_begin_run(struct topic_pacing *topic);
/* Begins the rest after a run. A query that is slow twice in a row also waits for the other slow ones, so that together
 * they take about the same share of time as one. `topic` is NULL if it was removed during the run. */
void watch_pacing_end_run(struct watch_pacing *pacing, struct topic_pacing *topic, struct paced_run run, uint64_t now_ms);
/* Returns the time that a resting slow query needs for one run and one rest, or 0 for any other. */
uint64_t watch_pacing_slow_turn_ms(const struct topic_pacing *topic, uint64_t now_ms);

/* Plans a refresh of the topic at position `at`, unless it has one. */
void watch_pacing_plan_refresh(struct watch_pacing *pacing, struct topic_pacing *topic, size_t at, uint64_t now_ms);
/* Moves the topic's refresh to the given time. */
void watch_pacing_set_refresh(struct watch_pacing *pacing, struct topic_pacing *topic, uint64_t refresh_ms);
/* Returns the earliest time for a round of refreshes, or UINT64_MAX if none is planned. */
uint64_t watch_pacing_next_refresh_ms(const struct watch_pacing *pacing);
/* Begins a sweep unless one is unfinished. The caller counts `unswept` down, and takes the refresh of each topic. */
void watch_pacing_begin_refreshes(struct watch_pacing *pacing, size_t count);
/* Begins the rest after a round of refreshes. */
void watch_pacing_end_refreshes(struct watch_pacing *pacing, uint64_t spent_us, uint64_t now_ms);
/* Returns true, once, if the topic's refresh is due. */
bool watch_pacing_take_refresh(struct watch_pacing *pacing, struct topic_pacing *topic, uint64_t now_ms);

#endif
