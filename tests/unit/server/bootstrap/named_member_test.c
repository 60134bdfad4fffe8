/* The ID, the profile and the cluster list that follow from a member's name and the initial cluster. */
#include "server/bootstrap/named_member.h"
#include "server/etcd_backup/import.h"
#include "tests/support/check_main.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static struct storage_message message;

/* The options borrow their texts, and have no data directory. */
static bool prepare(struct options *out_options, const char *name, const char *peer_urls, const char *list,
                    const char *token) {
    *out_options = (struct options){.data_dir = "",
                                    .member = {.name = (char *)name,
                                               .peer_urls = (char *)peer_urls,
                                               .client_urls = "http://z:2379, http://y:2379",
                                               .initial_cluster = (char *)list,
                                               .cluster_token = (char *)token}};
    return named_member_prepare(out_options, &message);
}

START_TEST(ids_depend_on_the_token_and_the_urls_but_not_on_their_order) {
    static struct options a;
    static struct options b;
    ck_assert(prepare(&a, "a", "http://a:1", "a=http://a:1,b=http://b:1,b=http://B:2", NULL));
    ck_assert(prepare(&b, "b", "http://b:1,http://B:2", "b=http://B:2, a=http://a:1,b=http://b:1,", "etcd-cluster"));
    ck_assert(members_same_list(&a.cluster, &b.cluster));
    ck_assert_uint_eq(a.id, 538668988); /* Founders of different versions must agree on it. */
    ck_assert_str_eq(b.advertise_url, "http://B:2");
    const struct members_profile *profile = &members_find(&b.cluster, b.id)->profile;
    ck_assert_str_eq(profile->name, "b");
    ck_assert_str_eq(profile->other_urls, "http://b:1");
    ck_assert_str_eq(profile->client_urls, "http://y:2379,http://z:2379");
    ck_assert(prepare(&b, "a", "http://a:1", NULL, "other"));
    ck_assert_uint_eq(b.cluster.count, 1);
    ck_assert_uint_ne(a.id, b.id);
}
END_TEST

static const struct {
    const char *name;
    const char *peer_urls;
    const char *list;
    const char *error;
} invalid_cases[] = {
    {"a\n", "http://a:1", NULL, "--name must be"},
    {"a\xFF", "http://a:1", NULL, "--name must be"},
    {"a", "http://a:1/path", NULL, "--initial-advertise-peer-urls: 'http://a:1/path' is not a URL"},
    {"a", "http://a:1", "http://a:1", "'http://a:1' is not NAME=URL"},
    {"a", "http://a:1", "a=http://a:1,b=", "--initial-cluster: '' is not a URL"},
    {"a", "http://a:1", "b=http://a:1", "has no member with this one's --name, a"},
    {"a", "http://a:1", "a=http://a:2", "is not what --initial-cluster lists for a, http://a:2"},
    {"a", "http://a:1", "a=http://a:1,b=http://b:1,b=http://a:1", "a and b have the same URL"},
};

START_TEST(invalid_option_is_named) {
    static struct options options;
    ck_assert(!prepare(&options, invalid_cases[_i].name, invalid_cases[_i].peer_urls, invalid_cases[_i].list, NULL));
    ck_assert_msg(strstr(message.text, invalid_cases[_i].error) != NULL, "%s", message.text);
}
END_TEST

START_TEST(list_has_at_most_as_many_members_as_a_cluster) {
    static struct options options;
    char list[1024] = "";
    for (int i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        snprintf(list + strlen(list), sizeof list - strlen(list), "n%d=http://n%d:1,", i, i);
        ck_assert(prepare(&options, "n0", "http://n0:1", list, NULL) == (i < RAFT_MEMBERS_MAX));
    }
    ck_assert_ptr_nonnull(strstr(message.text, "more than 31 members"));
}
END_TEST

#define RECORD(name, host) "{\"name\":\"" name "\",\"peerURLs\":[\"" host ":1\"]}"
#define THREE              "[" RECORD("a", "http://a") "," RECORD("b", "http://b") "," RECORD("c", "http://c") "]"
#define NAMESAKES          "[" RECORD("default", "http://a") "," RECORD("default", "http://b") "]"
#define UNUSABLE           "[" RECORD("a", "unix://a") "," RECORD("b", "unix://b") "]"
#define LOCAL              "http://localhost:2380"

enum restore_option { PLAIN, EXISTING, KEEPS_LIST, LISTENS_AT_B };

static const struct {
    const char *records;
    const char *name;
    const char *peer_urls;
    const char *list;
    enum restore_option option;
    size_t count; /* The members that the node begins with; 0 if it stops with `error`. */
    const char *error;
} restore_cases[] = {
    {THREE, "b", "http://b:1", NULL, PLAIN, 3, NULL},
    {THREE, "b", "http://b:1", "a=http://a:1,b=http://b:1", EXISTING, 3, NULL},
    {THREE, "renamed", "http://b:1", NULL, PLAIN, 3, NULL},
    {NAMESAKES, "default", "http://b:1", NULL, PLAIN, 2, NULL},
    {THREE, "b", LOCAL, NULL, PLAIN, 0, "set --initial-advertise-peer-urls http://b:1."},
    {THREE, "b", LOCAL, "a=http://a:1,b=http://b:1,c=http://c:1", PLAIN, 0, "--initial-advertise-peer-urls http://b:1."},
    {THREE, "b", "http://a:1", NULL, PLAIN, 0, "--initial-advertise-peer-urls http://b:1."},
    {THREE, "b", "http://y:1", "b=http://y:1", PLAIN, 0, "--initial-advertise-peer-urls http://b:1."},
    {THREE, "b", "http://y:1", "a=http://x:1,b=http://y:1", EXISTING, 0, "--initial-advertise-peer-urls http://b:1."},
    {THREE, "default", LOCAL, NULL, LISTENS_AT_B, 0, "--initial-advertise-peer-urls http://b:1."},
    {THREE, "default", LOCAL, NULL, EXISTING, 0, "--initial-advertise-peer-urls URL."},
    {NAMESAKES, "default", LOCAL, NULL, PLAIN, 0, "--initial-advertise-peer-urls URL."},
    {UNUSABLE, "a", LOCAL, NULL, PLAIN, 0, "give all the same --initial-cluster"},
    /* Deliberate restores: on other machines, of one member, as a copy, and from a cluster of one. */
    {THREE, "b", "http://y:1", "a=http://x:1,b=http://y:1,c=http://z:1", PLAIN, 3, NULL},
    {UNUSABLE, "a", "http://a:1", "a=http://a:1,b=http://b:1", PLAIN, 2, NULL},
    {THREE, "b", "http://b:1", NULL, KEEPS_LIST, 1, NULL},
    {THREE, "b", LOCAL, NULL, KEEPS_LIST, 1, NULL},
    {THREE, "default", LOCAL, NULL, PLAIN, 1, NULL},
    {"[" RECORD("a", "http://a") "]", "a", LOCAL, NULL, PLAIN, 1, NULL},
};

START_TEST(member_of_a_snapshot_takes_its_members_or_stops) {
    static struct options options;
    static struct restore_check check;
    struct etcd_import import = {0};
    struct restore_request request = {.check = &check};
    json_write_bytes(&import.members, restore_cases[_i].records, strlen(restore_cases[_i].records));
    check.import = &import;
    check.member_count = restore_read_members(&import, &check.members);
    (void)prepare(&options, restore_cases[_i].name, restore_cases[_i].peer_urls, restore_cases[_i].list, NULL);
    options.member.existing = restore_cases[_i].option == EXISTING;
    options.member.keeps_list = restore_cases[_i].option == KEEPS_LIST;
    options.ports.count = restore_cases[_i].option == LISTENS_AT_B ? 1 : 0;
    options.ports.listeners[0] = (struct listener){.kind = LISTENER_PEER, .host = "b", .port = 1};
    const bool starts = named_member_derive_restored(&options, &request, NULL, &message);
    json_writer_discard(&import.members);
    ck_assert_uint_eq(starts ? options.cluster.count : 0, restore_cases[_i].count);
    ck_assert_msg(starts || strstr(message.text, restore_cases[_i].error) != NULL, "%s", message.text);
}
END_TEST

static const struct {
    const char *peer_urls;
    const char *list;
    const char *listen_host;
    bool waits;
} founding_cases[] = {
    {LOCAL, NULL, "localhost", false},      {"http://[::1]:2380", NULL, "127.0.0.1", false},
    {LOCAL, NULL, "0.0.0.0", true},         {"http://a:1", NULL, "localhost", true},
    {LOCAL, "a=" LOCAL, "localhost", true}, {"http://a:1", "a=http://a:1,b=http://b:1", "0.0.0.0", false},
};

START_TEST(sole_founder_waits_if_its_cluster_may_have_grown) {
    static struct options options;
    static struct restore_check check;
    struct diagnostics diagnostics = {.descriptor = STDERR_FILENO};
    struct storage *storage;
    char directory[] = "/tmp/raftd-founder-XXXXXX";
    ck_assert_ptr_nonnull(mkdtemp(directory));
    ck_assert(prepare(&options, "a", founding_cases[_i].peer_urls, founding_cases[_i].list, NULL));
    options.election_timeout_ms = 1000;
    options.ports.count = 1;
    struct listener *listener = &options.ports.listeners[0];
    listener->kind = LISTENER_PEER;
    snprintf(listener->host, sizeof listener->host, "%s", founding_cases[_i].listen_host);
    ck_assert_int_eq(storage_open(directory, options.id, NULL, NULL, &storage, &message), STORAGE_OK);

    const struct restore_request request = {.check = &check};
    ck_assert_int_eq(named_member_start(&options, request, &storage, &diagnostics, &message), RESTORE_LEFT);
    ck_assert_uint_eq(options.member.founding_delay_ms, founding_cases[_i].waits ? 2000 : 0);
    storage_close(storage);
    char command[64];
    snprintf(command, sizeof command, "rm -r %s", directory);
    ck_assert_int_eq(system(command), 0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, member_of_a_snapshot_takes_its_members_or_stops, 0,
                        sizeof restore_cases / sizeof *restore_cases);
    tcase_add_loop_test(tcase, sole_founder_waits_if_its_cluster_may_have_grown, 0,
                        sizeof founding_cases / sizeof *founding_cases);
    tcase_add_test(tcase, ids_depend_on_the_token_and_the_urls_but_not_on_their_order);
    tcase_add_loop_test(tcase, invalid_option_is_named, 0, sizeof invalid_cases / sizeof *invalid_cases);
    tcase_add_test(tcase, list_has_at_most_as_many_members_as_a_cluster);
}

CHECK_MAIN(add_tests)
