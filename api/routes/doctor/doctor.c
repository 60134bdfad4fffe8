#include "api/routes/doctor/doctor.h"

#include "api/http/answer.h"
#include "api/routes/doctor/advice.h"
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
        checkup_drift(checkup, out_findings);
        checkup_clocks(checkup, out_findings);
        checkup_clients(checkup, out_findings);
        checkup_limits(checkup, out_findings);
        checkup_troubles(checkup, out_findings);
    }
    worst_first(out_findings);
    for (size_t i = 0; i < out_findings->count; i++) {
        advice_write(checkup, &out_findings->list[i]);
    }
}

enum { REACH_TIMEOUT_MS = 2 * API_NODE_REQUEST_TIMEOUT_MS }; /* The member first calls all others. */

#define STATUS "/raft/v1/status"
#define REACH  "/raft/v1/reach"
#define EVENTS "/raft/v1/events"

/* Both rounds of requests to the members. API_DOCTORS_MAX of them run at a time. Further requests to the doctor share the
 * next one, so that no response has facts from before its request. */
struct doctor_survey {
    struct api *api;
    struct visit *visits; /* The requests that wait for it. It ends with the last of them. */
    uint64_t begun_ms;
    size_t time;               /* The round: 0 or 1. */
    struct node_requests *ask; /* Owned; the requests of that round. */
    struct checkup checkup;
};

/* One request to the doctor. */
struct visit {
    struct request *request;
    struct doctor_survey *survey; /* NULL once the rounds are over. */
    struct visit *next;           /* In that survey. */
    raft_node_id self;
    raft_node_id leader;
    uint64_t term;
    struct checkup_findings *findings; /* Owned; NULL until the rounds are over. */
    uint64_t search_end_ms;            /* The time at which it stops searching for the largest folders. */
};

/* -- The response -- */

void doctor_write_steps(const struct checkup_finding *finding, struct json_writer *writer) {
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
        json_write_optional_text(writer, "summary", finding->summary);
        json_write_optional_bool(writer, "evident", finding->is_evident);
        doctor_write_steps(finding, writer);
    }
    json_write_object_end(writer);
}

static void finish(struct visit *visit) {
    free(visit->findings);
    free(visit);
}

static void tell(struct visit *visit) {
    const struct checkup_findings *findings = visit->findings;
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "node", visit->self);
    json_write_member_uint64(&writer, "leader", visit->leader);
    json_write_member_uint64(&writer, "term", visit->term);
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

bool doctor_is_admin(const struct request *request) {
    if (request->api->options.tokens == nullptr && !user_access_is_on(request->api)) {
        return true;
    }
    return request->who.role == TOKENS_ADMIN && request->who.lapse == PROBLEM_NONE;
}

/* The names are users' text. So they go only into the evidence. */
static void respond_with_folders(struct visit *visit) {
    char *evidence = find_quota_finding(visit->findings)->evidence;
    if (doctor_is_admin(visit->request)) {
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
static void conclude_visit(struct visit *visit, struct checkup *checkup) {
    struct api *api = visit->request->api;
    visit->survey = nullptr;
    visit->self = checkup->self;
    visit->leader = checkup->leader;
    visit->term = checkup->term;
    doctor_take_caller(checkup, visit->request);
    visit->findings = memory_alloc(sizeof *visit->findings);
    checkup_judge(checkup, visit->findings);
    if (api->options.key_source == nullptr || find_quota_finding(visit->findings) == nullptr) {
        tell(visit);
        return;
    }
    if (!doctor_is_admin(visit->request)) {
        respond_with_folders(visit);
        return;
    }
    if (api->largest_folders == nullptr) {
        api->largest_folders = memory_zalloc(sizeof *api->largest_folders);
    }
    const struct checkup_node *self = checkup_find(checkup, checkup->self);
    largest_folders_refresh(api->largest_folders, api->now_ms, self->state_bytes);
    visit->search_end_ms = api->now_ms + SEARCH_MS;
    continue_search(visit);
}

/* -- Requests to the members -- */

static void start_round(struct doctor_survey *survey);
static void end_survey(struct doctor_survey *survey);

/* Each waiting request has the timer, because any of them may leave. */
static void again(struct request *request) {
    struct doctor_survey *survey = ((struct visit *)request->state)->survey;
    for (struct visit *visit = survey->visits; visit != nullptr; visit = visit->next) {
        http_set_no_due(visit->request);
    }
    survey->time = 1;
    start_round(survey);
}

static void conclude_survey(struct doctor_survey *survey) {
    while (survey->visits != nullptr) {
        struct visit *visit = survey->visits;
        survey->visits = visit->next;
        conclude_visit(visit, &survey->checkup);
    }
    end_survey(survey);
}

static void take_status(struct doctor_survey *survey, const struct node_request *one, const cJSON *value) {
    struct checkup *checkup = &survey->checkup;
    size_t place = (size_t)(checkup_find(checkup, one->id) - checkup->nodes);
    size_t self = (size_t)(checkup_find(checkup, checkup->self) - checkup->nodes);
    struct checkup_node *node = &checkup->nodes[place];
    const struct checkup_clock clock = {.sent_us = one->sent_us, .got_us = one->got_us, .got_wall_ms = one->got_wall_ms};
    bool answered = checkup_take_status(checkup, place, survey->time, value, &clock);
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
    if (survey->time == 1 && answered && caller->lookup_of == 0 &&
        peers_format_lookup_problem(survey->api->peers, one->url, caller->lookup_problem)) {
        caller->lookup_of = one->id;
    }
}

static void take_settings(struct checkup *checkup, const struct node_request *one) {
    if (one->object.size > 0) {
        settings_parse(one->object, drift_add_member(&checkup->survey, one->id, checkup_find(checkup, one->id)->voter));
    }
}

static void take(struct doctor_survey *survey, const struct node_request *one) {
    struct checkup *checkup = &survey->checkup;
    cJSON *value = one->body != NULL ? response_json_parse(one->body, one->size) : NULL;
    if (strcmp(one->path, REACH) == 0) {
        checkup_take_reach(checkup, (size_t)(checkup_find(checkup, one->id) - checkup->nodes), value);
    } else if (strcmp(one->path, EVENTS) == 0) {
        checkup_take_peer_events(checkup, value);
    } else if (strcmp(one->path, SETTINGS_PATH) == 0) {
        take_settings(checkup, one);
    } else {
        take_status(survey, one, value);
    }
    cJSON_Delete(value);
}

static void on_round_done(void *context) {
    struct doctor_survey *survey = context;
    uint64_t now_ms = survey->api->now_ms;
    uint64_t next_ms = survey->begun_ms + CHECKUP_APART_MS;
    for (size_t i = 0; i < survey->ask->count; i++) {
        take(survey, &survey->ask->list[i]);
    }
    node_requests_destroy(survey->ask);
    survey->ask = NULL;
    if (survey->time == 1) {
        conclude_survey(survey);
        return;
    }
    for (struct visit *visit = survey->visits; visit != nullptr; visit = visit->next) {
        request_wait_due(visit->request, again);
        http_set_due(visit->request, next_ms > now_ms ? next_ms - now_ms : 0);
    }
}

/* Records this node's status. It goes through JSON, so that the same code reads it as for the other nodes. */
static void take_own_status(struct doctor_survey *survey, size_t place) {
    const struct api *api = survey->api;
    struct node_status *status = api_read_status(api);
    struct json_writer writer = {0};
    struct checkup_clock clock = {.sent_us = now_us(CLOCK_BOOTTIME)};
    status_write(api, status, &writer);
    free(status);
    cJSON *value = response_json_parse(writer.data, writer.size);
    clock.got_us = now_us(CLOCK_BOOTTIME);
    clock.got_wall_ms = now_us(CLOCK_REALTIME) / 1000;
    (void)checkup_take_status(&survey->checkup, place, survey->time, value, &clock);
    cJSON_Delete(value);
    json_writer_discard(&writer);
}

static void request_settings(struct doctor_survey *survey) {
    struct checkup *checkup = &survey->checkup;
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (!node->member) {
            continue;
        }
        if (node->id == checkup->self) {
            settings_read(survey->api, drift_add_member(&checkup->survey, node->id, node->voter));
        } else {
            node_requests_add(survey->ask, node->id, node->url, SETTINGS_PATH, API_NODE_REQUEST_TIMEOUT_MS);
        }
    }
}

static void start_round(struct doctor_survey *survey) {
    survey->ask = node_requests_create(survey->api, 3 * CHECKUP_NODES_MAX, on_round_done, survey);
    for (size_t i = 0; i < survey->checkup.count; i++) {
        struct checkup_node *node = &survey->checkup.nodes[i];
        node->answered = false;
        if (node->id == survey->checkup.self) {
            take_own_status(survey, i);
            continue;
        }
        node_requests_add(survey->ask, node->id, node->url, STATUS, API_NODE_REQUEST_TIMEOUT_MS);
        if (survey->time == 0 && !node->awaited) {
            node_requests_add(survey->ask, node->id, node->url, REACH, REACH_TIMEOUT_MS);
        }
        if (survey->time == 1 && survey->checkup.leader_changes > CHECKUP_LEADER_CHANGES) {
            node_requests_add(survey->ask, node->id, node->url, EVENTS, API_NODE_REQUEST_TIMEOUT_MS);
        }
    }
    if (survey->time == 1 && survey->checkup.has_token_file) {
        request_settings(survey);
    }
    if (survey->time == 1) {
        node_requests_check_ports(survey->ask, STATUS);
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

void doctor_take_caller(struct checkup *checkup, const struct request *request) {
    const struct api *api = request->api;
    checkup->has_caller_token = request->who.has_token;
    snprintf(checkup->client_url, sizeof checkup->client_url, "%s",
             request_member_url(request, api->options.advertise_url, api->options.client_url));
    for (struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        const struct members_member *member = members_find(node_members(api->node), node->id);
        char listed[MEMBERS_URL_SIZE];
        snprintf(node->client_url, sizeof node->client_url, "%s",
                 node->id == checkup->self ? checkup->client_url
                 : member != nullptr       ? find_client_url(request, member, listed)
                                           : "");
    }
}

static raft_node_id find_highest_removed_id(const struct members *members) {
    raft_node_id highest = 0;
    for (size_t i = 0; i < members->removed_count; i++) {
        const raft_node_id id = members->removed[i].id;
        highest = id > highest && id < members_id_of(0) ? id : highest;
    }
    return highest;
}

void doctor_list_nodes(struct checkup *checkup, const struct api *api, const struct node_status *status) {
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
    checkup->highest_removed_id = find_highest_removed_id(&status->members);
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

/* -- Surveys -- */

static void begin_survey(struct doctor_survey *survey) {
    struct api *api = survey->api;
    struct node_status *status = api_read_status(api);
    api->doctors++;
    doctor_list_nodes(&survey->checkup, api, status);
    take_events(&survey->checkup, api);
    free(status);
    survey->begun_ms = api->now_ms;
    start_round(survey);
    if (survey->ask->pending == 0) {
        conclude_survey(survey);
    }
}

static void end_survey(struct doctor_survey *survey) {
    struct api *api = survey->api;
    struct doctor_survey *next = api->next_survey;
    api->next_survey = nullptr;
    if (survey != next) {
        api->doctors--;
        node_requests_destroy(survey->ask);
    }
    if (survey != next && next != nullptr) {
        begin_survey(next);
    }
    free(survey);
}

static void leave_survey(struct visit *visit) {
    struct doctor_survey *survey = visit->survey;
    struct visit **link = &survey->visits;
    while (*link != visit) {
        link = &(*link)->next;
    }
    *link = visit->next;
    if (survey->visits == nullptr) {
        end_survey(survey);
    }
}

static void undo(struct request *request) {
    struct visit *visit = request->state;
    if (visit->survey != nullptr) {
        leave_survey(visit);
    } else {
        api_cancel_submission(request);
    }
    finish(visit);
}

void doctor_handle(struct request *request) {
    struct api *api = request->api;
    struct doctor_survey *survey = api->next_survey != nullptr ? api->next_survey : memory_zalloc(sizeof *survey);
    struct visit *visit = memory_alloc(sizeof *visit);
    *visit = (struct visit){.request = request, .survey = survey, .next = survey->visits};
    survey->api = api;
    survey->visits = visit;
    request_wait(request, undo, visit);
    if (api->doctors < API_DOCTORS_MAX) {
        begin_survey(survey);
    } else {
        api->next_survey = survey;
    }
}
