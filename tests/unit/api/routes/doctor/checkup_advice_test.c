/* How the advice depends on the manager of the nodes, and on what is safe in the state of the cluster. */
#include "tests/support/check_main.h"
#include "tests/unit/api/routes/doctor/checkup_fixture.h"

static const struct checkup_finding *find_under(enum service_manager manager, const char *code) {
    checkup->service.manager = manager;
    checkup_judge(checkup, findings);
    return finding_of(code);
}

static const struct checkup_finding *find_with_bundle(const char *code) {
    checkup->service.has_bundle = true;
    return find_under(SERVICE_SYSTEMD, code);
}

static void remove_node_1(size_t silent_members) {
    nobody_leads(silent_members);
    checkup->nodes[0].member = checkup->nodes[0].voter = false;
    strcpy(checkup->nodes[0].role, "removed");
}

/* -- Under any manager -- */

START_TEST(local_command_names_the_machine_to_run_it_on) {
    checkup->nodes[1].full = true;
    says(find_under(SERVICE_SYSTEMD, "disk_full")->command, "on its machine");
    assert_lacks(find_under(SERVICE_COMPOSE, "disk_full")->command, "on its machine");
}
END_TEST

START_TEST(stopped_voters_are_no_choice_if_the_majority_needs_all) {
    nobody_leads(0);
    empty_disk(3);
    silence_node_2(PEERS_REFUSED);
    assert_begins(find_under(SERVICE_SYSTEMD, "no_leader")->command, "start node 2: ");
}
END_TEST

START_TEST(stopped_learner_is_not_started_for_a_majority) {
    nobody_leads(0);
    empty_disk(3);
    silence_node_2(PEERS_REFUSED);
    add_voter_like(1)->voter = false;
    assert_begins(find_under(SERVICE_SYSTEMD, "no_leader")->command, "start node 2: ");
}
END_TEST

START_TEST(stopped_voter_is_asked_for_its_leader_rather_than_one_that_waits) {
    nobody_leads(0);
    not_answered(2, "connection refused", PEERS_REFUSED);
    strcpy(checkup->nodes[2].role, "waiting");
    says(find_under(SERVICE_SYSTEMD, "no_leader")->command, "check whether node 2 has a leader");

    nobody_leads(0);
    strcpy(checkup->nodes[1].role, "waiting");
    not_answered(3, "connection refused", PEERS_REFUSED);
    says(find_under(SERVICE_SYSTEMD, "no_leader")->command, "check whether node 3 has a leader");
}
END_TEST

START_TEST(dead_voter_is_started_before_a_frozen_one_is_examined) {
    nobody_leads(2);
    not_answered(2, "connection refused", PEERS_REFUSED);
    not_answered(3, "timed out", PEERS_NO_ROUTE);
    const struct checkup_finding *found = find_under(SERVICE_SYSTEMD, "no_leader");
    ck_assert_uint_eq(found->step_count, 5);
    ck_assert_str_eq(found->steps[0].words, "start node 2");
    ck_assert_str_eq(found->steps[0].command.text, "systemctl start raftd");
    ck_assert_str_eq(found->steps[1].command.text, "raftd doctor http://node3.test:8001");
    says(found->steps[2].words, "firewall");
    ck_assert_str_eq(found->steps[3].words, "if node 3 hangs");
    ck_assert_str_eq(found->steps[3].command.text, "systemctl restart raftd");
    says(found->steps[4].words, "When a majority is lost");
}
END_TEST

/* A pipe gets the steps as one line, which a shell must accept. */
START_TEST(node_that_may_be_cut_off_gives_a_line_to_paste) {
    nobody_leads(2);
    not_answered(2, "timed out", PEERS_NO_ROUTE);
    not_answered(3, "timed out", PEERS_NO_ROUTE);
    assert_begins(find_under(SERVICE_SYSTEMD, "no_leader")->command, "raftd doctor http://node2.test:8001   # ");
}
END_TEST

/* Only node 4 takes part. Node 5 rejects its token, and the nodes of the list are stopped. */
START_TEST(compose_starts_the_listed_nodes_with_a_warning_while_another_rejects) {
    nobody_leads(2);
    add_voter_like(0);
    add_voter_like(2);
    checkup->self = 4;
    checkup->nodes[0].answered = false;
    checkup->reach[3][4] = CHECKUP_TOKEN_REFUSED;
    const char *command = find_under(SERVICE_COMPOSE, "no_leader")->command;
    assert_begins(command,
                  "only if node 1, 2 or 3 still has its volume: docker compose up -d --no-recreate node1 node2 node3   # ");
    says(command, "otherwise they form an empty cluster");
}
END_TEST

/* Node 1 is a permanent learner, and has had no leader for a long time. Both voters are silent. */
static void given_a_lone_learner(enum peers_failure failure) {
    nobody_leads(2);
    checkup->nodes[0].voter = false;
    strcpy(checkup->nodes[0].role, "learner");
    checkup->leaderless_ms = CHECKUP_LOST_MS;
    not_answered(2, "no response", failure);
    not_answered(3, "no response", failure);
}

static void assert_names_the_failover_last(const struct checkup_finding *found) {
    says(found->steps[0].words, "whether the voters are really gone");
    says(found->steps[0].remark, "a broken link looks the same");
    ck_assert_str_eq(found->steps[found->step_count - 1].words,
                     "only if they are gone for good: docs/standby.md, \"Fail over to the standby\"");
    assert_lacks(found->command, "recover");
}

START_TEST(learner_without_voters_names_the_failover_to_the_standby) {
    static const enum peers_failure failures[] = {PEERS_REFUSED, PEERS_NO_ROUTE, PEERS_NO_NAME};
    for (size_t i = 0; i < sizeof failures / sizeof *failures; i++) {
        given_a_lone_learner(failures[i]);
        assert_names_the_failover_last(find_under(SERVICE_SYSTEMD, "no_leader"));
        assert_names_the_failover_last(find_with_bundle("no_leader"));
    }
}
END_TEST

START_TEST(learner_is_no_standby_while_it_joins_or_a_voter_runs) {
    given_a_lone_learner(PEERS_NO_ROUTE);
    assert_lacks(find_under(SERVICE_COMPOSE, "no_leader")->command, "standby");
    checkup->nodes[0].promote = true;
    assert_lacks(find_under(SERVICE_SYSTEMD, "no_leader")->command, "standby");

    given_a_lone_learner(PEERS_NO_ROUTE);
    checkup->nodes[1].answered = true;
    assert_lacks(find_under(SERVICE_SYSTEMD, "no_leader")->command, "standby");

    given_a_lone_learner(PEERS_NO_ROUTE);
    checkup->reach[0][1] = CHECKUP_TOKEN_REFUSED;
    assert_lacks(find_under(SERVICE_SYSTEMD, "no_leader")->command, "standby");
}
END_TEST

START_TEST(neither_a_removed_node_nor_a_waiting_voter_is_a_standby) {
    remove_node_1(2);
    ck_assert(!checkup_is_lone_standby(checkup));

    nobody_leads(2);
    strcpy(checkup->nodes[0].role, "waiting");
    ck_assert(!checkup_is_lone_standby(checkup));
}
END_TEST

START_TEST(follower_that_is_silent_at_its_url_may_advertise_a_wrong_one) {
    silence_node_2(PEERS_REFUSED);
    const struct checkup_finding *found = find_under(SERVICE_SYSTEMD, "member_silent");
    says(found->problem, "node 2 follows the leader");
    says(found->command, "give node 2 an --advertise address");
}
END_TEST

START_TEST(all_data_is_saved_before_a_contradiction_is_resolved) {
    checkup->nodes[2].contradicted_at = 7;
    const struct checkup_finding *found = find_under(SERVICE_SYSTEMD, "contradicted");
    ck_assert_uint_eq(found->node, 3);
    says(found->evidence, "the logs differ at entry 7");
    ck_assert_str_eq(found->steps[0].command.text,
                     "raftctl --endpoints http://node3.test:8001 snapshot save --consistency stale FILE");
    says(found->steps[0].remark, "the other nodes, too");
    says(found->steps[1].words, "then choose a state");
}
END_TEST

START_TEST(container_without_a_host_name_is_probably_stopped) {
    silence_node_2(PEERS_NO_NAME);
    lose_contact(2);
    says(find_under(SERVICE_CONTAINER, "member_silent")->problem, "probably stopped");
    says(find_under(SERVICE_KUBERNETES, "member_silent")->problem, "probably stopped");
    says(find_under(SERVICE_HELM, "member_silent")->problem, "probably stopped");
    says(find_under(SERVICE_SYSTEMD, "member_silent")->problem, "cannot resolve its host name");
}
END_TEST

START_TEST(removed_node_reports_whether_a_member_responds) {
    remove_node_1(0);
    ck_assert_str_eq(find_under(SERVICE_SYSTEMD, "removed")->evidence, "its role is removed");
    remove_node_1(2);
    ck_assert_str_eq(find_under(SERVICE_SYSTEMD, "removed")->evidence, "its role is removed, and no member responds");
}
END_TEST

START_TEST(advice_for_a_lost_file_undoes_its_likely_cause) {
    static const char *const cases[][2] = {
        {"lock", "FILE   # stop the other process; then start it"},
        {"log.db", "the node resumes by itself; otherwise start it"},
        {"snapshots", "the node resumes by itself; otherwise start it"},
        {"log.db/000005.ldb", "FILE   # then start it"},
    };
    struct checkup_node *node = &checkup->nodes[1];
    node->files_deleted = true;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        snprintf(node->lost_file, sizeof node->lost_file, "%s", cases[i][0]);
        says(find_under(SERVICE_SYSTEMD, "files_deleted")->command, cases[i][1]);
    }
}
END_TEST

START_TEST(ping_is_advised_only_outside_containers_and_with_a_known_host) {
    checkup->peers[0][1].match_index = checkup->peers[1][1].match_index = 39;
    says(find_under(SERVICE_SYSTEMD, "voter_stuck")->command, "ping ");
    assert_lacks(find_under(SERVICE_COMPOSE, "voter_stuck")->command, "ping ");
    strcpy(checkup->nodes[0].url, "http://node1.test");
    assert_lacks(find_under(SERVICE_SYSTEMD, "voter_stuck")->command, "ping ");
}
END_TEST

START_TEST(link_is_the_cause_only_if_it_blocks_a_leader_of_this_cluster) {
    nobody_leads(0);
    checkup->reach[1][0] = CHECKUP_NOT_REACHED;
    assert_lacks(find_under(SERVICE_SYSTEMD, "no_leader")->command, "repair that link");
    checkup->nodes[1].reported_leader = 2;
    says(find_under(SERVICE_SYSTEMD, "no_leader")->command, "repair that link");
    move_to_another_cluster(2);
    assert_lacks(find_under(SERVICE_SYSTEMD, "no_leader")->command, "repair that link");
}
END_TEST

START_TEST(two_clusters_serve_only_if_this_one_has_a_leader) {
    nobody_leads(0);
    move_to_another_cluster(2);
    checkup->nodes[1].reported_leader = 2;
    says(find_under(SERVICE_SYSTEMD, "other_cluster")->problem, "has the data of another cluster");
}
END_TEST

static void assert_no_finding_about(raft_node_id id) {
    checkup_judge(checkup, findings);
    for (size_t i = 0; i < findings->count; i++) {
        ck_assert_msg(findings->list[i].node != id, "%s", findings->list[i].problem);
    }
}

START_TEST(awaited_node_gets_no_advice_for_members) {
    struct checkup_node *node = add_voter_like(2);
    node->member = node->voter = false;
    node->awaited = true;
    empty_disk(node->id);
    assert_no_finding_about(node->id);
    node->said_id = node->reported_leader = 9; /* Another node has its address. */
    assert_no_finding_about(node->id);
}
END_TEST

START_TEST(new_node_on_loopback_gets_a_valid_port) {
    add_voter_like(2);
    strcpy(checkup->nodes[0].url, "http://127.0.0.1:8001");
    strcpy(checkup->nodes[1].url, "http://127.0.0.1:65535");
    strcpy(checkup->nodes[2].url, "http://127.0.0.1:8002");
    strcpy(checkup->nodes[3].url, "http://127.0.0.1");
    says(find_under(SERVICE_SYSTEMD, "even_voters")->command, " --listen 127.0.0.1:8003 ");
}
END_TEST

/* -- Under Helm -- */

START_TEST(helm_asks_the_pod_that_is_in_another_cluster) {
    nobody_leads(0);
    silence_node_2(PEERS_REFUSED);
    move_to_another_cluster(3);
    assert_begins(advise_under_helm("no_leader"), "kubectl -n shop exec db-raftd-2 -- raftd doctor ");
}
END_TEST

START_TEST(helm_sends_an_empty_pod_to_a_known_member_or_else_to_another_pod) {
    given_a_waiting_node(0, "connection refused");
    struct checkup_node *node = &checkup->nodes[0];
    assert_begins(advise_under_helm("waiting"), "kubectl -n shop exec db-raftd-1 -- raftd doctor ");
    checkup->self = node->id = node->said_id = 2;
    assert_begins(advise_under_helm("waiting"), "kubectl -n shop exec db-raftd-0 -- raftd doctor ");
    node->wait.member = 3;
    assert_begins(advise_under_helm("waiting"), "kubectl -n shop exec db-raftd-2 -- raftd doctor ");
}
END_TEST

START_TEST(helm_shows_the_inodes_of_a_disk_that_lacks_them) {
    checkup->nodes[1].full = true;
    says(advise_under_helm("disk_full"), " -- df -h ");
    checkup->nodes[1].lacks_inodes = true;
    says(advise_under_helm("disk_full"), " -- df -i ");
}
END_TEST

START_TEST(helm_gives_only_the_instruction_that_fits_the_rejection) {
    checkup->reach[1][2] = CHECKUP_TOKEN_REFUSED;
    const struct checkup_finding *finding = find_under(SERVICE_HELM, "refused");
    ck_assert_uint_eq(finding->step_count, 1);
    says(finding->steps[0].words, "the Secret with the tokens");
}
END_TEST

/* -- With a bundle -- */

START_TEST(bundle_advises_no_recovery_while_another_node_leads) {
    nobody_leads(1);
    add_voter_like(2);
    add_voter_like(2);
    checkup->leaderless_ms = CHECKUP_LOST_MS;
    says(find_with_bundle("no_leader")->command, "raftd-node recover");
    checkup->nodes[1].reported_leader = 2;
    checkup->reach[1][0] = CHECKUP_NOT_REACHED;
    assert_begins(find_with_bundle("no_leader")->command, "repair that link");
}
END_TEST

START_TEST(bundle_checks_the_mounts_first_if_all_voters_respond) {
    nobody_leads(0);
    strcpy(checkup->nodes[1].role, "waiting");
    strcpy(checkup->nodes[2].role, "waiting");
    checkup->leaderless_ms = CHECKUP_LOST_MS;
    assert_begins(find_with_bundle("no_leader")->command, "if a disk is merely not mounted");
}
END_TEST

START_TEST(bundle_changes_an_even_number_of_voters_only_while_all_respond) {
    add_voter_like(2);
    says(find_with_bundle("even_voters")->command, "raftd-bundle HOST");
    silence_node_2(PEERS_REFUSED);
    assert_begins(find_with_bundle("even_voters")->command, "bring node 2 back first");
}
END_TEST

START_TEST(bundle_lets_a_silent_node_join_only_if_it_is_stopped_and_dispensable) {
    lose_contact(2);
    silence_node_2(PEERS_NO_ROUTE);
    assert_lacks(find_with_bundle("member_silent")->command, "raftd-node join");
    silence_node_2(PEERS_REFUSED);
    says(find_with_bundle("member_silent")->command, "raftd-node join");
    checkup->nodes[2].files_deleted = true;
    assert_lacks(find_with_bundle("member_silent")->command, "raftd-node join");
}
END_TEST

START_TEST(bundle_does_not_let_a_silent_leader_join) {
    nobody_leads(0);
    checkup->leader = 2;
    silence_node_2(PEERS_REFUSED);
    assert_lacks(find_with_bundle("member_silent")->command, "raftd-node join");
}
END_TEST

START_TEST(bundle_gives_the_data_of_another_cluster_up_only_if_it_is_not_in_use) {
    move_to_another_cluster(2);
    says(find_with_bundle("other_cluster")->command, "its data is not the cause");
    lose_contact(2);
    assert_begins(find_with_bundle("other_cluster")->command,
                  "if that data is old, on the machine of node 2: raftd-node join");
    says(finding_of("other_cluster")->command, "otherwise correct the host name or port of http://node2.test:8001");
    checkup->nodes[1].reported_leader = 2;
    says(find_with_bundle("other_cluster")->command, "decide which one is in use before you give up any data");
}
END_TEST

START_TEST(bundle_keeps_the_data_of_a_member_whose_address_another_node_has) {
    checkup->nodes[1].said_id = 9;
    lose_contact(2);
    assert_begins(find_with_bundle("other_cluster")->command, "correct the host name or port");
}
END_TEST

START_TEST(bundle_lists_the_nodes_that_a_restored_cluster_lacks) {
    struct checkup_node *node = &checkup->nodes[0];
    strcpy(node->waits_for, "others");
    node->wait = (struct checkup_wait){.ids = {4, 5}, .count = 2};
    ck_assert_str_eq(find_with_bundle("waiting")->evidence,
                     "the cluster was restored or recovered, and lacks node 4, node 5");
}
END_TEST

START_TEST(bundle_offers_no_creation_beside_an_existing_cluster) {
    strcpy(checkup->nodes[1].role, "waiting");
    checkup->nodes[1].wait.has_empty_contact = true;
    assert_lacks(find_with_bundle("waiting")->command, "raftd-node create");
}
END_TEST

START_TEST(bundle_explains_why_a_cluster_keeps_a_node_out) {
    given_a_waiting_node(2, MEMBERS_REPLACE_ADVICE ": the cluster knows node 1 with another data directory");
    says(find_with_bundle("waiting")->evidence, "with another data directory");
    checkup->nodes[0].wait.needs_replace = false;
    says(find_with_bundle("waiting")->evidence, "its log has the reason");
}
END_TEST

START_TEST(bundle_retires_a_removed_node_only_if_a_member_responds) {
    remove_node_1(0);
    assert_begins(find_with_bundle("removed")->command, "to retire it");
    remove_node_1(2);
    assert_begins(find_with_bundle("removed")->command, "keep its data");
}
END_TEST

START_TEST(bundle_offers_recovery_of_an_outdated_node_only_without_a_majority) {
    checkup->nodes[2].last_index = 30;
    assert_lacks(find_with_bundle("forgot_entries")->command, "raftd-node recover");
    silence_node_2(PEERS_REFUSED);
    says(find_with_bundle("forgot_entries")->command, "raftd-node recover");
}
END_TEST

START_TEST(bundle_offers_a_restore_after_lost_files_only_without_a_majority) {
    checkup->nodes[2].files_deleted = true;
    assert_lacks(find_with_bundle("files_deleted")->command, "raftd-node restore");
    silence_node_2(PEERS_REFUSED);
    says(find_with_bundle("files_deleted")->command, "raftd-node restore");
}
END_TEST

START_TEST(bundle_verifies_the_backup_before_it_resets_the_nodes) {
    checkup->nodes[2].files_deleted = true;
    silence_node_2(PEERS_REFUSED);
    const char *command = find_with_bundle("files_deleted")->command;
    ck_assert_msg(matches(command, "for good.*raftd-node verify.*raftd-node reset.*raftd-node restore"), "%s", command);
}
END_TEST

START_TEST(bundle_renews_certificates_without_a_restart) {
    checkup->nodes[0].certificate_expires_s = checkup->now_s + 60;
    says(find_with_bundle("certificate_expires")->command, "no node restarts");
}
END_TEST

START_TEST(bundle_does_not_apply_beside_etcds_options) {
    checkup->nodes[0].certificate_expires_s = checkup->now_s + 60;
    says(find_with_bundle("certificate_expires")->command, "raftd-bundle");
    checkup->has_etcd_options = true;
    assert_lacks(find_with_bundle("certificate_expires")->command, "raftd-bundle");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, given_a_healthy_cluster, end);
    tcase_add_test(tcase, local_command_names_the_machine_to_run_it_on);
    tcase_add_test(tcase, stopped_voters_are_no_choice_if_the_majority_needs_all);
    tcase_add_test(tcase, stopped_learner_is_not_started_for_a_majority);
    tcase_add_test(tcase, stopped_voter_is_asked_for_its_leader_rather_than_one_that_waits);
    tcase_add_test(tcase, dead_voter_is_started_before_a_frozen_one_is_examined);
    tcase_add_test(tcase, node_that_may_be_cut_off_gives_a_line_to_paste);
    tcase_add_test(tcase, compose_starts_the_listed_nodes_with_a_warning_while_another_rejects);
    tcase_add_test(tcase, learner_without_voters_names_the_failover_to_the_standby);
    tcase_add_test(tcase, learner_is_no_standby_while_it_joins_or_a_voter_runs);
    tcase_add_test(tcase, neither_a_removed_node_nor_a_waiting_voter_is_a_standby);
    tcase_add_test(tcase, follower_that_is_silent_at_its_url_may_advertise_a_wrong_one);
    tcase_add_test(tcase, all_data_is_saved_before_a_contradiction_is_resolved);
    tcase_add_test(tcase, container_without_a_host_name_is_probably_stopped);
    tcase_add_test(tcase, removed_node_reports_whether_a_member_responds);
    tcase_add_test(tcase, advice_for_a_lost_file_undoes_its_likely_cause);
    tcase_add_test(tcase, ping_is_advised_only_outside_containers_and_with_a_known_host);
    tcase_add_test(tcase, helm_asks_the_pod_that_is_in_another_cluster);
    tcase_add_test(tcase, helm_sends_an_empty_pod_to_a_known_member_or_else_to_another_pod);
    tcase_add_test(tcase, helm_shows_the_inodes_of_a_disk_that_lacks_them);
    tcase_add_test(tcase, helm_gives_only_the_instruction_that_fits_the_rejection);
    tcase_add_test(tcase, bundle_advises_no_recovery_while_another_node_leads);
    tcase_add_test(tcase, bundle_checks_the_mounts_first_if_all_voters_respond);
    tcase_add_test(tcase, bundle_changes_an_even_number_of_voters_only_while_all_respond);
    tcase_add_test(tcase, bundle_lets_a_silent_node_join_only_if_it_is_stopped_and_dispensable);
    tcase_add_test(tcase, bundle_does_not_let_a_silent_leader_join);
    tcase_add_test(tcase, bundle_gives_the_data_of_another_cluster_up_only_if_it_is_not_in_use);
    tcase_add_test(tcase, bundle_keeps_the_data_of_a_member_whose_address_another_node_has);
    tcase_add_test(tcase, bundle_lists_the_nodes_that_a_restored_cluster_lacks);
    tcase_add_test(tcase, bundle_offers_no_creation_beside_an_existing_cluster);
    tcase_add_test(tcase, bundle_explains_why_a_cluster_keeps_a_node_out);
    tcase_add_test(tcase, bundle_retires_a_removed_node_only_if_a_member_responds);
    tcase_add_test(tcase, bundle_offers_recovery_of_an_outdated_node_only_without_a_majority);
    tcase_add_test(tcase, bundle_offers_a_restore_after_lost_files_only_without_a_majority);
    tcase_add_test(tcase, bundle_verifies_the_backup_before_it_resets_the_nodes);
    tcase_add_test(tcase, bundle_renews_certificates_without_a_restart);
    tcase_add_test(tcase, bundle_does_not_apply_beside_etcds_options);
    tcase_add_test(tcase, link_is_the_cause_only_if_it_blocks_a_leader_of_this_cluster);
    tcase_add_test(tcase, two_clusters_serve_only_if_this_one_has_a_leader);
    tcase_add_test(tcase, awaited_node_gets_no_advice_for_members);
    tcase_add_test(tcase, new_node_on_loopback_gets_a_valid_port);
}

CHECK_MAIN(add_tests)
