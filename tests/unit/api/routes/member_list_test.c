#include "api/routes/member_list.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <string.h>

START_TEST(the_configuration_lists_voters_and_learners) {
    struct harness *harness = harness_begin();
    harness->node->status.members.list[2].voter = false;
    struct reply reply = get(harness, "/v1/members");
    check_reply(&reply, 200,
                "{\"index\":1,\"voters\":[{\"id\":1,\"url\":\"http://node1.test:8001\"},"
                "{\"id\":2,\"url\":\"http://node2.test:8001\"}],"
                "\"learners\":[{\"id\":3,\"url\":\"http://node3.test:8001\"}],\"outgoing\":[]}");
    harness_end(harness);
}
END_TEST

START_TEST(pretty_indents_the_response) {
    static const char *const targets[] = {"/v1/members?pretty", "/v1/members?pretty=", "/v1/members?pretty=true"};
    struct harness *harness = harness_begin();
    harness->node->status.members.count = 1;
    strcpy(harness->node->status.members.list[0].url, "a\": {[, ]}\\");
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        struct reply reply = get(harness, targets[i]);
        check_reply(&reply, 200,
                    "{\n"
                    "  \"index\": 1,\n"
                    "  \"voters\": [\n"
                    "    {\n"
                    "      \"id\": 1,\n"
                    "      \"url\": \"a\\\": {[, ]}\\\\\"\n"
                    "    }\n"
                    "  ],\n"
                    "  \"learners\": [],\n"
                    "  \"outgoing\": []\n"
                    "}");
    }
    struct reply reply = get(harness, "/v1/members?pretty=yes");
    check_problem(&reply, 400, "bad_request", NULL);
    reply = get(harness, "/v1/members?pretty=false");
    check_reply(&reply, 200,
                "{\"index\":1,\"voters\":[{\"id\":1,\"url\":\"a\\\": {[, ]}\\\\\"}],\"learners\":[],\"outgoing\":[]}");
    harness_end(harness);
}
END_TEST

START_TEST(outside_a_cluster_there_is_none) {
    struct harness *harness = harness_begin();
    harness->node->status.cluster_id[0] = '\0';
    struct reply reply = get(harness, "/v1/members");
    check_problem(&reply, 503, "not_ready", NULL);
    harness_end(harness);
}
END_TEST

START_TEST(new_member_is_not_ready) {
    struct harness *harness = harness_begin();
    harness->node->is_new = true;
    struct reply reply = get(harness, "/v1/members");
    check_problem(&reply, 503, "not_ready", NULL);
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, new_member_is_not_ready);
    tcase_add_test(tcase, the_configuration_lists_voters_and_learners);
    tcase_add_test(tcase, pretty_indents_the_response);
    tcase_add_test(tcase, outside_a_cluster_there_is_none);
}

CHECK_MAIN(add_tests)
