/* RangeStream over gRPC. */
#include "tests/unit/api/etcd/rpc.h"

#include <stdio.h>

#define RANGE_STREAM "/etcdserverpb.KV/RangeStream"
#define ALL_KEYS     "\"key\":\"AA==\",\"range_end\":\"AA==\""

enum { VALUE_CHARACTERS = 40000, KEY_COUNT = 26 };

/* The merged messages of a response. */
struct merged {
    size_t messages;
    char keys[KEY_COUNT + 2]; /* The first byte of each key. */
    size_t value_bytes;
    int64_t revision;
    int64_t count;
    bool more;
};

/* Puts the key of one letter, with a value of 30,000 bytes. */
static void put_letter(struct caller *caller, char letter) {
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    static char text[VALUE_CHARACTERS + 64];
    int size =
        snprintf(text, sizeof text, "{\"key\":\"%c%c==\",\"value\":\"", digits[letter >> 2], digits[(letter & 3) << 4]);
    memset(text + size, 'A', VALUE_CHARACTERS);
    memcpy(text + size + VALUE_CHARACTERS, "\"}", sizeof "\"}");
    struct call_reply *reply = begin_call(caller, "/etcdserverpb.KV/Put", etcd_request_schema(ETCD_CALL_PUT), text, true);
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, "0");
    caller->harness->node->status.applied_index = caller->harness->node->highest_index;
}

static struct caller *open_filled(struct harness *harness) {
    struct caller *caller = caller_open(harness);
    for (int i = 0; i < KEY_COUNT; i++) {
        put_letter(caller, (char)('a' + i));
    }
    return caller;
}

static void merge_message(struct merged *merged, struct json_span bytes) {
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct etcd_range_stream_response message = {0};
    ck_assert_msg(protobuf_read(&etcd_range_stream_response_schema, bytes, &message, &arena, &why), "%s", why.text);
    const struct etcd_range_response *part = message.range_response;
    ck_assert_msg(merged->revision == 0 && merged->count == 0 && !merged->more, "only the last message has these fields");
    const struct kv *pairs = part->kvs.items;
    for (size_t i = 0; i < part->kvs.count; i++) {
        merged->keys[strlen(merged->keys)] = pairs[i].key.data[0];
        merged->value_bytes += pairs[i].value.size;
    }
    merged->messages++;
    merged->revision = part->header != NULL ? part->header->revision : 0;
    merged->count = part->count;
    merged->more = part->more;
    etcd_arena_free(&arena);
}

static struct merged read_stream(struct caller *caller, const char *request) {
    struct call_reply *reply = begin_call(caller, RANGE_STREAM, etcd_request_schema(ETCD_CALL_RANGE), request, true);
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, "0");
    struct merged merged = {0};
    for (size_t at = 0; at < reply->size;) {
        size_t begin = at + PREFIX;
        check_message(reply, &at, &etcd_range_stream_response_schema, NULL);
        merge_message(&merged, (struct json_span){reply->bytes + begin, at - begin});
    }
    return merged;
}

START_TEST(messages_add_up_to_the_range) {
    struct harness *harness = gateway_begin();
    struct caller *caller = open_filled(harness);
    struct merged all = read_stream(caller, "{" ALL_KEYS "}");
    ck_assert_str_eq(all.keys, "abcdefghijklmnopqrstuvwxyz");
    ck_assert_uint_eq(all.value_bytes, (size_t)KEY_COUNT * 30000);
    ck_assert_uint_eq(all.messages, 9);
    ck_assert(all.revision == KEY_COUNT + 1 && all.count == KEY_COUNT && !all.more);

    struct merged old = read_stream(caller, "{" ALL_KEYS ",\"revision\":8,\"limit\":6,\"sort_order\":\"ASCEND\"}");
    ck_assert_str_eq(old.keys, "abcdef");
    ck_assert(old.messages == 2 && old.revision == KEY_COUNT + 1 && old.count == 7 && old.more);

    struct merged names = read_stream(caller, "{" ALL_KEYS ",\"keys_only\":true}");
    ck_assert(names.messages == 1 && strlen(names.keys) == KEY_COUNT && names.value_bytes == 0);
    struct merged counted = read_stream(caller, "{" ALL_KEYS ",\"count_only\":true}");
    ck_assert(counted.messages == 1 && counted.keys[0] == '\0' && counted.count == KEY_COUNT);
    caller_close(caller);
    gateway_end(harness);
}
END_TEST

static const struct {
    const char *request;
    const char *code;
    const char *text;
} rejections[] = {
    {"{}", "3", "etcdserver: key is not provided"},
    {"{" ALL_KEYS ",\"revision\":9}", "11", "etcdserver: mvcc: required revision is a future revision"},
    {"{" ALL_KEYS ",\"sort_order\":\"DESCEND\"}", "12", "RangeStream does not support custom sort orders"},
    {"{" ALL_KEYS ",\"sort_order\":\"ASCEND\",\"sort_target\":\"MOD\"}", "12",
     "RangeStream does not support custom sort orders"},
    {"{" ALL_KEYS ",\"max_create_revision\":1}", "12", "RangeStream does not support revision filters"},
};

START_TEST(request_is_rejected_before_any_message) {
    struct harness *harness = gateway_begin();
    struct caller *caller = caller_open(harness);
    struct call_reply *reply =
        begin_call(caller, RANGE_STREAM, etcd_request_schema(ETCD_CALL_RANGE), rejections[_i].request, true);
    caller_await(caller, reply);
    ck_assert_str_eq(reply->status, rejections[_i].code);
    ck_assert_str_eq(reply->text, rejections[_i].text);
    ck_assert_uint_eq(reply->size, 0);
    caller_close(caller);
    gateway_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, messages_add_up_to_the_range);
    tcase_add_loop_test(tcase, request_is_rejected_before_any_message, 0, sizeof rejections / sizeof rejections[0]);
}

CHECK_MAIN(add_tests)
