#include "api/raftctl/ctl.h"
#include "api/raftctl/table.h"

#include "server/base/memory.h"
#include "server/replies/response_json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* One step of one node. */
struct event {
    uint64_t node, other, term, ago_ms;
    const char *step; /* Borrowed from the response. */
};

struct events {
    struct event *list; /* Owned. */
    size_t count, capacity;
};

static void add_steps(struct events *events, const cJSON *node) {
    const cJSON *step;
    cJSON_ArrayForEach(step, response_json_array(node, "steps")) {
        if (!cJSON_IsObject(step)) {
            continue;
        }
        events->list = memory_grow(events->list, &events->capacity, events->count + 1, sizeof *events->list);
        events->list[events->count++] = (struct event){.node = response_json_uint64(node, "id"),
                                                       .other = response_json_uint64(step, "node"),
                                                       .term = response_json_uint64(step, "term"),
                                                       .ago_ms = response_json_uint64(step, "ago_ms"),
                                                       .step = response_json_text(step, "step")};
    }
}

static int compare_oldest_first(const void *left, const void *right) {
    const struct event *one = left, *other = right;
    return (one->ago_ms < other->ago_ms) - (one->ago_ms > other->ago_ms);
}

/* Adds the description of a step to the table. A step from a newer version is printed by its name. */
static void describe_step(struct table *table, const struct event *event, const cJSON *failover) {
    static const struct {
        const char *step, *text;
        bool has_node; /* The other node's label follows the text. */
    } known[] = {{"last_contact", "last message from node ", true},
                 {"led", "stops leading", false},
                 {"asks_for_votes", "requests votes", false},
                 {"votes", "votes for node ", true},
                 {"leads", "leads", false},
                 {"follows", "follows node ", true},
                 {"commits", "commits its first entry", false},
                 {"answers", "responds to its first command", false}};
    const struct response_label other = response_json_label(failover, event->other);
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (strcmp(event->step, known[i].step) == 0) {
            table_cell(table, "%s%s", known[i].text, known[i].has_node ? other.text : "");
            return;
        }
    }
    table_cell(table, "%s", event->step);
}

static void print_missing_nodes(const cJSON *nodes, const cJSON *failover) {
    const cJSON *node;
    cJSON_ArrayForEach(node, nodes) {
        const char *state = response_json_text(node, "state");
        if (cJSON_IsObject(node) && strcmp(state, "recorded") != 0) {
            printf("node %s: %s\n", response_json_label(failover, response_json_uint64(node, "id")).text,
                   strcmp(state, "silent") == 0       ? "does not respond"
                   : strcmp(state, "unrecorded") == 0 ? "has no record of it"
                                                      : state);
        }
    }
}

static bool print_failover(const struct raftclient_answer *response) {
    cJSON *failover = response_json_parse(response->body, response->body_size);
    const cJSON *nodes = response_json_array(failover, "nodes"), *node;
    if (nodes == NULL) {
        cJSON_Delete(failover);
        return false;
    }
    const char *time = response_json_text(failover, "time");
    printf("node %s fell silent%s%s; node %s led %.2f s later, in term %" PRIu64 "\n",
           response_json_label(failover, response_json_uint64(failover, "before")).text, time[0] != '\0' ? " at " : "",
           time, response_json_label(failover, response_json_uint64(failover, "leader")).text,
           (double)response_json_uint64(failover, "without_leader_ms") / 1000, response_json_uint64(failover, "term"));
    struct events events = {0};
    cJSON_ArrayForEach(node, nodes) {
        add_steps(&events, node);
    }
    if (events.count > 0) {
        qsort(events.list, events.count, sizeof *events.list, compare_oldest_first);
    }
    struct table table = {0};
    table_row(&table, "AFTER", "NODE", "", NULL);
    for (size_t i = 0; i < events.count; i++) {
        table_cell(&table, "%" PRIu64 " ms", events.list[0].ago_ms - events.list[i].ago_ms);
        table_cell(&table, "%s", response_json_label(failover, events.list[i].node).text);
        describe_step(&table, &events.list[i], failover);
    }
    table_print(&table, stdout);
    free(events.list);
    print_missing_nodes(nodes, failover);
    cJSON_Delete(failover);
    return true;
}

int failover_run(struct ctl *ctl) {
    const struct raftclient_answer *response;
    int code = ctl_get(ctl, "/v1/failover", &response);
    return code == CTL_DONE ? ctl_show(ctl, response, print_failover, "does not describe a failover") : code;
}
