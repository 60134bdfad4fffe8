/* GET /v1/doctor/steps: reads a task, collects its facts on this node, and responds with its steps. */
#include "api/routes/doctor/doctor.h"

#include "api/http/answer.h"
#include "api/http/http.h"
#include "api/routes/doctor/advice.h"
#include "api/routes/status.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/text.h"
#include "server/members/urls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static constexpr size_t NAME_SIZE_MAX = 64;

/* -- Parameters -- */

static bool read_task(const char *text, size_t size, struct checkup_finding *task) {
    static const struct finding_kind *const kinds[] = {&task_add,  &task_replace,          &task_retire, &task_reconnect,
                                                       &task_open, &task_schedule_backups, &task_restore};
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (text_equals(text, size, kinds[i]->code)) {
            task->code = kinds[i]->code;
            return true;
        }
    }
    return false;
}

static bool read_id(const char *text, size_t size, struct checkup_finding *task) {
    checkup_note(task, HAS_ID, true);
    return json_number_uint64((struct json_span){text, size}, RAFT_NUMBER_MAX, &task->node) && task->node != 0;
}

static bool read_url(const char *text, size_t size, struct checkup_finding *task) {
    checkup_note(task, HAS_URL, true);
    return members_url_read(text, size, task->facts.url);
}

static bool read_role(const char *text, size_t size, struct checkup_finding *task) {
    checkup_note(task, LEARNER, text_equals(text, size, "learner"));
    return text_equals(text, size, "learner") || text_equals(text, size, "voter");
}

static bool read_name(const char *text, size_t size, struct checkup_finding *task) {
    checkup_note(task, HAS_NAME, true);
    checkup_say(task->facts.text, "%.*s", (int)size, text);
    return size > 0 && size <= NAME_SIZE_MAX && text[0] != '-' && text_is_visible(text, size);
}

static bool read_port(const char *text, size_t size, struct checkup_finding *task) {
    checkup_note(task, HAS_PORT, true);
    return json_number_uint64((struct json_span){text, size}, UINT16_MAX, &task->facts.number) && task->facts.number != 0;
}

static const struct parameter {
    const char *name;
    const char *wanted;
    bool (*read)(const char *text, size_t size, struct checkup_finding *task);
} parameters[] = {
    {"for", "add, replace, retire, reconnect, open, schedule_backups or restore", read_task},
    {"id", "a number from 1 to 9007199254740991", read_id},
    {"url", "a node's URL, such as http://node4:8001", read_url},
    {"role", "voter or learner", read_role},
    {"name", "1 to 64 ASCII characters without a space, and not begin with -", read_name},
    {"port", "a number from 1 to 65535", read_port},
};

/* Returns the first parameter that is invalid, or nullptr. */
static const struct parameter *read_parameters(const struct target *target, struct checkup_finding *task) {
    const char *at = target->query;
    for (struct target_pair pair; target_next_pair(&at, target->query + target->query_size, &pair);) {
        for (const struct parameter *row = parameters; row < parameters + (sizeof parameters / sizeof *row); row++) {
            char text[3 * MEMBERS_URL_SIZE];
            if (target_is(pair.name, pair.name_size, row->name) &&
                (pair.value_size > sizeof text ||
                 !row->read(text, target_decode(pair.value, pair.value_size, text), task))) {
                return row;
            }
        }
    }
    const bool needs_id = task->code == task_replace.code || task->code == task_retire.code || task->code == task_open.code;
    return needs_id && task->node == 0 ? &parameters[1] : nullptr;
}

/* -- Facts -- */

/* Returns the member through which a new node joins, or 0. The leader and this node are known to run. */
static raft_node_id find_contact(const struct checkup *checkup, raft_node_id new_id) {
    const struct checkup_node *best = nullptr;
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        const bool is_better =
            best == nullptr || node->id == checkup->leader || (node->id == checkup->self && best->id != checkup->leader);
        best = node->member && node->id != new_id && is_better ? node : best;
    }
    return best != nullptr ? best->id : 0;
}

/* A port that others can reach needs tokens and TLS, or else --insecure. */
static void note_new_node(const struct checkup *checkup, struct checkup_finding *task) {
    const struct url_part scheme = url_split_string(task->facts.url).scheme;
    const bool is_secure = checkup->has_token_file && text_equals(scheme.data, scheme.size, "https");
    task->facts.other = find_contact(checkup, task->node);
    checkup_note(task, INSECURE, !url_is_loopback(task->facts.url) && !is_secure);
    checkup_note(task, HAS_PATHS, checkup->token_file != nullptr || checkup->machine_path != nullptr);
}

/* Lists the nodes that compose would add. One of the first three comes back alone. Otherwise the cluster grows to five,
 * because four voters survive no more failures than three. */
static void note_addition(const struct checkup *checkup, const struct members *members, struct checkup_finding *task) {
    const raft_node_id first = checkup_find_vacant_id(checkup);
    for (raft_node_id id = first; id <= (first <= SERVICE_COMPOSE_LISTED_NODES ? first : SERVICE_COMPOSE_NODES); id++) {
        if (checkup_find(checkup, id) == nullptr) {
            task->facts.listed[task->facts.listed_count++] = id;
        }
    }
    checkup_note(task, NO_SERVICE, task->facts.listed_count == 0);
    checkup_note(task, IS_MEMBER, members_find(members, task->node) != nullptr);
    for (size_t i = 0; i < members->removed_count; i++) {
        checkup_note(task, WAS_REMOVED, members->removed[i].id == task->node);
    }
}

/* Lists the other nodes that have a service in compose. */
static void note_services(const struct checkup *checkup, struct checkup_finding *task) {
    raft_node_id size = SERVICE_COMPOSE_LISTED_NODES;
    for (raft_node_id id = 1; id <= SERVICE_COMPOSE_NODES; id++) {
        const struct checkup_node *node = checkup_find(checkup, id);
        if (node != nullptr && node->member && id != task->node) {
            task->facts.listed[task->facts.listed_count++] = id;
            size = MAX(size, id);
        }
    }
    task->facts.number = task->code == task_retire.code ? size : task->facts.number;
    checkup_note(task, LAST_SERVICE, task->node > size);
    checkup_note(task, NO_SERVICE, task->node > SERVICE_COMPOSE_NODES);
}

/* Returns false if the task is to replace a node that is no member. */
static bool note_facts(const struct checkup *checkup, const struct members *members, struct checkup_finding *task) {
    if (task->code == task_replace.code) {
        const struct members_member *old = members_find(members, task->node);
        if (old == nullptr) {
            return false;
        }
        if (task->facts.url[0] == '\0') {
            memcpy(task->facts.url, old->url, sizeof task->facts.url);
        }
    }
    if (task->code == task_add.code) {
        note_addition(checkup, members, task);
    } else {
        note_services(checkup, task);
    }
    note_new_node(checkup, task);
    checkup_note(task, HAS_TOKENS, checkup->has_token_file);
    return true;
}

/* Returns a path that is valid in any working directory. The caller frees it. */
static char *make_absolute(const char *path) {
    char *directory = path[0] != '/' ? getcwd(nullptr, 0) : nullptr;
    const size_t size = (directory != nullptr ? strlen(directory) : 0) + strlen(path) + sizeof "/";
    char *absolute = memory_alloc(size);
    snprintf(absolute, size, "%s%s%s", directory != nullptr ? directory : "", directory != nullptr ? "/" : "", path);
    free(directory);
    return absolute;
}

static void take_options(struct checkup *checkup, const struct request *request) {
    const struct api_options *options = &request->api->options;
    struct checkup_node *self = &checkup->nodes[checkup_find(checkup, checkup->self) - checkup->nodes];
    snprintf(self->machine, sizeof self->machine, "%s", options->machine->name);
    checkup->has_machine_path = options->machine_path != nullptr;
    if (doctor_is_admin(request)) {
        checkup->token_file = options->token_file != nullptr ? make_absolute(options->token_file) : nullptr;
        checkup->machine_path = options->machine_path;
    }
}

void doctor_handle_steps(struct request *request) {
    struct checkup_finding task = {.code = task_add.code};
    const struct parameter *invalid = read_parameters(&request->target, &task);
    if (invalid != nullptr) {
        answer_reject(request, PROBLEM_BAD_REQUEST, "the parameter %s must be %s", invalid->name, invalid->wanted);
        return;
    }
    struct checkup *checkup = memory_zalloc(sizeof *checkup);
    struct node_status *status = api_read_status(request->api);
    doctor_list_nodes(checkup, request->api, status);
    doctor_take_caller(checkup, request);
    take_options(checkup, request);
    if (note_facts(checkup, &status->members, &task)) {
        struct json_writer writer = {};
        advice_write(checkup, &task);
        json_write_object_begin(&writer);
        doctor_write_steps(&task, &writer);
        json_write_object_end(&writer);
        answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
    } else {
        answer_reject(request, PROBLEM_BAD_REQUEST, "the parameter id must be the ID of a member");
    }
    free(status);
    free(checkup->token_file);
    free(checkup);
}
