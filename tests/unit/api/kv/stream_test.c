#include "api/kv/stream_id.h"
#include "api/routes/event_stream.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/stream_reader.h"

#define TARGET "/v1/kv/a/?prefix&watch"

static bool deliver(struct stream *stream, const struct key_event *event) {
    return stream->call->key_watcher.event(stream->call->context, event);
}

START_TEST(id_of_an_event_is_the_position_of_the_next_request) {
    struct harness *harness = harness_begin();
    struct stream stream;
    stream_request(&stream, harness, "1.0", TARGET "&consistency=lease&min_index=5&timeout=2s", "", FAKE_WATCH_KEYS);
    ck_assert(stream.call->consistency == NODE_LEASE && stream.call->min_index == 5 && stream.call->timeout_ms == 2000);
    deliver(&stream, &(struct key_event){.kind = KEY_EVENT_PUT,
                                         .entry = {json_span_of("a/\n"), json_span_of("[1,\n2]"), 9, .ttl_ms = 5},
                                         .position = {KEY_COPY_PARTIAL, 10, 12, json_span_of("a/\n")}});
    until_text(&stream, "-10-12-pCg\ndata: {\"key\":\"a/\\n\",\"value\":[1, 2],\"modified\":9}\n\n");
    char head[128];
    const char *id = strstr(stream.bytes, "event: put\nid: ") + strlen("event: put\nid: ");
    snprintf(head, sizeof head, "Last-Event-ID: %.*s\r\n", (int)strcspn(id, "\n"), id);
    struct stream back;
    stream_request(&back, harness, "1.0", TARGET, head, FAKE_WATCH_KEYS);
    const struct key_position *position = &back.call->position;
    ck_assert(position->copy == KEY_COPY_PARTIAL && position->since == 10 && position->seen == 12);
    ck_assert_str_eq(position->last_key.data, "a/\n");
    stream_close(&back);
    stream_request(&back, harness, "1.0", "/v1/kv/a/?watch", head, FAKE_WATCH_KEYS);
    ck_assert(back.call->position.copy == KEY_COPY_UNKNOWN && back.call->position.seen == 0);
    stream_close(&back);
    stream_close(&stream);
    harness_end(harness);
}
END_TEST

START_TEST(keep_alive_carries_the_current_position) {
    struct harness *harness = harness_begin();
    struct stream stream;
    stream_request(&stream, harness, "1.0", TARGET, "", FAKE_WATCH_KEYS);
    ck_assert_uint_eq(stream.call->timeout_ms, NODE_QUERY_WATCH_SILENT_MS);
    deliver(&stream, &(struct key_event){.kind = KEY_EVENT_SYNCED, .position = {KEY_COPY_WHOLE, 12, 12, {0}}});
    until_text(&stream, "-12-12-w\ndata: {\"index\":12}\n\n");
    stream.call->position = (struct key_position){KEY_COPY_WHOLE, 99, 99, {0}};
    pass(harness, EVENT_STREAM_COMMENT_MS);
    until_text(&stream, "-99-99-w\n\n:\n\n");
    stream_close(&stream);
    harness_end(harness);
}
END_TEST

START_TEST(an_id_holds_any_key_and_fits_in_a_header_line) {
    char key[PAIR_KEY_SIZE_MAX];
    char parsed[PAIR_KEY_SIZE_MAX];
    for (size_t i = 0; i < sizeof key; i++) {
        key[i] = (char)(255 - i * 7);
    }
    const struct kv_stream_scope scope = kv_stream_scope_of("cluster", json_span_of(""), true);
    struct key_position position = {KEY_COPY_PARTIAL, 1, 2, {key, sizeof key - (size_t)_i}};
    struct json_writer id = {0};
    kv_stream_id_write(&id, &scope, &position);
    ck_assert_uint_lt(id.size, 5500);
    ck_assert(kv_stream_id_parse((struct json_span){id.data, id.size}, &scope, &position, parsed));
    ck_assert_uint_eq(position.last_key.size, sizeof key - (size_t)_i);
    ck_assert_mem_eq(parsed, key, position.last_key.size);
    json_writer_discard(&id);
}
END_TEST

START_TEST(malformed_ids_are_rejected) {
    static const char *const tails[] = {"",         "-",           "-1-2",     "-1-2-",
                                        "-2-1-w",   "--2-w",       "-1-2-x",   "-1-2-w0",
                                        "-1-2-w00", "-1-2-p00000", "-1-2-pz+", "-1-99999999999999999-w"};
    static char id[3 * PAIR_KEY_SIZE_MAX];
    char key[PAIR_KEY_SIZE_MAX];
    struct key_position position;
    const struct kv_stream_scope scope = kv_stream_scope_of("cluster", json_span_of("a/"), true);
    for (size_t i = 0; i < sizeof tails / sizeof *tails; i++) {
        snprintf(id, sizeof id, "%s%s", scope.hash, tails[i]);
        ck_assert_msg(!kv_stream_id_parse(json_span_of(id), &scope, &position, key), "%s", id);
    }
    const int length = snprintf(id, sizeof id, "%s-1-2-pAAA", scope.hash);
    ck_assert(kv_stream_id_parse((struct json_span){id, (size_t)length}, &scope, &position, key));
    ck_assert_msg(!kv_stream_id_parse((struct json_span){id, (size_t)length + 1}, &scope, &position, key),
                  "NUL is no letter");
    for (int size = PAIR_KEY_SIZE_MAX; size <= PAIR_KEY_SIZE_MAX + 1; size++) {
        snprintf(id, sizeof id, "%s-1-2-p%0*d", scope.hash, (4 * (size - 2) + 2) / 3, 0);
        ck_assert(kv_stream_id_parse(json_span_of(id), &scope, &position, key) == (size == PAIR_KEY_SIZE_MAX));
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, id_of_an_event_is_the_position_of_the_next_request);
    tcase_add_test(tcase, keep_alive_carries_the_current_position);
    tcase_add_loop_test(tcase, an_id_holds_any_key_and_fits_in_a_header_line, 0, 3);
    tcase_add_test(tcase, malformed_ids_are_rejected);
}

CHECK_MAIN(add_tests)
