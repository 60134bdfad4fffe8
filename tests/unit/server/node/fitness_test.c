#include "server/node/fitness.h"

#include "tests/support/check_main.h"

#include <string.h>

#define NO_LIMIT    UINT64_MAX
#define HALTED      .is_halted = true, .halted_at = 7
#define NOW_MS      1000
#define LOST        .is_lost = true, .deadline_ms = NOW_MS + 1
#define LONG_LOST   .is_lost = true, .deadline_ms = NOW_MS
#define DOWN        .is_down = true, .error = "no such file"
#define NO_LINEAGE  .lacks_lineage = true, .replay_limit = 5
#define UNCONFIRMED .unconfirmed_at = 4, .last_command = 4
#define FOLLOWING   .has_decided_leader = true

/* What a node does. */
enum {
    READS = 1 << 0,        /* It reads its state for clients. */
    FORWARDS = 1 << 1,     /* The leader runs its queries. */
    READY_ANYWAY = 1 << 2, /* It is ready, although it reads no state. */
    WRITES = 1 << 3,       /* It accepts commands. */
    CAMPAIGNS = 1 << 4,
    STAYS_LEADER = 1 << 5,
    BACKS_UP = 1 << 6,
    BACKS_UP_STALE = 1 << 7,
    KEEPS_CLIENTS = 1 << 8, /* Its state machine is no reason to send them to other nodes. */
    LEADS = CAMPAIGNS | STAYS_LEADER,
    HEALTHY = READS | WRITES | LEADS | BACKS_UP | KEEPS_CLIENTS
};

static const struct row {
    const char *name;
    struct fitness facts;
    raft_index limit;
    unsigned conduct;
    const char *error; /* A part of the reason why it is not ready, or reads no state; NULL if `fitness.c` has none. */
} rows[] = {
    {"healthy", {0}, NO_LIMIT, HEALTHY, NULL},
    {"stopping", {.is_stopping = true}, 0, HEALTHY, NULL},
    {"diverged", {.diverged_since = 3}, NO_LIMIT, WRITES, "differs from the majority's since index 3"},
    {"lost log", {.has_lost_log = true}, NO_LIMIT, HEALTHY & ~CAMPAIGNS, NULL},
    {"contradicted", {.contradiction = {3, 2}}, NO_LIMIT, BACKS_UP_STALE, "contradicts the committed log of node 2"},
    {"contradicted and drifted",
     {.contradiction = {3, 2}, .version = {NO_LINEAGE, UNCONFIRMED, FOLLOWING}},
     5,
     BACKS_UP_STALE,
     "contradicts"},

    {"halted", {.failure = {HALTED}}, 6, BACKS_UP_STALE, "node 2 has halted, because its state machine fails at index 7"},
    {"retrying", {.failure = {HALTED, .is_retrying = true}}, 7, BACKS_UP_STALE, "fails at index 7"},
    {"halted at no entry", {.failure = {.is_halted = true}}, 0, BACKS_UP_STALE, "cannot load the state"},
    {"halted and diverged", {.failure = {HALTED}, .diverged_since = 3}, 6, 0, "has halted"},
    {"halted and drifted", {.failure = {HALTED}, .version = {NO_LINEAGE, UNCONFIRMED, FOLLOWING}}, 5, FORWARDS, "halted"},
    {"halted and lost", {.failure = {HALTED, LOST}}, 6, BACKS_UP_STALE, "has halted"},
    {"halted after a failed rebuild", {.failure = {HALTED, .has_failed_rebuild = true}}, 6, BACKS_UP_STALE, "has halted"},
    {"halted and lost for good", {.failure = {HALTED, LONG_LOST, .has_failed_rebuild = true}}, 6, 0, "has halted"},

    {"lost", {.failure = {LOST}}, NO_LIMIT, HEALTHY, NULL},
    {"long lost", {.failure = {LONG_LOST}}, NO_LIMIT, READS | WRITES | BACKS_UP, "rebuilding the state"},
    {"long lost and drifted",
     {.failure = {LONG_LOST}, .version = {NO_LINEAGE, UNCONFIRMED, FOLLOWING}},
     5,
     WRITES | FORWARDS | READY_ANYWAY,
     "rebuilding the state"},
    {"service down",
     {.service = {DOWN, .deadline_ms = NOW_MS + 1}},
     NO_LIMIT,
     HEALTHY,
     "node 2 cannot start its service: no such file"},
    {"service long down",
     {.service = {DOWN, .deadline_ms = NOW_MS}},
     NO_LIMIT,
     READS | WRITES | BACKS_UP,
     "cannot start its service"},
    {"service up again", {.service = {.deadline_ms = NOW_MS}}, NO_LIMIT, HEALTHY, NULL},
    {"service down and diverged", {.service = {DOWN}, .diverged_since = 3}, NO_LIMIT, WRITES, "differs"},

    {"no lineage", {.version = {NO_LINEAGE}}, 5, WRITES | LEADS, "the version of the state machine has changed"},
    {"new version", {.version = {NO_LINEAGE, .must_not_replay = true}}, 0, WRITES | LEADS, "version"},
    {"below the floor", {.version = {.lacks_state = true, .must_not_replay = true}}, 0, WRITES, "version"},
    {"awaits a snapshot", {.version = {NO_LINEAGE, FOLLOWING}}, 5, WRITES | FORWARDS, "version"},
    {"no lineage under a suspended leader",
     {.version = {NO_LINEAGE, .has_undecided_leader = true}},
     5,
     WRITES | LEADS,
     "version"},
    {"suspended and diverged", {.version = {NO_LINEAGE}, .diverged_since = 3}, 5, WRITES, "version"},
    {"drifted", {.version = {NO_LINEAGE, UNCONFIRMED, FOLLOWING}}, 5, WRITES | FORWARDS | READY_ANYWAY, "version"},
    {"drifted without a leader", {.version = {NO_LINEAGE, UNCONFIRMED}}, 5, WRITES | STAYS_LEADER, "version"},

    {"mixed",
     {.version = {.is_mixed = true, .unconfirmed_at = 5, .last_command = 4, FOLLOWING}},
     NO_LIMIT,
     HEALTHY | FORWARDS,
     NULL},
    {"unconfirmed",
     {.version = {.is_mixed = true, UNCONFIRMED, FOLLOWING}},
     NO_LIMIT,
     READS | WRITES | FORWARDS | STAYS_LEADER | KEEPS_CLIENTS,
     NULL},
    {"last successor",
     {.version = {.is_mixed = true, UNCONFIRMED, .has_undecided_leader = true, .is_last_successor = true}},
     NO_LIMIT,
     READS | WRITES | FORWARDS | LEADS | KEEPS_CLIENTS,
     NULL},
};
enum { ROW_COUNT = sizeof rows / sizeof *rows };

static unsigned find_conduct(const struct fitness *facts) {
    const enum fitness_backup backup =
        fitness_may_have_drifted(facts) ? FITNESS_BACKUP_NONE : fitness_classify_backup(facts);
    unsigned conduct = 0;
    conduct |= fitness_is_usable(facts) ? READS : 0;
    conduct |= fitness_forwards_queries(facts) ? FORWARDS : 0;
    conduct |= fitness_serves_through_leader(facts) ? READY_ANYWAY : 0;
    conduct |= fitness_rejects_commands(facts) ? 0 : WRITES;
    conduct |= fitness_may_lead(facts, &(struct fitness_candidacy){.now_ms = NOW_MS}) ? CAMPAIGNS : 0;
    conduct |= fitness_may_lead(facts, &(struct fitness_candidacy){.now_ms = NOW_MS, .is_leader = true}) ? STAYS_LEADER : 0;
    conduct |= backup == FITNESS_BACKUP_CURRENT ? BACKS_UP : 0;
    conduct |= backup == FITNESS_BACKUP_STALE ? BACKS_UP_STALE : 0;
    conduct |= fitness_sends_clients_away(facts, NOW_MS) ? 0 : KEEPS_CLIENTS;
    return conduct;
}

START_TEST(facts_decide_limit_conduct_and_reason) {
    const struct row *row = &rows[_i];
    ck_assert_msg(fitness_find_limit(&row->facts) == row->limit, "%s: wrong limit", row->name);
    ck_assert_msg(find_conduct(&row->facts) == row->conduct, "%s: %#x", row->name, find_conduct(&row->facts));
    enum fitness_reason reason = fitness_find_unready_reason(&row->facts, NOW_MS);
    if (reason == FITNESS_USABLE && (row->conduct & READY_ANYWAY) != 0) {
        reason = fitness_find_reason(&row->facts);
    }
    if (row->error == NULL) {
        ck_assert_msg(reason == (row->facts.has_lost_log ? FITNESS_LOG_LOST : FITNESS_USABLE), "%s: not ready", row->name);
    } else {
        struct problem problem;
        fitness_describe_reason(&row->facts, reason, 2, &problem);
        ck_assert_int_eq(problem.code, PROBLEM_NOT_READY);
        ck_assert_msg(strstr(problem.detail, row->error) != NULL, "%s: %s", row->name, problem.detail);
    }
}
END_TEST

START_TEST(last_resort_excuses_a_state_but_no_disk) {
    const struct fitness *facts = &rows[_i].facts;
    ck_assert(!fitness_may_lead(facts, &(struct fitness_candidacy){.is_slow = true}));
    const bool has_sound_log = !facts->has_lost_log && facts->contradiction.index == 0;
    ck_assert(fitness_may_lead(facts, &(struct fitness_candidacy){
                                          .now_ms = NOW_MS, .is_slow = true, .is_last_resort = true}) == has_sound_log);
    ck_assert(!fitness_may_lead(facts, &(struct fitness_candidacy){.has_stalled_disk = true, .is_last_resort = true}));
    ck_assert(!fitness_may_lead(facts, &(struct fitness_candidacy){.is_retired = true, .is_last_resort = true}));
}
END_TEST

START_TEST(node_that_diverges_and_is_then_contradicted_gives_a_backup) {
    struct fitness facts = {.diverged_since = 3};
    ck_assert_int_eq(fitness_classify_backup(&facts), FITNESS_BACKUP_NONE);
    fitness_record_contradiction(&facts, (struct fitness_contradiction){3, 2});
    ck_assert_int_eq(fitness_classify_backup(&facts), FITNESS_BACKUP_STALE);
}
END_TEST

START_TEST(further_failed_starts_do_not_postpone_the_deadline) {
    struct fitness facts = {0};
    fitness_record_service_down(&facts, NOW_MS, "");
    fitness_record_service_down(&facts, NOW_MS + 1, "");
    ck_assert(!fitness_sends_clients_away(&facts, NOW_MS - 1));
    ck_assert(fitness_sends_clients_away(&facts, NOW_MS));
}
END_TEST

START_TEST(lost_log_is_named_before_a_service_that_is_down) {
    const struct fitness facts = {.has_lost_log = true, .service = {DOWN}};
    ck_assert_int_eq(fitness_find_unready_reason(&facts, NOW_MS), FITNESS_LOG_LOST);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, facts_decide_limit_conduct_and_reason, 0, ROW_COUNT);
    tcase_add_loop_test(tcase, last_resort_excuses_a_state_but_no_disk, 0, ROW_COUNT);
    tcase_add_test(tcase, node_that_diverges_and_is_then_contradicted_gives_a_backup);
    tcase_add_test(tcase, further_failed_starts_do_not_postpone_the_deadline);
    tcase_add_test(tcase, lost_log_is_named_before_a_service_that_is_down);
}

CHECK_MAIN(add_tests)
