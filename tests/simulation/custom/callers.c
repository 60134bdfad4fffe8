/* The clients of --machine custom. Their responses stay in the cluster's list of clients, where checks.c reads them. */
#include "custom.h"

static struct client *label_request(struct client *client, const char *op, uint64_t number) {
    client->op = op;
    client->number = number;
    return client;
}

static struct client *send_command(struct custom *run, size_t at, const struct caller *caller) {
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, caller->command);
    const char *key = caller->kind == ACTOR_KEYS ? text : NULL;
    return label_request(cluster_propose_once(run->cluster, at, text, key, caller->session, caller->sequence), "command",
                         caller->command);
}

struct client *custom_propose(struct custom *run, size_t at, uint64_t command) {
    return send_command(run, at, &(struct caller){.kind = ACTOR_PLAIN, .command = command});
}

struct client *custom_query(struct custom *run, size_t at, uint64_t number) {
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, number);
    const enum node_consistency consistency = custom_one_in(run, 4) ? NODE_LEASE : NODE_LINEARIZABLE;
    return label_request(QUERY(run->cluster, at, .text = text, .consistency = consistency), "query", number);
}

static void begin_request(struct custom *run, struct caller *caller, size_t at) {
    if (caller->kind == ACTOR_SESSION && caller->session == 0) {
        caller->attempt = cluster_change_session(run->cluster, at, 0);
    } else if (custom_one_in(run, 3)) {
        const bool is_bad = run->plan.is_program && run->plan.has_bugs && custom_one_in(run, 20);
        (void)custom_query(run, at, is_bad ? 1 + cluster_random(run->cluster, CUSTOM_BAD_QUERIES) : 0);
    } else {
        caller->command = custom_add_command(run, (struct command){.may_repeat = caller->kind != ACTOR_PLAIN});
        caller->sequence += caller->kind == ACTOR_SESSION ? 1 : 0;
        if (caller->kind != ACTOR_PLAIN && custom_one_in(run, 8)) {
            (void)send_command(run, at, caller); /* The retry then follows it closely in the log. */
        }
        caller->attempt = send_command(run, at, caller);
    }
}

static void handle_response(struct custom *run, struct caller *caller, size_t at) {
    const struct client *attempt = caller->attempt;
    const enum problem_code code = attempt->unheard ? PROBLEM_TIMEOUT : attempt->lines[0].problem.code;
    caller->attempt = NULL;
    if (attempt->op == NULL) {
        caller->session = code == PROBLEM_NONE ? attempt->lines[0].id.index : 0;
    } else if (caller->kind != ACTOR_PLAIN && code != PROBLEM_NONE && code != PROBLEM_INVALID_COMMAND) {
        caller->attempt = send_command(run, at, caller);
    }
}

bool custom_step_callers(struct custom *run) {
    bool are_idle = true;
    for (size_t i = 0; i < CUSTOM_CALLERS; i++) {
        struct caller *caller = &run->callers[i];
        const size_t at = cluster_random(run->cluster, run->cluster->count);
        if (member_is_up(&run->cluster->members[at])) {
            if (caller->attempt != NULL && caller->attempt->answers > 0) {
                handle_response(run, caller, at);
            }
            if (caller->attempt == NULL && !run->is_ending && custom_one_in(run, run->plan.idle_odds)) {
                begin_request(run, caller, at);
            }
        }
        are_idle &= caller->attempt == NULL;
    }
    return are_idle;
}
