#include "tests/unit/server/machine/properties/keys.h"

#include "server/json/base64.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/scope.h"
#include "server/machine/key_source.h"
#include "tests/unit/server/machine/driver.h"
#include "tests/unit/server/machine/properties/generator.h"

#include <stdio.h>

enum { STEPS = 500, LEASES = 3, TWINS = 2 };

struct run {
    unsigned seed;
    const struct key_source *source;
    struct driver twins[TWINS];
    struct generator generator;
    struct prefixes *prefixes;
    bool allowed;
};

static bool is_etcd(const struct run *run) {
    return run->source == etcd_traits.key_source;
}

/* -- Other clients -- */

static void write_put(const struct run *run, const char *key, const char *value, unsigned lease, struct json_writer *out) {
    json_write_object_begin(out);
    if (is_etcd(run)) {
        json_write_name(out, "request_put");
        json_write_object_begin(out);
        json_write_name(out, "key");
        base64_write(out, json_span_of(key));
        json_write_name(out, "value");
        base64_write(out, json_span_of(value));
        json_write_member_uint64(out, "lease", lease);
        json_write_object_end(out);
    } else {
        json_write_member_text(out, "op", "put");
        json_write_member_text(out, "key", key);
        json_write_member_text(out, "value", value);
    }
    json_write_object_end(out);
}

static void apply_to(struct driver *twin, struct json_span command) {
    twin->result.size = 0;
    (void)twin->machine->apply(twin->state, ++twin->index, command.data, command.size, bytes_output(&twin->result));
}

/* Writes one key in both states. If the client may not read it, the states differ in its value or presence,
 * and in a key next to it. */
static void write_as_other_client(struct run *run) {
    static const char *const keys[] = {"a",   "a/3", "a/6", "a0",  "b",   "b.", "b/1",
                                       "b/4", "b0",  "c",   "c/2", "c/5", "c0", "d"};
    const char *key = RANDOM_ITEM(&run->generator, keys);
    unsigned lease = random_chance(&run->generator, 15) ? 1 + random_below(&run->generator, LEASES) : 0;
    char neighbour[16];
    (void)snprintf(neighbour, sizeof neighbour, "%s~%u", key, random_below(&run->generator, 3));
    bool is_hidden = prefixes_find(run->prefixes, json_span_of(key), false) == NULL;
    for (size_t i = 0; i < TWINS; i++) {
        struct json_writer command = {0};
        const char *head = is_etcd(run) ? "{\"txn\":{\"success\":[" : "{\"op\":\"txn\",\"then\":[";
        const char *tail = is_etcd(run) ? "]}}" : "]}";
        json_write_bytes(&command, head, strlen(head));
        bool is_absent = is_hidden && i == 0 && !is_etcd(run); /* `etcd` needs a write for its revision. */
        write_put(run, is_absent ? neighbour : key, is_hidden && i == 1 ? "secret" : "b", lease, &command);
        if (is_hidden && i == 1) {
            write_put(run, neighbour, "secret", 0, &command);
        }
        json_write_bytes(&command, tail, strlen(tail));
        apply_to(&run->twins[i], (struct json_span){command.data, command.size});
        json_writer_discard(&command);
    }
}

static void grant_leases(struct run *run) {
    for (unsigned lease = 1; lease <= LEASES; lease++) {
        char command[64];
        (void)snprintf(command, sizeof command, "{\"grant\":{\"ID\":%u,\"TTL\":1000}}", lease);
        apply_to(&run->twins[0], json_span_of(command));
        apply_to(&run->twins[1], json_span_of(command));
    }
}

/* -- The limited client -- */

/* Returns all that is known about the keys which the client may not change. */
static struct json_writer dump_protected_keys(const struct run *run, const void *state) {
    struct json_writer dump = {0};
    struct cow_cursor cursor = cow_cursor_seek(run->source->tree(state), "", 0, false);
    json_write_bytes(&dump, "", 1);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != NULL;) {
        struct key_entry entry = run->source->decode(state, pair);
        const uint64_t numbers[] = {entry.modified, entry.ttl_ms, (uint64_t)entry.lease};
        if (prefixes_find(run->prefixes, entry.key, true) == NULL) {
            json_write_bytes(&dump, entry.key.data, entry.key.size);
            json_write_bytes(&dump, entry.value.data, entry.value.size);
            json_write_bytes(&dump, (const char *)numbers, sizeof numbers);
        }
    }
    return dump;
}

static void check_reported_keys(void *context, const struct machine_keys *keys) {
    struct run *run = context;
    bool is_lease = keys->extent == MACHINE_GROUP && run->generator.level >= MACHINE_LEVEL_EVENTS;
    run->allowed = run->allowed && (is_lease || prefixes_cover(run->prefixes, keys));
}

static void send_request(struct run *run, struct json_span request, bool is_query) {
    int shown = request.size < 900 ? (int)request.size : 900;
    for (size_t i = 0; i < TWINS; i++) {
        struct driver *twin = &run->twins[i];
        struct json_writer before = dump_protected_keys(run, twin->state);
        if (is_query) {
            twin->result.size = 0;
            (void)twin->machine->query(twin->state, request.data, request.size, bytes_output(&twin->result));
        } else {
            apply_to(twin, request);
        }
        struct json_writer after = dump_protected_keys(run, twin->state);
        ck_assert_msg(before.size == after.size && memcmp(before.data, after.data, after.size) == 0,
                      "seed %u: this changes a key that `keys` does not report: %.*s", run->seed, shown, request.data);
        json_writer_discard(&before);
        json_writer_discard(&after);
    }
    ck_assert_msg(bytes_equal(&run->twins[0].result, &run->twins[1].result),
                  "seed %u: this reveals a key that `keys` does not report: %.*s\n%.500s\n%.500s", run->seed, shown,
                  request.data, run->twins[0].result.data, run->twins[1].result.data);
}

static struct json_span choose_bound(struct generator *generator, bool is_end) {
    static const char *const bounds[] = {"a", "a/", "a/3", "a0", "b", "b/", "b/1", "b0", "c", "c/", "c/2", "c0", "d"};
    return is_end && random_chance(generator, 40)   ? (struct json_span){0}
           : is_end && random_chance(generator, 15) ? (struct json_span){"", 1}
                                                    : json_span_of(RANDOM_ITEM(generator, bounds));
}

/* Writes a txn with a single range, in any place. The general generator's txns have so many that few are allowed. */
static void generate_narrow_txn(struct generator *generator, bool is_query, struct sample *sample) {
    const struct json_span key = choose_bound(generator, false);
    const struct json_span end = choose_bound(generator, true);
    struct etcd_compare compare = {
        .key = key, .range_end = end, .target = ETCD_VALUE, .result = ETCD_LESS, .value = json_span_of("secret")};
    struct etcd_range range = {.key = key, .range_end = end, .count_only = random_chance(generator, 30)};
    struct etcd_delete deletion = {.key = key, .range_end = end};
    struct etcd_operation operation = {.range = &range};
    if (!is_query && random_chance(generator, 30)) {
        operation = (struct etcd_operation){.delete_range = &deletion};
    }
    struct etcd_compare never = {.key = json_span_of("b/"), .target = ETCD_VERSION, .result = ETCD_LESS};
    struct etcd_txn places[] = {
        {.compare = {&compare, 1}}, {.success = {&operation, 1}}, {.compare = {&never, 1}, .failure = {&operation, 1}}};
    struct etcd_operation nested = {.txn = &RANDOM_ITEM(generator, places)};
    const struct etcd_request request = {.call = ETCD_CALL_TXN,
                                         .txn = random_chance(generator, 50) ? *nested.txn
                                                                             : (struct etcd_txn){.success = {&nested, 1}}};
    etcd_request_write(&request, &sample->text);
}

/* Writes a txn of `hashmap` with a single condition, whose result shows whether its key exists. */
static void generate_probe(struct generator *generator, struct sample *sample) {
    const struct json_span key = choose_bound(generator, false);
    char text[96];
    int size = snprintf(text, sizeof text, "{\"op\":\"txn\",\"if\":[{\"key\":\"%.*s\",\"absent\":true}],\"then\":[]}",
                        (int)key.size, key.data);
    json_write_bytes(&sample->text, text, (size_t)size);
}

/* Returns true if the request was allowed. */
static bool try_random_request(struct run *run) {
    const struct machine *machine = run->twins[0].machine;
    bool is_query = random_chance(&run->generator, 40);
    struct sample sample = {0};
    run->generator.oddity = random_chance(&run->generator, 70) ? 0 : 10;
    run->generator.index = run->twins[0].index;
    if (!is_etcd(run) && !is_query && random_chance(&run->generator, 10)) {
        generate_probe(&run->generator, &sample);
    } else if (!is_etcd(run)) {
        generate_hashmap_request(&run->generator, is_query, &sample);
    } else if (random_chance(&run->generator, 30)) {
        generate_narrow_txn(&run->generator, is_query, &sample);
    } else {
        generate_etcd_request(&run->generator, is_query, &sample);
    }
    struct json_span request = {sample.text.data, sample.text.size};
    run->allowed = true;
    bool known =
        machine->keys(request.data, request.size, is_query, (struct machine_keys_output){check_reported_keys, run});
    struct json_writer scoped = {0};
    if (known && is_etcd(run) && etcd_needs_scope(request)) {
        etcd_write_with_scope(request, run->prefixes, &scoped);
        request = (struct json_span){scoped.data, scoped.size};
    }
    if (known && run->allowed) {
        send_request(run, request, is_query);
    }
    json_writer_discard(&scoped);
    json_writer_discard(&sample.text);
    json_writer_discard(&sample.twin);
    return known && run->allowed;
}

static void check_keys(const struct machine *machine, const struct key_source *source, unsigned seed) {
    static const char *const lists[][3] = {{"b/", "a/", "c/"}, {"a", "b", "c/2"}, {"b", "c/", "a/"}, {"c", "b/", "b"}};
    struct run run = {.seed = seed, .source = source, .generator = generator_create(seed), .prefixes = prefixes_create()};
    for (size_t i = 0; i < 3; i++) { /* The last prefix is read-only. */
        prefixes_add(run.prefixes, json_span_of(lists[seed % COUNT_OF(lists)][i]), i < 2);
    }
    run.generator.keys = 9;
    run.generator.level = seed % 3 == 2 ? MACHINE_LEVEL_LIMITS : MACHINE_LEVEL_EVENTS;
    for (size_t i = 0; i < TWINS; i++) {
        run.twins[i] = driver_create(machine);
        machine->raise(run.twins[i].state, run.generator.level, ++run.twins[i].index);
    }
    run.generator.state = run.twins[0].state;
    unsigned allowed = 0;
    for (unsigned step = 1; step <= STEPS; step++) {
        driver_advance(&run.twins[0], step);
        driver_advance(&run.twins[1], step);
        if (is_etcd(&run) && step % 50 == 1) {
            grant_leases(&run);
        }
        if (step % 4 == 1) {
            write_as_other_client(&run);
        }
        allowed += try_random_request(&run) ? 1 : 0;
    }
    ck_assert_msg(allowed > STEPS / 20 && allowed < STEPS, "seed %u: %u requests were allowed", seed, allowed);
    driver_destroy(&run.twins[0]);
    driver_destroy(&run.twins[1]);
    prefixes_destroy(run.prefixes);
}

void check_hashmap_keys(unsigned seed) {
    check_keys(machine_hashmap(), hashmap_traits.key_source, seed);
}

void check_etcd_keys(unsigned seed) {
    check_keys(machine_etcd(), etcd_traits.key_source, seed);
}
