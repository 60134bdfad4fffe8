/* Watches on loopback sockets, chunk by chunk. */
#include "server/machine/etcd/store.h"
#include "tests/unit/api/etcd/gateway.h"
#include "tests/unit/api/stream_reader.h"

static bool has_chunk(void *context) {
    struct stream *stream = context;
    receive(stream);
    if (stream->at == 0) {
        const char *body = strstr(stream->bytes, "\r\n\r\n");
        stream->at = body != NULL ? (size_t)(body + 4 - stream->bytes) : 0;
    }
    if (stream->at == 0) {
        return false;
    }
    char *end;
    unsigned long size = strtoul(stream->bytes + stream->at, &end, 16);
    size_t begin = (size_t)(end + 2 - stream->bytes);
    return end != stream->bytes + stream->at && stream->size >= begin + size + 2;
}

/* Checks that the next chunk equals `text`. */
static void expect(struct stream *stream, const char *text) {
    harness_until(stream->harness, has_chunk, stream);
    char *end;
    unsigned long size = strtoul(stream->bytes + stream->at, &end, 16);
    char *chunk = memory_text(end + 2, size);
    ck_assert_str_eq(chunk, text);
    free(chunk);
    stream->at = (size_t)(end + 2 - stream->bytes) + size + 2;
}

static struct stream begin(struct harness *harness, const char *body) {
    struct stream stream = {.harness = harness, .client = client_open(harness)};
    char request[1000];
    snprintf(request, sizeof request, "POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n\r\n%s",
             strlen(body), body);
    client_send_text(harness, stream.client, request);
    return stream;
}

static void put(struct harness *harness, const char *key) {
    char body[100];
    snprintf(body, sizeof body, "{\"key\":\"%s\"}", key);
    struct reply reply = post(harness, "/v3/kv/put", body);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    harness->node->status.applied_index = harness->node->highest_index;
}

static bool append(void *context, const void *bytes, size_t size) {
    json_write_bytes(context, bytes, size);
    return true;
}

/* Applies a put directly to the state machine, bypassing the API. */
static void put_directly(struct harness *harness) {
    static const char command[] = "{\"put\":{\"key\":\"Yw==\"}}";
    struct json_writer ignored = {0};
    const struct machine_output output = {.append = append, .context = &ignored};
    raft_index index = ++harness->node->highest_index;
    machine_etcd()->apply(harness->node->machine_state, index, command, sizeof command - 1, output);
    harness->node->status.applied_index = index;
    json_writer_discard(&ignored);
}

#define ALL "\"key\":\"AA==\",\"range_end\":\"AA==\""
#define EVENT(key, revision)                                                                                               \
    "{\"kv\":{\"key\":\"" key "\",\"create_revision\":\"" revision "\",\"mod_revision\":\"" revision                       \
    "\",\"version\":\"1\"}}"
#define CREATED(revision) "{\"result\":{" HEADER(revision) ",\"created\":true}}\n"

START_TEST(each_message_is_one_chunk_and_each_revision_one_message) {
    struct harness *harness = gateway_begin();
    put(harness, "YQ==");
    put(harness, "Yg==");
    struct stream stream = begin(harness, "{\"create_request\":{" ALL ",\"start_revision\":\"2\"}}");
    expect(&stream, CREATED("3"));
    expect(&stream, "{\"result\":{" HEADER("3") ",\"events\":[" EVENT("YQ==", "2") "," EVENT("Yg==", "3") "]}}\n");
    put(harness, "Yw==");
    put(harness, "ZA==");
    expect(&stream, "{\"result\":{" HEADER("4") ",\"events\":[" EVENT("Yw==", "4") "]}}\n");
    expect(&stream, "{\"result\":{" HEADER("5") ",\"events\":[" EVENT("ZA==", "5") "]}}\n");
    stream_close(&stream);
    gateway_end(harness);
}
END_TEST

START_TEST(watch_of_a_compacted_revision_is_cancelled_and_closed) {
    struct harness *harness = gateway_begin();
    put(harness, "YQ==");
    put(harness, "Yg==");
    struct reply reply = post(harness, "/v3/kv/compaction", "{\"revision\":3}");
    reply_free(&reply);
    struct stream stream = begin(harness, "{\"create_request\":{" ALL ",\"start_revision\":2,\"watch_id\":7}}");
    expect(&stream, "{\"result\":{" HEADER("3") ",\"watch_id\":\"7\",\"created\":true}}\n");
    expect(&stream, "{\"result\":{\"header\":{" HEADER_IDS ",\"raft_term\":\"7\"},\"watch_id\":\"7\",\"canceled\":true,"
                    "\"compact_revision\":\"3\"}}\n");
    expect(&stream, "");
    ck_assert(client_sees_end(harness, stream.client));
    stream_close(&stream);
    gateway_end(harness);
}
END_TEST

START_TEST(watch_of_an_empty_range_is_rejected_in_its_first_message) {
    struct harness *harness = gateway_begin();
    struct stream stream = begin(harness, "{\"create_request\":{\"key\":\"Yg==\",\"range_end\":\"YQ==\"}}");
    expect(&stream, "{\"result\":{" HEADER("1") ",\"watch_id\":\"-1\",\"created\":true,\"canceled\":true,"
                                                "\"cancel_reason\":\"mvcc: watcher range is empty\"}}\n");
    expect(&stream, "");
    stream_close(&stream);
    gateway_end(harness);
}
END_TEST

START_TEST(progress_is_sent_on_request_and_periodically) {
    struct harness *harness = gateway_begin();
    put(harness, "YQ==");
    struct stream stream =
        begin(harness, "{\"create_request\":{" ALL ",\"progress_notify\":true}}\n{\"progress_request\":{}}");
    expect(&stream, CREATED("2"));
    expect(&stream, "{\"result\":{" HEADER("2") ",\"watch_id\":\"-1\"}}\n");
    for (int i = 0; i <= 5; i++) { /* Far shorter than any compaction interval. */
        harness->now_ms += 1000;
        harness_turn(harness);
        harness_turn(harness);
    }
    expect(&stream, "{\"result\":{" HEADER("2") "}}\n");
    stream_close(&stream);
    gateway_end(harness);
}
END_TEST

START_TEST(a_node_without_a_leader_ends_its_watches) {
    struct harness *harness = gateway_begin();
    put(harness, "YQ==");
    struct stream stream = begin(harness, "{\"create_request\":{" ALL "}}");
    expect(&stream, CREATED("2"));
    fake_node_begin_outage(harness->node, NODE_OUTAGE_NO_LEADER, ++harness->now_ms);
    expect(&stream, "{\"error\":{\"grpc_code\":14,\"code\":14,\"http_code\":503,\"message\":\"etcdserver: no leader\","
                    "\"http_status\":\"Service Unavailable\"}}\n");
    expect(&stream, "");
    stream_close(&stream);
    gateway_end(harness);
}
END_TEST

static void expect_watches(struct harness *harness, unsigned count) {
    struct reply reply = get(harness, "/metrics");
    char line[100];
    snprintf(line, sizeof line, "\nraftd_watches %u\n", count);
    ck_assert_ptr_nonnull(strstr(reply.body, line));
    reply_free(&reply);
}

START_TEST(disconnect_frees_the_watch) {
    struct harness *harness = gateway_begin();
    put(harness, "YQ==");
    struct stream first = begin(harness, "{\"create_request\":{" ALL "}}");
    struct stream second = begin(harness, "{\"create_request\":{" ALL "}}");
    expect(&first, CREATED("2"));
    expect(&second, CREATED("2"));
    expect_watches(harness, 2);
    harness->node->hold = true; /* The client disconnects during a query. */
    harness->node->status.applied_index++;
    harness_turn(harness);
    stream_close(&first);
    for (int i = 0; i < 10; i++) {
        harness_turn(harness);
    }
    harness->node->hold = false;
    put(harness, "Yg==");
    expect(&second, "{\"result\":{" HEADER("3") ",\"events\":[" EVENT("Yg==", "3") "]}}\n");
    expect_watches(harness, 1);
    stream_close(&second);
    gateway_end(harness);
}
END_TEST

/* If any one of several watches disconnects, the others still receive events. */
START_TEST(other_watches_survive_a_disconnect) {
    struct harness *harness = gateway_begin();
    put(harness, "YQ==");
    for (size_t gone = 0; gone < 3; gone++) {
        struct stream streams[3];
        raft_index revision = gone + 2;
        char created[200];
        snprintf(created, sizeof created,
                 "{\"result\":{\"header\":{" HEADER_IDS ",\"revision\":\"%d\",\"raft_term\":\"7\"},"
                 "\"created\":true}}\n",
                 (int)revision);
        for (size_t i = 0; i < 3; i++) {
            streams[i] = begin(harness, "{\"createRequest\":{\"key\":\"enp6\"}}");
            expect(&streams[i], created);
        }
        harness_hang_up(harness, streams[gone].client);
        free(streams[gone].bytes);
        put(harness, "enp6");
        for (size_t i = 0; i < 3; i++) {
            if (i != gone) {
                harness_until(harness, has_chunk, &streams[i]);
                ck_assert_ptr_nonnull(strstr(streams[i].bytes + streams[i].at, "\"events\":[{\"kv\":{\"key\":\"enp6\""));
                stream_close(&streams[i]);
            }
        }
    }
    gateway_end(harness);
}
END_TEST

#define ENDED(text)                                                                                                        \
    "{\"error\":{\"grpc_code\":14,\"code\":14,\"http_code\":503,\"message\":\"" text                                       \
    "\",\"http_status\":\"Service Unavailable\"}}\n"

START_TEST(ended_watch_reports_the_reason) {
    struct harness *harness = gateway_begin();
    put(harness, "YQ==");
    struct stream first = begin(harness, "{\"create_request\":{" ALL "}}");
    expect(&first, CREATED("2"));
    put(harness, "Yg==");
    expect(&first, "{\"result\":{" HEADER("3") ",\"events\":[" EVENT("Yg==", "3") "]}}\n");
    harness->node->hold = true;
    put_directly(harness);
    harness_turn(harness);
    problem_set(&harness->node->problem, PROBLEM_NOT_READY, false, "so it is");
    harness->node->hold = false;
    expect(&first, ENDED("etcdserver: no leader"));
    expect(&first, "");
    stream_close(&first);
    harness->node->problem.code = PROBLEM_NONE;
    struct stream second = begin(harness, "{\"create_request\":{" ALL "}}");
    expect(&second, CREATED("4"));
    api_stop_accepting(harness->api);
    expect(&second, ENDED("etcdserver: server stopped"));
    expect(&second, "");
    stream_close(&second);
    gateway_end(harness);
}
END_TEST

/* Returns the next message, which may span chunks. The caller frees it. */
static char *read_message(struct stream *stream, size_t *out_size) {
    struct json_writer message = {0};
    while (message.size == 0 || message.data[message.size - 1] != '\n') {
        harness_until(stream->harness, has_chunk, stream);
        char *end;
        unsigned long size = strtoul(stream->bytes + stream->at, &end, 16);
        json_write_bytes(&message, end + 2, size);
        stream->at = (size_t)(end + 2 - stream->bytes) + size + 2;
    }
    return json_writer_take(&message, out_size);
}

START_TEST(large_revision_is_one_message_that_is_written_while_the_client_reads) {
    enum { KEYS = 30000 };
    struct harness *harness = gateway_begin();
    put(harness, "YQ==");
    struct store *store = harness->node->machine_state;
    store_raise(store, MACHINE_LEVEL_EVENTS); /* For a longer history. */
    store_begin(store);
    for (uint32_t i = 0; i < KEYS; i++) {
        store_put(store, (struct json_span){(const char *)&i, sizeof i}, json_span_of(""), 0);
    }
    store_end(store);
    put(harness, "Yg==");
    struct stream stream = begin(harness, "{\"create_request\":{" ALL ",\"start_revision\":3}}");
    expect(&stream, CREATED("4"));
    size_t size;
    size_t offset;
    char *text = read_message(&stream, &size);
    struct json_span value;
    ck_assert(json_scan(text, size, &value, &offset));
    ck_assert(json_member(value, "result", &value) && json_member(value, "events", &value));
    size_t count = 0;
    for (struct json_cursor cursor = json_open(value); json_next_element(&cursor, &value);) {
        count++;
    }
    ck_assert_uint_eq(count, KEYS);
    ck_assert_uint_eq(harness->node->state_holds_taken, 1); /* The events outlive the turn. */
    expect(&stream, "{\"result\":{" HEADER("4") ",\"events\":[" EVENT("Yg==", "4") "]}}\n");
    free(text);
    stream_close(&stream);
    gateway_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, large_revision_is_one_message_that_is_written_while_the_client_reads);
    tcase_add_test(tcase, each_message_is_one_chunk_and_each_revision_one_message);
    tcase_add_test(tcase, watch_of_a_compacted_revision_is_cancelled_and_closed);
    tcase_add_test(tcase, watch_of_an_empty_range_is_rejected_in_its_first_message);
    tcase_add_test(tcase, progress_is_sent_on_request_and_periodically);
    tcase_add_test(tcase, a_node_without_a_leader_ends_its_watches);
    tcase_add_test(tcase, disconnect_frees_the_watch);
    tcase_add_test(tcase, other_watches_survive_a_disconnect);
    tcase_add_test(tcase, ended_watch_reports_the_reason);
}

CHECK_MAIN(add_tests)
