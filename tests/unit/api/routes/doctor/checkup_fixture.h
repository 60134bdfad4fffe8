/* A fixture: the checkup of a healthy cluster, ways to break it, and assertions on the findings. */
#ifndef RAFTD_TESTS_CHECKUP_FIXTURE_H
#define RAFTD_TESTS_CHECKUP_FIXTURE_H

#include "api/routes/doctor/checkup.h"
#include "api/routes/doctor/doctor.h"
#include "server/replies/response_json.h"

#include <check.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CLUSTER "00112233445566778899aabbccddeeff"

static struct checkup *checkup;
static struct checkup_findings *findings;

static inline bool matches(const char *text, const char *pattern) {
    regex_t compiled;
    ck_assert_int_eq(regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB), 0);
    const bool is_match = regexec(&compiled, text, 0, NULL, 0) == 0;
    regfree(&compiled);
    return is_match;
}

static inline void assert_lacks(const char *text, const char *pattern) {
    ck_assert_msg(!matches(text, pattern), "'%s' is in '%s'", pattern, text);
}

static inline void says(const char *text, const char *part) {
    ck_assert_msg(strstr(text, part) != NULL, "'%s' is not in '%s'", part, text);
}

static inline void assert_begins(const char *text, const char *beginning) {
    ck_assert_msg(strstr(text, beginning) == text, "'%s' does not begin with '%s'", text, beginning);
}

static inline void take_status(size_t place, size_t time, const char *text, const struct checkup_clock *clock, bool taken) {
    cJSON *status = response_json_parse(text, strlen(text));
    ck_assert_msg(checkup_take_status(checkup, place, time, status, clock) == taken, "%s", text);
    cJSON_Delete(status);
}

/* Three healthy voters; node 1, which leads, is asked. */
static inline void given_a_healthy_cluster(void) {
    free(checkup);
    checkup = calloc(1, sizeof *checkup);
    findings = findings != NULL ? findings : malloc(sizeof *findings);
    checkup->self = 1;
    checkup->service = (struct service){.manager = SERVICE_SYSTEMD, .unit = "raftd"};
    checkup->leader = 1;
    checkup->term = 3;
    checkup->now_s = 1000000000;
    strcpy(checkup->client_url, "http://client1.test:8001");
    strcpy(checkup->cluster_id, CLUSTER);
    for (size_t i = 0; i < 3; i++) {
        struct checkup_node *node = &checkup->nodes[checkup->count++];
        node->id = node->said_id = i + 1;
        node->label = members_label(NULL, node->id);
        snprintf(node->url, sizeof node->url, "http://node%zu.test:8001", i + 1);
        node->member = node->voter = node->answered = node->was_ready = true;
        snprintf(node->incarnation, sizeof node->incarnation, "%032zu", i);
        strcpy(node->said_incarnation, node->incarnation);
        strcpy(node->cluster_id, CLUSTER);
        strcpy(node->version, "1.0.0");
        strcpy(node->role, i == 0 ? "leader" : "follower");
        node->term = 3;
        node->last_index = 40;
        node->write_p99_ms = 2;
        node->write_count = 5000;
        node->free_bytes = UINT64_MAX / 2;
        for (size_t time = 0; time < 2; time++) {
            uint64_t at_us = 5000000 + time * 1000000;
            node->clocks[time] = (struct checkup_clock){.known = true,
                                                        .sent_us = at_us,
                                                        .got_us = at_us + 2000,
                                                        .elapsed_us = 777000000 + at_us + 1000,
                                                        .got_wall_ms = 1000000000000,
                                                        .wall_ms = 1000000000001};
        }
        for (size_t j = 0; j < 3; j++) {
            checkup->reach[i][j] = i == j ? CHECKUP_NOT_TRIED : CHECKUP_REACHED;
        }
    }
    checkup->leader_last_index = 40;
    for (size_t time = 0; time < 2; time++) {
        checkup->peer_count[time] = 2;
        checkup->peers_term[time] = 3;
        checkup->peers[time][0] = (struct checkup_peer){.id = 2, .match_index = 40, .last_contact_ms = 20};
        checkup->peers[time][1] = (struct checkup_peer){.id = 3, .match_index = 40, .last_contact_ms = 20};
    }
}

static inline void end(void) {
    free(checkup);
    free(findings);
    checkup = NULL;
    findings = NULL;
}

static inline void nobody_leads(size_t silent) {
    given_a_healthy_cluster();
    checkup->leader = 0;
    strcpy(checkup->nodes[0].role, "follower");
    checkup->peer_count[0] = checkup->peer_count[1] = 0;
    for (size_t i = 3 - silent; i < 3; i++) {
        checkup->nodes[i].answered = false;
        for (size_t j = 0; j < 3; j++) {
            checkup->reach[j][i] = j == 0 ? CHECKUP_NOT_REACHED : CHECKUP_NOT_TRIED;
            checkup->reach[i][j] = CHECKUP_NOT_TRIED;
        }
    }
}

/* Node `to` does not answer node 1, which is asked, and says why. */
static inline void not_answered(size_t to, const char *why, enum peers_failure failure) {
    struct checkup_node *node = &checkup->nodes[to - 1];
    node->answered = false;
    strcpy(node->why, why);
    node->failure = failure;
    checkup->reach[0][to - 1] = checkup_why_not(node->url, failure);
    for (size_t i = 0; i < 3; i++) {
        checkup->reach[to - 1][i] = CHECKUP_NOT_TRIED;
    }
}

static inline struct checkup_node *add_voter_like(size_t place) {
    struct checkup_node *node = &checkup->nodes[checkup->count++];
    *node = checkup->nodes[place];
    node->id = node->said_id = checkup->count;
    node->label = members_label(NULL, node->id);
    return node;
}

static inline void move_to_another_cluster(raft_node_id id) {
    memset(checkup->nodes[id - 1].cluster_id, 'e', STORAGE_CLUSTER_ID_SIZE);
}

/* The leader, node 1, has had no contact with the follower for a short time. */
static inline void lose_contact(raft_node_id id) {
    checkup->peers[1][id - 2].last_contact_ms = CHECKUP_SILENT_MS;
}

/* No node gets a response from node 2. */
static inline void silence_node_2(enum peers_failure failure) {
    not_answered(2, "no response", failure);
    checkup->reach[2][1] = CHECKUP_NOT_REACHED;
}

static inline void empty_disk(raft_node_id id) {
    struct checkup_node *node = &checkup->nodes[id - 1];
    node->cluster_id[0] = '\0';
    strcpy(node->role, "waiting");
    memset(node->said_incarnation, 'f', STORAGE_INCARNATION_SIZE);
}

/* Node 1 is empty, and reports this reason about the node that it contacts. */
static inline void given_a_waiting_node(raft_node_id contact, const char *why) {
    given_a_healthy_cluster();
    checkup->count = 1;
    checkup->leader = 0;
    checkup->cluster_id[0] = checkup->nodes[0].incarnation[0] = '\0';
    checkup->nodes[0].member = checkup->nodes[0].voter = false;
    char status[512];
    snprintf(status, sizeof status,
             "{\"id\":1,\"last_index\":0,\"role\":\"waiting\",\"waiting_for\":[{\"id\":%d,\"why\":\"%s\"}]}", (int)contact,
             why);
    take_status(0, 1, status, &(struct checkup_clock){0}, true);
}

static inline const struct checkup_finding *finding_of(const char *code) {
    for (size_t i = 0; i < findings->count; i++) {
        if (strcmp(findings->list[i].code, code) == 0) {
            return &findings->list[i];
        }
    }
    ck_abort_msg("%s is not found", code);
}

static inline const char *advise_under_helm(const char *code) {
    checkup->service = (struct service){.manager = SERVICE_HELM, .helm = {"db", "shop", "db-raftd"}};
    checkup_judge(checkup, findings);
    return finding_of(code)->command;
}

#endif
