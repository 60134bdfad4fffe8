/* Fuzzes the decoding of etcd's messages. The first byte selects the message type, and the rest is its protobuf. An
 * accepted message must survive a round trip through protobuf, and one through JSON. */
#include "tests/fuzz/check_here.h"

#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/response.h"
#include "server/machine/etcd/service_request.h"

#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The message types that are numbered after the state machine's requests. */
static const struct etcd_message *const others[] = {
    &etcd_watch_message_schema,  &etcd_watch_response_schema,   &etcd_member_request_schema,
    &etcd_alarm_request_schema,  &etcd_hash_request_schema,     &etcd_move_leader_request_schema,
    &etcd_user_request_schema,   &etcd_lock_request_schema,     &etcd_unlock_request_schema,
    &etcd_leader_key_schema,     &etcd_proclaim_request_schema, &etcd_members_response_schema,
    &etcd_range_response_schema, &etcd_status_response_schema,  &etcd_empty_request,
};
enum { OTHERS = sizeof others / sizeof others[0] };

static const struct etcd_message *choose_schema(uint8_t number) {
    number %= ETCD_CALLS + OTHERS;
    return number < ETCD_CALLS ? etcd_request_schema((enum etcd_call)number) : others[number - ETCD_CALLS];
}

/* Returns true if the type has text fields. Those may hold invalid UTF-8, which JSON cannot represent. */
static bool has_text(const struct etcd_message *schema) {
    for (size_t i = 0; i < schema->count; i++) {
        const struct etcd_field *field = &schema->fields[i];
        bool below =
            field->schema != NULL && field->schema != schema && field->kind == ETCD_LIST && has_text(field->schema);
        if (field->kind == ETCD_TEXT || field->kind == ETCD_TEXT_LIST || below) {
            return true;
        }
    }
    return false;
}

static struct json_span encode_message(const struct etcd_message *schema, const void *message) {
    struct protobuf_writer writer = {0};
    struct protobuf_writer counter = {.count_only = true};
    protobuf_write(schema, message, &writer);
    protobuf_write(schema, message, &counter);
    ck_assert_msg(writer.size == counter.size, "a size is told wrongly");
    size_t size;
    char *bytes = protobuf_take(&writer, &size);
    return (struct json_span){bytes, size};
}

/* Frees `after`. */
static void require_equal(struct json_span before, struct json_span after, const char *how) {
    ck_assert_msg(before.size == after.size && memcmp(before.data, after.data, before.size) == 0,
                  "a message is another one after %s", how);
    free((void *)(uintptr_t)after.data);
}

static void check_protobuf(const struct etcd_message *schema, struct json_span bytes, struct etcd_arena *arena) {
    struct etcd_why why;
    void *again = etcd_arena_alloc(arena, schema->size);
    ck_assert_msg(protobuf_read(schema, bytes, again, arena, &why), "what was written is not read: %s", why.text);
    require_equal(bytes, encode_message(schema, again), "protobuf");
}

static void check_json(const struct etcd_message *schema, const void *message, struct json_span bytes,
                       struct etcd_arena *arena) {
    struct etcd_why why;
    struct json_writer writer = {0};
    struct json_span value;
    size_t offset;
    etcd_message_write(schema, message, &writer);
    ck_assert_msg(json_scan(writer.data, writer.size, &value, &offset), "what was written is no JSON");
    void *again = etcd_arena_alloc(arena, schema->size);
    ck_assert_msg(etcd_message_read(schema, value, again, arena, &why), "what was written is not read: %s", why.text);
    require_equal(bytes, encode_message(schema, again), "JSON");
    json_writer_discard(&writer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) {
        return 0;
    }
    const struct etcd_message *schema = choose_schema(data[0]);
    struct etcd_arena arena = {0};
    struct etcd_why why = {.text = ""};
    void *message = etcd_arena_alloc(&arena, schema->size);
    if (protobuf_read(schema, (struct json_span){(const char *)data + 1, size - 1}, message, &arena, &why)) {
        struct json_span bytes = encode_message(schema, message);
        check_protobuf(schema, bytes, &arena);
        if (!has_text(schema)) {
            check_json(schema, message, bytes, &arena);
        }
        free((void *)(uintptr_t)bytes.data);
    } else {
        ck_assert_msg(why.text[0] != '\0', "a refusal says nothing");
    }
    etcd_arena_free(&arena);
    return 0;
}
