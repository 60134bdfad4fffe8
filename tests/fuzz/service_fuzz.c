/* Each line of the input is a response of a service's program, and then also the data of a log entry.
 *
 * Every request to the program must be JSON. Every accepted outcome must give an entry that applies, after which the state
 * equals the draft. No entry may leave a state that its own snapshot cannot restore. */
#include "server/base/fail.h"
#include "server/base/min_max.h"
#include "server/machine/service/runner.h"
#include "server/machine/service/service_state.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct replica {
    struct service_state *state;
    struct draft draft;
    uint64_t index;
};

static struct json_span unread;

static void require_true(bool condition) {
    if (!condition) {
        abort();
    }
}

/* Consumes a line. Returns false if it is not JSON. */
static bool read_line(struct json_span *out_value) {
    const char *line = unread.data;
    const char *end = memchr(line, '\n', unread.size);
    const size_t size = end != NULL ? (size_t)(end - line) + 1 : unread.size;
    unread = (struct json_span){line + size, unread.size - size};
    return json_scan_message(line, size, out_value, NULL);
}

/* -- Responses -- */

static void *start_process(bool is_expendable, struct program_message *out_message) {
    (void)is_expendable;
    (void)out_message;
    return &unread;
}

static enum driver_status check_start(void *process, struct driver_features *out_features,
                                      struct program_message *out_message) {
    (void)process;
    out_features->hello = json_span_of("{\"operations\":{\"commands\":[{\"op\":\"x\"}]}}");
    (void)out_message;
    return DRIVER_READY;
}

static void send_request(void *process, struct json_span request) {
    (void)process;
    require_true(json_scan_message(request.data, request.size, &request, NULL));
}

static enum driver_status receive_response(void *process, uint32_t wait_ms, struct json_span *out_response,
                                           struct program_message *out_message) {
    (void)process;
    require_true(wait_ms > 0);
    const bool has_response =
        (read_line(out_response) && json_type(*out_response) == JSON_OBJECT) || fail(out_message, "has exited");
    return has_response ? DRIVER_READY : DRIVER_FAILED;
}

static bool has_unread_input(void *process) {
    (void)process;
    return false;
}

/* A very long response counts as a standstill. */
static uint32_t read_wait_ms(void *process) {
    (void)process;
    return RUNNER_DEADLINE_MS;
}

static void end_process(void *process) {
    (void)process;
}

/* Each byte takes 10 ms, so long responses time out. */
static uint64_t read_clock_ms(void *context) {
    (void)context;
    return 10 * (uint64_t)(UINT32_MAX - unread.size);
}

static void on_outcome(void *context, struct effects *outcome) {
    struct replica *replica = context;
    struct json_writer entry = {0};
    struct json_span data;
    struct effects stored;
    outcome->command = json_span_of("1");
    draft_add(&replica->draft, outcome, ++replica->index, 0);
    effects_write(outcome, &entry);
    require_true(json_scan_message(entry.data, entry.size, &data, NULL) && effects_parse(data, &stored));
    require_true(effects_check(&stored) == NULL && service_state_apply(replica->state, replica->index, &stored));
    const struct draft applied = draft_of(replica->state);
    require_true(applied.count == replica->draft.count && applied.bytes == replica->draft.bytes);
    json_writer_discard(&entry);
}

static void run_responses(struct replica *replica) {
    static const struct service_driver driver = {.start = start_process,
                                                 .check_start = check_start,
                                                 .send = send_request,
                                                 .receive = receive_response,
                                                 .has_unread_input = has_unread_input,
                                                 .read_wait_ms = read_wait_ms,
                                                 .end = end_process};
    const struct json_span commands[] = {json_span_of("1"), json_span_of("{}"), json_span_of("{\"op\":\"x\"}")};
    const struct runner_client client = {.draft = &replica->draft, .on_outcome = on_outcome, .context = replica};
    struct operation_stats stats;
    operation_stats_init(&stats);
    struct runner runner = {.driver = &driver, .read_clock_ms = read_clock_ms, .stats = &stats};
    replica->draft = draft_of(replica->state);
    while (unread.size > 0 && runner_start(&runner)) {
        runner_prepare(&runner,
                       (struct runner_commands){
                           .list = commands, .count = sizeof commands / sizeof *commands, .index = replica->index + 1},
                       &client);
        runner.quarantine.until_ms = 0; /* A command in quarantine would consume no input. */
    }
    runner_clear(&runner);
    operation_stats_clear(&stats);
    draft_clear(&replica->draft);
}

/* -- Entries and snapshots -- */

static void run_entries(struct replica *replica) {
    while (unread.size > 0) {
        struct json_span data;
        struct effects effects;
        if (read_line(&data) && effects_parse(data, &effects)) {
            effects.base = replica->state->changed_index;
            require_true(service_state_apply(replica->state, ++replica->index, &effects) == effects.has_base);
        }
    }
}

static bool append_bytes(void *writer, const void *bytes, size_t size) {
    json_write_bytes(writer, bytes, size);
    return true;
}

static size_t read_bytes(void *context, void *out_bytes, size_t capacity) {
    struct json_span *rest = context;
    const size_t size = MIN(capacity, rest->size);
    memcpy(out_bytes, rest->data, size);
    *rest = (struct json_span){rest->data + size, rest->size - size};
    return size;
}

/* Requires that the queue has each timer with its time, and that a descending scan finds all keys. */
static void check_timers(const struct service_state *state) {
    const struct hashmap_expiry *queue = &state->map.timers.lanes[0];
    const struct draft draft = draft_of(state);
    struct draft_cursor cursor;
    uint64_t keys = 0;
    size_t timers = 0;
    draft_seek_before(&draft, json_span_of(""), (struct json_span){0}, &cursor);
    for (const struct pair *pair = draft_next(&cursor); pair != NULL; pair = draft_next(&cursor)) {
        keys++;
        timers += hashmap_is_timer(pair) ? 1 : 0;
    }
    require_true(keys == draft.count && timers == queue->count);
    for (size_t i = 0; i < queue->count; i++) {
        require_true(queue->heap[i].expires_ms == hashmap_timer_ms(queue->heap[i].pair));
    }
}

static void check_snapshot(const struct machine *machine, struct service_state *state) {
    struct json_writer snapshot = {0};
    struct json_writer why = {0};
    void *frozen = machine->freeze(state);
    require_true(machine->write(frozen, (struct machine_output){.append = append_bytes, .context = &snapshot}));
    machine->release(state, frozen);
    struct service_state *restored = machine->create();
    struct json_span rest = {snapshot.data, snapshot.size};
    require_true(machine->restore(restored, (struct machine_input){.read = read_bytes, .context = &rest},
                                  (struct machine_output){.append = append_bytes, .context = &why}));
    require_true(restored->changed_index == state->changed_index && machine->size(restored) == machine->size(state) &&
                 machine->due(restored) == machine->due(state) && restored->map.timers.count == state->map.timers.count);
    machine->destroy(restored);
    json_writer_discard(&snapshot);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct machine *machine = service_state_open("fuzz", NULL, (struct json_span){0});
    struct replica replica = {.state = machine->create()};
    unread = (struct json_span){(const char *)data, size};
    run_responses(&replica);
    unread = (struct json_span){(const char *)data, size};
    run_entries(&replica);
    check_timers(replica.state);
    check_snapshot(machine, replica.state);
    machine->destroy(replica.state);
    return 0;
}
