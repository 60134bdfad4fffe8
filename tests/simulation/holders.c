/* Clients that hold leases of a state machine with time (tests/unit/server/leases.h), and renew them or let them expire.
 * Checks that a lease that is renewed in time exists on every node that has applied the renewal. */
#include "simulation.h"

#include "tests/unit/server/leases.h"

enum {
    TTL_ELECTIONS = 8,  /* A TTL is up to this many election timeouts, plus up to 100 ms. */
    CLOCKS_PERCENT = 80 /* The share of a TTL that is guaranteed even with the fastest leader clock. */
};

static uint64_t pick(struct simulation *simulation, uint64_t bound) {
    return draw(simulation, FAULT_LEVELS, bound);
}

static bool has_time(const struct simulation *simulation) {
    return simulation->cluster->members[0].options.machine->create == machine_leases()->create;
}

/* -- Invariants -- */

static void check_lease(const struct simulation *simulation, const struct member *member, size_t lease) {
    const struct holder *holder = &simulation->holders[lease];
    const struct leases *state = member->node->applier.state;
    if (holder->token != 0 && simulation->cluster->now_ms < holder->until_ms &&
        member->node->applier.applied.index >= holder->known) {
        ck_assert_msg(state->stored.list[lease].token == holder->token,
                      "lease %zu, held since %" PRIu64 ", has ended on node %zu before its time", lease, holder->token,
                      member->at + 1);
    }
}

static void check(const struct simulation *simulation) {
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        const struct member *member = &simulation->cluster->members[i];
        if (member->node != NULL) {
            for (size_t lease = 0; lease < HOLDERS; lease++) {
                check_lease(simulation, member, lease);
            }
        }
    }
}

/* -- Client actions -- */

static void send_request(struct simulation *simulation, size_t lease) {
    struct holder *holder = &simulation->holders[lease];
    size_t at = (size_t)pick(simulation, simulation->cluster->count);
    if (!member_is_up(&simulation->cluster->members[at])) {
        return;
    }
    char command[128];
    if (holder->ttl_ms == 0) {
        holder->ttl_ms = simulation->plan.election_ms * (1 + pick(simulation, TTL_ELECTIONS)) + pick(simulation, 100);
    }
    holder->renews = holder->token != 0;
    holder->asked_until_ms = simulation->cluster->now_ms + holder->ttl_ms * CLOCKS_PERCENT / 100;
    snprintf(command, sizeof command, "{\"op\":\"%s\",\"lease\":%zu,\"ttl_ms\":%" PRIu64 ",\"value\":1}",
             holder->renews ? "renew" : "hold", lease, holder->ttl_ms);
    holder->attempt = cluster_propose_with(simulation->cluster, at, command, 10 * simulation->plan.election_ms, true);
    holder->attempt->op = "lease";
    TELL(simulation, "holder %zu asks node %zu: %s", lease, at + 1, command);
}

static void handle_response(struct simulation *simulation, size_t lease) {
    struct holder *holder = &simulation->holders[lease];
    const struct client_line *line = &holder->attempt->lines[0];
    struct json_span result;
    struct json_span token;
    size_t offset;
    TELL(simulation, "holder %zu hears %s", lease, line->text == NULL ? problem_name(line->problem.code) : line->text);
    if (line->problem.code != PROBLEM_NONE) {
        ck_assert(line->problem.code != PROBLEM_INVALID_COMMAND);
        return;
    }
    ck_assert(json_scan(line->text, strlen(line->text), &result, &offset));
    bool taken = strstr(line->text, ":true") != NULL;
    ck_assert_msg(taken || !holder->renews || simulation->cluster->now_ms >= holder->until_ms,
                  "lease %zu has ended before its time", lease);
    if (!taken) {
        holder->token = 0;
        return;
    }
    uint64_t before = holder->token;
    ck_assert(json_member(result, "token", &token) && json_number_uint64(token, UINT64_MAX, &holder->token));
    /* After an expiry, an earlier request whose response was lost may have acquired the lease again. */
    ck_assert_msg(!holder->renews || holder->token == before || simulation->cluster->now_ms >= holder->until_ms,
                  "lease %zu has changed hands before its time", lease);
    holder->known = line->id.index;
    holder->until_ms = holder->asked_until_ms;
}

void holders_step(struct simulation *simulation) {
    if (!has_time(simulation)) {
        return;
    }
    check(simulation);
    for (size_t lease = 0; lease < HOLDERS; lease++) {
        struct holder *holder = &simulation->holders[lease];
        struct client *attempt = holder->attempt;
        bool idle = pick(simulation, 4) > 0;
        if (attempt == NULL && !idle) {
            send_request(simulation, lease);
        } else if (attempt != NULL && (attempt->unheard || attempt->life != attempt->member->life)) {
            holder->attempt = NULL; /* Its node has crashed. */
        } else if (attempt != NULL && attempt->answers > 0) {
            handle_response(simulation, lease);
            holder->attempt = NULL;
        }
    }
}

void holders_draw(struct simulation *simulation) {
    static struct machine machine;
    if (simulation->plan.rate[FAULT_LEVELS] == 0 || simulation->cluster->members[0].options.machine != machine_hashmap()) {
        return;
    }
    machine = *machine_leases();
    machine.stamp = simulation->plan.rate[FAULT_STAMPS] != 0 ? leases_stamp : NULL;
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        simulation->cluster->members[i].options.machine = &machine;
    }
    levels_draw(simulation, 0);
}
