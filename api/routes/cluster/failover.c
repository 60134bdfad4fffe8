#include "api/routes/cluster/failover.h"

#include "api/routes/cluster/gather.h"
#include "api/http/answer.h"

#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/utc_text.h"

#include <stdlib.h>
#include <string.h>

/* Writes each step with its age, because the clocks of different nodes cannot be compared. */
static void write_steps(const struct failover *failover, uint64_t now_ms, struct json_writer *writer) {
    json_write_name(writer, "steps");
    json_write_array_begin(writer);
    for (size_t i = 0; i < failover->count; i++) {
        const struct failover_step *step = &failover->steps[i];
        json_write_object_begin(writer);
        json_write_member_text(writer, "step", failover_step_name(step->kind));
        json_write_member_uint64(writer, "term", step->term);
        if (step->node != 0) {
            json_write_member_uint64(writer, "node", step->node);
        }
        json_write_member_uint64(writer, "ago_ms", now_ms - step->at_ms);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

static void write_own_record(const struct request *request, struct json_writer *writer) {
    struct node_brief brief;
    struct failover *failover = memory_alloc(sizeof *failover);
    uint64_t now_ms;
    bool recorded = node_failover(request->api->node, failover, &now_ms);
    node_brief(request->api->node, &brief);
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", brief.id);
    json_write_member_text(writer, "cluster_id", brief.cluster_id);
    json_write_member_text(writer, "state", recorded ? "recorded" : "unrecorded");
    json_write_member_uint64(writer, "term", failover->term);
    json_write_member_uint64(writer, "before", failover->before);
    json_write_member_uint64(writer, "leader", failover->leader);
    write_steps(failover, now_ms, writer);
    json_write_object_end(writer);
    free(failover);
}

void failover_handle_own(struct request *request) {
    struct json_writer writer = {0};
    write_own_record(request, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static uint64_t get_number(struct json_span object, const char *name) {
    uint64_t number = 0;
    return json_member_uint64(object, name, RAFT_NUMBER_MAX, &number) ? number : 0;
}

/* Returns the age of the last step of that kind, or UINT64_MAX if there is none. */
static uint64_t find_step_age_ms(struct json_span recorded, enum failover_step_kind kind) {
    struct json_span steps, step;
    uint64_t found = UINT64_MAX;
    json_member(recorded, "steps", &steps);
    for (struct json_cursor cursor = json_open(steps); json_next_element(&cursor, &step);) {
        char name[32];
        if (json_type(step) == JSON_OBJECT && json_member_text(step, "step", name, sizeof name) < sizeof name &&
            strcmp(name, failover_step_name(kind)) == 0) {
            found = get_number(step, "ago_ms");
        }
    }
    return found;
}

/* Returns the record with the highest term, preferably the new leader's. Returns NULL if no node has a record. */
static const struct gather_node *find_best_record(const struct gather_node *nodes, size_t count) {
    const struct gather_node *best = NULL;
    uint64_t best_term = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t term = nodes[i].state == NULL ? get_number(nodes[i].recorded, "term") : 0;
        bool own = term > 0 && get_number(nodes[i].recorded, "leader") == nodes[i].id;
        if (term > best_term || (term == best_term && own)) {
            best = &nodes[i];
            best_term = term;
        }
    }
    return best;
}

/* Writes when the leader was lost and how long the cluster had none, by the clock of the node `best`. */
static void write_summary(const struct gather_node *best, struct json_writer *writer) {
    uint64_t lost_ms = find_step_age_ms(best->recorded, FAILOVER_CONTACT);
    uint64_t led_ms = find_step_age_ms(best->recorded, FAILOVER_LEADS);
    led_ms = led_ms == UINT64_MAX ? find_step_age_ms(best->recorded, FAILOVER_FOLLOWS) : led_ms;
    json_write_member_uint64(writer, "term", get_number(best->recorded, "term"));
    json_write_member_uint64(writer, "before", get_number(best->recorded, "before"));
    json_write_member_uint64(writer, "leader", get_number(best->recorded, "leader"));
    if (lost_ms != UINT64_MAX && led_ms <= lost_ms) {
        char time[UTC_TEXT_SIZE];
        utc_text(now_us(CLOCK_REALTIME) / 1000 - lost_ms, time);
        json_write_member_text(writer, "time", time);
        json_write_member_uint64(writer, "without_leader_ms", lost_ms - led_ms);
    }
}

static void respond_with_failover(struct request *request, const struct gather_node *nodes, size_t count) {
    const struct gather_node *best = find_best_record(nodes, count);
    if (best == NULL) {
        struct problem problem;
        problem_set(&problem, PROBLEM_NOT_FOUND, false, "no leader has failed since the nodes started");
        answer_problem(request, &problem);
        return;
    }
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    write_summary(best, &writer);
    json_write_name(&writer, "nodes");
    json_write_array_begin(&writer);
    for (size_t i = 0; i < count; i++) {
        struct gather_node node = nodes[i];
        /* A node that missed this failover reports an earlier one. */
        if (node.state == NULL && get_number(node.recorded, "term") != get_number(best->recorded, "term")) {
            node.state = "unrecorded";
        }
        gather_write_node(&node, &writer);
    }
    json_write_array_end(&writer);
    json_write_object_end(&writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

void failover_handle(struct request *request) {
    gather_begin(
        request,
        &(struct gather){.path = "/raft/v1/failover", .write_own = write_own_record, .respond = respond_with_failover});
}
