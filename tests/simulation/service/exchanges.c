/* The work of a library: it takes requests, keeps both caches, and runs the handlers. */
#include "parts.h"

/* -- Requests -- */

static void delete_from_cache(struct view *cache, size_t key) {
    cache->values[key] = 0;
    cache->count -= cache->count != UNSEEN ? 1 : 0;
}

static void take_next_timer(struct process *process) {
    struct json_span timer;
    ck_assert(json_next_element(&process->remaining_timers, &timer));
    process->timer.key = handlers_find_key(service_get_member(timer, "key"));
    ck_assert(process->timer.key < SERVICE_KEYS && json_member_uint64(timer, "at_ms", UINT64_MAX, &process->timer.at_ms));
}

static void begin_prepare(struct service *service, struct process *process, struct json_span request) {
    ck_assert_msg(!process->is_second, "node %zu sends commands to its second process", process->member->at + 1);
    process->remaining = json_open(service_get_member(request, "commands"));
    ck_assert(json_next_element(&process->remaining, &process->request));
    ck_assert(json_member_uint64(request, "index", UINT64_MAX, &process->index));
    process->changed_keys = 0;
    struct json_span list;
    const bool has_timers = json_member(request, "timers", &list);
    timers_check_alternation(service, process->member, has_timers);
    if (has_timers) {
        ck_assert_msg(process->code.features.runs_timers, "node %zu sends timers to an old library",
                      process->member->at + 1);
        wrong_clock_check_round(service, process->member);
        process->timer = timers_describe_round(service, process->member);
        process->remaining_timers = json_open(list);
        take_next_timer(process);
    }
    if (json_member(request, "expired", &list)) {
        struct json_span name;
        for (struct json_cursor cursor = json_open(list); json_next_element(&cursor, &name);) {
            const size_t key = handlers_find_key(name);
            ck_assert_uint_lt(key, SERVICE_KEYS);
            delete_from_cache(process_get_cache(process), key);
        }
    }
}

static void begin_exchange(struct service *service, struct process *process, struct json_span request) {
    free(process->text);
    request.data = process->text = memory_text(request.data, request.size);
    ck_assert(json_member_true(request, "may_reverse"));
    process->is_query = json_string_is(service_get_member(request, "do"), "query");
    process->reads_left = service_draw(service, process->code.reads_max + 1);
    process->timer = (struct timer_run){0};
    process->previous = (struct watched_run){0};
    if (json_type(service_get_member(request, "cached")) == JSON_FALSE) {
        memset(process_get_cache(process), 0xff, sizeof(struct view)); /* UNSEEN */
    }
    if (!process->is_query) {
        begin_prepare(service, process, request);
        return;
    }
    process->request = service_get_member(request, "query");
    process->index = process->member->node->applier.applied.index;
    ck_assert(json_member_true(request, "watched") == (watched_find_topic(process->request) < KEYS_MAX));
    if (json_member_true(request, "watched")) {
        watched_begin(service, process);
    }
}

void exchanges_receive(struct service *service, struct process *process, struct json_span request) {
    if (process->request.size > 0) {
        reads_receive_page(process, request);
    } else {
        begin_exchange(service, process, request);
    }
}

/* -- Responses -- */

/* Returns the next key that the handler needs, or SERVICE_KEYS. */
static size_t find_missing(const struct service *service, struct process *process) {
    const size_t topic = watched_find_topic(process->request);
    if (topic < KEYS_MAX) {
        return watched_find_missing(service, topic, process_get_cache(process));
    }
    const size_t target = handlers_find_target(process->request);
    return target < SERVICE_KEYS && process_get_cache(process)->values[target] == UNSEEN ? target : SERVICE_KEYS;
}

/* Runs a timer's handler with its key deleted. After an error, the key stays, and the next timer takes the index. */
static void run_timer(struct service *service, struct process *process) {
    struct view *cache = process_get_cache(process);
    reads_learn_value(process, process->timer.key, handlers_parse_value(process->request));
    const struct view before = *cache;
    delete_from_cache(cache, process->timer.key);
    if (handlers_run_command(service, process)) {
        process->index++;
    } else {
        *cache = before;
        process->timer.passed_keys |= 1U << process->timer.key;
    }
}

/* Mostly begins the next command. Returns false if the exchange ends instead. */
static bool take_next_command(struct service *service, struct process *process) {
    if (service_draw(service, 8) == 0 || !json_next_element(&process->remaining, &process->request)) {
        return false;
    }
    if (process->timer.at_ms == 0) {
        return true;
    }
    take_next_timer(process);
    const bool is_changed = (process->changed_keys >> process->timer.key & 1) != 0;
    if (is_changed && service->simulation->plan.rate[FAULT_PROGRAM] > 0 && service_draw(service, 4) == 0) {
        json_write_value(&process->response, json_span_of("{\"result\":0}")); /* The node must reject this. */
        process->has_failed = true;
        service->failures++;
    }
    return !is_changed;
}

static void finish_handler(struct service *service, struct process *process) {
    if (process->is_query) {
        handlers_run_query(service, process);
    } else if (process->timer.at_ms != 0) {
        run_timer(service, process);
    } else {
        handlers_run_command(service, process);
        process->index++;
    }
    process->reads_left = service_draw(service, process->code.reads_max + 1);
    if (process->is_query || !take_next_command(service, process)) {
        process->request = (struct json_span){0};
    }
}

/* Returns true if the command ends every process that runs it. */
static bool is_fatal(const struct service *service, const struct process *process) {
    uint64_t hash = truth_hash(service->simulation->options.seed, process->request.data, process->request.size);
    return !process->is_query && random_next(&hash) % 20000 < service->simulation->plan.rate[FAULT_PROGRAM];
}

bool exchanges_respond(struct service *service, struct process *process) {
    const size_t topic = watched_find_topic(process->request);
    json_writer_discard(&process->response);
    json_write_object_begin(&process->response);
    json_write_member_array_begin(&process->response, "outcomes");
    while (process->request.size > 0 && process->reads_left == 0 && find_missing(service, process) == SERVICE_KEYS) {
        if (is_fatal(service, process)) {
            return false;
        }
        finish_handler(service, process);
    }
    json_write_array_end(&process->response);
    if (process->request.size == 0 && topic < KEYS_MAX) {
        watched_write_report(service, process, topic);
    } else if (process->request.size > 0 && process->reads_left > 0) {
        process->reads_left--;
        reads_write_request(service, process, SERVICE_KEYS);
    } else if (process->request.size > 0) {
        reads_write_request(service, process, find_missing(service, process));
    }
    json_write_object_end(&process->response);
    return true;
}
