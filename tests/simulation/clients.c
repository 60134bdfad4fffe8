/* Clients: each does one operation after another, through any node. Sessions and keys are sent again until they are
 * answered; a plain proposal whose end is not known stays so. */
#include "simulation.h"

#include "service/service.h"

enum {
    EXPIRES_AFTER_MS = 55 * 60 * 1000, /* By any clock: the cluster's hour may be shorter than the simulation's. */
    AGAIN_MS = 40 * 60 * 1000
};

static uint64_t pick(struct simulation *simulation, uint64_t bound) {
    return draw(simulation, STREAM_CLIENTS, bound);
}

static bool is_register(const struct simulation *simulation) {
    return simulation->cluster->members[0].options.machine == machine_register();
}

/* -- Operations -- */

static struct actor_operation *operation_add(struct simulation *simulation, const struct actor *actor,
                                             enum linear_kind kind) {
    simulation->operations = memory_grow(simulation->operations, &simulation->operation_capacity,
                                         simulation->operation_count + 1, sizeof *simulation->operations);
    struct actor_operation *operation = &simulation->operations[simulation->operation_count++];
    raft_index committed = simulation->truth->committed; /* Be it that nobody has been told of it yet. */
    *operation = (struct actor_operation){.floor = simulation->floor > committed ? simulation->floor : committed};
    operation->linear = (struct linear_operation){
        .invoked = simulation->cluster->moments + 1, /* That is when it is asked, next. */
        .returned = LINEAR_NEVER,
        .kind = kind,
        .key = (uint32_t)pick(simulation, simulation->plan.keys),
        .client = (uint32_t)(actor - simulation->actors),
    };
    return operation;
}

/* The value of an operation that was begun of late. */
static uint64_t some_value(struct simulation *simulation) {
    uint64_t back = pick(simulation, 5);
    return back >= simulation->next_value - VALUE_FIRST ? LINEAR_ABSENT : simulation->next_value - 1 - back;
}

/* Writes some commands of `hashmap` in the forms of feature levels 3 and 8, with the same effect on the key. A put then
 * also adds to a counter below the key, or sends its number as untyped text. A removal takes the counter with it. Returns 0
 * for the other commands. */
static size_t write_with_counter(const struct simulation *simulation, const struct actor_operation *operation, char *text,
                                 size_t size) {
    const struct linear_operation *linear = &operation->linear;
    if (simulation->cluster->members[0].options.machine != machine_hashmap() || linear->kind != LINEAR_WRITE ||
        operation->number % 3 != 0) {
        return 0;
    }
    if (linear->value == LINEAR_ABSENT) {
        const char *member = operation->number % 2 == 0 ? "\"prefix\"" : "\"quiet\":true,\"key\"";
        return (size_t)snprintf(text, size, "{\"op\":\"delete\",%s:\"k%" PRIu32 "\",\"number\":%" PRIu64 "}\n", member,
                                linear->key, operation->number);
    }
    if (operation->number % 4 == 0) {
        return (size_t)snprintf(text, size,
                                "{\"op\":\"txn\",\"number\":%" PRIu64 ",\"then\":[{\"op\":\"put\",\"key\":\"k%" PRIu32
                                "\",\"value\":0},{\"op\":\"set\",\"key\":\"k%" PRIu32 "\",\"value\":\"%" PRIu64
                                "\",\"untyped\":true,\"unless_ttl\":true}],"
                                "\"if\":[{\"key\":\"k%" PRIu32 "/none\",\"absent\":true,\"unless_ttl\":true}]}\n",
                                operation->number, linear->key, linear->key, linear->value, linear->key);
    }
    return (size_t)snprintf(text, size,
                            "{\"op\":\"txn\",\"number\":%" PRIu64 ",\"then\":[{\"op\":\"put\",\"key\":\"k%" PRIu32
                            "\",\"value\":%" PRIu64 "},{\"op\":\"add\",\"key\":\"k%" PRIu32 "/count\",\"by\":7}]}\n",
                            operation->number, linear->key, linear->value, linear->key);
}

/* Draws a command and writes its text. Removals carry their number too, so that it is found in the log. */
static size_t add_command(struct simulation *simulation, const struct actor *actor, char *text, size_t size) {
    struct actor_operation *operation = operation_add(simulation, actor, LINEAR_WRITE);
    uint64_t kind = pick(simulation, 6);
    uint64_t expected = some_value(simulation);
    uint64_t value = simulation->next_value++;
    char key[16] = "";
    if (!is_register(simulation)) {
        snprintf(key, sizeof key, ",\"key\":\"k%" PRIu32 "\"", operation->linear.key);
    } else {
        kind = kind == 5 ? 0 : kind;
    }
    char was[48] = "";
    if (expected != LINEAR_ABSENT) {
        snprintf(was, sizeof was, ",\"expected\":%" PRIu64, expected);
    }
    operation->linear.value = kind == 5 ? LINEAR_ABSENT : value;
    operation->linear.kind = kind == 3 || kind == 4 ? LINEAR_SWAP : LINEAR_WRITE;
    operation->linear.expected = operation->linear.kind == LINEAR_SWAP ? expected : 0;
    operation->number = value;
    size_t written = write_with_counter(simulation, operation, text, size);
    if (written > 0) {
        return written;
    }
    const char *op = kind == 5                               ? "delete"
                     : operation->linear.kind == LINEAR_SWAP ? "cas"
                     : is_register(simulation)               ? "write"
                                                             : "put";
    return (size_t)snprintf(text, size, "{\"op\":\"%s\"%s%s,\"%s\":%" PRIu64 "}\n", op, key,
                            operation->linear.kind == LINEAR_SWAP ? was : "", kind == 5 ? "number" : "value", value);
}

static void tell_asked(struct simulation *simulation, const struct actor *actor, const char *what) {
    TELL(simulation, "client %zu asks node %zu: %.*s", (size_t)(actor - simulation->actors) + 1,
         actor->attempt->member->at + 1, (int)strcspn(what, "\n"), what);
}

/* -- Asking -- */

static uint32_t some_timeout(struct simulation *simulation) {
    uint64_t timeout_ms = 1 + pick(simulation, 20 * (uint64_t)simulation->plan.election_ms);
    return timeout_ms > NODE_TIMEOUT_MAX_MS ? NODE_TIMEOUT_MAX_MS : (uint32_t)timeout_ms;
}

static void read_something(struct simulation *simulation, struct actor *actor, size_t at) {
    struct actor_operation *operation = operation_add(simulation, actor, LINEAR_READ);
    enum node_consistency consistency = (enum node_consistency)pick(simulation, 3);
    bool own = pick(simulation, 2) == 0;
    operation->stale = consistency == NODE_STALE;
    raft_index min_index = own ? actor->seen : 0;
    operation->floor = operation->stale || operation->floor < min_index ? min_index : operation->floor;
    bool monotonic = pick(simulation, 2) == 0;
    if (monotonic && simulation->served_life[at] == simulation->cluster->members[at].life &&
        simulation->served[at] > operation->floor) {
        operation->floor = simulation->served[at];
    }
    char text[64] = "{\"op\":\"read\"}";
    if (!is_register(simulation)) {
        snprintf(text, sizeof text, "{\"op\":\"get\",\"key\":\"k%" PRIu32 "\"}", operation->linear.key);
    }
    actor->operations = 1;
    actor->attempt = QUERY(simulation->cluster, at, .text = text, .consistency = consistency, .min_index = min_index,
                           .catch_up = monotonic ? NODE_CATCH_UP_REQUIRED : NODE_CATCH_UP_BEST_EFFORT,
                           .timeout_ms = some_timeout(simulation), .stay = pick(simulation, 8) == 0);
    TELL(simulation, "client %zu asks node %zu, %s, not before %" PRIu64 ": %s", (size_t)(actor - simulation->actors) + 1,
         at + 1, (const char *[]){"linearizable", "lease", "stale"}[consistency], min_index, text);
}

static bool goes_on(struct simulation *simulation) {
    return pick(simulation, 4) == 0 || (simulation->plan.long_batches && draw(simulation, FAULT_EXTREMES, 5) > 0);
}

static void write_plain(struct simulation *simulation, struct actor *actor, size_t at) {
    char text[BATCH_MAX * sizeof actor->command];
    size_t size = 0;
    size_t most = simulation->plan.long_batches ? BATCH_MAX : BATCH_SHORT_MAX;
    for (actor->operations = 0; actor->operations == 0 || goes_on(simulation);) {
        size += add_command(simulation, actor, text + size, sizeof text - size);
        if (++actor->operations == most) {
            break;
        }
    }
    uint32_t timeout_ms = some_timeout(simulation);
    actor->attempt = cluster_propose_with(simulation->cluster, at, text, timeout_ms, pick(simulation, 8) > 0);
    tell_asked(simulation, actor, text);
}

/* The command under way, once more or for the first time. */
static void send_once(struct simulation *simulation, struct actor *actor, size_t at) {
    char key[40];
    const struct actor_operation *operation = &simulation->operations[actor->operation];
    snprintf(key, sizeof key, "\"key\" %" PRIu64, operation->number);
    bool keys = actor->kind == ACTOR_KEYS;
    actor->attempt = actor->owner != NULL ? cluster_propose_as(simulation->cluster, at, actor->owner, actor->session,
                                                               actor->sequence, actor->command)
                                          : cluster_propose_once(simulation->cluster, at, actor->command, keys ? key : NULL,
                                                                 keys ? 0 : actor->session, keys ? 0 : actor->sequence);
    actor->attempt->floor = simulation->truth->committed;
    tell_asked(simulation, actor, actor->command);
}

/* Of one that may not know that another one leads, what it knows is the most telling. */
static bool looks(struct simulation *simulation, size_t at) {
    return at == simulation->deposed && simulation->cluster->now_ms < simulation->deposed_until_ms &&
           cluster_leader(simulation->cluster) != at && draw(simulation, FAULT_DEPOSE, 4) > 0;
}

static void begin(struct simulation *simulation, struct actor *actor, size_t at) {
    static const char *const owners[] = {NULL, ORIGIN_OWNER_LABEL "ann", NULL, ORIGIN_OWNER_LABEL "bob"};
    actor->operation = simulation->operation_count;
    if (pick(simulation, 5) < 2 || looks(simulation, at)) {
        read_something(simulation, actor, at);
    } else if (actor->kind == ACTOR_PLAIN) {
        write_plain(simulation, actor, at);
    } else if (actor->kind == ACTOR_SESSION && actor->session == 0) {
        actor->operations = 0;
        actor->owner = owners[simulation->step % (sizeof owners / sizeof owners[0])];
        actor->attempt = actor->owner != NULL ? cluster_propose_as(simulation->cluster, at, actor->owner, 0, 0, "")
                                              : cluster_change_session(simulation->cluster, at, 0);
        actor->used_ms = simulation->cluster->now_ms;
        tell_asked(simulation, actor, "a session");
    } else {
        actor->operations = 1;
        actor->began_ms = simulation->cluster->now_ms;
        actor->sequence += 1 + pick(simulation, 2);
        add_command(simulation, actor, actor->command, sizeof actor->command);
        actor->command[strcspn(actor->command, "\n")] = '\0';
        send_once(simulation, actor, at);
    }
}

/* -- Hearing -- */

static uint64_t value_in(struct json_span result, const char *name) {
    struct json_span member;
    uint64_t value = LINEAR_ABSENT;
    if (json_member(result, name, &member) && !(member.size == 4 && memcmp(member.data, "null", 4) == 0)) {
        ck_assert(json_number_uint64(member, UINT64_MAX, &value));
    }
    return value;
}

/* What the machine said, as the checker wants it. */
static void note_result(struct actor_operation *operation) {
    struct json_span result;
    size_t offset;
    struct json_span swapped;
    ck_assert(json_scan(operation->result, strlen(operation->result), &result, &offset));
    struct linear_operation *linear = &operation->linear;
    struct json_span member;
    if (json_member(result, "results", &member)) { /* The put of write_with_counter. */
        struct json_cursor results = json_open(member);
        ck_assert(json_next_element(&results, &result));
    }
    if (json_member(result, "deleted", &member) && json_type(member) != JSON_FALSE && operation->number % 3 == 0 &&
        !json_member(result, "previous", &member)) {
        linear->seen_known = false; /* The deletions of write_with_counter return no value. */
    } else if (linear->kind == LINEAR_READ) {
        linear->seen = value_in(result, "value");
        linear->seen_known = true;
    } else if (linear->kind == LINEAR_WRITE) {
        linear->seen = value_in(result, "previous");
        linear->seen_known = true;
    } else {
        ck_assert(json_member(result, "swapped", &swapped));
        linear->taken = swapped.size == 4;
        linear->seen = linear->taken ? linear->expected : value_in(result, "current");
        linear->seen_known = true;
    }
}

static void record_served(struct simulation *simulation, const struct client *client, raft_index index) {
    size_t at = client->member->at;
    if (client->life == client->member->life &&
        (simulation->served_life[at] != client->life || index > simulation->served[at])) {
        simulation->served[at] = index;
        simulation->served_life[at] = client->life;
    }
}

/* True: it is over. */
static bool hear_line(struct simulation *simulation, struct actor *actor, struct actor_operation *operation,
                      const struct client *client, size_t line_number) {
    const struct client_line *line = &client->lines[line_number];
    operation->refused = line->problem.is_recorded;
    if (operation->refused) {
        service_convert_refusal(&client->lines[line_number]);
    } else if (line->problem.code != PROBLEM_NONE) {
        const bool has_failed_query = operation->linear.kind == LINEAR_READ && simulation->service != NULL &&
                                      strstr(line->problem.detail, "the program ") != NULL;
        ck_assert_msg(line->problem.code != PROBLEM_STALE_SEQUENCE && line->problem.code != PROBLEM_KEY_REUSED &&
                          (line->problem.code != PROBLEM_INVALID_COMMAND || has_failed_query) &&
                          line->problem.code != PROBLEM_WRONG_CLUSTER,
                      "%s", line->problem.detail);
        quota_check_rejection(simulation, actor, operation, line_number);
        operation->rejected = !line->problem.outcome_unknown && !operation->again;
        if (line->problem.code == PROBLEM_SESSION_EXPIRED) {
            ck_assert_uint_gt(simulation->cluster->now_ms - actor->used_ms, EXPIRES_AFTER_MS);
            actor->session = 0;
            return true;
        }
        return actor->kind == ACTOR_PLAIN || operation->linear.kind == LINEAR_READ;
    }
    if (operation->linear.kind == LINEAR_READ && simulation->service != NULL) {
        service_convert_read(simulation->service, &client->lines[line_number]);
    }
    actor->used_ms = operation->linear.kind == LINEAR_READ ? actor->used_ms : client->asked_ms;
    operation->id = line->id;
    operation->duplicate = line->duplicate;
    operation->linear.returned = client->answered_at;
    operation->result = memory_text(line->text, strlen(line->text));
    if (line->omitted) {
        ck_assert(simulation->plan.has_budgets);   /* It is no duplicate if a follower has resent it. */
        operation->linear.returned = LINEAR_NEVER; /* The checker needs the result of a finished operation. */
    } else if (!operation->refused) {
        note_result(operation);
    }
    record_served(simulation, client, line->id.index);
    actor->seen = line->id.index > actor->seen ? line->id.index : actor->seen;
    simulation->floor = !operation->stale && line->id.index > simulation->floor ? line->id.index : simulation->floor;
    return true;
}

static void tell_answered(struct simulation *simulation, const struct actor *actor, const struct client *client) {
    for (size_t k = 0; simulation->cluster->tell != NULL && k < client->count; k++) {
        const struct client_line *line = &client->lines[k];
        TELL(simulation, "client %zu hears from node %zu: %s%s%s, index %" PRIu64, (size_t)(actor - simulation->actors) + 1,
             client->member->at + 1, line->problem.code == PROBLEM_NONE ? line->text : problem_name(line->problem.code),
             line->problem.code != PROBLEM_NONE && line->problem.outcome_unknown ? " (unknown)" : "",
             line->duplicate ? " (duplicate)" : "", line->id.index);
    }
}

/* The attempt has come to its end. */
static void hear(struct simulation *simulation, struct actor *actor) {
    const struct client *client = actor->attempt;
    tell_answered(simulation, actor, client);
    if (actor->operations == 0) { /* A session. */
        actor->session = client->lines[0].problem.code == PROBLEM_NONE ? client->lines[0].id.index : 0;
        return;
    }
    ck_assert_uint_eq(client->count, actor->operations);
    bool over = true;
    for (size_t k = 0; k < actor->operations; k++) {
        over = hear_line(simulation, actor, &simulation->operations[actor->operation + k], client, k) && over;
    }
    actor->operations = over ? 0 : actor->operations;
}

/* Nothing was heard, and nothing will be. */
static void give_up(struct simulation *simulation, struct actor *actor) {
    TELL(simulation, "client %zu hears nothing from node %zu any more", (size_t)(actor - simulation->actors) + 1,
         actor->attempt->member->at + 1);
    bool again = actor->kind != ACTOR_PLAIN && actor->operations > 0 &&
                 simulation->operations[actor->operation].linear.kind != LINEAR_READ;
    actor->operations = again ? actor->operations : 0;
}

/* Ends the attempt, if it has ended. False: it is still under way. */
static bool attempt_ended(struct simulation *simulation, struct actor *actor) {
    struct client *client = actor->attempt;
    bool dead = client->unheard || (client->answers == 0 && client->life != client->member->life);
    if (client->answers == 0 && !dead && simulation->cluster->now_ms < actor->give_up_ms) {
        return false;
    }
    if (client->answers > 0 && !dead) {
        hear(simulation, actor);
    } else {
        if (!dead) {
            client_cancel(client);
        }
        give_up(simulation, actor);
    }
    actor->attempt = NULL;
    return true;
}

/* Often the one that does not know yet that it has been deposed, if there is one. */
static size_t somebody(struct simulation *simulation) {
    struct cluster *cluster = simulation->cluster;
    size_t at = (size_t)pick(simulation, cluster->count);
    bool deposed = pick(simulation, 2) == 0;
    size_t leader = cluster_leader(cluster);
    if (deposed && cluster->now_ms < simulation->deposed_until_ms && member_is_up(&cluster->members[simulation->deposed])) {
        return simulation->deposed; /* As long as it is cut off, be another one elected or not. */
    }
    for (size_t i = 0; deposed && i < cluster->count; i++) {
        const struct member *member = &cluster->members[i];
        if (i != leader && member_is_up(member) && node_is_leader(member->node)) {
            return i;
        }
    }
    return at;
}

static void act(struct simulation *simulation, struct actor *actor, bool more) {
    if (actor->attempt != NULL && !attempt_ended(simulation, actor)) {
        return;
    }
    if (actor->operations > 0 && simulation->cluster->now_ms - actor->began_ms > AGAIN_MS) {
        actor->operations = 0; /* Soon it would no longer be known as a retry. */
    }
    size_t at = somebody(simulation);
    const struct node *node = simulation->cluster->members[at].node;
    if (!more && node != NULL && node->core == NULL && cluster_leader(simulation->cluster) != CLUSTER_MAX) {
        at = cluster_leader(
            simulation->cluster); /* By chance, the last retries could all go to nodes that were never added. */
    }
    bool asks = pick(simulation, 1000) < simulation->plan.asks;
    if (simulation->cluster->members[at].node == NULL || (actor->operations == 0 && (!asks || !more))) {
        return;
    }
    if (actor->operations > 0) {
        struct actor_operation *operation = &simulation->operations[actor->operation];
        operation->again = true;
        operation->rejected = false; /* That was said of the attempt before. */
        send_once(simulation, actor, at);
    } else {
        begin(simulation, actor, at);
    }
    actor->give_up_ms = UINT64_MAX;
    if (draw_fault(simulation, FAULT_CANCEL, simulation->plan.rate[FAULT_CANCEL])) {
        uint64_t patience_ms = draw(simulation, FAULT_CANCEL, 4 * simulation->plan.election_ms);
        actor->give_up_ms = simulation->cluster->now_ms + patience_ms;
    }
}

void clients_step(struct simulation *simulation) {
    for (size_t i = 0; i < simulation->plan.actors; i++) {
        act(simulation, &simulation->actors[i], true);
    }
}

bool clients_finish(struct simulation *simulation) {
    bool done = true;
    for (size_t i = 0; i < simulation->plan.actors; i++) {
        act(simulation, &simulation->actors[i], false);
        done = done && simulation->actors[i].operations == 0 && simulation->actors[i].attempt == NULL;
    }
    return done;
}
