/* A service's process in memory, as the node's driver sees it: it starts, takes time, and fails. */
#include "parts.h"

#include "server/base/fail.h"
#include "server/base/min_max.h"
#include "server/node/program/service_program.h"

enum { DELAY_MS_MAX = 500, CALM_DELAY_MS_MAX = 20, PROCESS_BYTES = 30 * 1024 * 1024 };

static struct service *service; /* The driver's functions have no context. */

static bool draw_failure(uint64_t rarity) {
    return fault_happens(service->simulation, FAULT_PROGRAM) && service_draw(service, rarity) == 0;
}

/* -- Requests and responses -- */

/* Returns the time that the next response to a query takes. */
static uint64_t draw_delay_ms(const struct process *process) {
    if (draw_failure(30)) {
        return RUNNER_HANDLER_MS + service_draw(service, RUNNER_HANDLER_MS);
    }
    const uint64_t most_ms =
        service->is_calm ? CALM_DELAY_MS_MAX : MIN(2 * service->simulation->plan.step_ms, DELAY_MS_MAX);
    return service_draw(service, 100) < process->code.delay_percent ? 1 + service_draw(service, most_ms) : 0;
}

static bool do_sources_differ(const struct process *first, const struct process *second) {
    const char *hashes[] = {first->code.features.sources, second->code.features.sources};
    return *hashes[0] != '\0' && *hashes[1] != '\0' && strcmp(hashes[0], hashes[1]) != 0;
}

/* Returns true while the node is in the call that starts its first process. It learns of the new sources only when that
 * returns. A query that goes on until then has begun earlier, and the new code has run no command yet. */
static bool is_starting_first(const struct node *node) {
    const struct service_program *program = node->service_program;
    const struct process *first = program->runner.process;
    return node_is_busy(node) && first->text == NULL && program->query_runner.query.responses > 0;
}

/* Checks that the node may begin a query in this process, or go on with one. */
static void check_query_process(const struct process *process) {
    const struct service_program *program = process->member->node->service_program;
    const struct process *first = program->runner.process;
    if (process->is_second) {
        ck_assert_msg(first == NULL || !do_sources_differ(first, process) || is_starting_first(process->member->node),
                      "node %zu runs a query with other sources", process->member->at + 1);
    } else if (process->code.features.is_parallel && program->runner.query.responses == 0) {
        ck_assert_msg(program->query_runner.process == NULL && program->second.obstacle[0] != '\0',
                      "node %zu runs a query in its first process without a cause", process->member->at + 1);
    }
}

static void send_request(void *opaque, struct json_span request) {
    struct process *process = opaque;
    struct member *member = process->member;
    TELL(service->simulation, "node %zu to its %sprogram: %.*s", member->at + 1, process->is_second ? "second " : "",
         (int)request.size, request.data);
    ck_assert(!process->has_failed && !process->owes_response &&
              json_scan_message(request.data, request.size, &request, NULL));
    exchanges_receive(service, process, request);
    process->owes_response = true;
    if (process->is_query) {
        check_query_process(process);
        ck_assert_uint_eq(member->event_ms, 0);
        member->event_ms = member->cluster->now_ms + draw_delay_ms(process);
    }
}

/* Lets the cluster run during some calls. Returns false if the deadline has passed. */
static bool take_time(struct member *member, uint32_t deadline_ms) {
    struct cluster *cluster = member->cluster;
    const uint64_t end_ms = member_now_ms(member) + deadline_ms;
    if (member->dying) {
        return true;
    }
    if (!service->has_hung && draw_failure(100)) {
        TELL(service->simulation, "the program of node %zu hangs", member->at + 1);
        service->has_hung = member->call_was_long = true;
        cluster->turned(cluster->turned_context, member);
        cluster_run(cluster, member_when_ms(member, end_ms) - cluster->now_ms);
        cluster->acting = member->at;
    } else if (cluster->on_call(cluster->on_call_context, member)) {
        member->call_was_long = true;
    }
    return member_now_ms(member) < end_ms;
}

/* Ends the process with an exit, or with a response that the node must reject. */
static enum driver_status fail_process(struct process *process, struct json_span *out_response,
                                       struct program_message *out_message) {
    static const char *const invalid[] = {"{\"get\":1}", "{\"scan\":{}}", "{\"outcomes\":[{\"put\":{\"k0\":1}}]}",
                                          "{\"outcomes\":[{\"refused\":\"\",\"delete\":[\"k0\"]}]}"};
    TELL(service->simulation, "the program of node %zu fails", process->member->at + 1);
    process->has_failed = true;
    service->failures++;
    if (service_draw(service, 3) > 0) {
        fail(out_message, "has exited");
        return DRIVER_FAILED;
    }
    *out_response = json_span_of(invalid[service_draw(service, sizeof invalid / sizeof *invalid)]);
    return DRIVER_READY;
}

static enum driver_status receive_response(void *opaque, uint32_t wait_ms, struct json_span *out_response,
                                           struct program_message *out_message) {
    struct process *process = opaque;
    struct member *member = process->member;
    ck_assert(process->owes_response);
    process->wait_ms = 0;
    if (process->is_query && member->cluster->now_ms < member->event_ms) {
        return DRIVER_PENDING;
    }
    process->owes_response = false;
    const uint64_t begun_ms = member_now_ms(member);
    member->event_ms = process->is_query ? 0 : member->event_ms;
    const bool is_in_time = process->is_query || take_time(member, wait_ms);
    process->wait_ms = member->paused ? 0 : (uint32_t)(member_now_ms(member) - begun_ms);
    if (!is_in_time || draw_failure(3) || !exchanges_respond(service, process)) {
        return fail_process(process, out_response, out_message);
    }
    *out_response = (struct json_span){process->response.data, process->response.size};
    TELL(service->simulation, "node %zu from its program: %.*s", member->at + 1, (int)out_response->size,
         out_response->data);
    return DRIVER_READY;
}

static bool has_exited(void *process) {
    (void)process;
    return service_draw(service, 3) == 0;
}

static bool has_unread_input(void *process) {
    (void)process;
    return service_draw(service, 4) == 0;
}

static uint32_t read_wait_ms(void *opaque) {
    const struct process *process = opaque;
    return process->wait_ms;
}

/* -- The life of a process -- */

static struct code draw_code(void) {
    struct code code = {.reads_max = service_draw(service, 3)};
    code.change_percent = service_draw(service, 30);
    code.refusal_percent = service_draw(service, 40);
    code.padding_max = service_draw(service, 3) == 0 ? 400 : 0;
    code.timer_percent = service_draw(service, 25);
    code.delay_percent = 30 * service_draw(service, 3);
    code.features.is_parallel = service_draw(service, 4) > 0;
    code.features.runs_timers = service_draw(service, 8) > 0 || service->is_calm;
    static const char *const hashes[] = {"", "new", "old", "old", "old", "old", "old", "old"};
    snprintf(code.features.sources, sizeof code.features.sources, "%s",
             hashes[service_draw(service, sizeof hashes / sizeof *hashes)]);
    return code;
}

static void *start_process(bool is_expendable, struct program_message *out_message) {
    struct cluster *cluster = service->simulation->cluster;
    struct member *member = &cluster->members[cluster->acting];
    const struct process *first = member->node->service_program->runner.process;
    if (is_expendable) {
        ck_assert_msg(first != NULL && first->code.features.is_parallel,
                      "node %zu starts a second process that is not allowed", member->at + 1);
        ck_assert_msg(!first->has_other_sources, "node %zu loads other sources again", member->at + 1);
    }
    uint64_t *broken_until_ms = &service->broken_until_ms[member->at];
    if (draw_failure(2)) {
        *broken_until_ms = cluster->now_ms + 1 + service_draw(service, 4 * service->simulation->plan.trouble_ms);
    }
    if (cluster->now_ms < *broken_until_ms) {
        TELL(service->simulation, "the program of node %zu cannot start", member->at + 1);
        fail(out_message, "has a syntax error");
        return NULL;
    }
    struct process *process = memory_zalloc(sizeof *process);
    *process = (struct process){.member = member, .code = draw_code(), .is_second = is_expendable};
    const bool is_slow = draw_failure(1);
    process->ready_ms = cluster->now_ms + (is_slow ? service_draw(service, 8000) : service_draw(service, 2) * 20);
    return process;
}

/* It omits some operations, so that the node also gets requests without a row. */
#define HELLO "{\"operations\":{\"commands\":[{\"op\":\"cas\"},{\"op\":\"delete\"}],\"queries\":[{\"op\":\"get\"}]}}"

static enum driver_status check_start(void *opaque, struct driver_features *out_features,
                                      struct program_message *out_message) {
    struct process *process = opaque;
    if (service->simulation->cluster->now_ms < process->ready_ms && !service->is_calm) {
        return DRIVER_PENDING;
    }
    if (draw_failure(4) || (process->is_second && service_draw(service, 8) == 0)) {
        fail(out_message, "has exited");
        return DRIVER_FAILED;
    }
    struct process *first = process->member->node->service_program->runner.process;
    if (process->is_second && first != NULL) {
        first->has_other_sources = do_sources_differ(first, process);
    }
    *out_features = process->code.features;
    out_features->hello = json_span_of(HELLO);
    return DRIVER_READY;
}

/* After the faults, the operator replaces a process that cannot run timers. */
static bool poll_process(void *opaque, struct program_message *out_message) {
    struct process *process = opaque;
    ck_assert(!process->has_failed && process->request.size == 0);
    process->has_failed = draw_failure(1) || (service->is_calm && !process->code.features.runs_timers);
    return !process->has_failed || fail(out_message, "was killed");
}

static uint64_t measure_bytes(void *process) {
    (void)process;
    return PROCESS_BYTES;
}

static void end_process(void *opaque) {
    struct process *process = opaque;
    if (process->is_query && process->owes_response) {
        process->member->event_ms = 0;
    }
    json_writer_discard(&process->response);
    free(process->text);
    free(process);
}

static int64_t read_free_bytes(void) {
    return service->free_bytes[service->simulation->cluster->acting];
}

const struct service_driver *program_create_driver(struct service *owner) {
    static const struct service_driver driver = {.start = start_process,
                                                 .check_start = check_start,
                                                 .send = send_request,
                                                 .receive = receive_response,
                                                 .poll = poll_process,
                                                 .measure_bytes = measure_bytes,
                                                 .has_exited = has_exited,
                                                 .has_unread_input = has_unread_input,
                                                 .read_wait_ms = read_wait_ms,
                                                 .end = end_process};
    service = owner;
    for (size_t i = 0; i < service->simulation->cluster->count; i++) {
        service->simulation->cluster->members[i].free_memory_bytes = read_free_bytes;
    }
    return &driver;
}
