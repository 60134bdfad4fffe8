/* When a watch stream sends created, canceled and progress responses, and in which order. */
#include "tests/unit/api/etcd/rpc.h"

#define CREATE(rest)  "{\"create_request\":{\"key\":\"YQ==\"" rest "}}"
#define PROGRESS      "{\"progress_request\":{}}"
#define ID(id)        ",\"watch_id\":\"" id "\""
#define CANCEL(id)    "{\"cancel_request\":{\"watch_id\":" id "}}"
#define CREATED       ",\"created\":true"
#define CANCELED      ",\"canceled\":true"
#define AT(rev, rest) "{" HEADER(rev) rest "}"
#define KV            "{\"key\":\"YQ==\",\"create_revision\":\"3\",\"mod_revision\":\"3\",\"version\":\"1\"}"

struct watching {
    struct harness *harness;
    struct caller *caller;
    struct call_reply *reply;
    size_t at; /* Offset of the first response that the test has not checked. */
};

static void put_other_key(struct harness *harness) {
    struct reply reply = post(harness, "/v3/kv/put", "{\"key\":\"Yg==\"}");
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
}

/* Opens a stream at revision 2. If `hold` is true, the node does not yet serve the first request. */
static struct watching open_stream(const char *first, bool hold) {
    struct watching stream = {.harness = gateway_begin()};
    put_other_key(stream.harness);
    stream.harness->node->hold = hold;
    stream.caller = caller_open(stream.harness);
    stream.reply = begin_call(stream.caller, "/etcdserverpb.Watch/Watch", &etcd_watch_message_schema, first, false);
    caller_settle(stream.caller);
    return stream;
}

static void send_message(struct watching *stream, const char *text) {
    send_request(stream->caller, stream->reply, &etcd_watch_message_schema, text);
    caller_settle(stream->caller);
}

static void expect(struct watching *stream, const char *text) {
    next_message(stream->caller, stream->reply, &stream->at, &etcd_watch_response_schema, text);
}

static void expect_nothing(struct watching *stream) {
    caller_settle(stream->caller);
    ck_assert_uint_eq(stream->reply->size, stream->at);
}

static void close_stream(struct watching *stream) {
    expect_nothing(stream);
    caller_close(stream->caller);
    gateway_end(stream->harness);
}

START_TEST(negative_start_revision_is_rejected_and_uses_no_id) {
    struct watching stream = open_stream(CREATE(",\"start_revision\":-1"), false);
    expect(&stream, AT("2", ID("-1") CREATED CANCELED
                       ",\"cancel_reason\":\"etcdserver: mvcc: required revision has been compacted\""));
    send_message(&stream, CREATE(""));
    expect(&stream, AT("2", CREATED));
    close_stream(&stream);
}
END_TEST

/* A client resumes after the revision of a notification, so it would receive revisions 3 and 4 after a reconnect. */
START_TEST(watch_of_a_future_revision_gets_no_notification_before_it) {
    struct watching stream = open_stream(CREATE(",\"start_revision\":5,\"progress_notify\":true"), false);
    expect(&stream, AT("2", CREATED));
    for (int i = 0; i < 2; i++) {
        stream.harness->now_ms += GATEWAY_PROGRESS_MS;
        expect_nothing(&stream);
        put_other_key(stream.harness);
    }
    stream.harness->now_ms += GATEWAY_PROGRESS_MS;
    expect(&stream, AT("4", ""));
    close_stream(&stream);
}
END_TEST

START_TEST(progress_request_waits_until_a_future_watch_starts) {
    struct watching stream = open_stream(CREATE(",\"start_revision\":5"), false);
    expect(&stream, AT("2", CREATED));
    send_message(&stream, PROGRESS);
    put_other_key(stream.harness);
    expect_nothing(&stream);
    put_other_key(stream.harness);
    expect(&stream, AT("4", ID("-1")));
    expect_nothing(&stream);
    close_stream(&stream);
}
END_TEST

/* With `_i`, the stream has a second watch. */
START_TEST(progress_request_waits_until_a_future_watch_is_cancelled) {
    struct watching stream = open_stream(CREATE(ID("7") ",\"start_revision\":100"), false);
    expect(&stream, AT("2", ID("7") CREATED));
    if (_i == 1) {
        send_message(&stream, CREATE(ID("8")));
        expect(&stream, AT("2", ID("8") CREATED));
    }
    send_message(&stream, PROGRESS);
    expect_nothing(&stream);
    send_message(&stream, CANCEL("7"));
    expect(&stream, AT("2", ID("7") CANCELED));
    expect(&stream, AT("2", ID("-1")));
    close_stream(&stream);
}
END_TEST

START_TEST(early_cancel_is_confirmed_after_the_creation) {
    struct watching stream = open_stream(CREATE(ID("7")), true);
    send_message(&stream, CANCEL("7"));
    send_message(&stream, CREATE(ID("7")));
    stream.harness->node->hold = false;
    expect(&stream, AT("2", ID("7") CREATED));
    expect(&stream, AT("2", ID("7") CANCELED));
    expect(&stream, AT("2", ID("7") CREATED));
    close_stream(&stream);
}
END_TEST

START_TEST(rejected_watch_cannot_be_cancelled) {
    struct watching stream = open_stream(CREATE(",\"range_end\":\"YQ==\""), true);
    send_message(&stream, CANCEL("-1"));
    stream.harness->node->hold = false;
    expect(&stream, AT("2", ID("-1") CREATED CANCELED ",\"cancel_reason\":\"mvcc: watcher range is empty\""));
    close_stream(&stream);
}
END_TEST

START_TEST(watches_are_created_in_the_order_of_their_requests) {
    struct watching stream = open_stream(CREATE(ID("7")), true);
    struct fake_call *first = fake_node_last(stream.harness->node);
    first->answered = true; /* The node serves the later queries first. */
    stream.harness->node->hold = false;
    send_message(&stream, CREATE(ID("8")));
    send_message(&stream, CREATE(ID("9")));
    expect_nothing(&stream);
    first->answered = false;
    expect(&stream, AT("2", ID("7") CREATED));
    expect(&stream, AT("2", ID("8") CREATED));
    expect(&stream, AT("2", ID("9") CREATED));
    close_stream(&stream);
}
END_TEST

static bool discard(void *context, const void *bytes, size_t size) {
    (void)context;
    (void)bytes;
    (void)size;
    return true;
}

/* A follower that catches up applies many entries before its watches run. */
START_TEST(synced_watches_survive_a_compaction_of_changes_that_they_have_not_seen) {
    static const char *const commands[] = {"{\"put\":{\"key\":\"YQ==\"}}", "{\"deleterange\":{\"key\":\"YQ==\"}}",
                                           "{\"put\":{\"key\":\"Yg==\"}}", "{\"compaction\":{\"revision\":5}}",
                                           "{\"put\":{\"key\":\"Yg==\"}}", "{\"compaction\":{\"revision\":6}}"};
    struct watching stream = open_stream(CREATE(",\"prev_kv\":true"), false);
    send_message(&stream, "{\"create_request\":{\"key\":\"eg==\"}}");
    expect(&stream, AT("2", CREATED));
    expect(&stream, AT("2", ID("1") CREATED));
    struct node *node = stream.harness->node;
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        node->machine->apply(node->machine_state, ++node->highest_index, commands[i], strlen(commands[i]),
                             (struct machine_output){.append = discard});
    }
    expect(&stream, AT("3", ",\"events\":[{\"kv\":" KV "}]"));
    expect(
        &stream,
        AT("4", ",\"events\":[{\"type\":\"DELETE\",\"kv\":{\"key\":\"YQ==\",\"mod_revision\":\"4\"},\"prev_kv\":" KV "}]"));
    send_message(&stream, PROGRESS);
    expect(&stream, AT("6", ID("-1")));
    send_message(&stream, CREATE(",\"start_revision\":3"));
    expect(&stream, AT("6", ID("2") CREATED));
    expect(&stream, "{\"header\":{" HEADER_IDS ",\"raft_term\":\"7\"}" ID("2") CANCELED ",\"compact_revision\":\"6\"}");
    close_stream(&stream);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, negative_start_revision_is_rejected_and_uses_no_id);
    tcase_add_test(tcase, watch_of_a_future_revision_gets_no_notification_before_it);
    tcase_add_test(tcase, progress_request_waits_until_a_future_watch_starts);
    tcase_add_loop_test(tcase, progress_request_waits_until_a_future_watch_is_cancelled, 0, 2);
    tcase_add_test(tcase, early_cancel_is_confirmed_after_the_creation);
    tcase_add_test(tcase, rejected_watch_cannot_be_cancelled);
    tcase_add_test(tcase, watches_are_created_in_the_order_of_their_requests);
    tcase_add_test(tcase, synced_watches_survive_a_compaction_of_changes_that_they_have_not_seen);
}

CHECK_MAIN(add_tests)
