/* A oneof has one member in both encodings, so that a request runs as it was checked. */
#include "server/machine/etcd/etcd.h"
#include "server/machine/etcd/codec/protobuf.h"
#include "server/machine/etcd/request.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>

#define BYTES(literal) ((struct json_span){literal, sizeof(literal) - 1})
#define PUT_AND_TXN    TXN("\"success\":[{\"request_put\":{" KEY("YQ==") "},\"request_txn\":{}}]")

static const char *const members[] = {"\"request_range\":{" ALL "}", "\"request_put\":{" KEY("Yg==") "}",
                                      "\"requestDeleteRange\":{" ALL "}", "\"request_txn\":{}"};
static const char *const places[] = {TXN("\"success\":[{%s,%s}]"), TXN("\"failure\":[{%s,%s}]"),
                                     TXN("\"success\":[{\"request_txn\":{\"success\":[{%s,%s}]}}]")};

START_TEST(operation_with_two_members_is_rejected) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    driver_apply(&etcd, PUT("YQ==", "MQ=="));
    for (size_t first = 0; first < 4; first++) {
        for (size_t offset = 1; offset < 4; offset++) {
            char text[300];
            sprintf(text, places[_i], members[first], members[(first + offset) % 4]);
            ck_assert_ptr_nonnull(strstr(driver_query_refusal(&etcd, text), "oneof"));
            ck_assert_ptr_nonnull(strstr(driver_refusal(&etcd, text), "oneof"));
        }
    }
    ck_assert_uint_eq(etcd_revision(etcd.state), 2);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(other_ambiguous_requests_are_rejected) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    ck_assert_str_eq(driver_refusal(&etcd, TXN("\"compare\":[{" KEY("YQ==") ",\"version\":1,\"value\":\"MQ==\"}]")),
                     "\"version\" and \"value\" are members of a oneof: set only one of them");
    ck_assert_str_eq(driver_query_refusal(&etcd, "{\"range\":{" ALL "},\"put\":{" KEY("YQ==") "}}"),
                     "\"range\" and \"put\" are two requests: send one at a time, or a \"txn\"");
    struct etcd_watch_message message;
    struct etcd_arena arena = {0};
    struct etcd_why why;
    ck_assert(!etcd_message_read(&etcd_watch_message_schema, BYTES("{\"create_request\":{},\"progress_request\":{}}"),
                                 &message, &arena, &why));
    etcd_arena_free(&arena);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(null_and_zero_members_do_not_count) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    driver_apply(&etcd, "{\"put\":{" KEY("YQ==") "},\"comment\":\"a note\"}");
    const char *result = driver_apply(
        &etcd,
        TXN("\"compare\":[{" KEY("YQ==") ",\"target\":\"MOD\",\"version\":0,\"mod_revision\":2,\"value\":\"\"}],"
                                         "\"success\":[{\"request_range\":null,\"request_put\":{" KEY("YQ==") "}}]"));
    ck_assert_ptr_nonnull(strstr(result, "\"succeeded\":true"));
    ck_assert_uint_eq(etcd_revision(etcd.state), 3);
    driver_destroy(&etcd);
}
END_TEST

/* An older node may have accepted the command, and has applied its first member. */
START_TEST(old_log_entries_replay_but_new_ones_are_rejected) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    struct json_span command = BYTES(PUT_AND_TXN);
    ck_assert_int_eq(etcd.machine->check(command.data, command.size, bytes_output(&etcd.why)), MACHINE_REFUSED);
    driver_query_refusal(&etcd, PUT_AND_TXN);
    ck_assert_uint_eq(etcd_revision(etcd.state), 1);
    ck_assert_int_eq(etcd.machine->apply(etcd.state, ++etcd.index, command.data, command.size, bytes_output(&etcd.result)),
                     MACHINE_DONE);
    ck_assert_uint_eq(etcd_revision(etcd.state), 2);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(old_log_entry_with_a_repeated_member_applies_the_last) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    const struct json_span command = BYTES("{\"put\":{" KEY("YQ==") "," KEY("Yg==") "}}");
    ck_assert_int_eq(etcd.machine->check(command.data, command.size, bytes_output(&etcd.why)), MACHINE_REFUSED);
    ck_assert_int_eq(etcd.machine->apply(etcd.state, ++etcd.index, command.data, command.size, bytes_output(&etcd.result)),
                     MACHINE_DONE);
    ck_assert_ptr_nonnull(strstr(driver_query(&etcd, "{\"range\":{" ALL "}}"), KEY("Yg==")));
    driver_destroy(&etcd);
}
END_TEST

static void assert_decoded_txn(struct json_span bytes, const char *expected, bool read_only) {
    struct etcd_request request = {.call = ETCD_CALL_TXN};
    struct etcd_arena arena = {0};
    struct etcd_why why;
    struct json_writer writer = {0};
    size_t size;
    ck_assert(protobuf_read(etcd_request_schema(request.call), bytes, &request.txn, &arena, &why));
    ck_assert(etcd_is_query(NULL, &request) == read_only);
    etcd_request_write(&request, &writer);
    char *text = json_writer_take(&writer, &size);
    ck_assert_str_eq(text, expected);
    free(text);
    etcd_arena_free(&arena);
}

START_TEST(last_member_counts_in_protobuf) {
    assert_decoded_txn(BYTES("\x12\x07\x12\x03\x0a\x01z\x22\x00"), TXN("\"success\":[{\"request_txn\":{}}]"), true);
    assert_decoded_txn(BYTES("\x12\x07\x22\x00\x12\x03\x0a\x01z"), TXN("\"success\":[{\"request_put\":{" KEY("eg==") "}}]"),
                       false);
    assert_decoded_txn(BYTES("\x0a\x0a\x1a\x01z\x20\x01\x3a\x01v\x30\x05"),
                       TXN("\"compare\":[{" KEY("eg==") ",\"mod_revision\":\"5\"}]"), true);
    struct etcd_watch_message message;
    struct etcd_arena arena = {0};
    struct etcd_why why;
    ck_assert(protobuf_read(&etcd_watch_message_schema, BYTES("\x0a\x00\x12\x00"), &message, &arena, &why));
    ck_assert(message.create_request == NULL && message.cancel_request != NULL);
    etcd_arena_free(&arena);
}
END_TEST

static struct driver restore_copy(struct driver *etcd) {
    struct bytes snapshot = driver_snapshot(etcd);
    struct driver copy = etcd_driver();
    ck_assert(driver_restore(&copy, snapshot.data, snapshot.size, SIZE_MAX));
    copy.index = etcd->index;
    bytes_free(&snapshot);
    return copy;
}

/* In an old entry, a second member hides a put from the check of its lease. That lease is then granted before the raise,
 * or after it. */
START_TEST(key_that_was_put_before_its_lease_ends_with_it_on_every_node) {
    struct json_span put = BYTES(TXN("\"success\":[{\"request_put\":{" KEY("YQ==") ",\"lease\":7},\"request_txn\":{}}]"));
    struct driver nodes[3];
    nodes[0] = etcd_driver_at(MACHINE_LEVEL_LIMITS);
    nodes[0].machine->apply(nodes[0].state, ++nodes[0].index, put.data, put.size, bytes_output(&nodes[0].result));
    nodes[1] = restore_copy(&nodes[0]);
    for (int step = 0; step < 2; step++) {
        for (size_t i = 0; i < 2; i++) {
            if (step == _i) {
                driver_apply(&nodes[i], "{\"grant\":{\"ID\":7}}");
            } else {
                nodes[i].machine->raise(nodes[i].state, MACHINE_LEVEL_EVENTS, ++nodes[i].index);
            }
        }
    }
    nodes[2] = restore_copy(&nodes[0]);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_str_eq(driver_apply(&nodes[i], "{\"revoke\":{\"ID\":7}}"), AT("3"));
        driver_destroy(&nodes[i]);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, operation_with_two_members_is_rejected, 0, (int)(sizeof places / sizeof places[0]));
    tcase_add_test(tcase, other_ambiguous_requests_are_rejected);
    tcase_add_test(tcase, null_and_zero_members_do_not_count);
    tcase_add_loop_test(tcase, old_log_entries_replay_but_new_ones_are_rejected, 1, MACHINE_LEVEL_EVENTS);
    tcase_add_test(tcase, old_log_entry_with_a_repeated_member_applies_the_last);
    tcase_add_loop_test(tcase, key_that_was_put_before_its_lease_ends_with_it_on_every_node, 0, 2);
    tcase_add_test(tcase, last_member_counts_in_protobuf);
}

CHECK_MAIN(add_tests)
