#include "api/raftctl/ctl.h"
#include "api/raftctl/table.h"

#include "server/base/memory.h"
#include "server/json/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { NUMBER_MAX_BITS = 53, TEXT_MAX = 64 };

/* One step of one node. */
struct moment {
    uint64_t node, other, term, ago_ms;
    char step[TEXT_MAX];
};

struct moments {
    struct moment *list; /* Owned. */
    size_t count, capacity;
};

static uint64_t number_of(struct json_span object, const char *name) {
    uint64_t number = 0;
    return json_member_uint64(object, name, UINT64_C(1) << NUMBER_MAX_BITS, &number) ? number : 0;
}

static void add_steps(struct moments *moments, struct json_span node) {
    struct json_span steps, step;
    if (json_type(node) != JSON_OBJECT || !json_member(node, "steps", &steps) || json_type(steps) != JSON_ARRAY) {
        return;
    }
    for (struct json_cursor cursor = json_open(steps); json_next_element(&cursor, &step);) {
        if (json_type(step) != JSON_OBJECT) {
            continue;
        }
        moments->list = memory_grow(moments->list, &moments->capacity, moments->count + 1, sizeof *moments->list);
        struct moment *moment = &moments->list[moments->count++];
        *moment = (struct moment){.node = number_of(node, "id"),
                                  .other = number_of(step, "node"),
                                  .term = number_of(step, "term"),
                                  .ago_ms = number_of(step, "ago_ms")};
        if (json_member_text(step, "step", moment->step, sizeof moment->step) >= sizeof moment->step) {
            moment->step[0] = '\0';
        }
    }
}

static int earlier(const void *left, const void *right) {
    const struct moment *one = left, *other = right;
    return (one->ago_ms < other->ago_ms) - (one->ago_ms > other->ago_ms);
}

/* A step of a later version is told by its name. */
static void describe(struct table *table, const struct moment *moment) {
    static const struct {
        const char *step, *words;
        bool names; /* The other node stands behind it. */
    } known[] = {{"last_contact", "last message from node ", true},
                 {"led", "stops leading", false},
                 {"asks_for_votes", "requests votes", false},
                 {"votes", "votes for node ", true},
                 {"leads", "leads", false},
                 {"follows", "follows node ", true},
                 {"commits", "commits its first entry", false},
                 {"answers", "responds to its first command", false}};
    char other[24];
    snprintf(other, sizeof other, "%" PRIu64, moment->other);
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (strcmp(moment->step, known[i].step) == 0) {
            table_cell(table, "%s%s", known[i].words, known[i].names ? other : "");
            return;
        }
    }
    table_cell(table, "%s", moment->step);
}

static void show_silent(struct json_span nodes) {
    struct json_span node;
    for (struct json_cursor cursor = json_open(nodes); json_next_element(&cursor, &node);) {
        char state[TEXT_MAX];
        if (json_type(node) == JSON_OBJECT && json_member_text(node, "state", state, sizeof state) < sizeof state &&
            strcmp(state, "recorded") != 0) {
            printf("node %" PRIu64 ": %s\n", number_of(node, "id"),
                   strcmp(state, "silent") == 0       ? "does not respond"
                   : strcmp(state, "unrecorded") == 0 ? "has no record of it"
                                                      : state);
        }
    }
}

static bool show(const char *body, size_t size) {
    struct json_span failover, nodes, node;
    size_t offset;
    char time[TEXT_MAX];
    if (!json_scan(body, size, &failover, &offset) || json_type(failover) != JSON_OBJECT ||
        !json_member(failover, "nodes", &nodes) || json_type(nodes) != JSON_ARRAY) {
        return false;
    }
    if (json_member_text(failover, "time", time, sizeof time) >= sizeof time) {
        time[0] = '\0';
    }
    printf("node %" PRIu64 " fell silent%s%s; node %" PRIu64 " led %.2f s later, in term %" PRIu64 "\n",
           number_of(failover, "before"), time[0] != '\0' ? " at " : "", time, number_of(failover, "leader"),
           (double)number_of(failover, "without_leader_ms") / 1000, number_of(failover, "term"));
    struct moments moments = {0};
    for (struct json_cursor cursor = json_open(nodes); json_next_element(&cursor, &node);) {
        add_steps(&moments, node);
    }
    if (moments.count > 0) {
        qsort(moments.list, moments.count, sizeof *moments.list, earlier);
    }
    struct table table = {0};
    table_row(&table, "AFTER", "NODE", "", NULL);
    for (size_t i = 0; i < moments.count; i++) {
        table_cell(&table, "%" PRIu64 " ms", moments.list[0].ago_ms - moments.list[i].ago_ms);
        table_cell(&table, "%" PRIu64, moments.list[i].node);
        describe(&table, &moments.list[i]);
    }
    table_print(&table, stdout);
    free(moments.list);
    show_silent(nodes);
    return true;
}

int failover_run(struct ctl *ctl) {
    const struct raftclient_answer *answer;
    if (ctl->options->argument_count != 0) {
        return ctl_wrong("failover takes no argument");
    }
    int code = ctl_get(ctl, "/v1/failover", &answer);
    if (code != CTL_DONE) {
        return code;
    }
    if (ctl->options->json) {
        return ctl_line(answer->body, answer->body_size) ? CTL_DONE : CTL_FAILED;
    }
    if (!show(answer->body, answer->body_size)) {
        fprintf(stderr, "raftctl: the answer of %s does not describe a failover\n", answer->node_url);
        return CTL_FAILED;
    }
    return CTL_DONE;
}
