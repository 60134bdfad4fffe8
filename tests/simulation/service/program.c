/* A service's process in memory. It does the work of a library: it reads keys from the node, and keeps both caches. */
#include "parts.h"

#include "server/base/fail.h"

struct process {
    struct member *member;
    struct code code;
    uint64_t ready_ms; /* The time at which its start ends. */
    uint32_t wait_ms;  /* The duration of the last call; 0 if the node was paused at its end. */
    bool has_failed;
    struct view caches[2];   /* Indexed by `is_query`. */
    struct json_writer sent; /* The request without a response. */
    struct json_writer response;

    /* The current exchange. */
    char *text; /* Owned: its first request. */
    bool is_query;
    struct json_span request;     /* The command or query whose handler runs; empty between exchanges. */
    struct json_cursor remaining; /* The commands after it. */
    raft_index index;
    uint64_t reads_left;

    /* The current read: the keys from `first` on. */
    size_t first;
    size_t limit;
    const char *prefix; /* NULL for a `get`. */
};

static struct service *service; /* The driver's functions have no context. */

static bool draw_failure(uint64_t rarity) {
    return fault_happens(service->simulation, FAULT_PROGRAM) && service_draw(service, rarity) == 0;
}

static struct json_span get_member(struct json_span object, const char *name) {
    struct json_span value;
    ck_assert_msg(json_member(object, name, &value), "a request to the program lacks \"%s\"", name);
    return value;
}

/* -- Reads -- */

static void learn_number(const struct process *process, uint64_t *cached, uint64_t served) {
    ck_assert_msg(*cached == UNSEEN || *cached == served,
                  "the program of node %zu has %" PRIu64 " in its cache for %s, but the node serves %" PRIu64,
                  process->member->at + 1, *cached, process->is_query ? "queries" : "commands", served);
    *cached = served;
}

static void learn_value(struct process *process, size_t key, struct json_span text) {
    const uint64_t value = json_type(text) == JSON_NULL ? 0 : strtoull(text.data + 1, NULL, 10);
    learn_number(process, &process->caches[process->is_query].values[key], value);
}

static void receive_values(struct process *process, struct json_span page) {
    struct json_cursor cursor = json_open(get_member(page, "values"));
    struct json_span text;
    for (size_t i = 0; i < process->limit; i++) {
        ck_assert(json_next_element(&cursor, &text));
        learn_value(process, (process->first + i) % SERVICE_KEYS, text);
    }
    ck_assert(!json_next_element(&cursor, &text));
}

static bool is_scanned(const struct process *process, size_t key) {
    return strncmp(service_keys[key].name, process->prefix, strlen(process->prefix)) == 0;
}

/* Records that the scan has found no key before `end`. */
static void skip_missing(struct process *process, size_t end) {
    for (; process->first < end; process->first++) {
        if (is_scanned(process, process->first)) {
            learn_value(process, process->first, json_span_of("null"));
        }
    }
}

static void receive_entries(struct process *process, struct json_span page) {
    struct json_span entry;
    for (struct json_cursor entries = json_open(get_member(page, "entries")); json_next_element(&entries, &entry);) {
        struct json_cursor cursor = json_open(entry);
        struct json_span name;
        struct json_span text;
        ck_assert(json_next_element(&cursor, &name) && json_next_element(&cursor, &text));
        const size_t key = handlers_find_key(name);
        ck_assert(key >= process->first && key < SERVICE_KEYS && is_scanned(process, key) && process->limit > 0);
        ck_assert(json_type(text) == JSON_STRING);
        skip_missing(process, key);
        learn_value(process, process->first++, text);
        process->limit--;
    }
    if (json_member_true(page, "more")) {
        ck_assert_uint_eq(process->limit, 0);
    } else {
        skip_missing(process, SERVICE_KEYS);
    }
}

static void receive_page(struct process *process, struct json_span page) {
    uint64_t count;
    ck_assert(json_string_is(get_member(page, "do"), "continue") &&
              json_member_uint64(page, "count", SERVICE_KEYS, &count));
    learn_number(process, &process->caches[process->is_query].count, count);
    (process->prefix == NULL ? receive_values : receive_entries)(process, page);
}

static bool lacks_target(const struct process *process) {
    const size_t target = handlers_find_target(process->request);
    return target < SERVICE_KEYS && process->caches[process->is_query].values[target] == UNSEEN;
}

static void write_read(struct process *process) {
    static const char *const prefixes[] = {NULL, NULL, NULL, "", "a/1", "b", "b/", "k"};
    struct json_writer *writer = &process->response;
    process->limit = 1 + service_draw(service, 5);
    if (process->reads_left > 0) {
        process->reads_left--;
        process->first = service_draw(service, SERVICE_KEYS);
        process->prefix = prefixes[service_draw(service, sizeof prefixes / sizeof *prefixes)];
    } else {
        process->first = handlers_find_target(process->request);
        process->prefix = NULL;
    }
    if (process->prefix != NULL) {
        json_write_member_object_begin(writer, "scan");
        json_write_member_text(writer, "prefix", process->prefix);
        json_write_member_value(writer, "start", json_span_of(service_keys[process->first].literal));
        json_write_member_uint64(writer, "limit", process->limit);
        json_write_object_end(writer);
        return;
    }
    json_write_member_array_begin(writer, "get");
    for (size_t i = 0; i < process->limit; i++) {
        json_write_value(writer, json_span_of(service_keys[(process->first + i) % SERVICE_KEYS].literal));
    }
    json_write_array_end(writer);
}

/* -- Exchanges -- */

static void begin_exchange(struct process *process, struct json_span request) {
    free(process->text);
    request.data = process->text = memory_text(request.data, request.size);
    process->is_query = json_string_is(get_member(request, "do"), "query");
    process->reads_left = service_draw(service, process->code.reads_max + 1);
    struct view *cache = &process->caches[process->is_query];
    if (json_type(get_member(request, "cached")) == JSON_FALSE) {
        memset(cache, 0xff, sizeof *cache); /* UNSEEN */
    }
    if (process->is_query) {
        process->request = get_member(request, "query");
        process->index = process->member->node->applier.applied.index;
        return;
    }
    process->remaining = json_open(get_member(request, "commands"));
    ck_assert(json_next_element(&process->remaining, &process->request));
    ck_assert(json_member_uint64(request, "index", UINT64_MAX, &process->index));
    struct json_span name;
    if (json_member(request, "expired", &name)) {
        for (struct json_cursor cursor = json_open(name); json_next_element(&cursor, &name);) {
            const size_t key = handlers_find_key(name);
            ck_assert_uint_lt(key, SERVICE_KEYS);
            cache->values[key] = 0;
            cache->count -= cache->count != UNSEEN ? 1 : 0;
        }
    }
}

/* Writes the current handler's outcome, and mostly begins the next command. */
static void finish_handler(struct process *process) {
    struct view *cache = &process->caches[process->is_query];
    if (process->is_query) {
        handlers_run_query(service, process->request, process->index, cache, &process->response);
    } else {
        handlers_run_command(service, &process->code, process->request, process->index++, cache, &process->response);
    }
    process->reads_left = service_draw(service, process->code.reads_max + 1);
    if (process->is_query || service_draw(service, 8) == 0 || !json_next_element(&process->remaining, &process->request)) {
        process->request = (struct json_span){0};
    }
}

/* Returns true if the command ends every process that runs it. */
static bool is_fatal(const struct process *process) {
    uint64_t hash = truth_hash(service->simulation->options.seed, process->request.data, process->request.size);
    return !process->is_query && random_next(&hash) % 20000 < service->simulation->plan.rate[FAULT_PROGRAM];
}

/* Runs handlers up to the next read. Returns false if one of them ends the process. */
static bool write_response(struct process *process) {
    json_writer_discard(&process->response);
    json_write_object_begin(&process->response);
    json_write_member_array_begin(&process->response, "outcomes");
    while (process->request.size > 0 && process->reads_left == 0 && !lacks_target(process)) {
        if (is_fatal(process)) {
            return false;
        }
        finish_handler(process);
    }
    json_write_array_end(&process->response);
    if (process->request.size > 0) {
        write_read(process);
    }
    json_write_object_end(&process->response);
    return true;
}

/* -- The driver -- */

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

static bool call_process(void *opaque, struct json_span request, uint32_t deadline_ms, struct json_span *out_response,
                         struct program_message *out_message) {
    static const char *const invalid[] = {"{\"get\":1}", "{\"scan\":{}}", "{\"outcomes\":[{\"put\":{\"k0\":1}}]}",
                                          "{\"outcomes\":[{\"refused\":\"\",\"delete\":[\"k0\"]}]}"};
    struct process *process = opaque;
    const size_t id = process->member->at + 1;
    TELL(service->simulation, "node %zu to its program: %.*s", id, (int)request.size, request.data);
    ck_assert(!process->has_failed && json_scan_message(request.data, request.size, &request, NULL));
    (process->request.size > 0 ? receive_page : begin_exchange)(process, request);
    const uint64_t begun_ms = member_now_ms(process->member);
    const bool is_in_time = process->is_query || take_time(process->member, deadline_ms);
    process->wait_ms = process->member->paused ? 0 : (uint32_t)(member_now_ms(process->member) - begun_ms);
    if (is_in_time && !draw_failure(3) && write_response(process)) {
        *out_response = (struct json_span){process->response.data, process->response.size};
        TELL(service->simulation, "node %zu from its program: %.*s", id, (int)out_response->size, out_response->data);
        return true;
    }
    TELL(service->simulation, "the program of node %zu fails", id);
    process->has_failed = true;
    service->failures++;
    *out_response = json_span_of(invalid[service_draw(service, sizeof invalid / sizeof *invalid)]);
    return service_draw(service, 3) == 0 || fail(out_message, "has exited");
}

static void send_request(void *opaque, struct json_span request) {
    struct process *process = opaque;
    json_writer_discard(&process->sent);
    json_write_bytes(&process->sent, request.data, request.size);
}

static enum driver_status receive_response(void *opaque, uint32_t wait_ms, struct json_span *out_response,
                                           struct program_message *out_message) {
    struct process *process = opaque;
    const struct json_span request = {process->sent.data, process->sent.size};
    return call_process(process, request, wait_ms, out_response, out_message) ? DRIVER_READY : DRIVER_FAILED;
}

static void *start_process(struct program_message *out_message) {
    struct cluster *cluster = service->simulation->cluster;
    uint64_t *broken_until_ms = &service->broken_until_ms[cluster->acting];
    if (draw_failure(2)) {
        *broken_until_ms = cluster->now_ms + 1 + service_draw(service, 4 * service->simulation->plan.trouble_ms);
    }
    if (cluster->now_ms < *broken_until_ms) {
        TELL(service->simulation, "the program of node %zu cannot start", cluster->acting + 1);
        fail(out_message, "has a syntax error");
        return NULL;
    }
    struct process *process = memory_zalloc(sizeof *process);
    process->member = &cluster->members[cluster->acting];
    process->code.reads_max = service_draw(service, 3);
    process->code.change_percent = service_draw(service, 30);
    process->code.refusal_percent = service_draw(service, 40);
    process->code.padding_max = service_draw(service, 3) == 0 ? 400 : 0;
    process->ready_ms = cluster->now_ms + (draw_failure(1) ? service_draw(service, 8000) : service_draw(service, 2) * 20);
    return process;
}

/* It omits some operations, so that the node also gets requests without a row. */
#define HELLO "{\"operations\":{\"commands\":[{\"op\":\"cas\"},{\"op\":\"delete\"}],\"queries\":[{\"op\":\"get\"}]}}"

static enum driver_status check_start(void *opaque, struct driver_features *out_features,
                                      struct program_message *out_message) {
    const struct process *process = opaque;
    *out_features = (struct driver_features){.hello = json_span_of(HELLO)};
    if (service->simulation->cluster->now_ms < process->ready_ms && !service->is_calm) {
        return DRIVER_PENDING;
    }
    if (draw_failure(4)) {
        fail(out_message, "has exited");
        return DRIVER_FAILED;
    }
    return DRIVER_READY;
}

static bool has_unread_input(void *process) {
    (void)process;
    return service_draw(service, 4) == 0;
}

static uint32_t read_wait_ms(void *opaque) {
    const struct process *process = opaque;
    return process->wait_ms;
}

static bool poll_process(void *opaque, struct program_message *out_message) {
    struct process *process = opaque;
    ck_assert(!process->has_failed && process->request.size == 0);
    process->has_failed = draw_failure(1);
    return !process->has_failed || fail(out_message, "was killed");
}

static void end_process(void *opaque) {
    struct process *process = opaque;
    json_writer_discard(&process->sent);
    json_writer_discard(&process->response);
    free(process->text);
    free(process);
}

const struct service_driver *program_create_driver(struct service *owner) {
    static const struct service_driver driver = {.start = start_process,
                                                 .check_start = check_start,
                                                 .send = send_request,
                                                 .receive = receive_response,
                                                 .poll = poll_process,
                                                 .has_unread_input = has_unread_input,
                                                 .read_wait_ms = read_wait_ms,
                                                 .end = end_process};
    service = owner;
    return &driver;
}
