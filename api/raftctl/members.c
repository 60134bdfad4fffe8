/* The commands that list and change the members, and that transfer the leadership. */
#include "api/raftctl/ctl.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/table.h"

#include "server/members/members.h"
#include "server/replies/response_json.h"
#include "server/json/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A change of the members, catching up included, takes long, and every attempt may wait for all of it. */
enum { CHANGE_TIMEOUT_MS = 60000, PATH_SIZE = 64, LISTED_MAX = 128 };
#define ID_MAX ((UINT64_C(1) << 53) - 1)

struct member {
    uint64_t id;
    const char *role;
    const char *name; /* Empty if the member has none. */
    const cJSON *json;
};

/* Lists the members of a configuration, which they borrow from. A voter may be listed twice. Returns their number. */
static size_t list_members(const cJSON *configuration, struct member out_list[LISTED_MAX]) {
    static const char *const lists[][2] = {{"voters", "voter"}, {"outgoing", "voter, leaving"}, {"learners", "learner"}};
    const cJSON *json;
    size_t count = 0;
    uint64_t id;
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        cJSON_ArrayForEach(json, response_json_array(configuration, lists[i][0])) {
            if (count < LISTED_MAX && response_json_number(json, "id", &id)) {
                out_list[count++] = (struct member){id, lists[i][1], response_json_text(json, "name"), json};
            }
        }
    }
    return count;
}

static void add_row(struct table *table, const struct member *member, bool has_names) {
    const cJSON *json = member->json;
    table_cell(table, "%" PRIu64, member->id);
    bool is_promoted = response_json_is_true(json, "promote") || response_json_is_true(json, "wants_vote");
    table_cell(table, "%s%s%s", member->role, response_json_is_true(json, "unstarted") ? ", not started" : "",
               is_promoted ? ", becoming a voter" : "");
    table_cell(table, "%s", response_json_text(json, "url"));
    if (has_names) {
        table_cell(table, "%s", member->name);
    }
}

static bool print_members(const struct raftclient_answer *answer) {
    cJSON *configuration = response_json_parse(answer->body, answer->body_size);
    if (configuration == NULL) {
        return false;
    }
    struct member list[LISTED_MAX];
    const size_t count = list_members(configuration, list);
    bool has_names = false;
    for (size_t i = 0; i < count; i++) {
        has_names = has_names || list[i].name[0] != '\0';
    }
    struct table table = {0};
    table_row(&table, "ID", "ROLE", "URL", has_names ? "NAME" : NULL, NULL);
    for (size_t i = 0; i < count; i++) {
        add_row(&table, &list[i], has_names);
    }
    cJSON_Delete(configuration);
    table_print(&table, stdout);
    return true;
}

static void extend_timeout(const struct ctl *ctl) {
    if (ctl->options->timeout_ms == 0) {
        raftclient_set_timeout(ctl->client, CHANGE_TIMEOUT_MS);
    }
}

/* Sets `out_id` to the member that `word` stands for: its ID, its name, or its ID in hexadecimal, as etcdctl prints it. A
 * number is an ID, even if no member has it, unless it is the name or hexadecimal ID of a named member. Returns an exit
 * code. */
static int find_member(const struct ctl *ctl, const char *word, uint64_t *out_id) {
    const struct raftclient_answer *answer;
    extend_timeout(ctl);
    const int code = ctl_get(ctl, "/v1/members", &answer);
    if (code != CTL_DONE) {
        return code;
    }
    cJSON *configuration = response_json_parse(answer->body, answer->body_size);
    struct member list[LISTED_MAX];
    const size_t count = list_members(configuration, list);
    uint64_t number = 0, found = 0, by_host = 0, host_count = 0;
    bool is_id = false, is_ambiguous = false;
    (void)options_number(word, 1, ID_MAX, &number);
    for (const struct member *member = list; member < list + count; member++) {
        char hexadecimal[24];
        snprintf(hexadecimal, sizeof hexadecimal, "%" PRIx64, member->id);
        is_id = is_id || member->id == number;
        const struct json_span host = members_derive_name(member->id, response_json_text(member->json, "url"));
        if (member->name[0] == '\0' && host.size > 0 && json_span_is(host, word)) {
            by_host = host_count++ == 0 || by_host == member->id ? member->id : 0;
        }
        if (member->name[0] != '\0' ? strcmp(word, member->name) == 0 || strcmp(word, hexadecimal) == 0
                                    : number == 0 && strcmp(word, hexadecimal) == 0) {
            is_ambiguous = is_ambiguous || (found != 0 && found != member->id);
            found = member->id;
        }
    }
    cJSON_Delete(configuration);
    found = found != 0 ? found : by_host;
    *out_id = is_id || found == 0 ? number : found;
    if (*out_id == 0 || (is_ambiguous && !is_id)) {
        return ctl_wrong("%s the name or ID '%.200s'; raftctl members lists the IDs",
                         is_ambiguous ? "several members have" : "no member has", word);
    }
    return CTL_DONE;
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
    extend_timeout(ctl);
    interrupt_hold(ctl->client); /* The outcome is reported even after a signal. */
    *out_answer = raftclient_call(ctl->client, &request);
    int code = ctl_judge(*out_answer);
    interrupt_release();
    ctl->changed = code == CTL_DONE;
    return code;
}

/* `state` completes the message for a node that needs no change. */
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
        (adds && !options_number(options->arguments[1], 1, ID_MAX, &id))) {
        return ctl_wrong("members takes: nothing, list, add ID URL, promote MEMBER or remove MEMBER");
    }
    if (adds) {
        return add(ctl, id);
    }
    const int code = find_member(ctl, options->arguments[1], &id);
    if (code != CTL_DONE) {
        return code;
    }
    snprintf(path, sizeof path, "/v1/members/%" PRIu64 "%s", id, promotes ? "/promote" : "");
    return promotes ? change(ctl, "POST", path, NULL, "is a voter already")
                    : change(ctl, "DELETE", path, NULL, "is not a member");
}

/* -- Leadership -- */

static int show_leader(const struct ctl *ctl, const struct raftclient_answer *answer) {
    cJSON *object = ctl->options->json ? NULL : response_json_parse(answer->body, answer->body_size);
    uint64_t leader = 0, term;
    bool known = response_json_number(object, "leader", &leader) && response_json_number(object, "term", &term);
    const struct response_label label = response_json_label(object, leader);
    cJSON_Delete(object);
    if (!known) {
        return ctl_line(answer->body, answer->body_size) ? CTL_DONE : CTL_FAILED;
    }
    return printf("node %s leads in term %" PRIu64 "\n", label.text, term) > 0 ? CTL_DONE : CTL_FAILED;
}

int transfer_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    char body[64] = "{}";
    uint64_t id = 0;
    if (options->argument_count > 1) {
        return ctl_wrong("transfer takes the name or ID of a member, or nothing");
    }
    if (options->argument_count == 1) {
        const int code = find_member(ctl, options->arguments[0], &id);
        if (code != CTL_DONE) {
            return code;
        }
        snprintf(body, sizeof body, "{\"to\":%" PRIu64 "}", id);
    }
    const struct raftclient_answer *answer;
    /* Without a target, a retry could transfer the leadership a second time. */
    int code = send_change(ctl, "POST", "/v1/leader/transfer", body, options->argument_count == 1, &answer);
    return code == CTL_DONE ? show_leader(ctl, answer) : code;
}
