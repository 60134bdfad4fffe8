#include "api/http/guard.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/fake_node.h"

#include <string.h>

static const char *const hosts[] = {"raft.example", "10.0.0.1.nip.example:8001", NULL};
static const char *const origins[] = {"https://console.example", NULL};

static struct guard guard_with(struct node *node) {
    return (struct guard){
        .node = node,
        .advertise_url = "http://advertised.test:8001",
        .client_url = "http://client.test",
        .allow_hosts = hosts,
        .allow_origins = origins,
    };
}

static bool allowed(struct node *node, const char *host) {
    struct guard guard = guard_with(node);
    return guard_host_allowed(&guard, host, strlen(host));
}

START_TEST(our_own_names_are_allowed_with_any_port) {
    struct node *node = fake_node_create();
    const char *good[] = {"127.0.0.1",
                          "127.0.0.1:8001",
                          "192.168.7.9:1",
                          "[::1]",
                          "[::1]:8001",
                          "[2001:db8::7]:80",
                          "localhost",
                          "LocalHost:9",
                          "advertised.test",
                          "advertised.test:1",
                          "CLIENT.test:65535",
                          "node2.test",
                          "node3.test:7",
                          "raft.example:80",
                          "10.0.0.1.nip.example",
                          "node2.test.",
                          "localhost.:8001",
                          "host.docker.internal:8001"};
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        ck_assert_msg(allowed(node, good[i]), "%s", good[i]);
    }
    fake_node_destroy(node);
}
END_TEST

START_TEST(other_names_and_malformed_ones_are_not) {
    struct node *node = fake_node_create();
    const char *bad[] = {"",
                         "evil.example",
                         "evil.example:8001",
                         "localhost.evil.example",
                         "node4.test",
                         "node2.tes",
                         "node2.test..",
                         "xnode2.test",
                         "127.0.0.1.evil",
                         "127.0.0",
                         "::1",
                         "[::1",
                         "[::1]x",
                         "[localhost]",
                         "localhost:x",
                         "localhost:123456",
                         "user@localhost",
                         "[127.0.0.1]",
                         "[::1]:8001:1",
                         ":8001"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        ck_assert_msg(!allowed(node, bad[i]), "%s", bad[i]);
    }
    fake_node_destroy(node);
}
END_TEST

START_TEST(a_host_is_for_members_when_it_is_in_a_members_url_and_not_in_that_for_clients) {
    struct node *node = fake_node_create();
    struct guard guard = guard_with(node);
    const char *inside[] = {"node2.test", "node3.test:8001", "advertised.test"};
    const char *outside[] = {"client.test", "localhost:8001", "10.0.0.1", "raft.example", "evil.example", ""};
    for (size_t i = 0; i < sizeof inside / sizeof inside[0]; i++) {
        ck_assert_msg(guard_host_is_for_members(&guard, inside[i], strlen(inside[i])), "%s", inside[i]);
    }
    for (size_t i = 0; i < sizeof outside / sizeof outside[0]; i++) {
        ck_assert_msg(!guard_host_is_for_members(&guard, outside[i], strlen(outside[i])), "%s", outside[i]);
    }
    guard.client_url = "http://node2.test:9000";
    ck_assert(!guard_host_is_for_members(&guard, "node2.test", strlen("node2.test")));
    fake_node_destroy(node);
}
END_TEST

START_TEST(each_host_that_our_page_may_ask_is_named_once_while_there_is_room) {
    struct node *node = fake_node_create();
    struct guard guard = guard_with(node);
    char text[128];
    strcpy(node->status.members.list[0].url, "http://CLIENT.test:1");
    strcpy(node->status.members.list[1].url, "https://[2001:db8::7]:8001"); /* A policy has no form for it. */
    guard.client_url = "http://CLIENT.test";
    guard_write_sources(&guard, text, sizeof text);
    ck_assert_str_eq(text, " CLIENT.test:* raft.example:* 10.0.0.1.nip.example:* node3.test:*");
    guard_write_sources(&guard, text, strlen(" CLIENT.test:* raft.example:*") + 1);
    ck_assert_str_eq(text, " CLIENT.test:* raft.example:*");
    fake_node_destroy(node);
}
END_TEST

START_TEST(pages_on_the_hosts_of_nodes_are_known_but_not_on_any_address) {
    struct node *node = fake_node_create();
    const struct guard guard = guard_with(node);
    const char *known[] = {"http://node2.test:8001", "https://raft.example", "http://localhost:3000"};
    const char *unknown[] = {"http://10.9.9.9:8001",
                             "http://[::1]:8001",
                             "http://evil.example",
                             "null",
                             "",
                             "http://node2.test/page",
                             "http://"};
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        const struct head head = {.origin = {known[i], strlen(known[i]), 1}};
        ck_assert_msg(guard_knows_page(&guard, &head), "%s", known[i]);
    }
    for (size_t i = 0; i < sizeof unknown / sizeof unknown[0]; i++) {
        const struct head head = {.origin = {unknown[i], strlen(unknown[i]), 1}};
        ck_assert_msg(!guard_knows_page(&guard, &head), "%s", unknown[i]);
    }
    fake_node_destroy(node);
}
END_TEST

START_TEST(page_with_two_origins_is_unknown) {
    struct node *node = fake_node_create();
    const struct guard guard = guard_with(node);
    const struct head head = {.origin = {"http://node2.test", strlen("http://node2.test"), 2}};
    ck_assert(!guard_knows_page(&guard, &head));
    fake_node_destroy(node);
}
END_TEST

START_TEST(empty_host_does_not_match_an_empty_url) {
    struct node *node = fake_node_create();
    const struct guard guard = {.node = node, .advertise_url = "", .client_url = ""};
    ck_assert(!guard_host_allowed(&guard, "", 0));
    fake_node_destroy(node);
}
END_TEST

START_TEST(while_forming_the_listed_nodes_names_are_allowed) {
    struct node *node = fake_node_create();
    node->status.members.count = 0;
    node->status.waiting_count = 1;
    strcpy(node->status.waiting[0].url, "http://waited.test:8001");
    ck_assert(allowed(node, "waited.test"));
    ck_assert(!allowed(node, "node2.test"));
    fake_node_destroy(node);
}
END_TEST

static enum guard_origin origin_with(bool tls, const char *origin, const char *host, bool host_allowed) {
    struct guard guard = guard_with(NULL);
    guard.tls = tls;
    struct head head = {0};
    head.host = (struct head_value){host, strlen(host), 1};
    head.origin = (struct head_value){origin, origin != NULL ? strlen(origin) : 0, origin != NULL};
    return guard_origin(&guard, &head, host_allowed);
}

static enum guard_origin origin_of(const char *origin, const char *host, bool host_allowed) {
    return origin_with(false, origin, host, host_allowed);
}

START_TEST(with_tls_our_own_is_https) {
    ck_assert_int_eq(origin_with(true, "https://localhost:8001", "localhost:8001", true), GUARD_OWN);
    ck_assert_int_eq(origin_with(true, "https://localhost", "localhost:443", true), GUARD_OWN);
    ck_assert_int_eq(origin_with(true, "https://localhost:443", "localhost", true), GUARD_OWN);
    ck_assert_int_eq(origin_with(true, "https://localhost:80", "localhost", true), GUARD_FOREIGN);
    ck_assert_int_eq(origin_with(true, "http://localhost:8001", "localhost:8001", true), GUARD_FOREIGN);
}
END_TEST

START_TEST(no_origin_and_our_own_are_fine) {
    ck_assert_int_eq(origin_of(NULL, "localhost:8001", true), GUARD_OWN);
    ck_assert_int_eq(origin_of("http://localhost:8001", "localhost:8001", true), GUARD_OWN);
    ck_assert_int_eq(origin_of("http://LOCALHOST", "localhost:80", true), GUARD_OWN);
    ck_assert_int_eq(origin_of("http://localhost:80", "localhost", true), GUARD_OWN);
}
END_TEST

START_TEST(foreign_origins_are_told) {
    ck_assert_int_eq(origin_of("http://evil.example", "localhost:8001", true), GUARD_FOREIGN);
    ck_assert_int_eq(origin_of("null", "localhost:8001", true), GUARD_FOREIGN);
    ck_assert_int_eq(origin_of("", "localhost:8001", true), GUARD_FOREIGN);
    ck_assert_int_eq(origin_of("http://localhost:8002", "localhost:8001", true), GUARD_FOREIGN);
    ck_assert_int_eq(origin_of("https://localhost:8001", "localhost:8001", true), GUARD_FOREIGN);
}
END_TEST

START_TEST(an_origin_that_matches_a_host_which_is_not_ours_is_foreign) {
    ck_assert_int_eq(origin_of("http://evil.example", "evil.example", false), GUARD_FOREIGN);
}
END_TEST

static enum guard_origin behind_proxy(const char *origin, const char *site, bool host_allowed) {
    struct guard guard = {.advertise_url = "http://a.test:8001", .client_url = "https://db.example"};
    struct head head = {.host = {"127.0.0.1:8001", 14, 1}, .origin = {origin, strlen(origin), 1}};
    head.fetch_site = (struct head_value){site, strlen(site), site[0] != '\0'};
    return guard_origin(&guard, &head, host_allowed);
}

/* Which speaks https, and calls us as it likes. */
START_TEST(the_page_works_behind_a_proxy) {
    ck_assert_int_eq(behind_proxy("https://db.example", "", true), GUARD_OWN);
    ck_assert_int_eq(behind_proxy("https://other.example", "same-origin", true), GUARD_OWN);
    ck_assert_int_eq(behind_proxy("https://other.example", "", true), GUARD_FOREIGN);
    ck_assert_int_eq(behind_proxy("https://other.example", "same-site", true), GUARD_FOREIGN);
    ck_assert_int_eq(behind_proxy("http://db.example", "", true), GUARD_FOREIGN);
    ck_assert_int_eq(behind_proxy("https://other.example", "same-origin", false), GUARD_FOREIGN);
}
END_TEST

START_TEST(a_listed_origin_is_told) {
    ck_assert_int_eq(origin_of("https://console.example", "localhost", true), GUARD_LISTED);
    ck_assert_int_eq(origin_of("https://console.example:1", "localhost", true), GUARD_FOREIGN);
}
END_TEST

static enum guard_origin embedded(const char *site, const char *dest) {
    struct guard guard = {.advertise_url = "http://a.test", .client_url = "http://a.test"};
    struct head head = {.host = {"localhost", 9, 1}, .fetch_site = {site, strlen(site), site[0] != '\0'}};
    head.fetch_dest = (struct head_value){dest, strlen(dest), dest[0] != '\0'};
    return guard_origin(&guard, &head, true);
}

START_TEST(what_a_foreign_page_embeds_is_foreign_though_it_has_no_origin) {
    static const char *const foreign[] = {"cross-site", "same-site", "Cross-Site", "nonsense"};
    static const char *const own[] = {"", "same-origin", "none"};
    static const char *const dests[] = {"", "image", "script", "iframe", "empty", "nonsense"};
    for (size_t i = 0; i < sizeof dests / sizeof dests[0]; i++) {
        for (size_t j = 0; j < sizeof foreign / sizeof foreign[0]; j++) {
            ck_assert_msg(embedded(foreign[j], dests[i]) == GUARD_FOREIGN, "%s %s", foreign[j], dests[i]);
        }
        for (size_t j = 0; j < sizeof own / sizeof own[0]; j++) {
            ck_assert_msg(embedded(own[j], dests[i]) == GUARD_OWN, "%s %s", own[j], dests[i]);
        }
    }
    ck_assert_int_eq(embedded("cross-site", "document"), GUARD_OWN); /* Somebody has followed a link. */
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, what_a_foreign_page_embeds_is_foreign_though_it_has_no_origin);
    tcase_add_test(tcase, our_own_names_are_allowed_with_any_port);
    tcase_add_test(tcase, other_names_and_malformed_ones_are_not);
    tcase_add_test(tcase, a_host_is_for_members_when_it_is_in_a_members_url_and_not_in_that_for_clients);
    tcase_add_test(tcase, each_host_that_our_page_may_ask_is_named_once_while_there_is_room);
    tcase_add_test(tcase, pages_on_the_hosts_of_nodes_are_known_but_not_on_any_address);
    tcase_add_test(tcase, while_forming_the_listed_nodes_names_are_allowed);
    tcase_add_test(tcase, with_tls_our_own_is_https);
    tcase_add_test(tcase, no_origin_and_our_own_are_fine);
    tcase_add_test(tcase, foreign_origins_are_told);
    tcase_add_test(tcase, an_origin_that_matches_a_host_which_is_not_ours_is_foreign);
    tcase_add_test(tcase, the_page_works_behind_a_proxy);
    tcase_add_test(tcase, a_listed_origin_is_told);
    tcase_add_test(tcase, page_with_two_origins_is_unknown);
    tcase_add_test(tcase, empty_host_does_not_match_an_empty_url);
}

CHECK_MAIN(add_tests)
