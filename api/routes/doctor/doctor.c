#include "api/routes/doctor/doctor.h"

#include "api/http/answer.h"
#include "api/routes/doctor/checkup.h"
#include "api/http/http.h"
#include "api/http/user_access.h"
#include "api/routes/doctor/largest_folders.h"
#include "api/routes/node_requests.h"
#include "api/routes/status.h"
#include "api/submit/submit.h"

#include "server/replies/response_json.h"
#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Sorts the findings by severity. An insertion sort suffices for so few, and is stable. */
static void worst_first(struct checkup_findings *findings) {
    for (size_t i = 1; i < findings->count; i++) {
        for (size_t j = i; j > 0 && findings->list[j].severity > findings->list[j - 1].severity; j--) {
            struct checkup_finding moved = findings->list[j];
            findings->list[j] = findings->list[j - 1];
            findings->list[j - 1] = moved;
        }
    }
}

void checkup_judge(const struct checkup *checkup, struct checkup_findings *out_findings) {
    out_findings->count = 0;
    const struct checkup_node *self = checkup_find(checkup, checkup->self);
    if (strcmp(self->role, "removed") == 0) { /* Its knowledge of the others is outdated. */
        checkup_removed(checkup, self, out_findings);
    } else {
        checkup_cluster(checkup, out_findings);
        checkup_contacts(checkup, out_findings);
        checkup_nodes(checkup, out_findings);
        checkup_machine(checkup, out_findings);
        checkup_operations(checkup, out_findings);
        checkup_unstarted(checkup, out_findings);
        checkup_drift(checkup, out_findings);
        checkup_clocks(checkup, out_findings);
        checkup_clients(checkup, out_findings);
        checkup_limits(checkup, out_findings);
        checkup_troubles(checkup, out_findings);
    }
    worst_first(out_findings);
    for (size_t i = 0; i < out_findings->count; i++) {
        checkup_advise_for_helm(checkup, &out_findings->list[i]);
        checkup_advise_for_bundle(checkup, &out_findings->list[i]);
        checkup_finish_advice(checkup, &out_findings->list[i]);
    }
}

enum { REACH_TIMEOUT_MS = 2 * API_NODE_REQUEST_TIMEOUT_MS }; /* The member first calls all others. */

#define STATUS "/raft/v1/status"
#define REACH  "/raft/v1/reach"
#define EVENTS "/raft/v1/events"

/* One request to the doctor. */
struct visit {
    struct request *request;
    uint64_t begun_ms;
    size_t time;               /* The round: 0 or 1. */
    struct node_requests *ask; /* Owned; the requests of that round. */
    struct checkup checkup;
    struct checkup_findings *findings; /* Owned; NULL until the rounds are over. */
    uint64_t search_end_ms;            /* The time at which it stops searching for the largest folders. */
};

/* -- The response -- */

static void write_steps(const struct checkup_finding *finding, struct json_writer *writer) {
    json_write_optional_text(writer, "summary", finding->summary);
    json_write_optional_bool(writer, "evident", finding->is_evident);
    json_write_member_array_begin(writer, "steps");
    for (const struct checkup_step *step = finding->steps; step < finding->steps + finding->step_count; step++) {
        json_write_object_begin(writer);
        json_write_optional_text(writer, "words", step->words);
        json_write_optional_text(writer, "command", step->command.text);
        json_write_optional_text(writer, "remark", step->remark);
        json_write_optional_bool(writer, "conditional", (step->flags & STEP_CONDITIONAL) != 0);
        json_write_optional_bool(writer, "runnable", step->command.form == SERVICE_RUNNABLE);
        json_write_optional_bool(writer, "or_replace", (step->flags & STEP_OR_REPLACE) != 0);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

static void write_finding(const struct checkup_finding *finding, bool wants_steps, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "severity", checkup_severity_name(finding->severity));
    json_write_member_text(writer, "code", finding->code);
    json_write_name(writer, "node");
    if (finding->node != 0) {
        json_write_uint64(writer, finding->node);
    } else {
        json_write_null(writer);
    }
    json_write_member_text(writer, "problem", finding->problem);
    json_write_member_text(writer, "evidence", finding->evidence);
    json_write_member_text(writer, "command", finding->command);
    if (wants_steps) {
        write_steps(finding, writer);
    }
    json_write_object_end(writer);
}

static void finish(struct visit *visit) {
    visit->request->api->doctors--;
    node_requests_destroy(visit->ask);
    free(visit->findings);
    free(visit);
}

static void tell(struct visit *visit) {
    const struct checkup_findings *findings = visit->findings;
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "node", visit->checkup.self);
    json_write_member_uint64(&writer, "leader", visit->checkup.leader);
    json_write_member_uint64(&writer, "term", visit->checkup.term);
    members_write_names(node_members(visit->request->api->node), &writer);
    json_write_member_bool(&writer, "healthy", !checkup_is_bad(findings));
    json_write_member_array_begin(&writer, "findings");
    for (size_t i = 0; i < findings->count; i++) {
        write_finding(&findings->list[i], visit->request->parameters.steps, &writer);
    }
    json_write_array_end(&writer);
    json_write_object_end(&writer);
    answer_written(visit->request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
    finish(visit);
}

/* -- The largest folders -- */

static constexpr uint32_t SEARCH_MS = 1000; /* The time that one request spends on the search, at most. */
static constexpr char DU_HINT[] = "; raftctl du shows the size of each folder";

/* Returns the finding about the quota, or nullptr. */
static struct checkup_finding *find_quota_finding(struct checkup_findings *findings) {
    for (struct checkup_finding *found = findings->list; found < findings->list + findings->count; found++) {
        if (strcmp(found->code, finding_state_full.code) == 0 || strcmp(found->code, finding_state_nearly_full.code) == 0) {
            return found;
        }
    }
    return nullptr;
}

/* Returns true if the client is still an admin, or if the node needs no credentials. */
static bool may_see_folders(const struct request *request) {
    if (request->api->options.tokens == nullptr && !user_access_is_on(request->api)) {
        return true;
    }
    return request->who.role == TOKENS_ADMIN && request->who.lapse == PROBLEM_NONE;
}

/* The names are users' text. So they go only into the evidence, and only after the advice has rewritten that. */
static void respond_with_folders(struct visit *visit) {
    char *evidence = find_quota_finding(visit->findings)->evidence;
    if (may_see_folders(visit->request)) {
        largest_folders_append(visit->request->api->largest_folders, evidence, CHECKUP_TEXT_SIZE - strlen(DU_HINT));
    }
    text_append(evidence, CHECKUP_TEXT_SIZE, "%s", DU_HINT);
    tell(visit);
}

static void continue_search(struct visit *visit);

static void on_state_readable(void *context, const struct node_query_response *response) {
    struct visit *visit = context;
    const struct api *api = visit->request->api;
    if (response->problem.code != PROBLEM_NONE) {
        respond_with_folders(visit);
        return;
    }
    largest_folders_advance(api->largest_folders, api->options.key_source, node_machine_state(api->node));
    continue_search(visit);
}

/* Each page is a read of this node's own state, so the search needs no leader, and yields like other reads. */
static void continue_search(struct visit *visit) {
    const struct api *api = visit->request->api;
    if (api->largest_folders->is_done || api->now_ms >= visit->search_end_ms) {
        respond_with_folders(visit);
        return;
    }
    struct submission *submission = api_prepare_submission(visit->request);
    submission->wait.timeout_ms = (uint32_t)(visit->search_end_ms - api->now_ms);
    const struct api_read read = {.query = {.consistency = NODE_STALE, .catch_up = NODE_CATCH_UP_NONE},
                                  .metrics = SUBMISSION_UNCOUNTED,
                                  .done = on_state_readable,
                                  .context = visit};
    struct problem problem;
    (void)api_read(submission, read, &problem); /* It names no keys, so it cannot fail. */
}

/* Judges the checkup, and responds. Near the quota, it first searches for the largest folders. */
static void conclude_visit(struct visit *visit) {
    struct api *api = visit->request->api;
    visit->findings = memory_alloc(sizeof *visit->findings);
    checkup_judge(&visit->checkup, visit->findings);
    if (api->options.key_source == nullptr || find_quota_finding(visit->findings) == nullptr) {
        tell(visit);
        return;
    }
    if (!may_see_folders(visit->request)) {
        respond_with_folders(visit);
        return;
    }
    if (api->largest_folders == nullptr) {
        api->largest_folders = memory_zalloc(sizeof *api->largest_folders);
    }
    const struct checkup_node *self = checkup_find(&visit->checkup, visit->checkup.self);
    largest_folders_refresh(api->largest_folders, api->now_ms, self->state_bytes);
    visit->search_end_ms = api->now_ms + SEARCH_MS;
    continue_search(visit);
}

/* -- Requests to the members -- */

static void start_round(struct visit *visit);

static void again(struct request *request) {
    struct visit *visit = request->state;
    http_set_no_due(request);
    visit->time = 1;
    start_round(visit);
}

static void take_status(struct visit *visit, const struct node_request *one, const cJSON *value) {
    struct checkup *checkup = &visit->checkup;
    size_t place = (size_t)(checkup_find(checkup, one->id) - checkup->nodes);
    size_t self = (size_t)(checkup_find(checkup, checkup->self) - checkup->nodes);
    struct checkup_node *node = &checkup->nodes[place];
    const struct checkup_clock clock = {.sent_us = one->sent_us, .got_us = one->got_us, .got_wall_ms = one->got_wall_ms};
    bool answered = checkup_take_status(checkup, place, visit->time, value, &clock);
    node->failure = one->why.failure;
    if (!answered && one->status != 0) {
        snprintf(node->why, sizeof node->why, "answers %u without a status", one->status);
    } else {
        snprintf(node->why, sizeof node->why, "%s", one->why.text);
    }
    memcpy(checkup->reach_why[self][place], node->why, sizeof node->why);
    checkup->reach_failure[self][place] = node->failure;
    checkup->reach[self][place] =
        answered && !one->wrong_node ? CHECKUP_REACHED : checkup_why_not(node->url, node->failure);
    if (checkup->reach[self][place] == CHECKUP_REACHED && one->connect_why.text[0] != '\0') {
        checkup->reach[self][place] = CHECKUP_NOT_REACHED;
        checkup->reach_failure[self][place] = one->connect_why.failure;
        snprintf(checkup->reach_why[self][place], sizeof checkup->reach_why[self][place], "%s", one->connect_why.text);
    }
    struct checkup_node *caller = &checkup->nodes[self];
    if (visit->time == 1 && answered && caller->lookup_of == 0 &&
        peers_format_lookup_problem(visit->request->api->peers, one->url, caller->lookup_problem)) {
        caller->lookup_of = one->id;
    }
}

static void take_settings(struct checkup *checkup, const struct node_request *one) {
    if (one->object.size > 0) {
        settings_parse(one->object, drift_add_member(&checkup->survey, one->id, checkup_find(checkup, one->id)->voter));
    }
}

static void take(struct visit *visit, const struct node_request *one) {
    struct checkup *checkup = &visit->checkup;
    cJSON *value = one->body != NULL ? response_json_parse(one->body, one->size) : NULL;
    if (strcmp(one->path, REACH) == 0) {
        checkup_take_reach(checkup, (size_t)(checkup_find(checkup, one->id) - checkup->nodes), value);
    } else if (strcmp(one->path, EVENTS) == 0) {
        checkup_take_peer_events(checkup, value);
    } else if (strcmp(one->path, SETTINGS_PATH) == 0) {
        take_settings(checkup, one);
    } else {
        take_status(visit, one, value);
    }
    cJSON_Delete(value);
}

static void on_round_done(void *context) {
    struct visit *visit = context;
    uint64_t now_ms = visit->request->api->now_ms;
    uint64_t next_ms = visit->begun_ms + CHECKUP_APART_MS;
    for (size_t i = 0; i < visit->ask->count; i++) {
        take(visit, &visit->ask->list[i]);
    }
    node_requests_destroy(visit->ask);
    visit->ask = NULL;
    if (visit->time == 1) {
        conclude_visit(visit);
    } else {
        request_wait_due(visit->request, again);
        http_set_due(visit->request, next_ms > now_ms ? next_ms - now_ms : 0);
    }
}

static void undo(struct request *request) {
    const struct visit *visit = request->state;
    if (visit->findings != NULL) {
        api_cancel_submission(request);
    }
    finish(request->state);
}

/* Records this node's status. It goes through JSON, so that the same code reads it as for the other nodes. */
static void take_own_status(struct visit *visit, size_t place) {
    const struct api *api = visit->request->api;
    struct node_status *status = api_read_status(api);
    struct json_writer writer = {0};
    struct checkup_clock clock = {.sent_us = now_us(CLOCK_BOOTTIME)};
    status_write(api, status, &writer);
    free(status);
    cJSON *value = response_json_parse(writer.data, writer.size);
    clock.got_us = now_us(CLOCK_BOOTTIME);
    clock.got_wall_ms = now_us(CLOCK_REALTIME) / 1000;
    (void)checkup_take_status(&visit->checkup, place, visit->time, value, &clock);
    cJSON_Delete(value);
    json_writer_discard(&writer);
}

static void request_settings(struct visit *visit) {
    struct checkup *checkup = &visit->checkup;
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (!node->member) {
            continue;
        }
        if (node->id == checkup->self) {
            settings_read(visit->request->api, drift_add_member(&checkup->survey, node->id, node->voter));
        } else {
            node_requests_add(visit->ask, node->id, node->url, SETTINGS_PATH, API_NODE_REQUEST_TIMEOUT_MS);
        }
    }
}

static void start_round(struct visit *visit) {
    visit->ask = node_requests_create(visit->request->api, 3 * CHECKUP_NODES_MAX, on_round_done, visit);
    for (size_t i = 0; i < visit->checkup.count; i++) {
        struct checkup_node *node = &visit->checkup.nodes[i];
        node->answered = false;
        if (node->id == visit->checkup.self) {
            take_own_status(visit, i);
            continue;
        }
        node_requests_add(visit->ask, node->id, node->url, STATUS, API_NODE_REQUEST_TIMEOUT_MS);
        if (visit->time == 0 && !node->awaited) {
            node_requests_add(visit->ask, node->id, node->url, REACH, REACH_TIMEOUT_MS);
        }
        if (visit->time == 1 && visit->checkup.leader_changes > CHECKUP_LEADER_CHANGES) {
            node_requests_add(visit->ask, node->id, node->url, EVENTS, API_NODE_REQUEST_TIMEOUT_MS);
        }
    }
    if (visit->time == 1 && visit->checkup.has_token_file) {
        request_settings(visit);
    }
    if (visit->time == 1) {
        node_requests_check_ports(visit->ask, STATUS);
    }
}

/* -- The list of nodes -- */

static struct checkup_node *include(struct checkup *checkup, const struct api *api, raft_node_id id, const char *url) {
    struct checkup_node *node = &checkup->nodes[checkup->count++];
    node->id = id;
    node->label = node_label(api->node, id);
    snprintf(node->url, sizeof node->url, "%s", url);
    return node;
}

/* Accepts a cached URL of any age, because the advice is mostly about nodes that do not respond. */
static const char *find_client_url(const struct request *request, const struct members_member *member,
                                   char listed[MEMBERS_URL_SIZE]) {
    const char *url = client_urls_find(&request->api->client_urls, member->id, member->url, 0);
    return request_member_url(request, member->url, client_urls_choose(url, member, listed));
}

static void list(struct checkup *checkup, const struct request *request, const struct node_status *status) {
    const struct api *api = request->api;
    checkup->self = status->id;
    checkup->service = service_detect();
    checkup->service.needs_token = api->options.tokens != NULL;
    checkup->has_remote_members = api->options.has_remote_members;
    checkup->has_token_file = api->options.tokens != NULL;
    checkup->has_audit_log = api->options.audit != NULL;
    checkup->has_etcd_options = api->options.has_etcd_options;
    (void)ports_find_local_url(api->listeners, api->listener_count, checkup->local_url);
    checkup->outsider = node_outsider(api->node);
    checkup->leader = status->raft.leader;
    checkup->term = status->raft.hard_state.term;
    checkup->now_s = now_us(CLOCK_REALTIME) / 1000000;
    snprintf(checkup->client_url, sizeof checkup->client_url, "%s",
             request_member_url(request, api->options.advertise_url, api->options.client_url));
    snprintf(checkup->cluster_id, sizeof checkup->cluster_id, "%s", status->cluster_id);
    for (size_t i = 0; i < status->members.count; i++) {
        const struct members_member *member = &status->members.list[i];
        bool self = member->id == status->id;
        if (member->unstarted && !self) {
            struct checkup_unstarted *unstarted = &checkup->unstarted[checkup->unstarted_count++];
            unstarted->id = member->id;
            memcpy(unstarted->url, member->url, sizeof unstarted->url);
            continue;
        }
        struct checkup_node *node = include(checkup, api, member->id, self ? api->options.advertise_url : member->url);
        char listed[MEMBERS_URL_SIZE];
        snprintf(node->client_url, sizeof node->client_url, "%s",
                 self ? checkup->client_url : find_client_url(request, member, listed));
        const char *advertised = node_announced_url(api->node, member->id);
        if (advertised != NULL && strcmp(advertised, member->url) != 0) {
            snprintf(node->new_url, sizeof node->new_url, "%s", advertised);
            memcpy(node->url, member->url, sizeof node->url);
        }
        node->member = true;
        node->voter = member->voter;
        node->promote = members_is_learner(member) && (member->next == MEMBERS_NEXT_VOTER || member->wants_vote);
        snprintf(node->incarnation, sizeof node->incarnation, "%s", member->incarnation);
    }
    if (members_find(&status->members, status->id) == NULL) {
        include(checkup, api, status->id, api->options.advertise_url);
    }
    /* A recovered survivor has dropped the other members, which may continue without it. */
    for (size_t i = 0; status->cluster_id[0] != '\0' && i < status->waiting_count; i++) {
        const struct node_waiting *waiting = &status->waiting[i];
        if (checkup->count < CHECKUP_NODES_MAX && checkup_find(checkup, waiting->id) == NULL) {
            include(checkup, api, waiting->id, waiting->url)->awaited = true;
        }
    }
}

static void take_events(struct checkup *checkup, const struct api *api) {
    struct event *events = memory_alloc(EVENTS_MAX * sizeof *events);
    uint64_t now_ms;
    size_t count = node_events(api->node, events, &now_ms);
    checkup_take_events(checkup, events, count, now_ms);
    free(events);
}

void doctor_handle(struct request *request) {
    struct api *api = request->api;
    if (api->doctors == API_DOCTORS_MAX) {
        api_record_limit(api, LIMIT_REPORTS);
        answer_reject(request, PROBLEM_OVERLOADED,
                      "%d other clients are already requesting a diagnosis from this node; try again soon",
                      API_DOCTORS_MAX);
        return;
    }
    api->doctors++;
    struct visit *visit = memory_zalloc(sizeof *visit);
    struct node_status *status = api_read_status(api);
    list(&visit->checkup, request, status);
    take_events(&visit->checkup, api);
    free(status);
    visit->request = request;
    visit->begun_ms = api->now_ms;
    start_round(visit);
    request_wait(request, undo, visit);
    if (visit->ask->pending == 0) {
        conclude_visit(visit);
    }
}
