#include "api/routes/doctor/checkup.h"

#include "api/routes/doctor/doctor.h"
#include "server/options/options_table.h"
#include "server/replies/response_json.h"

#include "server/base/level.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/routes/doctor/checkup_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void assert_reads_at_a_glance(const struct checkup_finding *finding) {
    ck_assert_msg(strlen(finding->problem) <= 120, "too long: %s", finding->problem);
    assert_lacks(finding->problem, "[.!?]( |$)|[0-9a-f]{32}");
    assert_lacks(finding->command, "[0-9a-f]{32}|evidence");
    assert_lacks(finding->command, "raftd --id.*raftd --id"); /* One node at a time. */
}

static void assert_runs_under_compose(const struct checkup_finding *finding) {
    const char *command = finding->command;
    /* A command comes first, or after the words that say when to run it. Only a stop may precede a script. */
    assert_lacks(command, "([^:&]|[^p] &&|[^o]p &&) (RAFTD_REPLACE=true docker|server/package/)|[^:e] docker compose");
    assert_lacks(command,
                 "\\.sh [a-z0-9]+($| [^-]|;)|(^|: |; )(systemctl|journalctl|kubectl|docker [^c]|raftctl|raftd --)");
    assert_lacks(command,
                 "(^|[^-_A-Z])(CONTAINER|DIR|FILE|HOST|NAME|PORT|UNIT|URL|POD)([^_A-Z]|$)|\\.\\.\\.|node0|compose [^-]");
    assert_lacks(command, "(: |; |# )(raftctl|raftd (--|doctor|recover))|   # .*   # ");
    ck_assert_uint_lt(strlen(command), CHECKUP_COMMAND_SIZE - 1);
}

#define PROGRAM                                                                                                            \
    "(cat|curl|df|docker|etcdctl|helm|iostat|journalctl|kubectl|mv|ping|ps|raftctl|systemctl|time|timedatectl) "           \
    "|raftd (--|doctor|recover)|raftd-(bundle|node)|server/package/|RAFTD_REPLACE=true docker"

/* Each branch is a step of its own, except a precaution that comes first. */
static void assert_has_no_branch(const char *text) {
    if (strstr(text, " first") == NULL) {
        assert_lacks(text, "; (if|only if|otherwise|then) ");
    }
}

/* The page shows a step as it is, so no command may hide in its words, and its form must be true. */
static void assert_separates_words_and_commands(const struct checkup_finding *finding) {
    ck_assert_uint_gt(finding->step_count, 0);
    for (const struct checkup_step *step = finding->steps; step < finding->steps + finding->step_count; step++) {
        const char *command = step->command.text;
        assert_lacks(step->words, "(^|: |; )(" PROGRAM ")| # ");
        assert_lacks(step->remark, "(^|: |; )(" PROGRAM ")| # ");
        assert_lacks(command, " # ");
        if (!matches(finding->code, "^token_")) { /* Their remedies are also lines of the log. */
            assert_has_no_branch(step->words);
            assert_has_no_branch(step->remark);
        }
        const bool has_placeholder =
            matches(command, "[ =-](CHART|CONTAINER|DIR|FILE|HOST|NAME|POD|UNIT|URL|\\.\\.\\.)([ .;]|$)");
        const enum service_form form = !matches(command, "^(" PROGRAM ")") ? SERVICE_WORDS
                                       : has_placeholder                   ? SERVICE_TEMPLATE
                                                                           : SERVICE_RUNNABLE;
        ck_assert_msg(step->command.form == form, "wrong form: %s", command);
        ck_assert_msg(form == SERVICE_WORDS || !matches(step->words, "^(if|only if|otherwise)") ||
                          (step->flags & STEP_CONDITIONAL) != 0,
                      "not marked as a condition: %s", step->words);
    }
}

/* A shell runs a command of the line only if nothing stands before it. Words make it an argument, unless it has a ";". Only
 * tools that change nothing may have one. This also holds within the comment, which an interactive zsh does not ignore. */
static void assert_is_safe_to_paste(const struct checkup_finding *finding) {
    for (const struct checkup_step *step = finding->steps; step < finding->steps + finding->step_count; step++) {
        const char *command = step->command.text;
        if (command[0] == '\0' || (step == finding->steps && step->words[0] == '\0')) {
            continue;
        }
        char guarded[sizeof *step];
        snprintf(guarded, sizeof guarded, "%s: %s", step->words, command);
        ck_assert_msg(step->words[0] != '\0', "a further command has no words: %s", finding->command);
        says(step == finding->steps ? finding->command : strstr(finding->command, "   # "), guarded);
        if (!matches(command, "^iostat ")) {
            assert_lacks(command, "[;|]");
        }
    }
}

static void assert_suits_the_chart(const struct checkup_finding *finding) {
    const char *command = finding->command;
    assert_lacks(command,
                 "systemctl|journalctl|timedatectl|LimitNOFILE|docker|curl|etcdctl|mv |raftd (--|recover)|members remove");
    assert_lacks(command, "--(replace|join|cluster|restore|listen|advertise|tls|token)|RAFTD_(REPLACE|MACHINE|TOKEN_FILE)");
    assert_lacks(
        command,
        "[^.]RAFTD_|/etc/hosts|(^|[^a-z])(stop|start) (it|all|node|the nodes)|stopped node|kubectl [^-]|s-[0-9]{3}");
    assert_lacks(command, "(^|[^-_A-Z])(CONTAINER|DIR|FILE|HOST|NAME|PORT|UNIT|URL|POD)([^_A-Z]|$)|\\.\\.\\.");
    ck_assert_uint_lt(strlen(command), CHECKUP_COMMAND_SIZE - 1);
    if (strstr(command, "delete pvc") != NULL) {
        ck_assert(checkup->leader != 0 && checkup_is_replaceable(checkup, checkup_find(checkup, finding->node)));
    }
}

/* Uses the longest names. */
static void judge_under_helm(void) {
    checkup->service = (struct service){.manager = SERVICE_HELM};
    memset(checkup->service.helm.release, 'r', SERVICE_NAME_SIZE - 1);
    memset(checkup->service.helm.namespace, 'n', SERVICE_NAME_SIZE - 1);
    memset(checkup->service.helm.stateful_set, 's', SERVICE_NAME_SIZE - 1);
    checkup_judge(checkup, findings);
    for (size_t i = 0; i < findings->count && !checkup->has_etcd_options; i++) {
        assert_reads_at_a_glance(&findings->list[i]);
        assert_separates_words_and_commands(&findings->list[i]);
        assert_is_safe_to_paste(&findings->list[i]);
        assert_suits_the_chart(&findings->list[i]);
    }
}

static void assert_suits_a_bundle(const struct checkup_finding *finding) {
    const char *const options = "--(replace|cluster|join|restore)|RAFTD_(REPLACE|CLUSTER|JOIN|RESTORE)|raftd recover";
    assert_lacks(finding->problem, options);
    assert_lacks(finding->evidence, options);
    assert_lacks(finding->command, options);
    assert_lacks(finding->command, "mv |move (the|any) data|empty data directory|director(y|ies) back|stop all nodes, and");
    assert_lacks(finding->command, "raftd --|--(advertise|tls-ca|tls-cert|token-file)|systemctl stop");
    ck_assert_uint_lt(strlen(finding->command), CHECKUP_COMMAND_SIZE - 1);
    for (const struct checkup_step *step = finding->steps; step < finding->steps + finding->step_count; step++) {
        ck_assert_msg(!matches(step->command.text, "raftd-node") || matches(step->words, "on .*(machine|survivor|HOST)"),
                      "no place: %s", finding->command);
    }
    if (matches(finding->command, "raftd-node create")) {
        ck_assert_str_eq(checkup->cluster_id, "");
    }
}

static void judge_with_bundle(void) {
    checkup->service = (struct service){.manager = SERVICE_SYSTEMD, .unit = "raftd", .has_bundle = true};
    checkup_judge(checkup, findings);
    for (size_t i = 0; i < findings->count && !checkup->has_etcd_options; i++) {
        assert_reads_at_a_glance(&findings->list[i]);
        assert_separates_words_and_commands(&findings->list[i]);
        assert_is_safe_to_paste(&findings->list[i]);
        assert_suits_a_bundle(&findings->list[i]);
    }
}

/* Runs the doctor. Every cluster of these tests also checks the rules for all findings, under other managers, too. */
static void judge(void) {
    const struct service service = checkup->service;
    for (enum service_manager manager = SERVICE_SYSTEMD; manager <= SERVICE_COMPOSE; manager++) {
        checkup->service = (struct service){.manager = manager};
        strcpy(checkup->service.unit, manager == SERVICE_SYSTEMD ? "raftd@1" : "");
        checkup_judge(checkup, findings);
        for (size_t i = 0; i < findings->count; i++) {
            assert_separates_words_and_commands(&findings->list[i]);
            assert_is_safe_to_paste(&findings->list[i]);
            assert_lacks(findings->list[i].command, "raftd-(bundle|node)");
        }
    }
    checkup->service = (struct service){.manager = SERVICE_COMPOSE};
    memset(checkup->service.project, 'p', sizeof checkup->service.project - 1);
    checkup_judge(checkup, findings);
    for (size_t i = 0; i < findings->count && !checkup->has_etcd_options; i++) {
        assert_reads_at_a_glance(&findings->list[i]);
        assert_runs_under_compose(&findings->list[i]);
    }
    judge_under_helm();
    judge_with_bundle();
    checkup->service = service;
    checkup_judge(checkup, findings);
    for (size_t i = 0; i < findings->count; i++) {
        const struct checkup_finding *finding = &findings->list[i];
        assert_reads_at_a_glance(finding);
        /* Only the cure of a problem may need a second step, for the case that the first one fails. An outage is always
         * printed as a list. */
        const size_t limit = strcmp(finding->code, "no_leader") == 0 ? 400
                             : finding->severity == CHECKUP_PROBLEM  ? 300
                                                                     : 270;
        ck_assert_msg(strlen(finding->command) <= limit, "too long: %s", finding->command);
    }
}

static void take_reach(size_t place, const char *text) {
    cJSON *reach = response_json_parse(text, strlen(text));
    checkup_take_reach(checkup, place, reach);
    cJSON_Delete(reach);
}

/* Exactly that one is found, and says all there is to say. Answers it. */
static const struct checkup_finding *found(const char *code, enum checkup_severity severity, raft_node_id node) {
    judge();
    ck_assert_msg(findings->count == 1, "%zu findings, the first: %s (%s)", findings->count,
                  findings->count > 0 ? findings->list[0].code : "none",
                  findings->count > 0 ? findings->list[0].evidence : "");
    const struct checkup_finding *finding = &findings->list[0];
    ck_assert_str_eq(finding->code, code);
    ck_assert_int_eq(finding->severity, severity);
    ck_assert_uint_eq(finding->node, node);
    ck_assert_str_ne(finding->problem, "");
    ck_assert_str_ne(finding->evidence, "");
    ck_assert_str_ne(finding->command, "");
    ck_assert(checkup_is_bad(findings) == (severity != CHECKUP_HINT));
    return finding;
}

static void nothing_is_found(void) {
    judge();
    ck_assert_msg(findings->count == 0, "%s: %s", findings->list[0].code, findings->list[0].evidence);
    ck_assert(!checkup_is_bad(findings));
}

START_TEST(a_healthy_cluster_has_nothing) {
    given_a_healthy_cluster();
    nothing_is_found();
    end();
}
END_TEST

static void take_clients(size_t place, const char *clients) {
    char text[512];
    snprintf(text, sizeof text, "{\"id\":%zu,\"last_index\":40,\"clients\":%s}", place + 1, clients);
    take_status(place, 1, text, &(struct checkup_clock){0}, true);
}

START_TEST(errors_of_the_application_are_a_hint_unless_most_requests_fail) {
    given_a_healthy_cluster();
    take_clients(1, "{\"served_per_second\":90,\"failed_per_second\":10,\"failing_ms\":9000,\"failures\":["
                    "{\"status\":422,\"reason\":\"rejected\",\"per_second\":8},"
                    "{\"status\":504,\"reason\":\"timed out\",\"per_second\":0.33}]}");
    says(found("clients_failing", CHECKUP_HINT, 0)->problem, "some requests fail: 422");
    checkup->nodes[1].clients.failures[1].per_second = 2;
    says(found("clients_failing", CHECKUP_WARNING, 0)->problem, "some requests fail: 504");
    checkup->nodes[1].clients.served_per_second = 9;
    says(found("clients_failing", CHECKUP_PROBLEM, 0)->problem, "most requests fail: 422");
    end();
}
END_TEST

START_TEST(an_error_from_before_the_failing_requests_is_not_blamed) {
    given_a_healthy_cluster();
    take_clients(1, "{\"served_per_second\":0,\"failed_per_second\":8,\"failing_ms\":9000,\"failures\":["
                    "{\"status\":422,\"reason\":\"rejected\",\"per_second\":8}]}");
    struct checkup_operation *operation = &checkup->nodes[0].operations[OPERATION_ERRORS][0];
    *operation = (struct checkup_operation){.title = "the command \"pay\"", .count = 1, .ago_ms = 9000};
    judge();
    says(finding_of("clients_failing")->command, "fix the command \"pay\"");
    operation->ago_ms++;
    judge();
    assert_lacks(finding_of("clients_failing")->command, "\"pay\"");
    end();
}
END_TEST

START_TEST(failing_clients_are_one_finding_with_the_most_frequent_cause) {
    given_a_healthy_cluster();
    take_clients(1, "{\"served_per_second\":90,\"failed_per_second\":4,\"failing_ms\":null,\"failures\":["
                    "{\"status\":401,\"reason\":\"unknown token\",\"per_second\":4}]}");
    nothing_is_found();
    take_clients(2, "{\"served_per_second\":0,\"failed_per_second\":8,\"failing_ms\":40500,\"failures\":["
                    "{\"status\":413,\"reason\":\"too large\",\"per_second\":5},"
                    "{\"status\":401,\"reason\":\"unknown token\",\"per_second\":3}]}");
    const struct checkup_finding *finding = found("clients_failing", CHECKUP_WARNING, 0);
    ck_assert_str_eq(finding->problem, "some requests fail: 401, unknown token, for 40 s");
    says(finding->evidence, "12.00 of 102.00 requests a second fail; it began on node 3");
    says(finding->command, "password of a user");
    checkup->has_token_file = true;
    says(found("clients_failing", CHECKUP_WARNING, 0)->command, "a token that raftctl token list shows");
    checkup->nodes[1].clients.served_per_second = 12;
    says(found("clients_failing", CHECKUP_PROBLEM, 0)->problem, "most requests fail");
    take_clients(1, "null");
    says(found("clients_failing", CHECKUP_PROBLEM, 0)->problem, "all requests fail: 413, too large");
    end();
}
END_TEST

START_TEST(a_command_with_an_ipv6_address_can_be_pasted) {
    given_a_healthy_cluster();
    strcpy(checkup->client_url, "http://[fd00::1]:8001");
    checkup->leader = 0;
    strcpy(checkup->nodes[0].role, "follower");
    checkup->peer_count[0] = checkup->peer_count[1] = 0;
    says(found("no_leader", CHECKUP_PROBLEM, 0)->command, "curl 'http://[fd00::1]:8001/readyz'  ");
    end();
}
END_TEST

START_TEST(nobody_who_leads_is_a_problem_with_its_reason) {
    nobody_leads(0);
    says(found("no_leader", CHECKUP_PROBLEM, 0)->command, "/readyz");
    nobody_leads(2);
    judge();
    ck_assert_uint_eq(findings->count, 3);
    ck_assert_str_eq(findings->list[0].code, "no_leader");
    says(findings->list[0].evidence, "1 of 3 voters respond");
    says(findings->list[0].problem, "perhaps it is cut off");
    ck_assert_str_eq(findings->list[0].steps[0].command.text, "raftd doctor http://node2.test:8001");
    says(findings->list[0].command, "start 1 more");
    ck_assert_str_eq(findings->list[1].code, "member_silent");
    ck_assert_str_eq(findings->list[2].code, "member_silent");
    strcpy(checkup->nodes[1].why, "connection refused");
    checkup->nodes[1].failure = PEERS_REFUSED;
    strcpy(checkup->nodes[2].why, "connection refused");
    checkup->nodes[2].failure = PEERS_REFUSED;
    judge();
    says(findings->list[0].command, "start one of the stopped voters (node 2, node 3): systemctl start raftd");
    ck_assert_ptr_null(strstr(findings->list[0].command, "recover"));
    const struct event events[] = {{.kind = EVENT_STARTED}, {.kind = EVENT_NO_LEADER, .at_ms = 900000}};
    checkup_take_events(checkup, events, 2, 900000 + CHECKUP_LOST_MS - 1);
    judge();
    ck_assert_ptr_null(strstr(findings->list[0].command, "recover"));
    checkup_take_events(checkup, events, 2, 900000 + CHECKUP_LOST_MS);
    judge();
    says(findings->list[0].command, "systemctl start raftd   # only if their data is lost for good");
    says(findings->list[0].command, "raftd recover");
    strcpy(checkup->nodes[1].client_url, "http://client2.test:2379");
    strcpy(checkup->nodes[1].why, "name not resolved");
    checkup->nodes[1].failure = PEERS_NO_NAME;
    judge();
    says(findings->list[0].command, "raftd doctor http://client2.test:2379;");
    ck_assert_str_eq(checkup_join_url(checkup, 1), "http://node2.test:8001");
    end();
}
END_TEST

START_TEST(no_change_of_the_members_is_advised_while_nobody_leads) {
    nobody_leads(1);
    checkup->nodes[0].voter = false;
    judge();
    ck_assert_uint_eq(findings->count, 2);
    ck_assert_str_eq(findings->list[0].code, "no_leader");
    ck_assert_str_eq(findings->list[1].code, "member_silent");
    ck_assert_ptr_null(strstr(findings->list[1].command, "DELETE"));
    end();
}
END_TEST

START_TEST(a_leader_that_changes_again_and_again_is_told_with_the_times) {
    enum { MINUTE_MS = 60 * 1000 };
    struct event events[7] = {{.at_ms = 1, .kind = EVENT_STARTED}};
    for (size_t i = 1; i < 7; i++) { /* The first was there, the second is long ago. */
        events[i] = (struct event){
            .at_ms = i * 10 * MINUTE_MS, .kind = i % 2 == 0 ? EVENT_LEADER : EVENT_FOLLOWS, .term = i, .subject = 1};
    }
    given_a_healthy_cluster();
    checkup_take_events(checkup, events, 7, 60 * MINUTE_MS);
    ck_assert_uint_eq(checkup->leader_changes, 2);
    nothing_is_found();
    given_a_healthy_cluster();
    for (size_t i = 3; i < 7; i++) {
        events[i].at_ms = (50 + i) * MINUTE_MS;
    }
    checkup_take_events(checkup, events, 7, 60 * MINUTE_MS);
    const struct checkup_finding *finding = found("leader_changes", CHECKUP_WARNING, 0);
    says(finding->problem, "4 times within 15 minutes");
    says(finding->evidence, "node 1 saw it at 01:39:40, 01:40:40, 01:41:40, 01:42:40 UTC");
    given_a_healthy_cluster();
    events[6].term = events[5].term; /* It was lost from sight, and found again. */
    checkup_take_events(checkup, events, 7, 60 * MINUTE_MS);
    nothing_is_found();
    end();
}
END_TEST

static void take_told_events(const char *text) {
    cJSON *told = response_json_parse(text, strlen(text));
    checkup_take_peer_events(checkup, told);
    cJSON_Delete(told);
}

START_TEST(a_leader_that_hands_over_is_no_unrest_unless_a_disk_stalled) {
    struct event events[10] = {{.kind = EVENT_STARTED}};
    for (size_t i = 1; i < 9; i++) { /* Three of the changes came by themselves. */
        events[i] = (struct event){.at_ms = i, .kind = EVENT_FOLLOWS, .handed_over = i > 4, .term = i, .subject = 1};
    }
    given_a_healthy_cluster();
    checkup_take_events(checkup, events, 9, 1000);
    nothing_is_found();
    take_told_events("{\"id\":2}"); /* Whatever others make of the question. */
    take_told_events("[]");
    take_told_events("{\"id\":2,\"events\":[7,{\"kind\":\"disk_stalled\"},{\"age_ms\":5,\"kind\":\"disk_full\"},"
                     "{\"age_ms\":900000,\"kind\":\"disk_stalled\"}]}");
    nothing_is_found();
    take_told_events("{\"id\":2,\"events\":[{\"age_ms\":899999,\"kind\":\"disk_stalled\",\"term\":1,\"subject\":0}]}");
    says(found("leader_changes", CHECKUP_WARNING, 0)->problem, "7 times");
    given_a_healthy_cluster();
    events[9] = (struct event){.at_ms = 9, .kind = EVENT_DISK_STALLED, .term = 8}; /* Its own. */
    checkup_take_events(checkup, events, 10, 1000);
    found("leader_changes", CHECKUP_WARNING, 0);
    given_a_healthy_cluster();
    events[5].handed_over = false;
    checkup_take_events(checkup, events, 9, 1000);
    found("leader_changes", CHECKUP_WARNING, 0);
    end();
}
END_TEST

static void with_voters(size_t count) {
    given_a_healthy_cluster();
    for (size_t i = count; i < 3; i++) {
        checkup->nodes[i].voter = false;
        strcpy(checkup->nodes[i].role, "learner");
    }
}

START_TEST(one_voter_and_an_even_number_of_them_are_warned_of) {
    with_voters(1);
    says(found("one_voter", CHECKUP_WARNING, 0)->command, "--join http://node1.test:8001"); /* Not where clients go. */
    says(findings->list[0].command, ": raftd --id 4 --listen 0.0.0.0:8001 --advertise \"http://$(hostname):8001\"");
    strcpy(checkup->nodes[0].machine, "sqlite-2");
    for (size_t i = 0; i < 3; i++) {
        strcpy(checkup->nodes[i].url, "http://127.0.0.1:8001");
    }
    says(found("one_voter", CHECKUP_WARNING, 0)->evidence, "first start this node with --listen and --advertise");
    says(
        findings->list[0].command,
        ": raftd --id 4 --listen 127.0.0.1:8002 --data-dir raftd-data-4 --join http://127.0.0.1:8001 --machine sqlite   # ");
    strcpy(checkup->nodes[1].url, "http://127.0.0.1:8002");
    checkup->nodes[1].voter = true;
    says(found("even_voters", CHECKUP_WARNING, 0)->command, ": raftd --id 4 --listen 127.0.0.1:8003 ");
    with_voters(2);
    says(found("even_voters", CHECKUP_WARNING, 0)->evidence,
         "2 voters need a majority of 2: 0 may fail, the same as with 1");
    says(findings->list[0].command, "   # or remove node 2: curl -X DELETE http");
    says(findings->list[0].command, "/v1/members/2");
    checkup->nodes[1].answered = false;
    judge();
    says(findings->list[findings->count - 1].command, "bring node 2 back first");
    with_voters(3);
    nothing_is_found();
    end();
}
END_TEST

START_TEST(versions_that_differ_are_told_by_node) {
    given_a_healthy_cluster();
    strcpy(checkup->nodes[2].version, "1.1.0");
    says(found("mixed_versions", CHECKUP_WARNING, 0)->evidence, "node 1 runs 1.0.0, node 2 runs 1.0.0, node 3 runs 1.1.0");
    says(found("mixed_versions", CHECKUP_WARNING, 0)->command, "stop all nodes");
    strcpy(checkup->nodes[0].version, RAFTD_VERSION);
    strcpy(checkup->nodes[1].version, RAFTD_VERSION);
    strcpy(checkup->nodes[2].version, RELEASE_PREVIOUS);
    says(found("mixed_versions", CHECKUP_WARNING, 0)->command, "one after the other");
    end();
}
END_TEST

START_TEST(key_retention_below_five_minutes_is_a_warning) {
    given_a_healthy_cluster();
    checkup->nodes[0].drops_keys = true;
    checkup->nodes[0].key_retention_ms = 300000;
    nothing_is_found();
    checkup->nodes[0].key_retention_ms--;
    says(found("idempotency_keys_dropped", CHECKUP_WARNING, 0)->evidence, "299 s");
    end();
}
END_TEST

START_TEST(who_is_in_the_way_of_the_next_level_is_named) {
    given_a_healthy_cluster();
    checkup->nodes[0].level = checkup->nodes[2].level = 1;
    const struct checkup_finding *finding = found("level_too_low", CHECKUP_WARNING, 2);
    says(finding->problem, "holds up the new features");
    ck_assert_str_eq(finding->command, "install the newest raftd on node 2");
    checkup->nodes[1].level = 1;
    nothing_is_found();
    end();
}
END_TEST

START_TEST(somebody_else_at_a_members_address_is_told_and_not_judged) {
    given_a_healthy_cluster();
    strcpy(checkup->nodes[1].cluster_id, "ffffffffffffffffffffffffffffffff");
    checkup->nodes[1].full = true;
    strcpy(checkup->nodes[1].version, "9");
    says(found("other_cluster", CHECKUP_PROBLEM, 2)->evidence, "ffffffffffffffffffffffffffffffff");
    given_a_healthy_cluster();
    checkup->nodes[1].said_id = 7;
    says(found("other_cluster", CHECKUP_PROBLEM, 2)->evidence, "responds as node 7");
    says(findings->list[0].command, "or the --id of the node there");
    checkup->nodes[1].said_id = 3; /* As identical nodes do that lose a disk. */
    says(found("other_cluster", CHECKUP_PROBLEM, 2)->problem, "node 2 came back as node 3");
    ck_assert_ptr_null(strstr(findings->list[0].command, "DELETE")); /* The leader hears it, somewhere. */
    checkup->peers[1][0].last_contact_ms = CHECKUP_LOST_MS;
    says(found("other_cluster", CHECKUP_PROBLEM, 2)->command, "DELETE http://client1.test:8001/v1/members/2");
    end();
}
END_TEST

START_TEST(who_has_been_left_behind_by_a_recovered_cluster_is_not_recovered_too) {
    nobody_leads(0);
    for (size_t i = 1; i < 3; i++) {
        strcpy(checkup->nodes[i].cluster_id, "ffffffffffffffffffffffffffffffff");
    }
    judge();
    ck_assert_uint_eq(findings->count, 3);
    ck_assert_str_eq(findings->list[0].code, "no_leader");
    says(findings->list[0].command, "move the data directory of node 1 away, and start it with --replace");
    says(findings->list[0].command, "may be newer");
    says(findings->list[1].command, "raftd doctor http://node2.test:8001");
    given_a_healthy_cluster(); /* The other way round: asked of the cluster that is in use. */
    strcpy(checkup->nodes[2].cluster_id, "ffffffffffffffffffffffffffffffff");
    says(found("other_cluster", CHECKUP_PROBLEM, 3)->command, "do not move any data"); /* The leader hears it, elsewhere. */
    checkup->peers[1][1].last_contact_ms = 42000;
    says(found("other_cluster", CHECKUP_PROBLEM, 3)->command, "mv DIR DIR.old && raftd --id 3 --replace ...");
    end();
}
END_TEST

START_TEST(two_clusters_that_both_serve_are_told_and_neither_is_given_up) {
    given_a_healthy_cluster(); /* Node 3 was recovered; the others are alive after all. */
    strcpy(checkup->nodes[2].cluster_id, "ffffffffffffffffffffffffffffffff");
    strcpy(checkup->nodes[2].role, "leader");
    checkup->nodes[2].reported_leader = 3;
    checkup->peers[1][1].last_contact_ms = 42000;
    const struct checkup_finding *finding = found("other_cluster", CHECKUP_PROBLEM, 3);
    says(finding->problem, "two clusters are serving");
    says(finding->evidence, "ffffffffffffffffffffffffffffffff, led by node 3; this is cluster " CLUSTER ", led by node 1");
    says(finding->command, "raftd doctor http://node3.test:8001   # decide which one is in use");
    ck_assert_ptr_null(strstr(finding->command, "--replace"));
    end();
}
END_TEST

START_TEST(a_dead_member_is_told_with_who_asked_and_when_it_was_heard) {
    given_a_healthy_cluster();
    checkup->nodes[2].answered = false;
    strcpy(checkup->nodes[2].why, "connection refused");
    checkup->nodes[2].failure = PEERS_REFUSED;
    checkup->reach[0][2] = checkup->reach[1][2] = CHECKUP_NOT_REACHED;
    checkup->reach[2][0] = checkup->reach[2][1] = CHECKUP_NOT_TRIED;
    checkup->peers[1][1].last_contact_ms = 42000;
    const struct checkup_finding *finding = found("member_silent", CHECKUP_PROBLEM, 3);
    says(finding->evidence, "connection refused (asked by node 1, node 2); the leader last had contact with it 42 s ago");
    says(finding->command, "systemctl restart raftd"); /* One that hangs is active: `start` leaves it as it is. */
    ck_assert_ptr_null(strstr(finding->command, "lost for good"));
    checkup->peers[1][1].last_contact_ms = CHECKUP_LOST_MS;
    finding = found("member_silent", CHECKUP_PROBLEM, 3);
    says(finding->command, "curl -X DELETE http://client1.test:8001/v1/members/3; or replace it");
    checkup->nodes[1].answered = false; /* The majority is gone, and the leader has not noticed yet. */
    strcpy(checkup->nodes[1].why, "connection refused");
    checkup->nodes[1].failure = PEERS_REFUSED;
    checkup->reach[0][1] = CHECKUP_NOT_REACHED;
    checkup->reach[1][0] = checkup->reach[1][2] = CHECKUP_NOT_TRIED;
    judge();
    ck_assert_uint_eq(2, findings->count);
    ck_assert_uint_eq(3, findings->list[1].node);
    ck_assert_ptr_null(strstr(findings->list[1].command, "DELETE"));
    end();
}
END_TEST

START_TEST(whom_the_leader_hears_is_not_to_be_removed_or_restarted) {
    given_a_healthy_cluster();
    not_answered(3, "connection refused", PEERS_REFUSED);
    checkup->reach[1][2] = CHECKUP_NOT_REACHED;
    const struct checkup_finding *finding = found("member_silent", CHECKUP_PROBLEM, 3);
    says(finding->evidence, "the leader last had contact with it 0 s ago");
    says(finding->command, "raftd doctor http://client1.test:8001   # again");
    ck_assert_ptr_null(strstr(finding->command, "DELETE"));
    ck_assert_ptr_null(strstr(finding->command, "systemctl"));
    checkup->peer_count[0] = 0; /* The leader is a new one, and has yet to hear anybody. */
    says(found("member_silent", CHECKUP_PROBLEM, 3)->command, "systemctl status raftd");
    checkup->service = (struct service){.manager = SERVICE_CONTAINER};
    says(found("member_silent", CHECKUP_PROBLEM, 3)->command, "or hangs: docker restart CONTAINER");
    checkup->service = (struct service){.manager = SERVICE_KUBERNETES};
    says(found("member_silent", CHECKUP_PROBLEM, 3)->command, "kubectl describe pod POD   #");
    checkup->service = (struct service){.manager = SERVICE_NONE};
    says(found("member_silent", CHECKUP_PROBLEM, 3)->command, "ps -f -C raftd   #");
    checkup->has_etcd_options = true;
    says(found("member_silent", CHECKUP_PROBLEM, 3)->command, "ps -f -C raftd,etcd   #");
    checkup->peers[1][1].match_index = 0;
    says(found("member_silent", CHECKUP_PROBLEM, 3)->evidence, "contact with it over 0 s ago");
    end();
}
END_TEST

START_TEST(a_moved_member_that_all_reject_has_the_command) {
    nobody_leads(2);
    checkup->has_etcd_options = true;
    strcpy(checkup->nodes[0].new_url, "https://new.test:2380");
    judge();
    ck_assert_str_ne(findings->list[1].code, "member_moved"); /* The others are down. */
    checkup->reach[0][1] = CHECKUP_TOKEN_REFUSED;
    judge();
    ck_assert_str_eq(findings->list[1].code, "member_moved");
    says(findings->list[1].command,
         "etcdctl --endpoints http://node2.test:8001 member update 1 --peer-urls https://new.test:2380 ");
    end();
}
END_TEST

START_TEST(who_is_not_found_or_not_reached_may_run) {
    given_a_healthy_cluster();
    checkup->service = (struct service){.manager = SERVICE_CONTAINER};
    checkup->peers[1][1].last_contact_ms = 42000;
    not_answered(3, "name not resolved", PEERS_NO_NAME);
    checkup->reach[1][2] = CHECKUP_NOT_REACHED;
    const struct checkup_finding *finding = found("member_silent", CHECKUP_PROBLEM, 3);
    says(finding->problem, "node 3 does not respond; it is probably stopped");
    says(finding->command, "start it; if its container is running, fix DNS or /etc/hosts on node 1, node 2");
    ck_assert_ptr_null(strstr(finding->command, "systemctl"));
    ck_assert_ptr_null(strstr(finding->command, "DELETE"));
    static const char *const reasons[] = {"timed out", "host not reachable"};
    for (size_t i = 0; i < 2; i++) {
        strcpy(checkup->nodes[2].why, reasons[i]);
        checkup->nodes[2].failure = PEERS_NO_ROUTE;
        says(found("member_silent", CHECKUP_PROBLEM, 3)->command, "firewall and route");
        says(finding_of("member_silent")->summary, "node 3 is unreachable: ");
    }
    nobody_leads(2);
    strcpy(checkup->nodes[1].why, "timed out");
    checkup->nodes[1].failure = PEERS_NO_ROUTE;
    judge();
    says(findings->list[0].command, "a firewall or a route that cuts it off");
    strcpy(checkup->nodes[2].why, "name not resolved");
    checkup->nodes[2].failure = PEERS_NO_NAME;
    judge();
    says(findings->list[0].command, "other voters are probably stopped, so start them");
    says(findings->list[0].command, "if they are running, fix DNS or /etc/hosts");
    says(findings->list[0].command, "do not recover anything");
    end();
}
END_TEST

static void is_refusal(const char *problem, const char *command) {
    const struct checkup_finding *finding = found("refused", CHECKUP_PROBLEM, 3);
    says(finding->problem, problem);
    says(finding->command, command);
    ck_assert_ptr_null(strstr(finding->command, "systemctl"));
    ck_assert_ptr_null(strstr(finding->command, "DELETE"));
}

START_TEST(who_refuses_a_token_or_a_certificate_is_not_dead) {
    given_a_healthy_cluster();
    not_answered(3, "answers 401 without a status", PEERS_UNAUTHORIZED);
    is_refusal("node 3 runs, but rejects the token of node 1", "the same --token-file");
    checkup->reach[1][2] = CHECKUP_TOKEN_REFUSED;
    is_refusal("rejects the token of node 1, node 2", "the same --token-file");
    given_a_healthy_cluster();
    strcpy(checkup->nodes[2].url, "https://node3.test:8001");
    not_answered(3, "answers 403 without a status", PEERS_FORBIDDEN);
    is_refusal("node 3 runs, but rejects the certificate of node 1", "--tls-key of node 1");
    not_answered(3, "SSL peer certificate or SSH remote key was not OK", PEERS_NOT_TRUSTED);
    is_refusal("node 3 runs, but its certificate is rejected by node 1", "--tls-key of node 3");
    given_a_healthy_cluster(); /* The other way round: the asked node takes what node 2 does not. */
    take_reach(1, "{\"id\":2,\"reach\":[{\"id\":3,\"reachable\":false,\"why\":\"answers 401\",\"failure\":5}]}");
    is_refusal("node 3 runs, but rejects the token of node 2", "the same --token-file");
    end();
}
END_TEST

START_TEST(who_refuses_is_no_voter_to_be_started) {
    nobody_leads(2);
    not_answered(2, "answers 401 without a status", PEERS_UNAUTHORIZED);
    not_answered(3, "answers 401 without a status", PEERS_UNAUTHORIZED);
    judge();
    ck_assert_uint_eq(findings->count, 3);
    says(findings->list[0].problem, "node 1 knows no leader");
    says(findings->list[0].evidence, "1 of 3 voters respond to it; 2 are running, but");
    says(findings->list[0].command, "fix the rejected tokens or certificates");
    ck_assert_str_eq(findings->list[1].code, "refused");
    ck_assert_str_eq(findings->list[2].code, "refused");
    end();
}
END_TEST

START_TEST(an_address_that_nobody_reaches_is_told_of_who_serves) {
    given_a_healthy_cluster();
    checkup->reach[1][0] = checkup->reach[2][0] = CHECKUP_NOT_REACHED;
    strcpy(checkup->reach_why[1][0], "could not resolve host");
    strcpy(checkup->reach_why[2][0], "timed out");
    const struct checkup_finding *finding = found("advertise_unreachable", CHECKUP_PROBLEM, 1);
    says(finding->evidence, "node 2 does not reach it at http://node1.test:8001: could not resolve host");
    says(finding->evidence, "node 3 does not reach it at http://node1.test:8001: timed out");
    says(finding->command, "--advertise");
    checkup->has_etcd_options = true;
    finding = found("advertise_unreachable", CHECKUP_PROBLEM, 1);
    says(finding->problem, "node 2, node 3 cannot call node 1 at http://node1.test:8001");
    says(finding->command, "etcdctl member update 1 ");
    end();
}
END_TEST

START_TEST(a_member_that_some_do_not_reach_is_told_with_who) {
    given_a_healthy_cluster();
    checkup->reach[1][2] = CHECKUP_NOT_REACHED;
    says(found("partly_unreachable", CHECKUP_PROBLEM, 3)->evidence, "node 2 does not reach it");
    given_a_healthy_cluster();
    checkup->nodes[2].answered = false; /* The asked node itself does not reach it. */
    checkup->reach[0][2] = CHECKUP_NOT_REACHED;
    says(found("partly_unreachable", CHECKUP_PROBLEM, 3)->evidence, "node 1 does not reach it");
    end();
}
END_TEST

START_TEST(a_member_that_does_not_answer_the_leader_is_without_contact) {
    given_a_healthy_cluster();
    checkup->peers[1][0].last_contact_ms = CHECKUP_SILENT_MS - 1;
    nothing_is_found();
    checkup->peers[1][0].last_contact_ms = CHECKUP_SILENT_MS;
    found("member_without_contact", CHECKUP_PROBLEM, 2);
    checkup->nodes[1].stalled = true;
    found("disk_stalled", CHECKUP_PROBLEM, 2);
    end();
}
END_TEST

START_TEST(a_lost_disk_is_told_with_its_cure) {
    given_a_healthy_cluster();
    struct checkup_node *node = &checkup->nodes[2];
    strcpy(node->said_incarnation, "ffffffffffffffffffffffffffffffff");
    strcpy(node->role, "waiting");
    node->cluster_id[0] = '\0';
    checkup->peers[1][1].last_contact_ms = 42000;
    checkup->peers[0][1].match_index = checkup->peers[1][1].match_index = 7;
    const char *cure = found("lost_disk", CHECKUP_PROBLEM, 3)->command;
    says(cure, "--replace");
    ck_assert_ptr_null(strstr(cure, "mv "));
    strcpy(node->role, "follower"); /* An old directory, which --replace leaves alone. */
    strcpy(node->cluster_id, CLUSTER);
    says(found("lost_disk", CHECKUP_PROBLEM, 3)->command, "mv DIR DIR.old && raftd --id 3 --replace");
    checkup->has_etcd_options = true;
    says(found("lost_disk", CHECKUP_PROBLEM, 3)->command, "etcdctl member remove 3 && etcdctl member add NAME");
    checkup->has_etcd_options = false;
    checkup->peers[1][1].last_contact_ms = 20; /* It was replaced, and the node that is asked has an old configuration. */
    checkup->peers[0][1].match_index = checkup->peers[1][1].match_index = 40;
    nothing_is_found();
    end();
}
END_TEST

/* Node 3, and before it others, were started with blank directories; `silent` do not answer. */
static void disks_are_lost(size_t lost, size_t silent) {
    nobody_leads(0);
    for (size_t i = 3 - lost; i < 3; i++) {
        strcpy(checkup->nodes[i].said_incarnation, "ffffffffffffffffffffffffffffffff");
        strcpy(checkup->nodes[i].role, "waiting");
        checkup->nodes[i].cluster_id[0] = '\0';
    }
    for (size_t i = 1; i <= silent; i++) {
        checkup->nodes[i].answered = false;
    }
    judge();
    ck_assert_str_eq(findings->list[0].code, "no_leader");
}

START_TEST(who_has_lost_its_disk_is_no_voter_that_answers) {
    disks_are_lost(1, 1);
    says(findings->list[0].evidence, "1 of 3 voters respond");
    says(findings->list[0].command, "start 1 more of the voters with their data");
    says(finding_of("lost_disk")->command, "bring its old data directory back");
    disks_are_lost(2, 0);
    says(findings->list[0].evidence, "1 of 3 voters respond");
    says(findings->list[0].command, "only if they are lost for good: raftd recover");
    disks_are_lost(1, 0);
    says(findings->list[0].command, "/readyz");
    says(finding_of("lost_disk")->command, "--replace ...   # with its other options, or set RAFTD_REPLACE=true");
    disks_are_lost(2, 0);
    for (size_t i = 1; i < 3; i++) { /* They were replaced, and it is this node that has an old directory. */
        strcpy(checkup->nodes[i].cluster_id, CLUSTER);
        strcpy(checkup->nodes[i].role, "follower");
    }
    says(found("no_leader", CHECKUP_PROBLEM, 0)->command, "/readyz");
    end();
}
END_TEST

START_TEST(a_node_outside_any_cluster_tells_whom_it_waits_for) {
    given_a_healthy_cluster();
    checkup->count = 1;
    struct checkup_node *node = &checkup->nodes[0];
    checkup->leader = 0;
    checkup->cluster_id[0] = node->cluster_id[0] = '\0';
    node->member = node->voter = false;
    node->incarnation[0] = '\0';
    strcpy(node->role, "waiting");
    strcpy(node->waits_for, "node 3: connection refused");
    says(found("waiting", CHECKUP_PROBLEM, 1)->evidence, "node 3: connection refused");
    ck_assert_ptr_null(strstr(findings->list[0].command, "--replace")); /* It knows itself when that helps. */
    end();
}
END_TEST

START_TEST(a_restored_cluster_names_the_listed_nodes_that_are_missing) {
    with_voters(2);
    checkup->leader = 2;
    strcpy(checkup->nodes[0].waits_for, "node 2: is to join this cluster; node 3: is to join this cluster");
    const struct checkup_finding *finding = found("waiting", CHECKUP_PROBLEM, 1);
    says(finding->evidence, "node 3: is to join");
    says(finding->command, "the same --cluster list");
    end();
}
END_TEST

START_TEST(a_removed_node_that_runs_is_warned_of) {
    given_a_healthy_cluster();
    checkup->self = 4;
    checkup->nodes[checkup->count] = checkup->nodes[1];
    struct checkup_node *node = &checkup->nodes[checkup->count++];
    node->id = node->said_id = 4;
    node->member = node->voter = false;
    node->incarnation[0] = '\0';
    strcpy(node->role, "removed");
    strcpy(node->url, "http://node4.test:8001");
    checkup->leader = 0; /* Nobody tells it any more. */
    says(found("removed", CHECKUP_WARNING, 4)->command, "--join http://node1.test:8001");
    strcpy(checkup->nodes[0].role, "follower");
    strcpy(checkup->nodes[2].role, "leader");
    says(found("removed", CHECKUP_WARNING, 4)->command, "--join http://node3.test:8001");
    for (size_t i = 0; i < 3; i++) {
        checkup->nodes[i].answered = false;
    }
    const struct checkup_finding *finding = found("removed", CHECKUP_WARNING, 4);
    says(finding->command, "it may be the last copy");
    ck_assert_ptr_null(strstr(finding->command, "an empty data directory"));
    end();
}
END_TEST

START_TEST(disks_are_judged_by_speed_and_room) {
    given_a_healthy_cluster();
    checkup->nodes[1].write_p99_ms = CHECKUP_SLOW_WRITE_MS;
    nothing_is_found();
    checkup->nodes[1].write_p99_ms = CHECKUP_SLOW_WRITE_MS + 1;
    says(found("disk_slow", CHECKUP_WARNING, 2)->evidence, "5000 writes since it started");
    checkup->nodes[1].write_count = CHECKUP_WRITES_MIN;
    found("disk_slow", CHECKUP_WARNING, 2);
    checkup->nodes[1].write_count = 99; /* It may be a single one that was slow. */
    nothing_is_found();
    checkup->nodes[1].stalled = true;
    found("disk_stalled", CHECKUP_PROBLEM, 2);
    given_a_healthy_cluster();
    checkup->nodes[1].free_bytes = CHECKUP_FREE_BYTES;
    nothing_is_found();
    checkup->nodes[1].free_bytes = CHECKUP_FREE_BYTES - 1;
    says(found("disk_nearly_full", CHECKUP_WARNING, 2)->evidence, "255 MiB are free");
    checkup->nodes[1].free_bytes = (uint64_t)10 << 30;
    checkup->nodes[1].storage_bytes = (uint64_t)11 << 30;
    found("disk_nearly_full", CHECKUP_WARNING, 2);
    checkup->nodes[1].full = true;
    checkup->nodes[1].free_bytes = 12 << 20;
    says(found("disk_full", CHECKUP_PROBLEM, 2)->evidence, "12 MiB are free, 96 MiB are enough");
    checkup->nodes[1].full = false;
    checkup->nodes[1].free_bytes = UINT64_MAX; /* Not known. */
    nothing_is_found();
    checkup->nodes[1].files_deleted = true;
    says(found("files_deleted", CHECKUP_PROBLEM, 2)->command, "snapshot save --consistency stale FILE");
    strcpy(checkup->nodes[1].lost_file, "log.db");
    says(found("files_deleted", CHECKUP_PROBLEM, 2)->command, "resumes by itself; otherwise start it with an empty");
    checkup->nodes[2].files_deleted = true;
    judge();
    says(finding_of("files_deleted")->command, "--restore FILE");
    ck_assert(strstr(finding_of("files_deleted")->command, "--replace") == NULL);
    end();
}
END_TEST

START_TEST(states_that_differ_are_problems) {
    given_a_healthy_cluster();
    checkup->nodes[1].diverged_since = 64;
    says(found("diverged", CHECKUP_PROBLEM, 2)->evidence, "64");
    given_a_healthy_cluster();
    checkup->nodes[0].divergence_alarm = true;
    found("divergence_alarm", CHECKUP_PROBLEM, 0);
    end();
}
END_TEST

/* Adds members to the status of a node that has applied the log up to index 30. */
static void take_members(size_t place, const char *members) {
    char text[1024];
    snprintf(text, sizeof text, "{\"id\":%zu,\"last_index\":40,\"applied_index\":30,%s}", place + 1, members);
    take_status(place, 1, text, &(struct checkup_clock){0}, true);
}

#define FAILED "\"machine_failures\":2,\"machine_error\":\"KeyError: 'Käse'\""
#define HALTED FAILED ",\"suspended\":true,\"halted\":true"

static void halt_all_nodes(void) {
    given_a_healthy_cluster();
    for (size_t i = 0; i < 3; i++) {
        take_members(i, HALTED ",\"halted_at\":31");
    }
}

START_TEST(nodes_halted_at_one_entry_share_a_finding) {
    halt_all_nodes();
    const struct checkup_finding *finding = found("halted", CHECKUP_PROBLEM, 0);
    ck_assert_str_eq(finding->problem, "all 3 nodes are halted: the state machine fails at entry 31");
    ck_assert_str_eq(finding->evidence, "node 1: KeyError: 'Käse'");
    says(finding->command, "fix the state machine, and restart the nodes");
    says(finding->command, "-d from=31 ");
    says(finding->command, "to discard it instead, see docs/machine-interface.md");

    take_members(1, HALTED);
    judge();
    ck_assert_uint_eq(findings->count, 2);
    says(findings->list[0].problem, "nodes 1, 3 are halted");
    says(findings->list[1].problem, "node 2 is halted: the state machine fails to start");
    end();
}
END_TEST

START_TEST(a_failing_timer_is_a_warning_and_a_shared_process_a_hint) {
    given_a_healthy_cluster();
    take_members(0, _i == 0 ? "\"timer_error\":\"\\\"close/7\\\": KeyError\"" : "\"shared_process\":\"memory is short\"");
    const struct checkup_finding *finding =
        _i == 0 ? found("timer_fails", CHECKUP_WARNING, 1) : found("shared_process", CHECKUP_HINT, 1);
    ck_assert_str_eq(finding->evidence, _i == 0 ? "the timer \"close/7\": KeyError" : "memory is short");
    end();
}
END_TEST

START_TEST(timers_that_are_a_minute_late_are_a_hint) {
    given_a_healthy_cluster();
    take_members(0, "\"timer_lateness_ms\":60000");
    take_members(1, "\"timer_lateness_ms\":59999");
    ck_assert_str_eq(found("timers_late", CHECKUP_HINT, 1)->evidence, "the oldest fell due 60 s ago");
    ck_assert_uint_eq(findings->count, 1);
    end();
}
END_TEST

START_TEST(halt_hides_only_its_consequences) {
    halt_all_nodes();
    checkup->peers[0][0].match_index = checkup->peers[1][0].match_index = 35;
    struct checkup_clients *clients = &checkup->nodes[1].clients;
    *clients = (struct checkup_clients){.failed_per_second = 9, .are_failing = true, .failures = {{503, "not ready", 9}}};
    found("halted", CHECKUP_PROBLEM, 0);

    clients->failures[0].status = 401;
    judge();
    ck_assert_uint_eq(findings->count, 2);
    checkup->leader = 0; /* Halted nodes still elect a leader, so this has another cause. */
    judge();
    ck_assert_str_eq(findings->list[0].code, "no_leader");
    ck_assert_str_eq(findings->list[1].code, "halted");
    end();
}
END_TEST

START_TEST(applied_entry_is_never_to_be_discarded) {
    given_a_healthy_cluster();
    take_members(1, HALTED ",\"halted_at\":31");
    checkup->nodes[2].applied_index = 31;
    const struct checkup_finding *finding = found("halted", CHECKUP_PROBLEM, 2);
    says(finding->command, "node 3 has applied the entry");
    ck_assert_ptr_null(strstr(finding->command, "snapshot save"));
    end();
}
END_TEST

START_TEST(past_failures_and_repairs_are_warnings) {
    given_a_healthy_cluster();
    take_members(1, FAILED ",\"rebuilding\":true");
    says(found("machine_failed", CHECKUP_WARNING, 2)->problem, "is being rebuilt");
    take_members(1, FAILED);
    take_members(2, FAILED);
    says(found("machine_failed", CHECKUP_WARNING, 0)->evidence, "failure 2 since node 2 started: KeyError");

    given_a_healthy_cluster();
    take_members(1, "\"repairs\":1,\"repaired_since\":23");
    says(found("repaired", CHECKUP_WARNING, 2)->evidence, "index 23");
    for (size_t i = 0; i < checkup->count; i++) {
        strcpy(checkup->nodes[i].machine, "shop");
    }
    says(found("repaired", CHECKUP_WARNING, 2)->command, "your own state machine");
    for (size_t i = 0; i < checkup->count; i++) {
        strcpy(checkup->nodes[i].machine, "hashmap");
    }
    says(found("repaired", CHECKUP_WARNING, 2)->command, "older copies");
    says(finding_of("repaired")->command, "clears this warning");
    ck_assert(strstr(finding_of("repaired")->command, "your own") == NULL);
    checkup->nodes[1].diverged_since = 29;
    found("diverged", CHECKUP_PROBLEM, 2);
    end();
}
END_TEST

START_TEST(suspension_advises_to_start_voters_only_if_one_is_missing) {
    given_a_healthy_cluster();
    take_members(1, "\"suspended\":true");
    assert_lacks(found("suspended", CHECKUP_PROBLEM, 2)->command, "start all voters");
    checkup->nodes[2].answered = false;
    says(found("suspended", CHECKUP_PROBLEM, 2)->command, "start all voters   # if one has crashed");
    end();
}
END_TEST

START_TEST(cluster_without_a_ready_node_is_not_healthy) {
    given_a_healthy_cluster();
    for (size_t i = 0; i < 3; i++) {
        take_members(i, "\"not_ready\":\"only in the second status\"");
    }
    for (size_t i = 0; i < 3; i++) {
        nothing_is_found();
        checkup->nodes[i].was_ready = false;
        take_members(i, "\"not_ready\":\"any reason\"");
    }
    ck_assert_str_eq(found("not_ready", CHECKUP_PROBLEM, 0)->evidence, "node 1: any reason");
    checkup->nodes[1].is_suspended = true;
    found("suspended", CHECKUP_PROBLEM, 2);
    end();
}
END_TEST

START_TEST(suspended_node_may_have_no_version) {
    given_a_healthy_cluster();
    take_members(1, "\"suspended\":true");
    says(found("suspended", CHECKUP_PROBLEM, 2)->evidence, "without a version");
    end();
}
END_TEST

START_TEST(certificates_are_told_of_in_time) {
    given_a_healthy_cluster();
    uint64_t *expires_s = &checkup->nodes[1].certificate_expires_s;
    *expires_s = checkup->now_s + CHECKUP_EXPIRES_SOON_S;
    nothing_is_found();
    *expires_s -= 1;
    says(found("certificate_expires", CHECKUP_WARNING, 2)->evidence, "335 hours");
    *expires_s = checkup->now_s + CHECKUP_EXPIRES_NOW_S - 1;
    says(found("certificate_expires", CHECKUP_PROBLEM, 2)->problem, "expires soon");
    *expires_s = checkup->now_s - 5;
    says(found("certificate_expires", CHECKUP_PROBLEM, 2)->problem, "has expired");
    end();
}
END_TEST

START_TEST(who_lags_and_does_not_move_is_stuck) {
    given_a_healthy_cluster();
    checkup->nodes[2].voter = false;
    checkup->nodes[2].promote = true;
    strcpy(checkup->nodes[2].role, "learner");
    checkup->nodes[1].voter = false; /* One voter is told of; it comes after. */
    strcpy(checkup->nodes[1].role, "learner");
    checkup->peers[0][1].match_index = checkup->peers[1][1].match_index = 39;
    checkup->nodes[2].was_ready = true; /* It is within seconds of the leader. */
    judge();
    ck_assert_uint_eq(findings->count, 1);
    checkup->nodes[2].was_ready = false;
    judge();
    ck_assert_uint_eq(findings->count, 2);
    ck_assert_str_eq(findings->list[1].code, "learner_stuck");
    says(findings->list[1].evidence, "up to 39 of 40");
    says(findings->list[1].problem, "not promoted to voter");
    given_a_healthy_cluster();
    checkup->peers[0][1].match_index = checkup->peers[1][1].match_index = 39;
    says(found("voter_stuck", CHECKUP_WARNING, 3)->command, "ping -M do -s 1472 node1.test");
    checkup->nodes[2].full = true; /* That is why. */
    found("disk_full", CHECKUP_PROBLEM, 3);
    checkup->nodes[2].full = false;
    checkup->nodes[2].stalled = true;
    found("disk_stalled", CHECKUP_PROBLEM, 3);
    checkup->nodes[2].stalled = false;
    checkup->peers[0][1].match_index = 38;
    nothing_is_found();
    checkup->peers[0][1].match_index = 39;
    checkup->peers[1][1].snapshot_percent = 3;
    nothing_is_found();
    end();
}
END_TEST

START_TEST(who_has_not_got_what_was_written_a_moment_ago_is_not_stuck) {
    given_a_healthy_cluster();
    const struct checkup_clock clock = checkup->nodes[0].clocks[0];
    char status[256];
    for (int time = 0; time < 2; time++) {
        snprintf(
            status, sizeof status,
            "{\"id\":1,\"cluster_id\":\"" CLUSTER "\",\"role\":\"leader\",\"term\":3,\"last_index\":%d,\"peers\":"
            "[{\"id\":2,\"match_index\":40,\"last_contact_ms\":2},{\"id\":3,\"match_index\":40,\"last_contact_ms\":2}]}",
            40 + time);
        take_status(0, (size_t)time, status, &clock, true);
    }
    ck_assert_uint_eq(checkup->nodes[0].last_index, 41);
    nothing_is_found();
    end();
}
END_TEST

START_TEST(leader_judges_whether_a_snapshot_has_stalled) {
    static const char *const reports[] = {",\"snapshot_stalled\":false", ",\"snapshot_stalled\":true", ""};
    given_a_healthy_cluster();
    const struct checkup_clock clock = checkup->nodes[0].clocks[0];
    char status[320];
    snprintf(status, sizeof status,
             "{\"id\":1,\"cluster_id\":\"" CLUSTER "\",\"role\":\"leader\",\"term\":3,\"last_index\":40,\"peers\":"
             "[{\"id\":2,\"match_index\":40,\"last_contact_ms\":2},"
             "{\"id\":3,\"match_index\":0,\"last_contact_ms\":2,\"snapshot_percent\":24%s}]}",
             reports[_i]);
    take_status(0, 0, status, &clock, true);
    take_status(0, 1, status, &clock, true);
    if (_i == 0) {
        nothing_is_found();
    } else {
        found("voter_stuck", CHECKUP_WARNING, 3);
    }
    end();
}
END_TEST

START_TEST(who_has_forgotten_what_it_acknowledged_is_told) {
    given_a_healthy_cluster();
    checkup->nodes[2].last_index = 30; /* The leader believes that it has all, so it does not lag. */
    const struct checkup_finding *finding = found("forgot_entries", CHECKUP_PROBLEM, 3);
    says(finding->evidence, "http://node3.test:8001: its log ends at 30, but in the same term it acknowledged up to 40");
    says(finding->command, "mv DIR DIR.old && raftd --id 3 --replace");
    ck_assert_ptr_eq(strstr(finding->command, "if two run"),
                     finding->command); /* It may be the healthy one that is asked. */
    checkup->peers[0][1].match_index = checkup->peers[1][1].match_index =
        35; /* Nor is it stuck when others have written. */
    found("forgot_entries", CHECKUP_PROBLEM, 3);
    checkup->nodes[2].term = 4; /* In another term an end that nobody committed may have gone. */
    checkup->peers[1][1].match_index = 40;
    nothing_is_found();
    given_a_healthy_cluster(); /* Under load: what was acknowledged after the first look proves nothing. */
    checkup->nodes[2].last_index = 60;
    checkup->peers[1][1].match_index = 70;
    nothing_is_found();
    given_a_healthy_cluster(); /* It was replaced between the looks. */
    checkup->nodes[2].last_index = 5;
    checkup->peers[1][1].match_index = 5;
    nothing_is_found();
    given_a_healthy_cluster();
    checkup->nodes[1].answered = false;
    checkup->nodes[2].last_index = 30;
    judge();
    says(finding_of("forgot_entries")->command, "needs a majority of the other voters");
    end();
}
END_TEST

/* Node 2's clock runs at `rate` between the two looks. */
static void with_rate(double rate) {
    given_a_healthy_cluster();
    struct checkup_clock *clocks = checkup->nodes[1].clocks;
    clocks[1].elapsed_us = clocks[0].elapsed_us + (uint64_t)(1000000 * rate);
}

START_TEST(clocks_that_run_at_another_rate_are_told_when_it_is_certain) {
    with_rate(1.010); /* The answer may have been under way for 2 ms: 8 in a thousand are certain. */
    nothing_is_found();
    with_rate(1.014);
    says(found("clock_drift", CHECKUP_WARNING, 2)->problem, "too fast");
    with_rate(0.986);
    says(found("clock_drift", CHECKUP_WARNING, 2)->problem, "too slow");
    with_rate(1.054);
    says(found("clock_drift", CHECKUP_PROBLEM, 2)->problem, "lease reads may be wrong");
    with_rate(0.5);
    found("clock_drift", CHECKUP_PROBLEM, 2);
    with_rate(2);
    checkup->nodes[1].clocks[0].known = false;
    nothing_is_found();
    with_rate(1);
    checkup->nodes[1].clocks[1].elapsed_us = 5; /* Its machine was started anew. */
    nothing_is_found();
    with_rate(3);
    checkup->nodes[1].clocks[0].got_us += 1500000; /* The first answer took so long. */
    nothing_is_found();
    end();
}
END_TEST

START_TEST(another_time_of_day_is_a_hint) {
    given_a_healthy_cluster();
    struct checkup_clock *clock = &checkup->nodes[2].clocks[1];
    clock->wall_ms = clock->got_wall_ms + CHECKUP_WALL_APART_MS;
    nothing_is_found();
    clock->wall_ms = clock->got_wall_ms + CHECKUP_WALL_APART_MS + 1000;
    says(found("wall_clock", CHECKUP_HINT, 3)->evidence, "6 s ahead of");
    clock->wall_ms = clock->got_wall_ms - CHECKUP_WALL_APART_MS - 1000;
    says(found("wall_clock", CHECKUP_HINT, 3)->evidence, "6 s behind");
    says(found("wall_clock", CHECKUP_HINT, 3)->evidence,
         "timers, the time that commands see, certificates and logs depend on it");
    end();
}
END_TEST

START_TEST(hit_of_a_limit_fades_with_time) {
    given_a_healthy_cluster();
    struct checkup_limit *limits = checkup->nodes[1].limits;
    limits[LIMIT_CONNECTIONS] = (struct checkup_limit){.hits = 76, .last_hit_ms = CHECKUP_LIMIT_WARNING_MS - 1};
    says(found("limit_hit", CHECKUP_WARNING, 2)->command, "--max-connections");
    limits[LIMIT_CONNECTIONS].last_hit_ms++;
    says(found("limit_hit", CHECKUP_HINT, 2)->evidence, "76 hits");
    limits[LIMIT_CONNECTIONS].last_hit_ms = CHECKUP_LIMIT_HINT_MS;
    limits[LIMIT_DISK_SPACE].hits = 1;
    nothing_is_found();
    limits[LIMIT_COMMAND_BYTES].hits = 1;
    says(found("limit_hit", CHECKUP_HINT, 2)->problem, "--max-command-bytes");
    end();
}
END_TEST

START_TEST(the_worst_comes_first) {
    with_voters(2);
    checkup->nodes[2].clocks[1].wall_ms += 60000;
    checkup->nodes[1].full = true;
    judge();
    ck_assert_uint_eq(findings->count, 3);
    ck_assert_str_eq(findings->list[0].code, "disk_full");
    ck_assert_str_eq(findings->list[1].code, "even_voters");
    ck_assert_str_eq(findings->list[2].code, "wall_clock");
    end();
}
END_TEST

START_TEST(too_many_findings_are_cut_off) {
    given_a_healthy_cluster();
    findings->count = 0;
    for (size_t i = 0; i < CHECKUP_FINDINGS_MAX + 5; i++) {
        checkup_add(findings, &finding_wall_clock, 1);
    }
    ck_assert_uint_eq(findings->count, CHECKUP_FINDINGS_MAX);
    end();
}
END_TEST

static const char status_text[] =
    "{\"id\":2,\"cluster_id\":\"" CLUSTER "\",\"incarnation\":\"abc\",\"version\":\"2.0\\u001b[31m\",\"role\":\"follower\","
    "\"term\":8,\"leader\":{\"id\":3,\"url\":null},\"last_index\":41,\"peers\":[],\"storage_bytes\":5,\"disk_write_ms\":{\"p50\":0.25,\"p99\":250.5,\"count\":7},"
    "\"disk\":{\"oldest_write_ms\":12,\"stalled\":true,\"free_bytes\":77,\"full\":true,\"files_deleted\":true},\"diverged\":{\"since_index\":64},"
    "\"divergence_alarm\":true,\"clock\":{\"elapsed_us\":99,\"wall_ms\":98},\"certificate_expires\":97,\"without_token\":96,\"without_tls\":95,"
    "\"waiting_for\":[{\"id\":3,\"url\":\"u\",\"why\":\"connection refused\"},{\"id\":0,\"url\":\"http://b:1\",\"why\":\"time-out\"}]}";

START_TEST(flags_are_named_as_beside_etcds_options) {
    given_a_healthy_cluster();
    checkup->has_etcd_options = true;
    checkup->nodes[1].files_deleted = true;
    says(found("files_deleted", CHECKUP_PROBLEM, 2)->command, "an empty data directory and RAFTD_REPLACE=true");
    end();
}
END_TEST

START_TEST(a_status_is_read) {
    given_a_healthy_cluster();
    struct checkup_node *node = &checkup->nodes[1];
    node->answered = false;
    const struct checkup_clock clock = {.sent_us = 1, .got_us = 2, .got_wall_ms = 3};
    take_status(1, 1, status_text, &clock, true);
    ck_assert(node->answered && node->stalled && node->full && node->files_deleted && node->divergence_alarm);
    ck_assert_str_eq(node->said_incarnation, "abc");
    ck_assert_str_eq(node->version, "2.0?[31m");
    ck_assert_str_eq(node->waits_for, "node 3: connection refused; http://b:1: time-out");
    ck_assert_uint_eq(node->reported_leader, 3);
    ck_assert_uint_eq(node->term, 8);
    ck_assert_uint_eq(node->last_index, 41);
    ck_assert_uint_eq(node->storage_bytes, 5);
    ck_assert(node->write_p99_ms > 250.4 && node->write_p99_ms < 250.6);
    ck_assert_uint_eq(node->write_count, 7);
    ck_assert_uint_eq(node->free_bytes, 77);
    ck_assert_uint_eq(node->diverged_since, 64);
    ck_assert_uint_eq(node->certificate_expires_s, 97);
    ck_assert(node->tokens_optional);
    ck_assert_uint_eq(node->without_token, 96);
    ck_assert(node->tls_optional);
    ck_assert_uint_eq(node->without_tls, 95);
    ck_assert(node->clocks[1].known);
    ck_assert_uint_eq(node->clocks[1].elapsed_us, 99);
    ck_assert_uint_eq(node->clocks[1].wall_ms, 98);
    ck_assert_uint_eq(node->clocks[1].got_us, 2);
    ck_assert_uint_eq(checkup->peer_count[1], 2);
    end();
}
END_TEST

START_TEST(fact_that_a_status_lacks_is_no_evidence) {
    given_a_healthy_cluster();
    const struct checkup_clock clock = {.sent_us = 1, .got_us = 2};
    take_status(1, 0, "{\"id\":2,\"version\":\"1.0.0\"}", &clock, true);
    take_status(1, 1, "{\"id\":2,\"version\":\"1.0.0\"}", &clock, true);
    ck_assert(!checkup->nodes[1].clocks[1].known);
    judge();
    nothing_is_found();
    take_status(1, 1, "{\"role\":\"leader\"}", &clock, false);
    take_status(1, 1, "[1]", &clock, false);
    end();
}
END_TEST

START_TEST(only_from_the_leader_is_it_known_who_follows) {
    given_a_healthy_cluster();
    const struct checkup_clock clock = {0};
    const char peers[] = "{\"id\":1,\"role\":\"leader\",\"peers\":[{\"id\":3,\"match_index\":5,\"last_contact_ms\":6,"
                         "\"snapshot_percent\":7},{\"id\":2},{\"id\":2,\"match_index\":1,\"last_contact_ms\":2,"
                         "\"snapshot_percent\":null}]}";
    take_status(0, 1, peers, &clock, true);
    ck_assert_uint_eq(checkup->peer_count[1], 2);
    ck_assert_uint_eq(checkup->peers[1][0].snapshot_percent, 7);
    ck_assert_uint_eq(checkup->peers[1][1].last_contact_ms, 2);
    checkup->leader = 2;
    checkup->peer_count[1] = 0;
    take_status(0, 1, peers, &clock, true);
    ck_assert_uint_eq(checkup->peer_count[1], 0);
    end();
}
END_TEST

START_TEST(whom_a_node_reaches_is_read_and_strangers_are_passed_over) {
    given_a_healthy_cluster();
    take_reach(1, "{\"id\":2,\"reach\":[{\"id\":1,\"reachable\":false,\"why\":\"refused\"},{\"id\":2,\"reachable\":false},"
                  "{\"id\":9,\"reachable\":false},5,{\"id\":3,\"reachable\":true}]}");
    ck_assert_int_eq(checkup->reach[1][0], CHECKUP_NOT_REACHED);
    ck_assert_int_eq(checkup->reach[1][1], CHECKUP_NOT_TRIED);
    ck_assert_int_eq(checkup->reach[1][2], CHECKUP_REACHED);
    ck_assert_str_eq(checkup->reach_why[1][0], "refused");
    take_reach(2, "{\"id\":2,\"reach\":[{\"id\":1,\"reachable\":false}]}"); /* It is node 3. */
    ck_assert_int_eq(checkup->reach[2][0], CHECKUP_REACHED);
    take_reach(2, "[]");
    end();
}
END_TEST

START_TEST(failed_link_has_its_likely_cause) {
    static const struct {
        const char *url;
        const char *local_url;
        enum peers_failure failure;
        const char *cause;
        const char *command;
    } rows[] = {
        {"http://localhost:1", "", PEERS_WRONG_NODE, "a loopback URL", "--advertise http://"},
        {"https://127.example:1", "", PEERS_WRONG_NODE, "the wrong node", "--advertise https://"},
        {"http://a:1", "http://[::1]:1", PEERS_REFUSED, "listens only on a loopback", "--listen 0.0.0.0"},
        {"http://a:1", "", PEERS_NO_ROUTE, "a firewall", "curl -v http://a:1/healthz"},
        {"http://a:1", "", PEERS_NO_NAME, "DNS is slow", "getent ahosts a "},
    };
    given_a_healthy_cluster();
    strcpy(checkup->nodes[0].url, rows[_i].url);
    strcpy(checkup->local_url, rows[_i].local_url);
    checkup->reach[1][0] = checkup->reach[2][0] = CHECKUP_NOT_REACHED;
    checkup->reach_failure[1][0] = checkup->reach_failure[2][0] = rows[_i].failure;
    const struct checkup_finding *finding = found("advertise_unreachable", CHECKUP_PROBLEM, 1);
    says(finding->evidence, rows[_i].cause);
    says(finding->command, rows[_i].command);
    end();
}
END_TEST

START_TEST(wrong_url_of_a_running_member_is_no_lost_disk) {
    given_a_healthy_cluster();
    checkup->nodes[1].said_id = 1;
    checkup->nodes[1].failure = checkup->reach_failure[0][1] = PEERS_WRONG_NODE;
    checkup->reach[0][1] = CHECKUP_NOT_REACHED;
    says(found("other_cluster", CHECKUP_PROBLEM, 2)->problem, "node 1 cannot call node 2 at http://node2.test:8001");
    end();
}
END_TEST

START_TEST(name_on_loopback_is_a_hint) {
    given_a_healthy_cluster();
    strcpy(checkup->local_url, "http://127.0.0.1:8001");
    nothing_is_found();
    strcpy(checkup->local_url, "http://node1:8001");
    says(found("loopback_name", CHECKUP_HINT, 1)->problem, "no other machine can reach node 1");
    end();
}
END_TEST

START_TEST(leader_that_cannot_call_this_node_is_named) {
    given_a_healthy_cluster();
    checkup->leader = 0;
    checkup->nodes[1].reported_leader = 2;
    checkup->reach[1][0] = CHECKUP_NOT_REACHED;
    judge();
    says(findings->list[0].problem, "node 2 leads, but cannot call node 1");
    end();
}
END_TEST

START_TEST(url_that_leads_to_a_member_with_another_url_is_a_failed_link) {
    given_a_healthy_cluster();
    checkup->nodes[1].said_id = 3;
    checkup->nodes[1].failure = checkup->reach_failure[0][1] = PEERS_WRONG_NODE;
    checkup->reach[0][1] = CHECKUP_NOT_REACHED;
    checkup->peers[0][0].last_contact_ms = checkup->peers[1][0].last_contact_ms = CHECKUP_SILENT_MS;
    says(found("other_cluster", CHECKUP_PROBLEM, 2)->evidence, "leads to the wrong node");
    end();
}
END_TEST

/* -- Under compose -- */

static const char *advise_under_compose(const char *code) {
    checkup->service = (struct service){.manager = SERVICE_COMPOSE, .project = "shop"};
    judge();
    return finding_of(code)->command;
}

START_TEST(compose_starts_a_killed_node_however_the_call_fails) {
    static const enum peers_failure failures[] = {PEERS_NO_NAME, PEERS_NO_ROUTE, PEERS_REFUSED, PEERS_WRONG_NODE};
    given_a_healthy_cluster();
    not_answered(2, "fails", failures[_i]);
    checkup->reach[2][1] = CHECKUP_NOT_REACHED;
    checkup->peers[1][0].last_contact_ms = 42000;
    if (failures[_i] == PEERS_WRONG_NODE) { /* Node 3 has got its address. */
        checkup->nodes[1].answered = true;
        checkup->nodes[1].said_id = 3;
    }
    assert_begins(advise_under_compose(failures[_i] == PEERS_WRONG_NODE ? "other_cluster" : "member_silent"),
                  "docker compose -p shop up -d --no-recreate node2   # ");
    end();
}
END_TEST

START_TEST(compose_replaces_a_lost_volume) {
    disks_are_lost(1, 0);
    ck_assert_str_eq(advise_under_compose("lost_disk"), "RAFTD_REPLACE=true docker compose -p shop up -d --no-deps node3");
    ck_assert_str_eq(finding_of("lost_disk")->problem, "node 3 has lost its data");
    end();
}
END_TEST

START_TEST(compose_recovers_only_when_no_voter_is_left_to_start) {
    nobody_leads(2);
    checkup->leaderless_ms = CHECKUP_LOST_MS;
    ck_assert_str_eq(advise_under_compose("no_leader"), "docker compose -p shop up -d --no-recreate node2 node3");
    disks_are_lost(1, 1);
    ck_assert_str_eq(advise_under_compose("no_leader"), "docker compose -p shop up -d --no-recreate node2");
    disks_are_lost(2, 0);
    assert_begins(
        advise_under_compose("no_leader"),
        "only if their volumes are lost for good: server/package/recover.sh node1 -p shop   # writes that node 1 lacks");
    assert_begins(finding_of("lost_disk")->command, "bring its old data directory back");
    end();
}
END_TEST

START_TEST(survivor_has_the_newest_log) {
    disks_are_lost(2, 0);
    add_voter_like(2);
    struct checkup_node *other = add_voter_like(0);
    other->last_index++;
    assert_begins(advise_under_compose("no_leader"),
                  "only if their volumes are lost for good: server/package/recover.sh node5 ");
    checkup->nodes[0].last_term++;
    assert_begins(advise_under_compose("no_leader"),
                  "only if their volumes are lost for good: server/package/recover.sh node1 ");
    other->answered = false;
    ck_assert_str_eq(advise_under_compose("no_leader"), "docker compose -p shop up -d --no-recreate node5");
    end();
}
END_TEST

START_TEST(compose_adds_the_first_missing_voter) {
    given_a_healthy_cluster();
    add_voter_like(1);
    assert_begins(advise_under_compose("even_voters"), "server/package/resize.sh 5 -p shop   # ");
    checkup->nodes[3].id = checkup->nodes[3].said_id = 5;
    assert_begins(advise_under_compose("even_voters"), "server/package/resize.sh 5 -p shop   # ");
    checkup->count = 2;
    assert_begins(advise_under_compose("even_voters"), "server/package/replace.sh node3 -p shop   # ");
    end();
}
END_TEST

static void wait_outside_cluster(const char *reason) {
    char text[1024];
    given_a_healthy_cluster();
    checkup->count = 1;
    checkup->leader = 0;
    checkup->cluster_id[0] = '\0';
    checkup->nodes[0].member = checkup->nodes[0].voter = false;
    snprintf(text, sizeof text,
             "{\"id\":1,\"role\":\"waiting\",\"waiting_for\":[{\"id\":1,\"why\":\"%s\"},"
             "{\"id\":2,\"why\":\"connection refused\"},{\"id\":3,\"url\":\"http://c:1\",\"why\":\"" MEMBERS_IN_CLUSTER
             "\"}]}",
             reason);
    take_status(0, 1, text, &(struct checkup_clock){0}, true);
}

START_TEST(empty_node_has_its_own_cure) {
    wait_outside_cluster(MEMBERS_REPLACE_ADVICE ": cluster " CLUSTER " knows node 1 with another data directory");
    const struct checkup_finding *finding = found("waiting", CHECKUP_PROBLEM, 1);
    ck_assert_str_eq(finding->problem, "node 1 has lost its data");
    assert_lacks(finding->evidence, "waits for|node 1:");
    ck_assert_str_eq(advise_under_compose("waiting"), "RAFTD_REPLACE=true docker compose -p shop up -d --no-deps node1");

    wait_outside_cluster(MEMBERS_REPLACE_ADVICE ": cluster " CLUSTER " knows node 1; " MEMBERS_RECOVER_ADVICE);
    assert_begins(found("waiting", CHECKUP_PROBLEM, 1)->command, "raftd doctor http://c:1   # ");
    assert_begins(advise_under_compose("waiting"), "docker compose -p shop exec -T node3 raftd doctor   # ");
    end();
}
END_TEST

START_TEST(compose_warns_that_the_listed_nodes_may_form_an_empty_cluster) {
    nobody_leads(2);
    add_voter_like(0);
    add_voter_like(0);
    checkup->self = 4;
    checkup->nodes[0].answered = false;
    ck_assert_str_eq(advise_under_compose("no_leader"),
                     "only if node 1, 2 or 3 still has its volume: docker compose -p shop up -d --no-recreate node1 node2 "
                     "node3   # otherwise they form an empty cluster, so run this instead: "
                     "server/package/recover.sh node4 -p shop");
    checkup->nodes[0].answered = true; /* Node 1 is back without its data. */
    checkup->nodes[0].cluster_id[0] = '\0';
    checkup->nodes[0].said_incarnation[0] = 'f';
    says(advise_under_compose("no_leader"), "instead: server/package/recover.sh node4");
    end();
}
END_TEST

START_TEST(compose_offers_recovery_before_giving_up_the_data) {
    nobody_leads(0);
    add_voter_like(0);
    add_voter_like(0)->last_index++;
    checkup->self = 4;
    for (size_t i = 0; i < 3; i++) {
        strcpy(checkup->nodes[i].cluster_id, "ffffffffffffffffffffffffffffffff");
    }
    ck_assert_str_eq(
        advise_under_compose("no_leader"),
        "if they lost their volumes and formed an empty cluster: docker compose -p shop stop && "
        "server/package/recover.sh node5 -p shop   # only if their cluster has your data, and is no incomplete "
        "restore: server/package/replace.sh node4 -p shop");
    end();
}
END_TEST

START_TEST(compose_names_the_variables_of_quota_and_limits) {
    given_a_healthy_cluster();
    struct checkup_node *node = &checkup->nodes[0];
    node->state_nearly_full = true;
    node->state_bytes = node->state_max_bytes = 4096;
    node->limits[LIMIT_QUEUE].hits = 1;
    says(advise_under_compose("state_full"), "with a higher RAFTD_MAX_STATE_BYTES");
    says(finding_of("state_full")->evidence, "of RAFTD_MAX_STATE_BYTES (");
    says(finding_of("limit_hit")->problem, "(RAFTD_MAX_QUEUED_COMMANDS RAFTD_MAX_QUEUED_BYTES)");
    says(finding_of("limit_hit")->command, "raise RAFTD_MAX_QUEUED_COMMANDS and RAFTD_MAX_QUEUED_BYTES");
    end();
}
END_TEST

START_TEST(options_are_variables_if_the_compose_file_passes_them) {
    static char text[16384];
    FILE *file = fopen("docker-compose.yml", "r"); /* Tests run in the root of the repository. */
    ck_assert(file != NULL && fread(text, 1, sizeof text - 1, file) > 0);
    fclose(file);
    char *list = strstr(text, "x-options: &options {");
    *strchr(list, '}') = ',';
    char *rest = strstr(list, "\n\n");
    *rest++ = '\0';
    given_a_healthy_cluster();
    checkup->service.manager = SERVICE_COMPOSE;
    for (const struct option *option = options_table; option < options_table + options_count; option++) {
        char variable[COMMAND_LINE_VARIABLE_SIZE], item[CHECKUP_TEXT_SIZE];
        command_line_variable("RAFTD", option->name, variable);
        checkup_say(item, " %s,", variable);
        const bool is_listed = strstr(list, item) != nullptr;
        checkup_say(item, "%s: ${%s:-", variable, variable); /* Passed with a default. */
        assert_begins(checkup_name_flag(checkup, option->name).text,
                      is_listed || strstr(rest, item) != nullptr ? variable : "--");
    }
    end();
}
END_TEST

/* -- Under Helm -- */

#define REBUILD_NODE_2 "kubectl -n shop delete pvc data-db-raftd-1 --wait=false && kubectl -n shop delete pod db-raftd-1"
#define UPGRADE        "helm upgrade db CHART -n shop --reuse-values"

START_TEST(helm_gives_a_volume_up_only_after_a_long_silence) {
    given_a_healthy_cluster();
    not_answered(2, "no name", PEERS_NO_NAME);
    checkup->reach[2][1] = CHECKUP_NOT_REACHED;
    checkup->peers[1][0].last_contact_ms = CHECKUP_LOST_MS - 1;
    assert_begins(advise_under_helm("member_silent"), "kubectl -n shop describe pod db-raftd-1   # ");
    assert_lacks(advise_under_helm("member_silent"), "pvc");
    checkup->peers[1][0].last_contact_ms = CHECKUP_LOST_MS;
    says(advise_under_helm("member_silent"), "lost for good: " REBUILD_NODE_2);
    checkup->nodes[2].files_deleted = true;
    assert_lacks(advise_under_helm("member_silent"), "pvc");
    end();
}
END_TEST

START_TEST(helm_restores_only_when_the_majority_may_be_lost) {
    nobody_leads(2);
    assert_begins(advise_under_helm("no_leader"), "kubectl -n shop describe pod db-raftd-1 db-raftd-2   # ");
    assert_lacks(advise_under_helm("no_leader"), "restore");
    checkup->leaderless_ms = CHECKUP_LOST_MS;
    says(advise_under_helm("no_leader"),
         "lost for good: " UPGRADE " --timeout 30m --set restore.id=$(date +%s),restore.from=survivor,restore.file=");
    disks_are_lost(1, 1);
    assert_lacks(advise_under_helm("no_leader"), "restore");
    disks_are_lost(2, 0);
    assert_begins(advise_under_helm("no_leader"), "only if the missing volumes are lost for good: " UPGRADE);
    end();
}
END_TEST

START_TEST(helm_advises_no_restore_while_a_majority_runs) {
    nobody_leads(1);
    checkup->leaderless_ms = CHECKUP_LOST_MS;
    assert_lacks(advise_under_helm("no_leader"), "restore");
    nobody_leads(2);
    checkup->leaderless_ms = CHECKUP_LOST_MS;
    not_answered(2, "responds with 401", PEERS_UNAUTHORIZED);
    assert_begins(advise_under_helm("no_leader"), "fix the rejected tokens or certificates");
    end();
}
END_TEST

START_TEST(helm_distinguishes_a_rejected_token_from_a_rejected_certificate) {
    given_a_healthy_cluster();
    checkup->reach[1][2] = CHECKUP_TOKEN_REFUSED;
    says(advise_under_helm("refused"), "the Secret with the tokens");
    checkup->reach[1][2] = CHECKUP_CERTIFICATE_REFUSED;
    assert_begins(advise_under_helm("refused"), "renew the rejected certificate");
    end();
}
END_TEST

START_TEST(helm_repeats_a_failed_call_in_the_pod_that_made_it) {
    given_a_healthy_cluster();
    checkup->reach[1][2] = CHECKUP_NOT_REACHED;
    assert_begins(advise_under_helm("partly_unreachable"),
                  "kubectl -n shop exec db-raftd-1 -- raftd health http://node3.test:8001 ");
    end();
}
END_TEST

START_TEST(helm_grows_to_an_odd_number_that_keeps_all_members) {
    given_a_healthy_cluster();
    checkup->count = 2;
    assert_begins(advise_under_helm("even_voters"), UPGRADE " --set replicaCount=3 ");
    checkup->nodes[1].id = checkup->nodes[1].said_id = 4;
    assert_begins(advise_under_helm("even_voters"), UPGRADE " --set replicaCount=5 ");
    checkup->count = 1;
    assert_begins(advise_under_helm("one_voter"), UPGRADE " --set replicaCount=3 ");
    end();
}
END_TEST

START_TEST(helm_suits_every_limit_and_trouble) {
    given_a_healthy_cluster();
    for (enum limit limit = LIMIT_NONE + 1; limit < LIMIT_COUNT; limit++) {
        checkup->nodes[1].limits[limit].hits = 1;
    }
    for (enum trouble_kind kind = 0; kind < TROUBLE_KINDS; kind++) {
        strcpy(checkup->nodes[2].troubles[kind].detail, "it fails");
    }
    says(advise_under_helm("limit_hit"), "raise env.RAFTD_MAX_QUEUED_COMMANDS");
    for (size_t i = 0; i < findings->count; i++) {
        assert_suits_the_chart(&findings->list[i]);
    }
    assert_begins(advise_under_helm("disk_filling"), "kubectl -n shop exec db-raftd-2 -- df -h /var/lib/raftd   # add");
    end();
}
END_TEST

/* -- With a bundle -- */

static const char *advise_with_bundle(const char *code) {
    judge_with_bundle();
    return finding_of(code)->command;
}

START_TEST(bundle_joins_an_emptied_node_once_there_is_a_majority) {
    given_a_healthy_cluster();
    empty_disk(2);
    assert_begins(advise_with_bundle("lost_disk"), "if its data is lost, on the machine of node 2: raftd-node join   # ");
    checkup->leader = 0;
    empty_disk(3);
    assert_begins(advise_with_bundle("lost_disk"), "once the cluster has a leader, on the machine of node 2");
    given_a_waiting_node(2, MEMBERS_REPLACE_ADVICE ": the cluster knows node 1 with another data directory");
    assert_begins(advise_with_bundle("waiting"), "if its data is lost, on the machine of node 1: raftd-node join   # ");
    assert_lacks(advise_with_bundle("waiting"), "create|restore");
    end();
}
END_TEST

START_TEST(bundle_offers_creation_only_if_the_contact_is_empty) {
    given_a_waiting_node(2, "is not in a cluster yet either");
    ck_assert(matches(advise_with_bundle("waiting"),
                      "^if a disk is merely not mounted.*is new.*: raftd-node create;"
                      ".*: raftd-node join;.*: raftd-node recover;.*: raftd-node restore FILE$"));
    given_a_waiting_node(1, "is this node itself: give --join the URL of another one");
    says(advise_with_bundle("waiting"), "raftd-node create");
    given_a_waiting_node(0, "connection refused");
    says(advise_with_bundle("waiting"), "raftd-node join");
    assert_lacks(advise_with_bundle("waiting"), "create|restore");
    given_a_waiting_node(2, "was started with a different --cluster list than this node, or with none");
    assert_lacks(advise_with_bundle("waiting"), "create|restore");
    end();
}
END_TEST

START_TEST(bundle_recovers_the_newest_log_only_when_the_majority_may_be_lost) {
    nobody_leads(2);
    assert_lacks(advise_with_bundle("no_leader"), "raftd-node");
    checkup->leaderless_ms = CHECKUP_LOST_MS;
    says(advise_with_bundle("no_leader"), "lost for good, on the machine of node 1: raftd-node recover;");
    assert_begins(advise_with_bundle("no_leader"), "raftd doctor ");
    assert_lacks(advise_with_bundle("no_leader"), "troubleshooting");

    given_a_healthy_cluster();
    checkup->leader = 0;
    checkup->nodes[checkup->count] = checkup->nodes[2];
    checkup->nodes[3].id = checkup->nodes[3].said_id = 4;
    checkup->count++;
    empty_disk(3);
    empty_disk(4);
    checkup->nodes[1].last_index++;
    says(advise_with_bundle("no_leader"), "lost for good, on the machine of node 2: raftd-node recover; ");
    says(advise_with_bundle("no_leader"), "does not follow by itself: raftd-node join");
    end();
}
END_TEST

START_TEST(bundle_lets_former_members_join_a_recovered_node) {
    given_a_healthy_cluster();
    checkup->count = 1;
    assert_begins(advise_with_bundle("one_voter"),
                  "after a recovery, on the machine of each former member: raftd-node join");
    end();
}
END_TEST

START_TEST(bundle_advises_a_reset_only_for_nodes_that_a_voter_awaits) {
    given_a_waiting_node(2, "has not joined");
    strcpy(checkup->nodes[0].role, "learner");
    assert_lacks(advise_with_bundle("waiting"), "raftd-node");
    checkup->nodes[0].voter = true;
    says(advise_with_bundle("waiting"), "raftd-node reset");
    end();
}
END_TEST

START_TEST(bundle_gives_a_machine_up_only_after_a_long_silence) {
    given_a_healthy_cluster();
    not_answered(2, "connection refused", PEERS_REFUSED);
    checkup->reach[2][1] = CHECKUP_NOT_REACHED;
    checkup->peers[1][0].last_contact_ms = CHECKUP_LOST_MS - 1;
    says(advise_with_bundle("member_silent"), "damaged data, on the machine of node 2: raftd-node join");
    assert_lacks(advise_with_bundle("member_silent"), "raftd-bundle|remove");
    checkup->peers[1][0].last_contact_ms = CHECKUP_LOST_MS;
    says(advise_with_bundle("member_silent"),
         "raftd-bundle 2=HOST --install; then, on HOST: raftd-node join; or remove it");
    end();
}
END_TEST

START_TEST(bundle_changes_certificates_tokens_and_options_in_the_folder) {
    const char *const update = ": raftd-bundle --install";
    given_a_healthy_cluster();
    checkup->nodes[0].certificate_expires_s = checkup->now_s + 60;
    checkup->reach[2][1] = CHECKUP_TOKEN_REFUSED;
    checkup->nodes[1].limits[LIMIT_QUEUE].hits = 1;
    judge_with_bundle();
    ck_assert_uint_eq(findings->count, 3);
    for (size_t i = 0; i < findings->count; i++) {
        ck_assert_msg(matches(findings->list[i].command, update), "%s", findings->list[i].command);
    }
    assert_begins(advise_with_bundle("refused"), "to give all nodes the same tokens");
    checkup->reach[2][1] = CHECKUP_NOT_TRUSTED;
    assert_begins(advise_with_bundle("refused"), "to renew the certificates");
    end();
}
END_TEST

static void add_bundle_tests(TCase *tcase) {
    tcase_add_test(tcase, bundle_joins_an_emptied_node_once_there_is_a_majority);
    tcase_add_test(tcase, bundle_offers_creation_only_if_the_contact_is_empty);
    tcase_add_test(tcase, bundle_recovers_the_newest_log_only_when_the_majority_may_be_lost);
    tcase_add_test(tcase, bundle_lets_former_members_join_a_recovered_node);
    tcase_add_test(tcase, bundle_advises_a_reset_only_for_nodes_that_a_voter_awaits);
    tcase_add_test(tcase, bundle_gives_a_machine_up_only_after_a_long_silence);
    tcase_add_test(tcase, bundle_changes_certificates_tokens_and_options_in_the_folder);
}

static void add_tests(TCase *tcase) {
    add_bundle_tests(tcase);
    tcase_add_loop_test(tcase, compose_starts_a_killed_node_however_the_call_fails, 0, 4);
    tcase_add_test(tcase, helm_gives_a_volume_up_only_after_a_long_silence);
    tcase_add_test(tcase, helm_restores_only_when_the_majority_may_be_lost);
    tcase_add_test(tcase, helm_advises_no_restore_while_a_majority_runs);
    tcase_add_test(tcase, helm_distinguishes_a_rejected_token_from_a_rejected_certificate);
    tcase_add_test(tcase, helm_repeats_a_failed_call_in_the_pod_that_made_it);
    tcase_add_test(tcase, helm_grows_to_an_odd_number_that_keeps_all_members);
    tcase_add_test(tcase, helm_suits_every_limit_and_trouble);
    tcase_add_test(tcase, compose_replaces_a_lost_volume);
    tcase_add_test(tcase, compose_recovers_only_when_no_voter_is_left_to_start);
    tcase_add_test(tcase, survivor_has_the_newest_log);
    tcase_add_test(tcase, compose_adds_the_first_missing_voter);
    tcase_add_test(tcase, compose_warns_that_the_listed_nodes_may_form_an_empty_cluster);
    tcase_add_test(tcase, compose_offers_recovery_before_giving_up_the_data);
    tcase_add_test(tcase, compose_names_the_variables_of_quota_and_limits);
    tcase_add_test(tcase, options_are_variables_if_the_compose_file_passes_them);
    tcase_add_test(tcase, empty_node_has_its_own_cure);
    tcase_add_test(tcase, url_that_leads_to_a_member_with_another_url_is_a_failed_link);
    tcase_add_test(tcase, leader_that_cannot_call_this_node_is_named);
    tcase_add_loop_test(tcase, failed_link_has_its_likely_cause, 0, 5);
    tcase_add_test(tcase, wrong_url_of_a_running_member_is_no_lost_disk);
    tcase_add_test(tcase, name_on_loopback_is_a_hint);
    tcase_add_test(tcase, a_healthy_cluster_has_nothing);
    tcase_add_test(tcase, errors_of_the_application_are_a_hint_unless_most_requests_fail);
    tcase_add_test(tcase, an_error_from_before_the_failing_requests_is_not_blamed);
    tcase_add_test(tcase, failing_clients_are_one_finding_with_the_most_frequent_cause);
    tcase_add_test(tcase, a_command_with_an_ipv6_address_can_be_pasted);
    tcase_add_test(tcase, nobody_who_leads_is_a_problem_with_its_reason);
    tcase_add_test(tcase, no_change_of_the_members_is_advised_while_nobody_leads);
    tcase_add_test(tcase, a_leader_that_changes_again_and_again_is_told_with_the_times);
    tcase_add_test(tcase, a_leader_that_hands_over_is_no_unrest_unless_a_disk_stalled);
    tcase_add_test(tcase, one_voter_and_an_even_number_of_them_are_warned_of);
    tcase_add_test(tcase, versions_that_differ_are_told_by_node);
    tcase_add_test(tcase, key_retention_below_five_minutes_is_a_warning);
    tcase_add_test(tcase, who_is_in_the_way_of_the_next_level_is_named);
    tcase_add_test(tcase, somebody_else_at_a_members_address_is_told_and_not_judged);
    tcase_add_test(tcase, who_has_been_left_behind_by_a_recovered_cluster_is_not_recovered_too);
    tcase_add_test(tcase, two_clusters_that_both_serve_are_told_and_neither_is_given_up);
    tcase_add_test(tcase, a_dead_member_is_told_with_who_asked_and_when_it_was_heard);
    tcase_add_test(tcase, whom_the_leader_hears_is_not_to_be_removed_or_restarted);
    tcase_add_test(tcase, a_moved_member_that_all_reject_has_the_command);
    tcase_add_test(tcase, who_is_not_found_or_not_reached_may_run);
    tcase_add_test(tcase, who_refuses_a_token_or_a_certificate_is_not_dead);
    tcase_add_test(tcase, who_refuses_is_no_voter_to_be_started);
    tcase_add_test(tcase, an_address_that_nobody_reaches_is_told_of_who_serves);
    tcase_add_test(tcase, a_member_that_some_do_not_reach_is_told_with_who);
    tcase_add_test(tcase, a_member_that_does_not_answer_the_leader_is_without_contact);
    tcase_add_test(tcase, a_lost_disk_is_told_with_its_cure);
    tcase_add_test(tcase, who_has_lost_its_disk_is_no_voter_that_answers);
    tcase_add_test(tcase, a_node_outside_any_cluster_tells_whom_it_waits_for);
    tcase_add_test(tcase, a_restored_cluster_names_the_listed_nodes_that_are_missing);
    tcase_add_test(tcase, a_removed_node_that_runs_is_warned_of);
    tcase_add_test(tcase, disks_are_judged_by_speed_and_room);
    tcase_add_test(tcase, states_that_differ_are_problems);
    tcase_add_test(tcase, nodes_halted_at_one_entry_share_a_finding);
    tcase_add_loop_test(tcase, a_failing_timer_is_a_warning_and_a_shared_process_a_hint, 0, 2);
    tcase_add_test(tcase, timers_that_are_a_minute_late_are_a_hint);
    tcase_add_test(tcase, halt_hides_only_its_consequences);
    tcase_add_test(tcase, applied_entry_is_never_to_be_discarded);
    tcase_add_test(tcase, past_failures_and_repairs_are_warnings);
    tcase_add_test(tcase, suspension_advises_to_start_voters_only_if_one_is_missing);
    tcase_add_test(tcase, cluster_without_a_ready_node_is_not_healthy);
    tcase_add_test(tcase, suspended_node_may_have_no_version);
    tcase_add_test(tcase, certificates_are_told_of_in_time);
    tcase_add_test(tcase, who_lags_and_does_not_move_is_stuck);
    tcase_add_test(tcase, who_has_not_got_what_was_written_a_moment_ago_is_not_stuck);
    tcase_add_loop_test(tcase, leader_judges_whether_a_snapshot_has_stalled, 0, 3);
    tcase_add_test(tcase, who_has_forgotten_what_it_acknowledged_is_told);
    tcase_add_test(tcase, clocks_that_run_at_another_rate_are_told_when_it_is_certain);
    tcase_add_test(tcase, another_time_of_day_is_a_hint);
    tcase_add_test(tcase, hit_of_a_limit_fades_with_time);
    tcase_add_test(tcase, the_worst_comes_first);
    tcase_add_test(tcase, too_many_findings_are_cut_off);
    tcase_add_test(tcase, flags_are_named_as_beside_etcds_options);
    tcase_add_test(tcase, a_status_is_read);
    tcase_add_test(tcase, fact_that_a_status_lacks_is_no_evidence);
    tcase_add_test(tcase, only_from_the_leader_is_it_known_who_follows);
    tcase_add_test(tcase, whom_a_node_reaches_is_read_and_strangers_are_passed_over);
}

CHECK_MAIN(add_tests)
