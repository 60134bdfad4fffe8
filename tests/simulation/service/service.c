#include "parts.h"

#include "server/base/min_max.h"
#include "server/machine/service/service_state.h"

enum { PROGRESS_MS = 30000, PROGRESS_ELECTIONS = 40, TIMER_RETRY_MS_MAX = 60000, MIB = 1024 * 1024 };

static uint64_t read_clock_us(void *member) {
    return member_now_ms(member) * 1000;
}

void service_create(struct simulation *simulation) {
    struct service *service = simulation->service = memory_zalloc(sizeof *service);
    service->simulation = simulation;
    renewals_create(service);
    const struct machine *machine = service_state_open("random", program_create_driver(service), (struct json_span){0});
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        simulation->cluster->members[i].options.machine = machine;
        simulation->cluster->members[i].clock_us = read_clock_us;
        service->free_bytes[i] = INT64_MAX;
    }
    timers_draw_members(service);
}

void service_destroy(struct service *service) {
    if (service != NULL) {
        for (size_t i = 0; i < service->run_count; i++) {
            free(service->runs[i].outcome);
        }
        free(service->runs);
        renewals_destroy(service->renewals);
        free(service);
    }
}

/* -- The forms of commands and results -- */

struct json_span service_find_command(const struct simulation *simulation, const struct raft_entry *entry) {
    struct json_span command = {entry->data, entry->size};
    return simulation->service == NULL || json_member(command, "command", &command) ? command : json_span_of("");
}

void service_convert_read(const struct service *service, struct client_line *line) {
    uint64_t run;
    uint64_t value;
    ck_assert(json_member_uint64(json_span_of(line->text), "run", service->run_count - 1, &run) &&
              json_member_uint64(json_span_of(line->text), "value", UINT64_MAX, &value));
    ck_assert_msg(service->runs[run].index == line->id.index, "a query that began at index %" PRIu64 " reports %" PRIu64,
                  service->runs[run].index, line->id.index);
    struct json_writer result = {0};
    size_t size;
    handlers_write_value(value, &result);
    free(line->text);
    line->text = json_writer_take(&result, &size);
}

void service_write_watched(const struct service *service, const struct node *node, size_t topic,
                           struct json_writer *out_result) {
    struct view view = {0};
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        char query[64];
        struct json_writer found = {0};
        struct json_span value;
        snprintf(query, sizeof query, "{\"op\":\"get\",\"key\":%s}", service_keys[key].literal);
        node->options.machine->query(node->applier.state, query, strlen(query), applier_output(&found));
        view.values[key] =
            json_member((struct json_span){found.data, found.size}, "value", &value) ? handlers_parse_value(value) : 0;
        view.count += view.values[key] != 0 ? 1 : 0;
        json_writer_discard(&found);
    }
    watched_write_result(service, topic, &view, out_result);
}

void service_convert_refusal(struct client_line *line) {
    struct json_writer reason = {0};
    size_t size;
    ck_assert(line->problem.code == PROBLEM_INVALID_COMMAND && !line->problem.outcome_unknown);
    if (!line->omitted) {
        json_write_object_begin(&reason);
        json_write_member_text(&reason, "refused", line->problem.detail);
        if (line->problem.is_deliberate) {
            json_write_member_value(&reason, "refusal", json_span_of(line->text));
        }
        json_write_object_end(&reason);
    }
    free(line->text);
    line->text = json_writer_take(&reason, &size);
}

/* -- Steps -- */

static void renew_key(struct service *service) {
    struct simulation *simulation = service->simulation;
    const size_t leader = cluster_leader(simulation->cluster);
    if (leader == CLUSTER_MAX || service_draw(service, 4) > 0) {
        return;
    }
    const struct node *node = cluster_node(simulation->cluster, leader);
    const uint64_t arrived_ms =
        cluster_clock_now(&node->clock) + (node->now_ms - node->clock.since_ms); /* At the latest. */
    const char *key = service_keys[service_draw(service, RENEWED_KEYS)].literal;
    char command[256];
    snprintf(command, sizeof command,
             "{\"op\":\"renew\",\"key\":%s,\"value\":1,\"ttl_ms\":%" PRIu64 ",\"term\":%" PRIu64 ",\"arrived_ms\":%" PRIu64
             ",\"utc_ms\":%" PRIu64 ",\"jumps\":%" PRIu64 "}",
             key, 1 + service_draw_ttl_ms(service), node->clock.term, arrived_ms,
             member_utc_ms(&simulation->cluster->members[leader]), service->jumps);
    TELL(simulation, "node %zu gets %s", leader + 1, command);
    cluster_propose_with(simulation->cluster, leader, command, NODE_TIMEOUT_DEFAULT_MS, false);
}

/* Draws whether a second process fits, and lets the view of a running query keep as much as after many writes. */
static void change_memory(struct service *service) {
    const size_t at = service_draw(service, service->simulation->cluster->count);
    struct node *node = service->simulation->cluster->members[at].node;
    service->free_bytes[at] = (int64_t)service_draw(service, 500) * MIB;
    TELL(service->simulation, "node %zu has %" PRId64 " bytes of free memory", at + 1, service->free_bytes[at]);
    if (node != NULL) {
        node->replaced_bytes += (uint64_t)2 * MIB;
    }
}

void service_step(struct service *service) {
    renewals_step(service);
    renew_key(service);
    timers_step(service);
    if (fault_happens(service->simulation, FAULT_PROGRAM)) {
        change_memory(service);
    }
}

/* -- The end -- */

void service_end_faults(struct service *service) {
    struct cluster *cluster = service->simulation->cluster;
    service->is_calm = true;
    timers_advance_clocks(service, 0);
    for (size_t i = 0; i < cluster->count; i++) {
        struct node *node = cluster_node(cluster, i);
        service->broken_until_ms[i] = 0;
        /* To wait for its end would take longer than the rest of the seed. */
        node->service_program->runner.quarantine = node->service_program->query_runner.quarantine = (struct quarantine){0};
        cluster->members[i].event_ms = MIN(cluster->members[i].event_ms, cluster->now_ms);
        node->work = true;
    }
}

static uint64_t find_deadline_ms(const struct simulation *simulation) {
    return simulation->cluster->now_ms + PROGRESS_MS + (PROGRESS_ELECTIONS * (uint64_t)simulation->plan.election_ms);
}

static bool is_drained(const struct node *node) {
    const struct service_state *state = node->applier.state;
    return node->options.machine->due(state) == UINT64_MAX && state->map.timers.count == 0 &&
           node->applier.applied.index == raft_last_index(node->core);
}

/* Waits for all TTLs and timers. The clocks skip the wait of those that have failed, which is costly to simulate. */
static void await_expiries(struct service *service) {
    struct cluster *cluster = service->simulation->cluster;
    const uint64_t longest_ttl_ms = 20 * service->simulation->plan.step_ms; /* That of the commands in copies.c. */
    timers_advance_clocks(service, TIMER_RETRY_MS_MAX);
    /* A process that cannot run timers may fail them once more before it is replaced. */
    const uint64_t end_ms = find_deadline_ms(service->simulation) + longest_ttl_ms + TIMER_RETRY_MS_MAX;
    while (cluster->now_ms < end_ms) {
        const size_t leader = cluster_leader(cluster);
        const struct node *node = leader != CLUSTER_MAX ? cluster_node(cluster, leader) : NULL;
        if (node != NULL && is_drained(node)) {
            service->drained_index = node->applier.applied.index;
            return;
        }
        cluster_run(cluster, service->simulation->plan.heartbeat_ms);
    }
    CLUSTER_STUCK("a key does not expire, or a timer does not run");
}

static void await_write(struct simulation *simulation, size_t at, const char *command) {
    const uint64_t end_ms = find_deadline_ms(simulation);
    for (const struct problem *problem = NULL; problem == NULL || problem->code != PROBLEM_NONE;) {
        if (problem != NULL && simulation->cluster->now_ms >= end_ms) {
            CLUSTER_STUCK("a majority with new code accepts no write through node %zu: %s", at + 1, problem->detail);
        }
        const struct client *client = cluster_propose(simulation->cluster, at, command);
        while (client->answers == 0) {
            cluster_run(simulation->cluster, simulation->plan.heartbeat_ms);
        }
        problem = &client->lines[0].problem;
    }
}

/* Returns a random smallest majority of the voters, with a bit for each member. */
static unsigned draw_majority(const struct service *service, const struct members *members) {
    unsigned chosen = 0;
    for (size_t i = 0; i < members->count; i++) {
        chosen |= members->list[i].voter ? 1U << (members->list[i].id - 1) : 0;
    }
    for (const int size = (__builtin_popcount(chosen) / 2) + 1; __builtin_popcount(chosen) > size;) {
        chosen &= ~(1U << service_draw(service, CLUSTER_MAX));
    }
    return chosen;
}

/* Crashes all nodes during a write. Those outside of a majority stay down, or return with a program that cannot start. */
static void check_majority(struct service *service, const char *command) {
    struct simulation *simulation = service->simulation;
    struct cluster *cluster = simulation->cluster;
    cluster_propose(cluster, cluster_leader(cluster), command);
    cluster_run(cluster, service_draw(service, (2 * simulation->plan.network_ms) + simulation->plan.disk_ms + 1));
    const struct members *members = faults_settled(simulation);
    if (members == NULL) {
        return;
    }
    const unsigned majority = draw_majority(service, members);
    TELL(simulation, "drill: all nodes crash, and those in the mask %#x get working code", majority);
    for (size_t i = 0; i < cluster->count; i++) {
        faults_kill(simulation, i);
        service->broken_until_ms[i] = (majority >> i & 1) != 0 ? 0 : UINT64_MAX;
        if (service->broken_until_ms[i] == 0 || service_draw(service, 2) == 0) {
            faults_start(simulation, i);
        }
    }
    for (size_t i = 0; i < cluster->count; i++) {
        if (service->broken_until_ms[i] == 0) {
            await_write(simulation, i, command);
        }
    }
    for (size_t i = 0; i < cluster->count; i++) {
        service->broken_until_ms[i] = 0;
        if (cluster->members[i].node == NULL) {
            faults_start(simulation, i);
        }
    }
}

void service_finish(struct service *service, const char *command) {
    renewals_run_drill(service);
    await_expiries(service);
    check_majority(service, command);
}
