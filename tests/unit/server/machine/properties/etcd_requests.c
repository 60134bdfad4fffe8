#include "tests/unit/server/machine/properties/etcd_requests.h"

#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/request.h"
#include "server/machine/etcd/response.h"
#include "server/machine/etcd/store.h"
#include "server/machine/registry.h"
#include "tests/unit/server/machine/properties/etcd_messages.h"

#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static struct json_span span_of(const struct json_writer *writer) {
    return (struct json_span){writer->size > 0 ? writer->data : "", writer->size};
}

/* Decodes both encodings as api/etcd does, and requires that they yield the same message. */
static void decode_both(const struct etcd_message *schema, const struct encodings *encodings, void *out,
                        struct etcd_arena *arena) {
    struct json_span json = span_of(&encodings->json);
    int shown = json.size < 700 ? (int)json.size : 700;
    struct etcd_why why;
    struct json_writer from_json = {0};
    struct json_writer from_protobuf = {0};
    ck_assert_msg(etcd_message_read(schema, json, out, arena, &why), "JSON is rejected: %s: %.*s", why.text, shown,
                  json.data);
    etcd_message_write(schema, out, &from_json);
    ck_assert_msg(protobuf_read(schema, span_of(&encodings->protobuf), out, arena, &why), "protobuf is rejected: %s: %.*s",
                  why.text, shown, json.data);
    etcd_message_write(schema, out, &from_protobuf);
    ck_assert_msg(from_json.size == from_protobuf.size && memcmp(from_json.data, from_protobuf.data, from_json.size) == 0,
                  "protobuf and JSON decode to different messages: %.*s", shown, json.data);
    json_writer_discard(&from_json);
    json_writer_discard(&from_protobuf);
}

void check_decoding(const struct etcd_message *schema, unsigned seed) {
    struct generator generator = generator_create(seed);
    generator.keys = 10;
    for (; generator.oddity < 40; generator.oddity += 2) {
        struct encodings encodings = {0};
        struct etcd_arena arena = {0};
        generate_message(&generator, 10, schema, &encodings);
        if (!encodings.json_only) {
            decode_both(schema, &encodings, etcd_arena_alloc(&arena, schema->size), &arena);
        }
        etcd_arena_free(&arena);
        discard_encodings(&encodings);
    }
}

static enum etcd_call choose_call(struct generator *generator, bool query) {
    static const enum etcd_call commands[] = {ETCD_CALL_PUT,     ETCD_CALL_PUT,  ETCD_CALL_PUT, ETCD_CALL_TXN,
                                              ETCD_CALL_TXN,     ETCD_CALL_TXN,  ETCD_CALL_TXN, ETCD_CALL_TXN,
                                              ETCD_CALL_COMPACT, ETCD_CALL_GRANT};
    static const enum etcd_call queries[] = {ETCD_CALL_RANGE, ETCD_CALL_WATCH, ETCD_CALL_TXN};
    const struct store *store = generator->state;
    if (!query && generator->compacts && store->compacted < store->revision && random_chance(generator, 70)) {
        return ETCD_CALL_COMPACT;
    }
    if (random_chance(generator, query ? 40 : 25)) {
        return (enum etcd_call)random_below(generator, random_chance(generator, 25) ? ETCD_CALLS : ETCD_CALL_AUTH_STATUS);
    }
    return query ? RANDOM_ITEM(generator, queries) : RANDOM_ITEM(generator, commands);
}

void generate_etcd_request(struct generator *generator, bool query, struct sample *sample) {
    const struct store *store = generator->state;
    struct etcd_request request = {.call = choose_call(generator, query)};
    if (request.call == ETCD_CALL_GRANT && generator->level < MACHINE_LEVEL_EVENTS && store->leases.has_orphans) {
        request.call = ETCD_CALL_PUT; /* Copies would differ, as they do in 0.2.0: see store_attach_orphans. */
    }
    const struct etcd_message *schema = etcd_request_schema(request.call);
    struct encodings encodings = {0};
    struct etcd_arena arena = {0};
    generate_message(generator, store->revision, schema, &encodings);
    json_write_object_begin(&sample->text);
    json_write_name(&sample->text, etcd_call_name(request.call));
    json_write_value(&sample->text, span_of(&encodings.json));
    if (random_is_odd(generator) && random_chance(generator, 10)) { /* A second call. */
        json_write_name(&sample->text, etcd_call_name(choose_call(generator, false)));
        write_literal(&sample->text, "{\"key\":\"YQ==\"}");
    } else if (!encodings.json_only) {
        decode_both(schema, &encodings, &request.range, &arena);
        etcd_request_write(&request, &sample->twin);
    }
    json_write_object_end(&sample->text);
    etcd_arena_free(&arena);
    discard_encodings(&encodings);
}

static struct json_span first_name(struct json_span object) {
    struct json_cursor cursor = json_open(object);
    struct json_span name = json_span_of("\"\"");
    struct json_span value;
    json_next_member(&cursor, &name, &value);
    return name;
}

static bool is_error(struct json_span result) {
    return json_string_is(first_name(result), "error");
}

/* Converts the result to protobuf as api/etcd does, and back. A JSON client receives the result itself. */
static bool is_encodable(struct json_span request, struct json_span result) {
    enum etcd_call call = 0;
    while (!json_string_is(first_name(request), etcd_call_name(call))) {
        call++;
    }
    const struct etcd_message *schema = etcd_response_schema(call);
    if (schema == NULL) {
        return true;
    }
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct protobuf_writer protobuf = {0};
    struct json_writer json = {0};
    void *message = etcd_arena_alloc(&arena, schema->size);
    bool same = etcd_message_read(schema, result, message, &arena, &why);
    if (same) {
        protobuf_write(schema, message, &protobuf);
        size_t size;
        char *bytes = protobuf_take(&protobuf, &size);
        same = protobuf_read(schema, (struct json_span){bytes, size}, message, &arena, &why);
        etcd_message_write(schema, message, &json);
        same = same && json_equal(span_of(&json), result);
        free(bytes);
    }
    json_writer_discard(&json);
    etcd_arena_free(&arena);
    return same;
}

/* Below MACHINE_LEVEL_EVENTS a snapshot does not record whether the compacted revision is complete, so a copy cancels a
 * watch that starts there. It names the next revision, also to a watch that starts earlier. */
static bool is_excused(const void *state, struct json_span query, struct json_span result) {
    const struct store *store = state;
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why why;
    bool is_watch = etcd_request_read(query.data, query.size, &request, &arena, &why) && request.call == ETCD_CALL_WATCH;
    bool is_affected = is_watch && request.watch.from > 0 && request.watch.from <= store->compacted;
    etcd_arena_free(&arena);
    char expected[128];
    snprintf(expected, sizeof expected, "{\"header\":{\"revision\":\"%" PRId64 "\"},\"compact_revision\":\"%" PRId64 "\"}",
             store->revision, store->compacted + 1);
    return store->level < MACHINE_LEVEL_EVENTS && !store->compacted_lossy && is_affected &&
           json_equal(result, json_span_of(expected));
}

/* The size of the history determines the entry at which all nodes trim it. */
static uint64_t measure_history(const void *state) {
    return ((const struct store *)state)->history.bytes;
}

struct subject etcd_subject(void) {
    return (struct subject){.machine = machine_etcd(),
                            .steps = 200,
                            .generate = generate_etcd_request,
                            .is_error = is_error,
                            .is_encodable = is_encodable,
                            .measure = measure_history,
                            .is_excused = is_excused};
}
