#include "api/routes/cluster/cluster.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <stdio.h>
#include <string.h>

static const struct failover followed = {
    .term = 7,
    .before = 3,
    .leader = 2,
    .count = 2,
    .steps = {{.at_ms = 1000, .kind = FAILOVER_CONTACT, .term = 6, .node = 3},
              {.at_ms = 1300, .kind = FAILOVER_FOLLOWS, .term = 7, .node = 2}},
};
static const struct failover led = {
    .term = 7,
    .before = 3,
    .leader = 2,
    .count = 2,
    .steps = {{.at_ms = 1000, .kind = FAILOVER_CONTACT, .term = 6, .node = 3},
              {.at_ms = 1250, .kind = FAILOVER_LEADS, .term = 7}},
};

START_TEST(no_failover_is_404) {
    struct harness *harness = harness_begin();
    struct reply reply = get(harness, "/v1/failover");
    check_problem(&reply, 404, "not_found", NULL);
    harness_end(harness);
}
END_TEST

START_TEST(response_combines_records_of_all_members) {
    struct harness *first = harness_begin();
    struct harness *second = harness_create();
    second->node->status.id = 2;
    harness_start(second);
    first->other = second;
    struct members *members = &first->node->status.members;
    snprintf(members->list[1].url, sizeof members->list[1].url, "http://127.0.0.1:%u", api_port(second->api));
    strcpy(members->list[2].url, "http://127.0.0.1:1"); /* Nothing listens on this port. */
    first->node->failover = followed;
    first->node->events_ms = 5000;
    second->node->failover = led;
    second->node->events_ms = 9000;
    struct reply reply = get(first, "/v1/failover");
    ck_assert_uint_eq(reply.status, 200);
    ck_assert_ptr_nonnull(strstr(reply.body, "{\"term\":7,\"before\":3,\"leader\":2,\"time\":\"20"));
    ck_assert_ptr_nonnull(strstr(reply.body, "\"without_leader_ms\":250,\"nodes\":[{\"id\":1,"));
    ck_assert_ptr_nonnull(strstr(reply.body, "{\"step\":\"follows\",\"term\":7,\"node\":2,\"ago_ms\":3700}]}"));
    ck_assert_ptr_nonnull(strstr(reply.body, "{\"step\":\"leads\",\"term\":7,\"ago_ms\":7750}]}"));
    ck_assert_ptr_nonnull(strstr(reply.body, "{\"id\":3,\"state\":\"silent\"}]}"));
    reply_free(&reply);
    /* This node missed the failover, and reports an earlier one. */
    first->node->failover.term = 5;
    reply = get(first, "/v1/failover");
    ck_assert_ptr_nonnull(strstr(reply.body, "\"nodes\":[{\"id\":1,\"state\":\"unrecorded\"},{\"id\":2,"));
    reply_free(&reply);
    harness_end(first);
    harness_end(second);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, no_failover_is_404);
    tcase_add_test(tcase, response_combines_records_of_all_members);
}

CHECK_MAIN(add_tests)
