/* The handlers. They treat the clients' keys as `hashmap` does, unless they refuse, and change other keys at random. */
#include "parts.h"

const struct service_key service_keys[SERVICE_KEYS] = {
    {"a/0", "\"a/0\""},       {"a/1", "\"a/1\""}, {"a/10", "\"a/10\""}, {"b", "\"b\""},     {"b/\"", "\"b/\\\"\""},
    {"b/é", "\"b/\\u00e9\""}, {"k0", "\"k0\""},   {"k1", "\"k1\""},     {"k2", "\"k2\""},   {"k3", "\"k3\""},
    {"t/0", "\"t/0\""},       {"t/1", "\"t/1\""}, {"t/10", "\"t/10\""}, {"t/2", "\"t/2\""},
};

size_t handlers_find_key(struct json_span literal) {
    size_t key = 0;
    while (key < SERVICE_KEYS && !json_string_is(literal, service_keys[key].name)) {
        key++;
    }
    return key;
}

size_t handlers_find_target(struct json_span request) {
    struct json_span literal;
    return json_member(request, "key", &literal) ? handlers_find_key(literal) : SERVICE_KEYS;
}

static bool has_operation(struct json_span command, const char *name) {
    struct json_span operation;
    return json_member(command, "op", &operation) && json_string_is(operation, name);
}

static uint64_t get_number(struct json_span command, const char *name) {
    uint64_t number;
    return json_member_uint64(command, name, UINT64_MAX, &number) ? number : 0;
}

/* Two operations let one timer pass another that is in quarantine. answers.c needs the "number". */
void handlers_format_value(size_t key, uint64_t value, char out_text[VALUE_SIZE]) {
    if (key < FIRST_TIMER_KEY) {
        snprintf(out_text, VALUE_SIZE, "%" PRIu64, value);
    } else {
        snprintf(out_text, VALUE_SIZE, "{\"op\":\"%s\",\"number\":1,\"id\":%" PRIu64 "}", value % 2 == 0 ? "tick" : "tock",
                 value);
    }
}

uint64_t handlers_parse_value(struct json_span text) {
    const char *colon = memrchr(text.data, ':', text.size);
    uint64_t value = 0;
    for (const char *at = colon != NULL ? colon : text.data; at < text.data + text.size; at++) {
        value = *at >= '0' && *at <= '9' ? (10 * value) + (uint64_t)(*at - '0') : value;
    }
    return value;
}

static struct handler_run *add_run(struct service *service, struct process *process) {
    service->runs = memory_grow(service->runs, &service->run_capacity, service->run_count + 1, sizeof *service->runs);
    struct handler_run *run = &service->runs[service->run_count++];
    *run = (struct handler_run){.is_query = process->is_query,
                                .index = process->index,
                                .request_hash = truth_hash(0, process->request.data, process->request.size),
                                .seen = *process_get_cache(process),
                                .timer = process->timer,
                                .previous = process->previous};
    return run;
}

/* -- Queries -- */

void handlers_write_value(uint64_t value, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_optional_uint64(writer, "value", value);
    json_write_object_end(writer);
}

void handlers_run_query(struct service *service, struct process *process) {
    const struct handler_run *run = add_run(service, process);
    const size_t topic = watched_find_topic(process->request);
    const size_t key = handlers_find_target(process->request);
    struct json_writer *writer = &process->response;
    json_write_object_begin(writer);
    json_write_name(writer, "result");
    if (topic < KEYS_MAX) {
        watched_write_result(service, topic, &run->seen, writer);
    } else {
        json_write_object_begin(writer);
        json_write_member_uint64(writer, "run", service->run_count - 1);
        json_write_member_uint64(writer, "value", key < SERVICE_KEYS ? run->seen.values[key] : 0);
        json_write_object_end(writer);
    }
    json_write_object_end(writer);
}

/* -- Commands -- */

static struct key_effect draw_effect(const struct service *service, bool may_grow) {
    struct key_effect effect = {.deletes = service_draw(service, 3) == 0};
    effect.value = may_grow && service_draw(service, 2) == 0 ? 1 + service_draw(service, 100000) : 0;
    const uint64_t kind = service_draw(service, 4);
    effect.ttl = kind == 0 && !service->is_calm ? TTL_SET : kind == 1 ? TTL_CANCEL : TTL_KEEP;
    effect.ttl_ms = service_draw_ttl_ms(service);
    return effect;
}

/* Mostly schedules a command, sometimes for a past time. Other effects cancel, overwrite or expire a timer. */
static struct key_effect draw_timer_effect(const struct service *service, const struct process *process, bool may_grow) {
    struct key_effect effect = draw_effect(service, may_grow);
    if (process->code.features.runs_timers && service_draw(service, 3) > 0) {
        effect.value = may_grow && service_draw(service, 4) > 0 ? 1 + service_draw(service, 100000) : 0;
        const bool recurs = process->timer.at_ms != 0 && service_draw(service, 2) == 0; /* From its planned time. */
        effect.at_ms = (recurs ? process->timer.at_ms : member_utc_ms(process->member)) + service_draw_ttl_ms(service);
        effect.at_ms -= service_draw_ttl_ms(service) / 4;
    }
    return effect;
}

/* Returns the command's effect on its own key, which has the value `current`. Writes members of the result. */
static struct key_effect run_operation(struct json_span command, uint64_t current, struct json_writer *result) {
    if (has_operation(command, "cas")) {
        const bool swaps = get_number(command, "expected") == current;
        json_write_member_bool(result, "swapped", swaps);
        json_write_optional_uint64(result, "current", current);
        return (struct key_effect){.value = swaps ? get_number(command, "value") : 0};
    }
    const uint64_t ttl_ms = get_number(command, "ttl_ms");
    json_write_optional_uint64(result, "previous", current);
    return (struct key_effect){.deletes = has_operation(command, "delete"),
                               .value = get_number(command, "value"),
                               .ttl = ttl_ms > 0 ? TTL_SET : TTL_KEEP,
                               .ttl_ms = ttl_ms};
}

static void write_result(const struct service *service, const struct process *process, struct handler_run *run,
                         struct json_writer *result) {
    const struct code *code = &process->code;
    const struct json_span command = process->request;
    char padding[512];
    memset(padding, '.', sizeof padding);
    json_write_member_uint64(result, "run", (uint64_t)(run - service->runs));
    json_write_member_string(result, "padding", padding, service_draw(service, code->padding_max + 1) % sizeof padding);
    for (size_t key = 0; key < RANDOM_KEYS; key++) {
        if (service_draw(service, 100) < code->change_percent) {
            run->effects[key] = draw_effect(service, !has_operation(command, "delete"));
        }
    }
    for (size_t key = FIRST_TIMER_KEY; key < SERVICE_KEYS && !service->is_calm; key++) {
        if (service_draw(service, 100) < (key == run->timer.key ? 2 : 1) * code->timer_percent) {
            run->effects[key] = draw_timer_effect(service, process, !has_operation(command, "delete"));
        }
    }
    const size_t target = handlers_find_target(command);
    if (target < SERVICE_KEYS) {
        run->effects[target] = run_operation(command, run->seen.values[target], result);
    }
}

static void write_refusal(const struct service *service, const struct code *code, bool is_deliberate,
                          struct json_writer *reason) {
    char text[512];
    snprintf(text, sizeof text, "run %zu", service->run_count - 1);
    json_write_member_text(reason, "refused", text);
    if (is_deliberate) {
        snprintf(text, sizeof text, "%0*zu", (int)service_draw(service, code->padding_max + 1), service->run_count);
        json_write_member_object_begin(reason, "refusal");
        json_write_member_text(reason, "data", text);
        json_write_object_end(reason);
    }
}

/* Adds a key to the text of an array, or with its `value` to the text of an object. */
static void add_change(struct json_writer *list, size_t key, const char *value) {
    json_write_value(list, json_span_of(service_keys[key].literal));
    if (value != NULL) {
        json_write_raw(list, ":");
        json_write_raw(list, value);
    }
    list->need_comma = true;
}

/* Writes the list as a member unless it is empty, and frees it. */
static void write_list(struct json_writer *writer, const char *head, struct json_writer *list, const char *tail) {
    if (list->size > 0) {
        json_write_raw(writer, head);
        json_write_bytes(writer, list->data, list->size);
        json_write_raw(writer, tail);
    }
    json_writer_discard(list);
}

/* Writes the run's changes, and makes them in the cache. */
static void write_changes(const struct handler_run *run, struct process *process) {
    struct view *view = process_get_cache(process);
    struct json_writer *writer = &process->response;
    struct json_writer deletes = {0};
    struct json_writer puts = {0};
    struct json_writer expiries = {0};
    struct json_writer schedules = {0};
    char number[VALUE_SIZE];
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        const struct key_effect *effect = &run->effects[key];
        if (effect->deletes) {
            add_change(&deletes, key, NULL);
            view->values[key] = 0;
        }
        if (effect->value != 0) {
            handlers_format_value(key, effect->value, number);
            add_change(&puts, key, number);
            view->values[key] = effect->value;
        }
        if (effect->ttl != TTL_KEEP) {
            snprintf(number, sizeof number, "%" PRIu64, effect->ttl_ms);
            add_change(&expiries, key, effect->ttl == TTL_SET ? number : "null");
        }
        if (effect->at_ms != 0) {
            snprintf(number, sizeof number, "%" PRIu64, effect->at_ms);
            add_change(&schedules, key, number);
        }
        process->changed_keys |= key_effect_is_empty(effect) ? 0 : 1U << key;
    }
    view->count = deletes.size + puts.size > 0 ? UNSEEN : view->count;
    /* The node applies them in the opposite order. */
    write_list(writer, ",\"schedule\":{", &schedules, "}");
    write_list(writer, ",\"expire\":{", &expiries, "}");
    write_list(writer, ",\"put\":{", &puts, "}");
    write_list(writer, ",\"delete\":[", &deletes, "]");
}

bool handlers_run_command(struct service *service, struct process *process) {
    const struct code *code = &process->code;
    struct json_writer *writer = &process->response;
    struct handler_run *run = add_run(service, process);
    const bool refuses = !service->is_calm && service_draw(service, 100) < code->refusal_percent;
    const bool is_error = refuses && service_draw(service, 3) == 0;
    struct json_writer outcome = {0};
    size_t size;
    json_write_object_begin(&outcome);
    if (refuses) {
        write_refusal(service, code, !is_error, &outcome);
    } else {
        write_result(service, process, run, &outcome);
    }
    json_write_object_end(&outcome);
    run->outcome = json_writer_take(&outcome, &size);
    if (refuses) {
        json_write_value(writer, json_span_of(run->outcome));
        return !is_error;
    }
    json_write_object_begin(writer);
    json_write_member_value(writer, "result", json_span_of(run->outcome));
    write_changes(run, process);
    json_write_object_end(writer);
    return true;
}
