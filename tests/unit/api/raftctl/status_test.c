#include "api/raftctl/ctl.h"

#include "tests/support/check_main.h"

#include <string.h>

static char output[1024];

#define STATUS                                                                                                                             \
    "{\"id\":2,\"url\":\"http://b\",\"client_url\":\"http://B\",\"cluster_id\":\"c\",\"version\":\"1.2\",\"machine\":\"hashmap\","         \
    "\"role\":\"follower\",\"term\":3,\"leader\":{\"id\":1},\"first_index\":1,\"last_index\":40,\"commit_index\":39,\"applied_index\":38," \
    "\"configuration\":{\"voters\":[{\"id\":1},{\"id\":2}],\"learners\":[],\"outgoing\":[{\"id\":9}]},\"uptime_seconds\":63,"              \
    "\"storage_bytes\":102400,\"state_hash\":{\"index\":32,\"hash\":\"abc\"},\"diverged\":{\"since_index\":5},\"divergence_alarm\":true,"  \
    "\"disk\":{\"stalled\":true,\"full\":true},\"level\":{\"reached\":0,\"known\":1}}"

static bool print_status(const char *body) {
    FILE *original = stdout;
    stdout = fmemopen(output, sizeof output, "w");
    bool is_valid = status_print(&(struct raftclient_answer){.node = 2, .body = body, .body_size = strlen(body)});
    fclose(stdout);
    stdout = original;
    return is_valid;
}

START_TEST(a_cluster_is_read) {
    static const char text[] =
        "{\"leader\":1,\"term\":3,\"nodes\":[{\"id\":2,\"url\":\"http://b\",\"client_url\":\"http://B\",\"reachable\":true,"
        "\"status\":" STATUS
        "},{\"id\":3,\"url\":\"http://c\",\"client_url\":\"http://C\",\"reachable\":false,\"status\":null}]}";
    ck_assert(print_status(text));
    ck_assert_str_eq(output,
                     "node 1 leads in term 3; 1 of 2 nodes can be reached\n"
                     "ID  ROLE         TERM  APPLIED  COMMIT  LAST  STORAGE  UP   VERSION  URL\n"
                     "2   follower     3     38       39      40    0.1 MB   63s  1.2      http://B  its state differs\n"
                     "3   unreachable  -     -        -       -     -        -    -        http://C\n");
}
END_TEST

/* As a node that was removed tells it. */
START_TEST(who_leads_is_found_when_the_node_asked_does_not_know) {
    static const char text[] =
        "{\"leader\":0,\"term\":3,\"nodes\":[{\"id\":1,\"reachable\":true,\"status\":{\"role\":\"leader\",\"term\":2}},"
        "{\"id\":2,\"reachable\":true,\"status\":{\"role\":\"removed\",\"term\":3}},"
        "{\"id\":3,\"reachable\":true,\"status\":{\"role\":\"leader\",\"term\":4}}]}";
    ck_assert(print_status(text));
    ck_assert_ptr_nonnull(strstr(output, "node 3 leads in term 4;"));
}
END_TEST

START_TEST(what_is_strange_is_left_out) {
    static const char *const none[] = {"", "{", "[]", "{\"nodes\":{}}", "{}"};
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++) {
        ck_assert(!print_status(none[i]));
    }
    static const char strange[] =
        "{\"leader\":null,\"nodes\":[{},{\"id\":\"1\",\"reachable\":true,\"status\":[]},"
        "{\"reachable\":true,\"status\":{\"role\":7,\"term\":\"x\",\"leader\":null,\"configuration\":null,\"disk\":[],"
        "\"state_hash\":null}}]}";
    ck_assert(print_status(strange));
    ck_assert_ptr_nonnull(strstr(output, "node 2 knows no leader in term 0 (raftctl doctor says why); 1 of 3 nodes"));
}
END_TEST

START_TEST(each_trouble_is_named) {
    static const char *const cases[][2] = {
        {"\"divergence_alarm\":true", "states differ"},         {"\"halted\":true,\"rebuilding\":true", "halted"},
        {"\"rebuilding\":true", "rebuilding its state"},        {"\"disk\":{\"full\":true}", "disk full"},
        {"\"disk\":{\"stalled\":true}", "disk stalled"},        {"\"state\":{\"full\":true}", "quota reached"},
        {"\"state\":{\"nearly_full\":true}", "near its quota"}, {"", "older raftd (holds up new features)"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[1024];
        snprintf(text, sizeof text,
                 "{\"leader\":1,\"nodes\":[{\"id\":1,\"reachable\":true,\"status\":{%s}},"
                 "{\"id\":2,\"reachable\":true,\"status\":" STATUS "}]}",
                 cases[i][0]);
        ck_assert(print_status(text));
        ck_assert_ptr_nonnull(strstr(output, cases[i][1]));
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, a_cluster_is_read);
    tcase_add_test(tcase, each_trouble_is_named);
    tcase_add_test(tcase, who_leads_is_found_when_the_node_asked_does_not_know);
    tcase_add_test(tcase, what_is_strange_is_left_out);
}

CHECK_MAIN(add_tests)
