/* GET /v1/doctor/steps. */
#include "api/http/internal.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct harness *harness;

static void begin(void) {
    harness = harness_begin();
}

static void end(void) {
    harness_end(harness);
    unsetenv("MANAGED_BY");
}

/* Each digit is the ID of a voter. */
static void set_members(const char *ids) {
    struct members *members = &harness->node->status.members;
    for (members->count = 0; *ids != '\0'; ids++) {
        struct members_member *member = &members->list[members->count++];
        *member = (struct members_member){.id = (raft_node_id)(*ids - '0'), .voter = true};
        snprintf(member->url, sizeof member->url, "http://node%c:8001", *ids);
    }
}

static void expect(const char *query, unsigned status, const char *part) {
    char target[256];
    snprintf(target, sizeof target, "/v1/doctor/steps?%s", query);
    struct reply reply = get(harness, target);
    ck_assert_msg(reply.status == status && strstr(reply.body, part) != nullptr, "%s: %s", query, reply.body);
    reply_free(&reply);
}

START_TEST(compose_uses_its_scripts_where_they_fit) {
    static const char *const cases[][3] = {
        {"123", "for=add", "resize.sh 5\""},
        {"1235", "for=add", "to add node 4, in"},
        {"13", "for=add", "replace.sh node2\""},
        {"12345", "for=add", "no further node to add\"}"},
        {"12345", "for=retire&id=5", "resize.sh 4\""},
        {"1234", "for=retire&id=5", "resize.sh 4\""},
        {"1235", "for=retire&id=5", "resize.sh 3\""},
        {"12345", "for=retire&id=4", "docker compose stop node4\""},
        {"123", "for=retire&id=3", "docker compose stop node3\""},
        {"123", "for=replace&id=3", "replace.sh node3\""},
        {"1236", "for=replace&id=6", "raftd --id 6 "},
        {"1236", "for=reconnect", "up -d --no-recreate node1 node2 node3\""},
        {"123", "for=open&id=2", "{\"steps\":[]}"},
    };
    setenv("MANAGED_BY", "compose", 1);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        set_members(cases[i][0]);
        expect(cases[i][1], 200, cases[i][2]);
    }
}
END_TEST

START_TEST(helm_names_the_release_and_its_pods) {
    setenv("MANAGED_BY", "helm", 1);
    setenv("HELM_RELEASE", "db", 1);
    setenv("POD_NAMESPACE", "shop", 1);
    setenv("HOSTNAME", "db-raftd-0", 1);
    set_members("123");
    expect("for=add", 200, "helm upgrade db CHART -n shop --reuse-values --set replicaCount=5\"");
    expect("for=replace&id=2", 200, "delete pvc data-db-raftd-1 --wait=false && kubectl -n shop delete pod db-raftd-1\"");
    expect("for=reconnect&port=9000", 200, "kubectl -n shop port-forward service/db-raftd 9000:8001\"");
    expect("for=open&id=3", 200, "kubectl -n shop port-forward db-raftd-2 :8001\"");
}
END_TEST

START_TEST(new_node_gets_the_options_of_this_one) {
    set_members("123");
    harness->node->status.raft.leader = 2;
    expect("id=4&url=http://127.0.0.1:8004&role=learner", 200,
           "raftd --id 4 --listen 127.0.0.1:8004 --advertise http://127.0.0.1:8004 --data-dir raftd-data-4 "
           "--join http://node2:8001");
    expect("id=4&url=https://a:1", 200, " --insecure"); /* TLS does not replace a token file. */
    harness->api->options.machine_path = "exec:node /srv/shop.js";
    expect("for=replace&id=3", 200, "--join http://node2:8001 --machine 'exec:node /srv/shop.js' --insecure --replace\"");
    expect("id=3&url=http://a:1", 200, "node 3 is a member already");
    harness->node->status.members.removed[harness->node->status.members.removed_count++].id = 4;
    expect("id=4&url=http://a:1", 200, "does not join by itself");
}
END_TEST

START_TEST(etcdctl_gets_a_name_as_one_word) {
    harness->api->options.has_etcd_options = true;
    expect("name=it%27s&url=http://a:2380&role=learner", 200, "add 'it'\\\\''s' --peer-urls http://a:2380 --learner\"");
    expect("name=a&url=http://a:2380", 200, "etcdctl --endpoints http://client1.test:8001 member add a ");
}
END_TEST

START_TEST(invalid_parameter_is_named) {
    static const char *const cases[][2] = {{"for=x", "for must"},   {"for=retire", "id must"},
                                           {"id=0", "id must"},     {"url=a;b", "url must"},
                                           {"role=x", "role must"}, {"name=-x", "name must"},
                                           {"port=0", "port must"}, {"for=replace&id=9", "ID of a member"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect(cases[i][0], 400, cases[i][1]);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, compose_uses_its_scripts_where_they_fit);
    tcase_add_test(tcase, helm_names_the_release_and_its_pods);
    tcase_add_test(tcase, new_node_gets_the_options_of_this_one);
    tcase_add_test(tcase, etcdctl_gets_a_name_as_one_word);
    tcase_add_test(tcase, invalid_parameter_is_named);
}

CHECK_MAIN(add_tests)
