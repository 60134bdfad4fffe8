/* The facts that decide which cure is safe. */
#include "api/routes/doctor/checkup_facts.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/routes/doctor/checkup_fixture.h"

static uint64_t find_facts(raft_node_id id) {
    return checkup_find_facts(checkup, checkup_find(checkup, id));
}

START_TEST(healthy_member_is_heard_and_replaceable) {
    checkup->nodes[1].reported_leader = 1;
    ck_assert_uint_eq(find_facts(1), SELF | IN_CONTACT | REPLACEABLE);
    ck_assert_uint_eq(find_facts(2), IN_CONTACT | REPLACEABLE);
}
END_TEST

START_TEST(only_a_node_that_responds_is_known_to_be_empty) {
    empty_disk(2);
    lose_contact(2);
    ck_assert_uint_eq(find_facts(2), EMPTY | REPLACEABLE);
    silence_node_2(PEERS_REFUSED);
    ck_assert_uint_eq(find_facts(2), REPLACEABLE);
}
END_TEST

START_TEST(one_voter_in_another_cluster_leaves_the_majority) {
    move_to_another_cluster(2);
    lose_contact(2);
    ck_assert_uint_eq(find_facts(2), ELSEWHERE | REPLACEABLE);
    checkup->nodes[1].reported_leader = 2;
    ck_assert_uint_eq(find_facts(2), ELSEWHERE | LEADS_ELSEWHERE | REPLACEABLE);
}
END_TEST

START_TEST(no_node_is_replaceable_without_a_leader) {
    nobody_leads(0);
    ck_assert_uint_eq(find_facts(2), 0);
}
END_TEST

START_TEST(removed_node_is_alone_if_no_voter_responds) {
    nobody_leads(2);
    ck_assert_uint_eq(find_facts(1), SELF | NO_MAJORITY | VOTERS_SILENT);
    strcpy(checkup->nodes[0].role, "removed");
    ck_assert_uint_eq(find_facts(1), SELF | NO_MAJORITY | VOTERS_SILENT | ALONE);
}
END_TEST

START_TEST(silent_learner_is_no_silent_voter) {
    nobody_leads(0);
    struct checkup_node *learner = add_voter_like(2);
    learner->voter = learner->answered = false;
    empty_disk(2);
    empty_disk(3);
    ck_assert_uint_eq(find_facts(1), SELF | NO_MAJORITY | MAJORITY_LOST);
}
END_TEST

START_TEST(replacement_counts_neither_learners_nor_contradicted_voters) {
    add_voter_like(2)->voter = false;
    ck_assert(checkup_is_replaceable(checkup, &checkup->nodes[1]));
    checkup->nodes[2].contradicted_at = 7;
    ck_assert(!checkup_is_replaceable(checkup, &checkup->nodes[1]));
}
END_TEST

START_TEST(node_is_stopped_if_its_port_is_closed_or_its_pod_has_no_name) {
    static const struct {
        enum service_manager manager;
        enum peers_failure failure;
        bool has_responded; /* To one of the doctor's two requests. */
        bool is_stopped;
    } cases[] = {
        {SERVICE_SYSTEMD, PEERS_REFUSED, false, true},  {SERVICE_SYSTEMD, PEERS_REFUSED, true, false},
        {SERVICE_SYSTEMD, PEERS_NO_NAME, false, false}, {SERVICE_HELM, PEERS_NO_NAME, false, true},
        {SERVICE_HELM, PEERS_NO_ROUTE, false, false},
    };
    struct checkup_node *node = &checkup->nodes[1];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        checkup->service.manager = cases[i].manager;
        node->failure = cases[i].failure;
        node->answered = cases[i].has_responded;
        ck_assert_msg(checkup_is_stopped(checkup, node) == cases[i].is_stopped, "case %zu", i);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, given_a_healthy_cluster, end);
    tcase_add_test(tcase, healthy_member_is_heard_and_replaceable);
    tcase_add_test(tcase, only_a_node_that_responds_is_known_to_be_empty);
    tcase_add_test(tcase, one_voter_in_another_cluster_leaves_the_majority);
    tcase_add_test(tcase, no_node_is_replaceable_without_a_leader);
    tcase_add_test(tcase, removed_node_is_alone_if_no_voter_responds);
    tcase_add_test(tcase, silent_learner_is_no_silent_voter);
    tcase_add_test(tcase, replacement_counts_neither_learners_nor_contradicted_voters);
    tcase_add_test(tcase, node_is_stopped_if_its_port_is_closed_or_its_pod_has_no_name);
}

CHECK_MAIN(add_tests)
