/* Compares messages in protobuf with the same messages in JSON. The expected bytes come from rpc.proto, not from raftd. */
#include "server/machine/etcd/codec/protobuf.h"

#include "server/machine/etcd/request.h"
#include "server/machine/etcd/response.h"
#include "tests/support/check_main.h"

#include <stdlib.h>
#include <string.h>

/* Decodes hex such as "0a 01 61". */
static struct json_span bytes_of(const char *hex, char *out) {
    size_t size = 0;
    for (const char *at = hex; *at != '\0';) {
        if (*at == ' ') {
            at++;
            continue;
        }
        const char pair[] = {at[0], at[1], '\0'};
        out[size++] = (char)strtoul(pair, NULL, 16);
        at += 2;
    }
    return (struct json_span){out, size};
}

static const struct {
    enum etcd_call call;
    const char *hex;
    const char *json;
} requests[] = {
    {ETCD_CALL_PUT, "0a0161 120131", "{\"put\":{\"key\":\"YQ==\",\"value\":\"MQ==\"}}"},
    {ETCD_CALL_PUT, "0a0161 18ffffffffffffffffff01 2001 3001",
     "{\"put\":{\"key\":\"YQ==\",\"lease\":\"-1\",\"prev_kv\":true,\"ignore_lease\":true}}"},
    {ETCD_CALL_RANGE, "0a0161 12 01 62 18 9003 2805 3002",
     "{\"range\":{\"key\":\"YQ==\",\"range_end\":\"Yg==\",\"limit\":\"400\",\"sort_order\":5,\"sort_target\":\"CREATE\"}}"},
    /* kube-apiserver creates an object: the compared revision is an explicit 0. */
    {ETCD_CALL_TXN, "0a07 1002 1a0161 3000 1208 1206 0a0161 120131",
     "{\"txn\":{\"compare\":[{\"target\":\"MOD\",\"key\":\"YQ==\"}],"
     "\"success\":[{\"request_put\":{\"key\":\"YQ==\",\"value\":\"MQ==\"}}]}}"},
    {ETCD_CALL_TXN, "0a07 1a0161 82040162 1a02 0a00",
     "{\"txn\":{\"compare\":[{\"key\":\"YQ==\",\"range_end\":\"Yg==\"}],\"failure\":[{\"request_range\":{}}]}}"},
    {ETCD_CALL_GRANT, "081e 107b", "{\"grant\":{\"TTL\":\"30\",\"ID\":\"123\"}}"},
    {ETCD_CALL_TIMETOLIVE, "087b 1001", "{\"timetolive\":{\"ID\":\"123\",\"keys\":true}}"},
    {ETCD_CALL_LEASES, "", "{\"leases\":{}}"},
};

START_TEST(a_request_is_the_same_in_both_encodings) {
    char bytes[100];
    struct json_span sent = bytes_of(requests[_i].hex, bytes);
    struct etcd_request request = {.call = requests[_i].call};
    const struct etcd_message *schema = etcd_request_schema(request.call);
    struct etcd_arena arena = {0};
    struct etcd_why why;
    ck_assert(protobuf_read(schema, sent, &request.range, &arena, &why));
    struct json_writer writer = {0};
    etcd_request_write(&request, &writer);
    size_t size;
    char *text = json_writer_take(&writer, &size);
    ck_assert_str_eq(text, requests[_i].json);

    struct json_span value;
    struct json_span body;
    size_t offset;
    ck_assert(json_scan(text, size, &value, &offset));
    struct json_cursor cursor = json_open(value);
    ck_assert(json_next_member(&cursor, &value, &body));
    ck_assert(etcd_message_read(schema, body, &request.range, &arena, &why));
    struct protobuf_writer back = {0};
    protobuf_write(schema, &request.range, &back);
    char *again = protobuf_take(&back, &size);
    if (strstr(requests[_i].hex, "3000") == NULL) { /* The writer omits an explicit zero. */
        ck_assert_uint_eq(size, sent.size);
    }
    ck_assert(protobuf_read(schema, (struct json_span){again, size}, &request.range, &arena, &why));
    etcd_request_write(&request, &writer);
    ck_assert_uint_eq(writer.size, strlen(text));
    ck_assert_mem_eq(writer.data, text, writer.size);
    json_writer_discard(&writer);
    etcd_arena_free(&arena);
    free(again);
    free(text);
}
END_TEST

static const struct {
    const struct etcd_message *schema;
    const char *json;
    const char *hex;
} responses[] = {
    {&etcd_put_response, "{\"header\":{\"cluster_id\":\"14841639068965178418\",\"revision\":\"2\",\"raft_term\":\"2\"}}",
     "0a0f 08b298eaf1948386fccd01 1802 2002"},
    {&etcd_range_response_schema,
     "{\"header\":{\"revision\":\"2\"},\"kvs\":[{\"key\":\"YQ==\",\"create_revision\":\"2\",\"value\":\"MQ==\"}],"
     "\"more\":true,\"count\":\"3\"}",
     "0a02 1802 1208 0a0161 1002 2a0131 1801 2003"},
    {&etcd_watch_response_schema,
     "{\"watch_id\":\"-1\",\"events\":[{\"type\":\"DELETE\",\"kv\":{\"key\":\"YQ==\",\"mod_revision\":\"300\"}}]}",
     "10ffffffffffffffffff01 5a0a 0801 1206 0a0161 18ac02"},
    {&etcd_timetolive_response, "{\"ID\":\"7\",\"TTL\":\"-1\",\"keys\":[\"YQ==\",\"Yg==\"]}",
     "1007 18ffffffffffffffffff01 2a0161 2a0162"},
    {&etcd_hash_response_schema, "{\"hash\":4294967295,\"compact_revision\":\"5\"}", "10ffffffff0f 1805"},
    {&etcd_members_response_schema, "{\"members\":[{\"ID\":\"1\",\"name\":\"\\u00e4\",\"peerURLs\":[\"u\",\"v\"]}]}",
     "120c 0801 1202c3a4 1a0175 1a0176"},
    {&etcd_txn_response, "{\"succeeded\":true,\"responses\":[{\"response_txn\":{\"header\":{}}}]}", "1001 1a04 2202 0a00"},
};

START_TEST(a_response_is_the_same_in_both_encodings) {
    char bytes[100];
    struct json_span wanted = bytes_of(responses[_i].hex, bytes);
    struct json_span value;
    size_t offset;
    ck_assert(json_scan(responses[_i].json, strlen(responses[_i].json), &value, &offset));
    max_align_t message[32];
    struct etcd_arena arena = {0};
    struct etcd_why why;
    ck_assert_uint_le(responses[_i].schema->size, sizeof message);
    ck_assert(etcd_message_read(responses[_i].schema, value, message, &arena, &why));
    struct protobuf_writer writer = {0};
    protobuf_write(responses[_i].schema, message, &writer);
    size_t size;
    char *written = protobuf_take(&writer, &size);
    ck_assert_uint_eq(size, wanted.size);
    ck_assert_mem_eq(written, wanted.data, size);

    ck_assert(protobuf_read(responses[_i].schema, wanted, message, &arena, &why));
    struct json_writer back = {0};
    etcd_message_write(responses[_i].schema, message, &back);
    ck_assert(json_equal((struct json_span){back.data, back.size}, value));
    json_writer_discard(&back);
    etcd_arena_free(&arena);
    free(written);
}
END_TEST

static const struct {
    const char *hex;
    const char *json; /* NULL if the bytes are rejected. */
    const char *why;
} odd[] = {
    /* Unknown fields are skipped: varints, bytes, fixed-size numbers and nested groups. */
    {"0a0161 7801 7a0178 7901020304050607 08 7d01020304 7b 7b 7c 0801 7c", "{\"put\":{\"key\":\"YQ==\"}}", NULL},
    {"0a0161 0a0162", "{\"put\":{\"key\":\"Yg==\"}}", NULL},
    {"0a0561", NULL, "unexpected EOF"},
    {"0a", NULL, "unexpected EOF"},
    {"18ffffffffffffffffffff01", NULL, "proto: integer overflow"},
    {"0801", NULL, "proto: wrong wireType = 0 for field key"},
    {"0001", NULL, "proto: illegal tag"},
    {"7f", NULL, "proto: illegal wire type"},
    {"7c", NULL, "proto: illegal wire type"},
    {"7b", NULL, "unexpected EOF"},
};

START_TEST(unknown_fields_are_skipped_and_malformed_input_is_rejected) {
    char bytes[100];
    struct etcd_request request = {.call = ETCD_CALL_PUT};
    struct etcd_arena arena = {0};
    struct etcd_why why;
    bool good =
        protobuf_read(etcd_request_schema(request.call), bytes_of(odd[_i].hex, bytes), &request.range, &arena, &why);
    ck_assert_int_eq(good, odd[_i].json != NULL);
    if (good) {
        struct json_writer writer = {0};
        etcd_request_write(&request, &writer);
        ck_assert_uint_eq(writer.size, strlen(odd[_i].json));
        ck_assert_mem_eq(writer.data, odd[_i].json, writer.size);
        json_writer_discard(&writer);
    } else {
        ck_assert_str_eq(why.text, odd[_i].why);
    }
    etcd_arena_free(&arena);
}
END_TEST

START_TEST(filters_may_be_packed_or_unpacked) {
    static const char *const texts[] = {"0a07 0a0161 2800 2801", "0a07 0a0161 2a020001"};
    for (size_t i = 0; i < 2; i++) {
        char bytes[100];
        struct etcd_watch_message message;
        struct etcd_arena arena = {0};
        struct etcd_why why;
        ck_assert(protobuf_read(&etcd_watch_message_schema, bytes_of(texts[i], bytes), &message, &arena, &why));
        ck_assert_uint_eq(message.create_request->filters, ETCD_FILTER_PUTS | ETCD_FILTER_DELETES);
        etcd_arena_free(&arena);
    }
}
END_TEST

/* Builds nested transactions, starting with the innermost. */
START_TEST(too_deep_nesting_is_rejected) {
    struct protobuf_writer writer = {0};
    struct etcd_txn txn = {.succeeded = false};
    struct etcd_txn *outer = &txn;
    struct etcd_arena arena = {0};
    for (unsigned i = 0; i <= PROTOBUF_DEPTH_MAX / 2; i++) {
        struct etcd_operation *operation = etcd_arena_alloc(&arena, sizeof *operation);
        *operation = (struct etcd_operation){.txn = etcd_arena_alloc(&arena, sizeof *outer)};
        *operation->txn = (struct etcd_txn){.succeeded = false};
        outer->success = (struct etcd_list){.items = operation, .count = 1};
        outer = operation->txn;
    }
    const struct etcd_message *schema = etcd_request_schema(ETCD_CALL_TXN);
    protobuf_write(schema, &txn, &writer);
    size_t size;
    char *bytes = protobuf_take(&writer, &size);
    struct etcd_txn again;
    struct etcd_why why;
    ck_assert(!protobuf_read(schema, (struct json_span){bytes, size}, &again, &arena, &why));
    ck_assert_str_eq(why.text, "proto: exceeded maximum recursion depth");
    free(bytes);
    etcd_arena_free(&arena);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, a_request_is_the_same_in_both_encodings, 0, (int)(sizeof requests / sizeof requests[0]));
    tcase_add_loop_test(tcase, a_response_is_the_same_in_both_encodings, 0, (int)(sizeof responses / sizeof responses[0]));
    tcase_add_loop_test(tcase, unknown_fields_are_skipped_and_malformed_input_is_rejected, 0,
                        (int)(sizeof odd / sizeof odd[0]));
    tcase_add_test(tcase, filters_may_be_packed_or_unpacked);
    tcase_add_test(tcase, too_deep_nesting_is_rejected);
}

CHECK_MAIN(add_tests)
