/* Who is a member, and which of them leads. */
#include "api/raftctl/ctl.h"
#include "api/raftctl/table.h"

#include "server/replies/response_json.h"
#include "server/json/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A change of the members, catching up included, takes long, and every attempt may wait for all of it. */
enum { CHANGE_TIMEOUT_MS = 60000, PATH_SIZE = 64 };
#define ID_MAX ((UINT64_C(1) << 53) - 1)

static void add_rows(struct table *table, const cJSON *configuration, const char *list_name, const char *role) {
    const cJSON *member;
    uint64_t id;
    cJSON_ArrayForEach(member, response_json_array(configuration, list_name)) {
        if (response_json_number(member, "id", &id)) {
            table_cell(table, "%" PRIu64, id);
            bool is_promoted = response_json_is_true(member, "promote") || response_json_is_true(member, "wants_vote");
            table_cell(table, "%s%s%s", role, response_json_is_true(member, "unstarted") ? ", not started" : "",
                       is_promoted ? ", becoming a voter" : "");
            table_cell(table, "%s", response_json_text(member, "url"));
        }
    }
}

static bool print_members(const struct raftclient_answer *answer) {
    cJSON *configuration = response_json_parse(answer->body, answer->body_size);
    if (configuration == NULL) {
        return false;
    }
    struct table table = {0};
    table_row(&table, "ID", "ROLE", "URL", NULL);
    add_rows(&table, configuration, "voters", "voter");
    add_rows(&table, configuration, "outgoing", "voter, leaving");
    add_rows(&table, configuration, "learners", "learner");
    cJSON_Delete(configuration);
    table_print(&table, stdout);
    return true;
}

static bool is_unchanged(const struct raftclient_answer *answer) {
    cJSON *configuration = response_json_parse(answer->body, answer->body_size);
    bool unchanged = response_json_is_true(configuration, "unchanged");
    cJSON_Delete(configuration);
    return unchanged;
}

/* Sends a request that may take as long as a change of the members. `body` may be NULL. */
static int send_change(struct ctl *ctl, const char *method, const char *path, const char *body, bool repeatable,
                       const struct raftclient_answer **out_answer) {
    const struct raftclient_request request = {.size = sizeof request,
                                               .method = method,
                                               .path = path,
                                               .body = body,
                                               .body_size = body != NULL ? strlen(body) : 0,
                                               .repeatable = repeatable,
                                               .takes_timeout = true,
                                               .attempt_ms = CHANGE_TIMEOUT_MS};
    if (ctl->options->timeout_ms == 0) {
        raftclient_set_timeout(ctl->client, CHANGE_TIMEOUT_MS);
    }
    return ctl_change(ctl, &request, out_answer);
}

/* `state`: what the node was already when there is nothing to change. */
static int change(struct ctl *ctl, const char *method, const char *path, const char *body, const char *state) {
    const struct raftclient_answer *answer;
    int code = send_change(ctl, method, path, body, true, &answer);
    if (code == CTL_DONE && is_unchanged(answer)) {
        fprintf(stderr, "raftctl: nothing was changed: node %s %s\n", ctl->options->arguments[1], state);
    }
    return code == CTL_DONE ? ctl_show(ctl, answer, print_members, "is not a configuration") : code;
}

static int add(struct ctl *ctl, uint64_t id) {
    struct json_writer writer = {0};
    size_t size;
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "id", id);
    json_write_member_text(&writer, "url", ctl->options->arguments[2]);
    if (ctl->options->learner) {
        json_write_member_text(&writer, "role", "learner");
    }
    json_write_object_end(&writer);
    char *body = json_writer_take(&writer, &size);
    int code =
        change(ctl, "POST", "/v1/members", body, ctl->options->learner ? "is a learner already" : "is a member already");
    free(body);
    return code;
}

int members_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    const char *deed = options->argument_count > 0 ? options->arguments[0] : "list";
    bool adds = strcmp(deed, "add") == 0, promotes = strcmp(deed, "promote") == 0, removes = strcmp(deed, "remove") == 0;
    const struct raftclient_answer *answer;
    uint64_t id = 0;
    char path[PATH_SIZE];
    if (options->learner && !adds) {
        return ctl_wrong("--learner is an option of members add");
    }
    if (strcmp(deed, "list") == 0 && options->argument_count <= 1) {
        int code = ctl_get(ctl, "/v1/members", &answer);
        return code == CTL_DONE ? ctl_show(ctl, answer, print_members, "is not a configuration") : code;
    }
    if ((!adds && !promotes && !removes) || options->argument_count != (adds ? 3u : 2u) ||
        !options_number(options->arguments[1], 1, ID_MAX, &id)) {
        return ctl_wrong("members takes: nothing, list, add ID URL, promote ID or remove ID");
    }
    if (adds) {
        return add(ctl, id);
    }
    snprintf(path, sizeof path, "/v1/members/%" PRIu64 "%s", id, promotes ? "/promote" : "");
    return promotes ? change(ctl, "POST", path, NULL, "is a voter already")
                    : change(ctl, "DELETE", path, NULL, "is not a member");
}

/* -- Which of them leads -- */

static int show_leader(const struct ctl *ctl, const struct raftclient_answer *answer) {
    cJSON *object = ctl->options->json ? NULL : response_json_parse(answer->body, answer->body_size);
    uint64_t leader, term;
    bool known = response_json_number(object, "leader", &leader) && response_json_number(object, "term", &term);
    cJSON_Delete(object);
    if (!known) {
        return ctl_line(answer->body, answer->body_size) ? CTL_DONE : CTL_FAILED;
    }
    char line[128];
    int size = snprintf(line, sizeof line, "node %" PRIu64 " leads in term %" PRIu64, leader, term);
    return ctl_line(line, (size_t)size) ? CTL_DONE : CTL_FAILED;
}

int transfer_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    char body[64] = "{}";
    uint64_t id;
    if (options->argument_count > 1 ||
        (options->argument_count == 1 && !options_number(options->arguments[0], 1, ID_MAX, &id))) {
        return ctl_wrong("transfer takes the id of a node, or nothing");
    }
    if (options->argument_count == 1) {
        snprintf(body, sizeof body, "{\"to\":%" PRIu64 "}", id);
    }
    const struct raftclient_answer *answer;
    /* Without a target, a retry could transfer the leadership a second time. */
    int code = send_change(ctl, "POST", "/v1/leader/transfer", body, options->argument_count == 1, &answer);
    return code == CTL_DONE ? show_leader(ctl, answer) : code;
}
