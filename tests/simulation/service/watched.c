/* The handler of watched queries. The seed and the topic determine its first read, and the values so far each further one.
 * The result is a hash of all that it has read. */
#include "parts.h"

#include "server/node/program/service_program.h"

enum { EARLY_MS = 9000 /* No node refreshes a query this soon after its last run, whatever its clock's drift. */ };

static const char *const prefixes[] = {"a/", "a/1", "b", "b/", "k", "t/", "t/1", "z"};
enum { PREFIXES = sizeof prefixes / sizeof *prefixes };

struct watched_reads {
    unsigned keys;     /* A set of single keys. */
    unsigned prefixes; /* A set of positions in `prefixes`. */
    bool has_count;
    unsigned covered; /* As in struct watched_run. */
};

struct evaluation {
    size_t missing; /* The first key that the view lacks, or SERVICE_KEYS if the other members are valid. */
    uint64_t result;
    struct watched_reads reads;
};

static void read_number(struct evaluation *evaluation, size_t key, uint64_t number) {
    if (number == UNSEEN && evaluation->missing == SERVICE_KEYS) {
        evaluation->missing = key;
    }
    evaluation->result = truth_hash(evaluation->result, &number, sizeof number);
}

static void read_key(struct evaluation *evaluation, const struct view *view, size_t key) {
    evaluation->reads.covered |= 1U << key;
    read_number(evaluation, key, view->values[key]);
}

static void read_prefix(struct evaluation *evaluation, const struct view *view, size_t position) {
    evaluation->reads.prefixes |= 1U << position;
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        if (service_key_has_prefix(key, prefixes[position])) {
            read_key(evaluation, view, key);
        }
    }
}

static struct evaluation evaluate(const struct service *service, size_t topic, const struct view *view) {
    struct evaluation evaluation = {.missing = SERVICE_KEYS, .result = 1};
    uint64_t random = truth_hash(service->simulation->options.seed, &topic, sizeof topic);
    for (uint64_t left = 1 + (random_next(&random) % 3); left > 0; left--) {
        const uint64_t kind = random_next(&random) % 10;
        if (kind == 0) {
            evaluation.reads.has_count = true;
            evaluation.reads.covered = (1U << SERVICE_KEYS) - 1;
            read_number(&evaluation, 0, view->count); /* Every read returns the count. */
        } else if (kind < 4) {
            read_prefix(&evaluation, view, random_next(&random) % PREFIXES);
        } else {
            const size_t key = random_next(&random) % SERVICE_KEYS;
            evaluation.reads.keys |= 1U << key;
            read_key(&evaluation, view, key);
        }
        random += evaluation.result % 3;
    }
    return evaluation;
}

size_t watched_find_topic(struct json_span request) {
    uint64_t topic;
    return json_member_uint64(request, "topic", KEYS_MAX, &topic) ? topic : KEYS_MAX;
}

size_t watched_find_missing(const struct service *service, size_t topic, const struct view *view) {
    return evaluate(service, topic, view).missing;
}

void watched_write_result(const struct service *service, size_t topic, const struct view *view,
                          struct json_writer *writer) {
    json_write_uint64(writer, evaluate(service, topic, view).result);
}

void watched_begin(struct service *service, struct process *process) {
    const struct member *member = process->member;
    const size_t topic = watched_find_topic(process->request);
    struct watched_run *last = &service->watched[topic];
    const struct watched_run run = {.member = member,
                                    .begun_ms = member->cluster->now_ms,
                                    .resets = member->node->service_program->starts + member->node->applier.replaced,
                                    .index = process->index};
    const bool may_overflow = member->options.journal_changes != 0;
    if (last->member == member && last->resets == run.resets && run.begun_ms < last->begun_ms + EARLY_MS && !may_overflow &&
        watchers_is_steady(service->simulation, topic, member, last->begun_ms)) {
        process->previous = *last;
    }
    *last = run;
}

void watched_write_report(struct service *service, struct process *process, size_t topic) {
    if (service_draw(service, 8) == 0) {
        return;
    }
    const struct watched_reads reads = evaluate(service, topic, process_get_cache(process)).reads;
    struct json_writer *writer = &process->response;
    json_write_member_object_begin(writer, "reads");
    json_write_member_array_begin(writer, "keys");
    for (size_t key = 0; key < SERVICE_KEYS; key++) {
        if ((reads.keys >> key & 1) != 0) {
            json_write_value(writer, json_span_of(service_keys[key].literal));
        }
    }
    json_write_array_end(writer);
    json_write_member_array_begin(writer, "prefixes");
    for (size_t i = 0; i < PREFIXES; i++) {
        if ((reads.prefixes >> i & 1) != 0) {
            json_write_text(writer, prefixes[i]);
        }
    }
    json_write_array_end(writer);
    json_write_optional_bool(writer, "count", reads.has_count);
    json_write_object_end(writer);
    struct watched_run *last = &service->watched[topic];
    if (last->member == process->member) {
        last->has_report = true;
        last->covered = reads.covered;
    }
}
