#include "parts.h"

#include "server/machine/service/service_state.h"

enum { PROGRESS_MS = 30000, PROGRESS_ELECTIONS = 40 };

static uint64_t read_clock_us(void *member) {
    return member_now_ms(member) * 1000;
}

void service_create(struct simulation *simulation) {
    struct service *service = simulation->service = memory_zalloc(sizeof *service);
    const struct machine *machine = service_state_open("random", program_create_driver(service), (struct json_span){0});
    service->simulation = simulation;
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        simulation->cluster->members[i].options.machine = machine;
        simulation->cluster->members[i].clock_us = read_clock_us;
    }
}

void service_destroy(struct service *service) {
    if (service != NULL) {
        for (size_t i = 0; i < service->run_count; i++) {
            free(service->runs[i].outcome);
        }
        free(service->runs);
        free(service);
    }
}

/* -- The forms of commands and results -- */

struct json_span service_find_command(const struct simulation *simulation, const struct raft_entry *entry) {
    struct json_span command = {entry->data, entry->size};
    return simulation->service == NULL || json_member(command, "command", &command) ? command : json_span_of("");
}

void service_convert_result(struct json_writer *result) {
    uint64_t value;
    const bool is_found = json_member_uint64((struct json_span){result->data, result->size}, "value", UINT64_MAX, &value);
    json_writer_discard(result);
    handlers_write_value(is_found ? value : 0, result);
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

/* -- Renewals -- */

void service_step(struct service *service) {
    struct simulation *simulation = service->simulation;
    const size_t leader = cluster_leader(simulation->cluster);
    if (leader == CLUSTER_MAX || service_draw(service, 4) > 0) {
        return;
    }
    const struct node *node = cluster_node(simulation->cluster, leader);
    const uint64_t arrived_ms =
        cluster_clock_now(&node->clock) + (node->now_ms - node->clock.since_ms); /* At the latest. */
    const char *key = service_keys[service_draw(service, RENEWED_KEYS)].literal;
    char command[160];
    snprintf(command, sizeof command,
             "{\"op\":\"renew\",\"key\":%s,\"value\":1,\"ttl_ms\":%" PRIu64 ",\"term\":%" PRIu64 ",\"arrived_ms\":%" PRIu64
             "}",
             key, 1 + service_draw_ttl_ms(service), node->clock.term, arrived_ms);
    TELL(simulation, "node %zu gets %s", leader + 1, command);
    cluster_propose_with(simulation->cluster, leader, command, NODE_TIMEOUT_DEFAULT_MS, false);
}

/* -- The end -- */

void service_end_faults(struct service *service) {
    struct cluster *cluster = service->simulation->cluster;
    service->is_calm = true;
    for (size_t i = 0; i < cluster->count; i++) {
        struct node *node = cluster_node(cluster, i);
        service->broken_until_ms[i] = 0;
        /* To wait for its end would take longer than the rest of the seed. */
        node->service_program->runner.quarantine = (struct quarantine){0};
        node->work = true;
    }
}

static uint64_t find_deadline_ms(const struct simulation *simulation) {
    return simulation->cluster->now_ms + PROGRESS_MS + (PROGRESS_ELECTIONS * (uint64_t)simulation->plan.election_ms);
}

static void await_expiries(struct service *service) {
    struct cluster *cluster = service->simulation->cluster;
    const uint64_t longest_ttl_ms = 20 * service->simulation->plan.step_ms; /* That of the commands in copies.c. */
    for (const uint64_t end_ms = find_deadline_ms(service->simulation) + longest_ttl_ms; cluster->now_ms < end_ms;) {
        const size_t leader = cluster_leader(cluster);
        const struct node *node = leader != CLUSTER_MAX ? cluster_node(cluster, leader) : NULL;
        if (node != NULL && node->options.machine->due(node->applier.state) == UINT64_MAX) {
            service->drained_index = node->applier.applied.index;
            return;
        }
        cluster_run(cluster, service->simulation->plan.heartbeat_ms);
    }
    CLUSTER_STUCK("a key does not expire");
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
    await_expiries(service);
    check_majority(service, command);
}
