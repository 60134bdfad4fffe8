#include "server/sessions/cluster_entry.h"

#include "tests/support/check_main.h"

#include <string.h>

/* These texts are stored in logs, and must never change. */
START_TEST(each_entry_round_trips_through_its_fixed_text) {
    const struct {
        struct cluster_entry entry;
        const char *text;
    } rows[] = {{{CLUSTER_ENTRY_TIME, 0, 0}, "{\"time\":true}"}, {{CLUSTER_ENTRY_LEVEL, 1, 0}, "{\"level\":1}"},
                {{CLUSTER_ENTRY_LEVEL, 2, 0}, "{\"level\":2}"},  {{CLUSTER_ENTRY_LEVEL, 3, 0}, "{\"level\":3}"},
                {{CLUSTER_ENTRY_LEVEL, 4, 0}, "{\"level\":4}"},  {{CLUSTER_ENTRY_LEVEL, 5, 0}, "{\"level\":5}"},
                {{CLUSTER_ENTRY_LEVEL, 6, 0}, "{\"level\":6}"},  {{CLUSTER_ENTRY_LEVEL, 7, 0}, "{\"level\":7}"},
                {{CLUSTER_ENTRY_LEVEL, 8, 0}, "{\"level\":8}"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct json_span text = cluster_entry_text(&rows[i].entry);
        struct cluster_entry read;
        ck_assert_uint_eq(text.size, strlen(rows[i].text));
        ck_assert_mem_eq(text.data, rows[i].text, text.size);
        ck_assert(cluster_entry_read(text, &read));
        ck_assert_int_eq(read.kind, rows[i].entry.kind);
        ck_assert_uint_eq(read.level, rows[i].entry.level);
    }
}
END_TEST

START_TEST(unknown_text_is_rejected) {
    static const char *const texts[] = {"{\"level\":99}", "{\"level\": 1}", "{\"time\":false}", "null", ""};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct cluster_entry read;
        ck_assert_msg(!cluster_entry_read((struct json_span){texts[i], strlen(texts[i])}, &read), "%s", texts[i]);
    }
}
END_TEST

START_TEST(budget_needs_its_exact_text_and_a_valid_size) {
    struct cluster_entry read;
    ck_assert(cluster_entry_read(json_span_of("{\"retry_bytes\":2147483648}"), &read));
    ck_assert(read.kind == CLUSTER_ENTRY_BUDGET && read.bytes == 2147483648);
    ck_assert(!cluster_entry_read(json_span_of("{\"retry_bytes\":2147483649}"), &read));
    ck_assert(!cluster_entry_read(json_span_of("{\"retry_bytes\":0}"), &read));
    ck_assert(!cluster_entry_read(json_span_of("{\"retry_bytes\":1,\"more\":1}"), &read));
}
END_TEST

START_TEST(token_entry_has_a_value_after_its_first_name) {
    static const char text[] = "{\"token\":\"expire\"}";
    struct raft_entry entry = {.type = RAFT_SESSION, .data = text, .size = sizeof text - 1};
    ck_assert(cluster_entry_is_token(&entry));
    entry.size = sizeof "{\"token\":" - 1;
    ck_assert(!cluster_entry_is_token(&entry));
}
END_TEST

START_TEST(cluster_entry_is_a_session_entry_with_data) {
    ck_assert(cluster_entry_is(&(struct raft_entry){.type = RAFT_SESSION, .data = "{\"level\":2}", .size = 11}));
    ck_assert(!cluster_entry_is(&(struct raft_entry){.type = RAFT_SESSION, .session = 17}));
    ck_assert(!cluster_entry_is(&(struct raft_entry){.type = RAFT_COMMAND, .data = "{\"level\":1}", .size = 11}));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, each_entry_round_trips_through_its_fixed_text);
    tcase_add_test(tcase, unknown_text_is_rejected);
    tcase_add_test(tcase, budget_needs_its_exact_text_and_a_valid_size);
    tcase_add_test(tcase, token_entry_has_a_value_after_its_first_name);
    tcase_add_test(tcase, cluster_entry_is_a_session_entry_with_data);
}

CHECK_MAIN(add_tests)
