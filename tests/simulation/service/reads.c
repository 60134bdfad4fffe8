/* The reads of the library, which fill its caches. */
#include "parts.h"

static void learn_number(const struct process *process, uint64_t *cached, uint64_t served) {
    ck_assert_msg(*cached == UNSEEN || *cached == served,
                  "the program of node %zu has %" PRIu64 " in its cache for %s, but the node serves %" PRIu64,
                  process->member->at + 1, *cached, process->is_query ? "queries" : "commands", served);
    *cached = served;
}

void reads_learn_value(struct process *process, size_t key, uint64_t value) {
    learn_number(process, &process_get_cache(process)->values[key], value);
}

static void receive_values(struct process *process, struct json_span page) {
    struct json_cursor cursor = json_open(service_get_member(page, "values"));
    struct json_span text;
    for (size_t i = 0; i < process->limit; i++) {
        ck_assert(json_next_element(&cursor, &text));
        reads_learn_value(process, ((size_t)process->next + i) % SERVICE_KEYS, handlers_parse_value(text));
    }
    ck_assert(!json_next_element(&cursor, &text));
}

/* Records that the scan has found no key on its way to `end`. */
static void skip_missing(struct process *process, int end) {
    ck_assert((end - process->next) * process->direction >= 0);
    for (; process->next != end; process->next += process->direction) {
        if (service_key_has_prefix((size_t)process->next, process->prefix)) {
            reads_learn_value(process, (size_t)process->next, 0);
        }
    }
}

static void receive_entries(struct process *process, struct json_span page) {
    struct json_span entry;
    for (struct json_cursor entries = json_open(service_get_member(page, "entries"));
         json_next_element(&entries, &entry);) {
        struct json_cursor cursor = json_open(entry);
        struct json_span name;
        struct json_span text;
        ck_assert(json_next_element(&cursor, &name) && json_next_element(&cursor, &text));
        const size_t key = handlers_find_key(name);
        ck_assert(key < SERVICE_KEYS && service_key_has_prefix(key, process->prefix) && process->limit > 0);
        ck_assert(json_type(text) == JSON_STRING);
        skip_missing(process, (int)key);
        reads_learn_value(process, key, handlers_parse_value(text));
        process->next += process->direction;
        process->limit--;
    }
    if (json_member_true(page, "more")) {
        ck_assert_uint_eq(process->limit, 0);
    } else {
        skip_missing(process, process->direction > 0 ? SERVICE_KEYS : -1);
    }
}

void reads_receive_page(struct process *process, struct json_span page) {
    uint64_t count;
    ck_assert(json_string_is(service_get_member(page, "do"), "continue") &&
              json_member_uint64(page, "count", SERVICE_KEYS, &count));
    learn_number(process, &process_get_cache(process)->count, count);
    (process->prefix == NULL ? receive_values : receive_entries)(process, page);
}

static void write_scan(const struct service *service, struct process *process) {
    struct json_writer *writer = &process->response;
    json_write_member_object_begin(writer, "scan");
    json_write_member_text(writer, "prefix", process->prefix);
    process->direction = service_draw(service, 2) == 0 ? 1 : -1;
    if (process->direction > 0) {
        json_write_member_value(writer, "start", json_span_of(service_keys[process->next].literal));
    } else if (service_draw(service, 3) > 0) {
        json_write_member_value(writer, "before", json_span_of(service_keys[process->next--].literal));
    } else {
        json_write_member_value(writer, "before", json_span_of("null"));
        process->next = SERVICE_KEYS - 1;
    }
    json_write_member_uint64(writer, "limit", process->limit);
    json_write_object_end(writer);
}

void reads_write_request(const struct service *service, struct process *process, size_t key) {
    static const char *const prefixes[] = {NULL, NULL, NULL, "", "a/1", "b", "b/", "k", "t/"};
    const bool is_random = key == SERVICE_KEYS;
    process->limit = 1 + service_draw(service, 5);
    process->next = (int)(is_random ? service_draw(service, SERVICE_KEYS) : key);
    process->prefix = is_random ? prefixes[service_draw(service, sizeof prefixes / sizeof *prefixes)] : NULL;
    if (process->prefix != NULL) {
        write_scan(service, process);
        return;
    }
    json_write_member_array_begin(&process->response, "get");
    for (size_t i = 0; i < process->limit; i++) {
        json_write_value(&process->response,
                         json_span_of(service_keys[((size_t)process->next + i) % SERVICE_KEYS].literal));
    }
    json_write_array_end(&process->response);
}
