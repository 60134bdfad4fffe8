#include "api/routes/handlers.h"

#include "api/http/answer.h"
#include "api/http/body_members.h"
#include "api/metrics/http_metrics.h"
#include "api/routes/member_list.h"
#include "api/routes/redirect.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

static void done(void *context, const struct node_change_answer *ended) {
    struct request *request = context;
    if (ended->problem.code != PROBLEM_NONE) {
        redirect_or_problem(request, &ended->problem);
        return;
    }
    struct json_writer writer = {0};
    member_list_write_members(&ended->members, ended->index, ended->unchanged, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static void start(struct request *request, const struct change *change, node_change_done on_done) {
    request_wait_node(request);
    request->ticket = node_change(request->api->node, change, request->parameters.wait, on_done, request);
    access_identify_change(request->api->node, request->ticket, &request->who);
}

static void start_by_id(struct request *request, enum change_kind kind) {
    struct change *change = memory_zalloc(sizeof *change);
    change->kind = kind;
    change->members.count = 1;
    change->members.list[0].id = request->path_id;
    start(request, change, done);
    free(change);
}

/* An addition leaves a learner as it is, also one that has joined by itself while the request was on its way. So a request
 * that names the role "voter" continues with a promotion, within the rest of its timeout. */
static void promote_if_learner(void *context, const struct node_change_answer *ended) {
    struct request *request = context;
    const struct members_member *member =
        ended->problem.code == PROBLEM_NONE ? members_find(&ended->members, request->path_id) : nullptr;
    if (member == nullptr || !members_is_learner(member) || member->next == MEMBERS_NEXT_VOTER) {
        done(request, ended);
        return;
    }
    const uint64_t taken_ms = (propose_latency_now_us() - request->begun_us) / 1000;
    uint32_t *timeout_ms = &request->parameters.wait.timeout_ms;
    *timeout_ms = taken_ms < *timeout_ms ? *timeout_ms - (uint32_t)taken_ms : 1;
    start_by_id(request, CHANGE_PROMOTE);
}

/* -- Bodies -- */

static bool read_url(struct json_span string, char out_url[MEMBERS_URL_SIZE]) {
    if (json_type(string) != JSON_STRING) {
        return false;
    }
    char *text = memory_alloc(string.size + 1);
    size_t size = json_string_decode(string, text);
    bool valid = memchr(text, '\0', size) == NULL && members_url_read(text, size, out_url);
    free(text);
    return valid;
}

/* Reads "id" and "url" of an object. */
static bool read_member(struct json_span value, struct members_member *out_member, struct problem *out_problem) {
    struct json_span url;
    if (!json_member_uint64(value, "id", RAFT_NUMBER_MAX, &out_member->id) || out_member->id == 0) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                              "\"id\" must be the id of a node, from 1 to 9007199254740991");
    }
    if (!json_member(value, "url", &url) || !read_url(url, out_member->url)) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST,
                              "\"url\" must be where other nodes reach it, like http://host:port (no path)");
    }
    return true;
}

static bool read_add(struct json_span body, struct change *change, struct problem *out_problem) {
    struct members_member *member = &change->members.list[0];
    struct json_span role;
    *change = (struct change){.kind = CHANGE_ADD, .members = {.count = 1}};
    member->voter = true;
    if (!body_members_check(body, (const char *const[]){"id", "url", "role", nullptr},
                            "a member is an object, {\"id\":4,\"url\":\"http://host:port\"}, with an optional \"role\"",
                            out_problem) ||
        !read_member(body, member, out_problem)) {
        return false;
    }
    if (json_member(body, "role", &role)) {
        member->voter = json_string_is(role, "voter");
        if (!member->voter && !json_string_is(role, "learner")) {
            return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "\"role\" must be \"voter\" or \"learner\"");
        }
    }
    return true;
}

static bool read_list(struct json_span array, bool voters, struct members *members, struct problem *out_problem) {
    if (json_type(array) != JSON_ARRAY) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "\"voters\" and \"learners\" must be arrays of members");
    }
    struct json_cursor cursor = json_open(array);
    struct json_span value;
    while (json_next_element(&cursor, &value)) {
        struct members_member member = {.voter = voters};
        if (!body_members_check(value, (const char *const[]){"id", "url", nullptr},
                                "a member is an object, {\"id\":4,\"url\":\"http://host:port\"}", out_problem) ||
            !read_member(value, &member, out_problem)) {
            return false;
        }
        if (members_find(members, member.id) != NULL || members_has_url(members, member.url)) {
            return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "a member is listed twice, by its id or its URL");
        }
        if (!members_add(members, &member)) {
            problem_set(out_problem, PROBLEM_BAD_REQUEST, false, "a cluster has at most %d members", RAFT_MEMBERS_MAX);
            out_problem->cause.limit = LIMIT_MEMBERS;
            return false;
        }
    }
    return true;
}

static bool read_put(struct json_span body, struct change *change, struct problem *out_problem) {
    static const char usage[] =
        "the body must be {\"voters\":[{\"id\":1,\"url\":\"http://host:port\"},...],\"learners\":[...]}";
    struct json_span voters;
    struct json_span learners;
    *change = (struct change){.kind = CHANGE_PUT};
    if (!body_members_check(body, (const char *const[]){"voters", "learners", nullptr}, usage, out_problem)) {
        return false;
    }
    if (!json_member(body, "voters", &voters)) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "%s", usage);
    }
    if (!read_list(voters, true, &change->members, out_problem)) {
        return false;
    }
    if (change->members.count == 0) {
        return problem_reject(out_problem, PROBLEM_BAD_REQUEST, "there must be at least one voter");
    }
    return !json_member(body, "learners", &learners) || read_list(learners, false, &change->members, out_problem);
}

typedef bool reader(struct json_span body, struct change *change, struct problem *out_problem);

static void read_and_start(struct request *request, reader *read) {
    struct buffer *body = request_take_body(request);
    struct change *change = memory_alloc(sizeof *change); /* Several kilobytes. */
    struct json_span value;
    struct json_span role;
    struct problem problem;
    size_t offset;
    if (!json_scan(body->data, body->size, &value, &offset)) {
        answer_bad_json(request, body->data, body->size, offset);
    } else if (!read(value, change, &problem)) {
        answer_problem(request, &problem);
    } else if (json_member(value, "role", &role) && json_string_is(role, "voter")) {
        request->path_id = change_subject(change)->id;
        start(request, change, promote_if_learner);
    } else {
        start(request, change, done);
    }
    free(change);
    buffer_release(body);
}

/* -- Handlers -- */

void member_change_handle_add(struct request *request) {
    read_and_start(request, read_add);
}

void member_change_handle_put(struct request *request) {
    read_and_start(request, read_put);
}

void member_change_handle_promote(struct request *request) {
    start_by_id(request, CHANGE_PROMOTE);
}

void member_change_handle_remove(struct request *request) {
    start_by_id(request, CHANGE_REMOVE);
}
