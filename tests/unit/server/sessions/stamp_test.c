#include "server/sessions/stamp.h"

#include "server/base/buffer.h"
#include "tests/support/check_main.h"

#include <stdio.h>
#include <string.h>

#define SEED  "0123456789abcdeffedcba9876543210"
#define STAMP "{\"utc_ms\":1767225600000,\"seed\":\"" SEED "\""

static const struct machine_stamp example = {
    .utc_ms = 1767225600000,
    .seed = {0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef, 0xfe, 0xdc, 0xba, 0x98, 0x76, 0x54, 0x32, 0x10}};

static void assert_text(struct json_span found, const char *expected) {
    ck_assert_uint_eq(found.size, strlen(expected));
    ck_assert(found.size == 0 || memcmp(found.data, expected, found.size) == 0);
}

/* The text is stored in the log. Each node must read the leader's time and seed from it, and the key to detect a retry. */
START_TEST(stamped_entry_keeps_its_time_seed_key_and_command) {
    static const struct {
        const char *key;
        const char *stamp;
    } rows[] = {{"", STAMP "}"}, {"\"pay-7\"", STAMP ",\"idempotency_key\":\"pay-7\"}"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct raft_entry entry = {
            .type = RAFT_COMMAND, .data = "[1]", .size = 3, .key = rows[i].key, .key_size = (uint32_t)strlen(rows[i].key)};
        assert_text(stamp_of_entry(&entry), "");
        assert_text(stamp_key_of_entry(&entry), rows[i].key);

        stamp_add(&entry, &example);
        assert_text(stamp_of_entry(&entry), rows[i].stamp);
        assert_text(stamp_key_of_entry(&entry), rows[i].key);
        assert_text((struct json_span){entry.data, entry.size}, "[1]");
        ck_assert_uint_eq(entry.buffer->size, entry.key_size + entry.size);
        struct machine_stamp found = {0};
        ck_assert(stamp_read(stamp_of_entry(&entry), &found));
        ck_assert_uint_eq(found.utc_ms, example.utc_ms);
        ck_assert_mem_eq(found.seed, example.seed, sizeof found.seed);
        buffer_release(entry.buffer);
    }
}
END_TEST

/* A follower checks each stamp that it receives, because the state machines would diverge on a partly read one. */
START_TEST(malformed_stamp_is_rejected) {
    static const char *const texts[] = {
        "",
        "\"pay-7\"",
        "{\"seed\":\"" SEED "\"}",
        "{\"utc_ms\":-1,\"seed\":\"" SEED "\"}",
        "{\"utc_ms\":1}",
        "{\"utc_ms\":1,\"seed\":1000000000000000000000000000000001}",
        "{\"utc_ms\":1,\"seed\":\"0123\"}",
        "{\"utc_ms\":1,\"seed\":\"" SEED "0\"}",
        "{\"utc_ms\":1,\"seed\":\"" SEED "x\"}",
        "{\"utc_ms\":1,\"seed\":\"0123456789ABCDEFFEDCBA9876543210\"}",
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct machine_stamp found;
        ck_assert_msg(!stamp_read(json_span_of(texts[i]), &found), "%s", texts[i]);
    }
}
END_TEST

START_TEST(stamp_is_accepted_up_to_its_size_limit) {
    for (int size = STAMP_TEXT_MAX; size <= STAMP_TEXT_MAX + 1; size++) {
        char text[STAMP_TEXT_MAX + 2];
        struct machine_stamp found;
        ck_assert_int_eq(snprintf(text, sizeof text, "%-*s}", size - 1, STAMP), size);
        ck_assert(stamp_read(json_span_of(text), &found) == (size == STAMP_TEXT_MAX));
    }
}
END_TEST

#define ATTRIBUTION "{\"by\":\"a\\\"b\",\"history_bytes\":0,\"utc_ms\":17"

START_TEST(attributed_entry_keeps_its_author_budget_time_key_and_command) {
    static const struct {
        const char *key;
        const char *stamp;
    } rows[] = {{"", ATTRIBUTION "}"}, {"\"pay-7\"", ATTRIBUTION ",\"idempotency_key\":\"pay-7\"}"}};
    const struct stamp_attribution given = {.by = author_from_name("a\"b"), .utc_ms = 17};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct raft_entry entry = {
            .type = RAFT_COMMAND, .data = "[1]", .size = 3, .key = rows[i].key, .key_size = (uint32_t)strlen(rows[i].key)};
        stamp_add_attribution(&entry, &given);
        assert_text(stamp_of_entry(&entry), rows[i].stamp);
        assert_text(stamp_key_of_entry(&entry), rows[i].key);
        assert_text((struct json_span){entry.data, entry.size}, "[1]");
        struct stamp_attribution found = {.history_bytes = 1};
        ck_assert(stamp_read_attribution(stamp_of_entry(&entry), &found));
        ck_assert(author_equals(&found.by, &given.by) && found.history_bytes == 0 && found.utc_ms == 17);
        buffer_release(entry.buffer);
    }
}
END_TEST

START_TEST(malformed_attribution_is_rejected) {
    static const char *const texts[] = {
        "",
        "\"pay-7\"",
        STAMP "}",
        ATTRIBUTION ",\"other\":1}",
        ATTRIBUTION ".5}",
        "{\"by\":\"\"}",
        "{\"by\":\"\",\"history_bytes\":1}",
        "{\"by\": \"\",\"history_bytes\":1,\"utc_ms\":1}",
        "{\"by\":[],\"history_bytes\":1,\"utc_ms\":1}",
        "{\"by\":\"\",\"history_bytes\":-1,\"utc_ms\":1}",
        "{\"by\":\"\",\"history_bytes\":1,\"utc_ms\":0}",
        "{\"by\":\"\",\"history_bytes\":1,\"utc_ms\":9007199254740992}",
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct stamp_attribution found;
        ck_assert_msg(!stamp_read_attribution(json_span_of(texts[i]), &found), "%s", texts[i]);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, attributed_entry_keeps_its_author_budget_time_key_and_command);
    tcase_add_test(tcase, malformed_attribution_is_rejected);
    tcase_add_test(tcase, stamped_entry_keeps_its_time_seed_key_and_command);
    tcase_add_test(tcase, malformed_stamp_is_rejected);
    tcase_add_test(tcase, stamp_is_accepted_up_to_its_size_limit);
}

CHECK_MAIN(add_tests)
