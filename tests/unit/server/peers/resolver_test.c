/* The cache of addresses, and the requests that use it. */
#include "server/base/text.h"
#include "server/peers/resolver.h"
#include "tests/unit/server/peers_side.h"
#include "tests/support/short_form.h"

#include <semaphore.h>

/* -- The cache, with a simulated clock -- */

#define MOVING_URL "http://moving.test:8001"

static struct resolver resolver;
static sem_t completions;
static size_t changes;
static char problem[RESOLVER_PROBLEM_SIZE];

static void on_wake(void *context) {
    sem_post(context);
}

static void on_change(void *context, const char *host) {
    (void)context;
    ck_assert_str_eq(host, "moving.test");
    changes++;
}

static void init_resolver(void) {
    sem_init(&completions, 0, 0);
    changes = 0;
    resolver = (struct resolver){.context = &completions, .wake = on_wake, .on_change = on_change};
}

static void complete_lookup(void) {
    sem_wait(&completions);
    resolver_collect(&resolver);
}

static const struct resolver_name *resolve_to(const char *addresses, int error, uint64_t at_ms) {
    set_moving_name(addresses, error);
    const struct resolver_name *name = resolver_use(&resolver, MOVING_URL, at_ms);
    ck_assert_ptr_nonnull(name->lookup);
    complete_lookup();
    return name;
}

START_TEST(addresses_and_localhost_need_no_lookup) {
    static const char *const urls[] = {"http://127.0.0.1:1", "https://[::1]", "http://localhost/a", "http://a.LOCALHOST:1"};
    init_resolver();
    ck_assert_ptr_null(resolver_use(&resolver, urls[_i], 0));
}
END_TEST

START_TEST(only_another_set_of_addresses_is_a_change) {
    init_resolver();
    ck_assert_str_eq(resolve_to("127.0.0.1 ::1 127.0.0.2", 0, 0)->addresses.list, "127.0.0.1,::1,127.0.0.2");
    ck_assert_str_eq(resolve_to("::1 127.0.0.2 127.0.0.1", 0, 1000)->addresses.list, "::1,127.0.0.2,127.0.0.1");
    ck_assert_uint_eq(changes, 1);
    resolve_to("::1 127.0.0.0 127.0.0.3", 0, 2000);
    ck_assert_uint_eq(changes, 2);
    ck_assert_uint_eq(resolve_to("fe80::1%1", 0, 3000)->addresses.scope, 1);
    resolver_clear(&resolver);
}
END_TEST

START_TEST(long_list_is_cut_between_addresses) {
    char addresses[2 * RESOLVER_ADDRESSES_SIZE] = "";
    for (int i = 100; i < 200; i++) {
        text_append(addresses, sizeof addresses, "127.0.0.%d ", i);
    }
    init_resolver();
    ck_assert_str_eq(strrchr(resolve_to(addresses, 0, 0)->addresses.list, ','), ",127.0.0.184");
    resolver_clear(&resolver);
}
END_TEST

START_TEST(lookups_keep_their_intervals) {
    init_resolver();
    resolve_to("127.0.0.1", 0, 0);
    resolver_use(&resolver, MOVING_URL, RESOLVER_REFRESH_MS - 1);
    resolver_prefetch(&resolver, MOVING_URL, RESOLVER_PREFETCH_MS - 1);
    ck_assert_uint_eq(resolver.lookup_count, 0);
    resolver_prefetch(&resolver, MOVING_URL, RESOLVER_PREFETCH_MS);
    ck_assert_uint_eq(resolver.lookup_count, 1);
    complete_lookup();
    resolver_use(&resolver, "http://nobody.test", RESOLVER_PREFETCH_MS + RESOLVER_UNUSED_MS);
    ck_assert_ptr_null(resolver_find(&resolver, MOVING_URL));
    complete_lookup();
    resolver_clear(&resolver);
}
END_TEST

START_TEST(hanging_lookup_has_one_thread_and_delays_no_other_name) {
    init_resolver();
    const struct resolver_name *name = resolver_use(&resolver, "http://stalled.test:1", 0);
    ck_assert(!resolver_format_problem(name, RESOLVER_SLOW_MS - 1, problem));
    resolver_use(&resolver, "https://stalled.test:2", 7000);
    ck_assert_uint_eq(resolver.lookup_count, 1);
    ck_assert_str_eq(resolve_to("127.0.0.1", 0, 7000)->addresses.list, "127.0.0.1");
    ck_assert(resolver_format_problem(name, 7000, problem));
    ck_assert_str_eq(problem, "has no result after 7 s");
    resolver_clear(&resolver);
    release_names();
}
END_TEST

/* Ends a message to the addresses in use. Returns the addresses for the next one. */
static const char *end_message(enum resolver_outcome outcome, uint64_t at_ms) {
    struct resolver_name *name = resolver_find(&resolver, MOVING_URL);
    resolver_record_outcome(&resolver, name, name->addresses.hash, outcome, at_ms, at_ms);
    return name->addresses.list;
}

START_TEST(address_stays_until_its_member_has_left) {
    init_resolver();
    resolve_to("127.0.0.1", 0, 0);
    for (uint64_t at_ms = 1000; at_ms < 30000; at_ms += 1000) {
        end_message(RESOLVER_RESPONDED, at_ms);
        ck_assert_str_eq(resolve_to("127.0.0.2", 0, at_ms)->addresses.list, "127.0.0.1");
    }
    end_message(RESOLVER_FAILED, 28000); /* The member has responded since this message was sent. */
    end_message(RESOLVER_ABSENT, 28000);
    ck_assert_uint_eq(changes, 1);
    ck_assert_str_eq(end_message(RESOLVER_FAILED, 30000), "127.0.0.2");
    ck_assert_str_eq(end_message(RESOLVER_ABSENT, 30000), "127.0.0.1");
    ck_assert_str_eq(end_message(RESOLVER_ABSENT, 30000), "127.0.0.2");
    ck_assert_str_eq(end_message(RESOLVER_ABSENT, 30000), "127.0.0.2");
    ck_assert_str_eq(resolve_to("127.0.0.3", 0, 30000)->addresses.list, "127.0.0.3");
    resolve_to("127.0.0.3", 0, 30000 + RESOLVER_FALLBACK_MS);
    ck_assert_str_eq(end_message(RESOLVER_ABSENT, 30000 + RESOLVER_FALLBACK_MS), "127.0.0.3");
    resolver_clear(&resolver);
}
END_TEST

START_TEST(dead_member_does_not_change_the_address_of_a_live_one) {
    init_resolver();
    const uint64_t hash = resolve_to("127.0.0.1", 0, 0)->addresses.hash;
    struct resolver_name *name = resolver_find(&resolver, MOVING_URL);
    resolver_record_outcome(&resolver, name, hash, RESOLVER_RESPONDED, 1000, 1000);
    resolve_to("127.0.0.2", 0, 1000);
    ck_assert_str_eq(end_message(RESOLVER_FAILED, 1001), "127.0.0.1");
    /* In an election both are called at once, and the failure comes first. */
    ck_assert_str_eq(end_message(RESOLVER_FAILED, 5000), "127.0.0.2");
    resolver_record_outcome(&resolver, name, hash, RESOLVER_RESPONDED, 5000, 5001);
    ck_assert_str_eq(name->addresses.list, "127.0.0.1");
    resolver_clear(&resolver);
}
END_TEST

/* The runs differ in the address that is in use when the time ends. */
START_TEST(silent_fallback_expires) {
    init_resolver();
    resolve_to("127.0.0.1", 0, 0);
    resolve_to("127.0.0.2", 0, 1000);
    for (int i = 0; i < 2 + _i; i++) {
        ck_assert_str_eq(end_message(RESOLVER_FAILED, RESOLVER_FALLBACK_MS), i % 2 == 0 ? "127.0.0.1" : "127.0.0.2");
    }
    resolve_to("127.0.0.2", 0, 1000 + RESOLVER_FALLBACK_MS);
    for (int i = 0; i < 2; i++) {
        ck_assert_str_eq(end_message(RESOLVER_FAILED, 1000 + RESOLVER_FALLBACK_MS), "127.0.0.2");
    }
    resolver_clear(&resolver);
}
END_TEST

/* In run 1 the lookup is right. */
START_TEST(unused_name_follows_lookups_and_goes_back_if_they_are_wrong) {
    init_resolver();
    resolve_to("127.0.0.1", 0, 0);
    end_message(RESOLVER_RESPONDED, 0);
    ck_assert_str_eq(resolve_to("127.0.0.2", 0, RESOLVER_KEPT_MS)->addresses.list, "127.0.0.2");
    resolve_to("127.0.0.3", 0, 20000);
    if (_i == 1) {
        end_message(RESOLVER_RESPONDED, 20000);
    }
    end_message(RESOLVER_ABSENT, 20000);
    ck_assert_str_eq(resolve_to("127.0.0.3", 0, 21000)->addresses.list, _i == 1 ? "127.0.0.3" : "127.0.0.1");
    resolver_clear(&resolver);
}
END_TEST

/* Returns a name whose member responds at `old`, and whose lookups return `newest`. */
static struct resolver_name *move_name(const char *old, const char *newest) {
    init_resolver();
    resolve_to(old, 0, 0);
    end_message(RESOLVER_RESPONDED, 0);
    resolve_to(newest, 0, 1000);
    return resolver_find(&resolver, MOVING_URL);
}

START_TEST(trials_take_each_new_address_and_keep_the_one_that_responds) {
    struct resolver_name *name = move_name("127.0.0.1", "127.0.0.11 fe80::1%1");
    const uint64_t old_hash = name->addresses.hash;
    ck_assert(resolver_begin_trial(name, 1));
    ck_assert(!resolver_begin_trial(name, 1));
    ck_assert_str_eq(name->trial.address.list, "127.0.0.11");
    resolver_record_trial(&resolver, name, false, 1000);
    ck_assert_str_eq(name->addresses.list, "127.0.0.1");
    ck_assert(resolver_begin_trial(name, 1));
    resolver_record_trial(&resolver, name, true, 2000);
    resolver_record_outcome(&resolver, name, old_hash, RESOLVER_RESPONDED, 1999, 2001);
    ck_assert_str_eq(resolve_to("127.0.0.11 fe80::1%1", 0, 3000)->addresses.list, "fe80::1");
    ck_assert_uint_eq(name->addresses.scope, 1);
    ck_assert(!resolver_begin_trial(name, 1));
    resolver_clear(&resolver);
}
END_TEST

START_TEST(added_address_needs_no_trial) {
    ck_assert(!resolver_begin_trial(move_name("127.0.0.1 ::1", "127.0.0.2 ::1 127.0.0.1"), 1));
    resolver_clear(&resolver);
}
END_TEST

START_TEST(trial_of_an_address_that_the_name_has_lost_changes_nothing) {
    struct resolver_name *name = move_name("127.0.0.1", "127.0.0.2");
    ck_assert(resolver_begin_trial(name, 1));
    resolve_to("127.0.0.1", 0, 2000);
    resolver_record_trial(&resolver, name, true, 2000);
    ck_assert_uint_eq(changes, 1);
    resolver_clear(&resolver);
}
END_TEST

/* The bits of the run are the results of the two members. */
START_TEST(shared_name_moves_only_with_all_of_its_members) {
    struct resolver_name *name = move_name("127.0.0.1", "127.0.0.2");
    ck_assert(resolver_begin_trial(name, 2));
    resolver_record_trial(&resolver, name, (_i & 1) != 0, 1000);
    resolver_record_trial(&resolver, name, (_i & 2) != 0, 1000);
    ck_assert_str_eq(name->addresses.list, _i == 3 ? "127.0.0.2" : "127.0.0.1");
    resolver_clear(&resolver);
}
END_TEST

/* -- Requests -- */

#define UNAUTHORIZED                                                                                                       \
    "HTTP/1.1 401 Unauthorized\r\nContent-Length: 48\r\n\r\n"                                                              \
    "{\"error\":{\"code\":\"unauthorized\",\"message\":\"no\"}}"

static struct fake_peer *peer;
static struct side *sender;
static char peer_url[64];
static int port_reservation; /* Tests reuse the peer's port at other addresses, and after the peer has stopped. */

static void start_peer(const char *addresses, int error, enum fake_peer_manner manner, const char *response) {
    set_moving_name(addresses, error);
    unsigned port;
    port_reservation = fake_peer_reserve_port(&port);
    peer = fake_peer_start_at("127.0.0.1", port, manner, response);
    sender = side_start();
    snprintf(peer_url, sizeof peer_url, "http://moving.test:%u", port);
}

static void stop_peer(void) {
    side_stop(sender);
    fake_peer_stop(peer);
    close(port_reservation);
}

static const struct end *call_peer(enum message_kind kind) {
    sender->ends[1].count = 0;
    return ask(sender, peer_url, kind, 1, LONG_MS);
}

START_TEST(request_tries_all_addresses_and_keeps_its_host) {
    start_peer("::1 127.0.0.2 127.0.0.1", 0, FAKE_PEER_ANSWERS, REFUSAL);
    assert_end(call_peer(MESSAGE_INSTALL_SNAPSHOT), TRANSPORT_ANSWERED, "");
    assert_end(call_peer(MESSAGE_PROPOSE), TRANSPORT_ANSWERED, "");
    ck_assert_uint_eq(fake_peer_connections(peer), 1);
    ck_assert_ptr_nonnull(strstr(peer->last_request, "\r\nHost: moving.test:"));
    /* The next request gets the same handle, but not its addresses. */
    struct fake_peer *other = fake_peer_start(FAKE_PEER_ANSWERS, REFUSAL);
    ask(sender, other->url, MESSAGE_PROPOSE, 2, LONG_MS);
    ck_assert_uint_eq(fake_peer_requests(other), 1);
    stop_peer();
    fake_peer_stop(other);
}
END_TEST

START_TEST(name_that_appears_later_is_found_at_once) {
    start_peer("", EAI_NONAME, FAKE_PEER_ANSWERS, REFUSAL);
    assert_end(call_peer(MESSAGE_PROPOSE), TRANSPORT_NOT_SENT, "name not resolved");
    set_moving_name("127.0.0.1", 0);
    assert_end(call_peer(MESSAGE_PROPOSE), TRANSPORT_ANSWERED, "");
    stop_peer();
}
END_TEST

START_TEST(last_address_is_used_until_both_name_and_host_are_gone) {
    const int error = _i == 0 ? EAI_AGAIN : EAI_NONAME;
    start_peer("127.0.0.1", 0, FAKE_PEER_ANSWERS_AND_CLOSES,
               ANSWER_HEAD "Connection: close\r\nContent-Length: 94\r\n\r\n" READ_INDEX_BODY);
    call_peer(MESSAGE_READ_INDEX);
    set_moving_name("", error);
    while (!peers_format_lookup_problem(sender->peers, peer_url, problem) || strstr(problem, "failed") == NULL) {
        assert_end(call_peer(MESSAGE_READ_INDEX), TRANSPORT_ANSWERED, "");
    }
    assert_end(call_peer(MESSAGE_READ_INDEX), TRANSPORT_ANSWERED, "");
    fake_peer_stop(peer);
    assert_end(call_peer(MESSAGE_READ_INDEX), TRANSPORT_NOT_SENT, "connection refused");
    assert_end(call_peer(MESSAGE_READ_INDEX), TRANSPORT_NOT_SENT,
               error == EAI_NONAME ? "name not resolved" : "connection refused");
    side_stop(sender);
    close(port_reservation);
}
END_TEST

/* In run 1 the server that appears at the old address rejects the token. */
START_TEST(unreachable_address_is_tried_until_a_stranger_responds) {
    start_peer("127.0.0.1", 0, FAKE_PEER_ANSWERS, REFUSAL);
    const unsigned port = fake_peer_port(peer->url);
    struct fake_peer *wrong = fake_peer_start_at("127.0.0.2", port, FAKE_PEER_ANSWERS, UNAUTHORIZED);
    call_peer(MESSAGE_PROPOSE);
    set_moving_name("127.0.0.2", 0);
    fake_peer_stop(peer);
    while (fake_peer_requests(wrong) < 3) {
        call_peer(MESSAGE_PROPOSE);
    }
    peer = fake_peer_start_at("127.0.0.1", port, FAKE_PEER_ANSWERS, _i == 0 ? REFUSAL : UNAUTHORIZED);
    for (int i = 0; i < 4; i++) {
        assert_end(call_peer(MESSAGE_PROPOSE), TRANSPORT_ANSWERED, "");
    }
    ck_assert_uint_eq(fake_peer_requests(peer), _i == 0 ? 4 : 1);
    stop_peer();
    fake_peer_stop(wrong);
}
END_TEST

/* Another node responds at the old address, as it does if two members swap theirs. */
START_TEST(new_address_replaces_open_connections) {
    const enum message_kind kind = _i == 0 ? MESSAGE_PROPOSE : MESSAGE_APPEND_ENTRIES;
    char from_other[] = REFUSAL;
    strstr(from_other, "\"from\":2")[strlen("\"from\":")] = '3';
    start_peer("127.0.0.1", 0, FAKE_PEER_ANSWERS, from_other);
    struct fake_peer *moved = fake_peer_start_at("127.0.0.2", fake_peer_port(peer->url), FAKE_PEER_ANSWERS, REFUSAL);
    call_peer(kind);
    set_moving_name("127.0.0.2", 0);
    while (fake_peer_requests(moved) == 0) {
        call_peer(kind);
        call_peer(MESSAGE_READ_INDEX);
    }
    const size_t before = fake_peer_requests(peer);
    assert_end(call_peer(kind), TRANSPORT_ANSWERED, "");
    ck_assert_uint_eq(fake_peer_requests(peer), before);
    stop_peer();
    fake_peer_stop(moved);
}
END_TEST

/* The servers at a new address. Only the first is the member. */
static const struct {
    const char *cluster;
    const char *id;
    const char *instance;
    bool gets_token;
} servers[] = {{CLUSTER, "2", TWO, true},
               {CLUSTER, "2", ONE, true},
               {CLUSTER, "3", TWO, false},
               {ONE, "2", TWO, false},
               {NULL, NULL, NULL, false}};

static void format_probe_response(size_t server, char *out_text, size_t size) {
    if (servers[server].cluster == NULL) {
        snprintf(out_text, size, ANSWER_HEAD "Content-Length: 2\r\n\r\n{}");
        return;
    }
    char body[512];
    const int length = snprintf(
        body, sizeof body,
        "{\"from\":%s,\"incarnation\":\"%s\",\"term\":7,\"round\":1,\"state\":\"formed\","
        "\"cluster_id\":\"%s\",\"members\":{\"voters\":[{\"id\":2,\"url\":\"http://a:1\",\"incarnation\":\"" TWO "\"}]},"
        "\"members_index\":1,\"members_committed\":true,"
        "\"machine\":\"hashmap\",\"list\":{\"voters\":[]}}",
        servers[server].id, servers[server].instance, servers[server].cluster);
    snprintf(out_text, size, ANSWER_HEAD "Raft-Cluster: %s\r\nRaft-Node: %s\r\nContent-Length: %d\r\n\r\n%s",
             servers[server].cluster, servers[server].id, length, body);
}

static bool has_received(struct fake_peer *server, const char *text) {
    pthread_mutex_lock(&server->mutex);
    const bool is_found = server->last_request != NULL && strstr(server->last_request, text) != NULL;
    pthread_mutex_unlock(&server->mutex);
    return is_found;
}

START_TEST(working_address_is_left_only_for_the_same_member) {
    char response[1024];
    format_probe_response((size_t)_i, response, sizeof response);
    start_peer("127.0.0.1", 0, FAKE_PEER_ANSWERS, REFUSAL);
    struct fake_peer *other = fake_peer_start_at("127.0.0.2", fake_peer_port(peer->url), FAKE_PEER_ANSWERS, response);
    struct members members = {.count = 1, .list = {{.id = 2, .incarnation = TWO}}};
    snprintf(members.list[0].url, sizeof members.list[0].url, "%s", peer_url);
    const struct message_address own = {.cluster_id = CLUSTER, .from = 1, .from_incarnation = ONE};
    peers_set_token(sender->peers, "secret");
    call_peer(MESSAGE_APPEND_ENTRIES);
    set_moving_name("127.0.0.3 127.0.0.2", 0); /* Nothing listens at the first. */
    bool has_moved = false;
    while (!has_moved && fake_peer_requests(other) < 10) {
        peers_follow_members(sender->peers, &members, &own, "hashmap");
        const size_t before = fake_peer_requests(peer);
        call_peer(MESSAGE_APPEND_ENTRIES);
        has_moved = fake_peer_requests(peer) == before;
        ck_assert(servers[_i].gets_token || !has_received(other, "secret"));
    }
    ck_assert_int_eq(has_moved, _i == 0);
    stop_peer();
    fake_peer_stop(other);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_set_timeout(tcase, 30);
    tcase_add_loop_test(tcase, addresses_and_localhost_need_no_lookup, 0, 4);
    tcase_add_test(tcase, only_another_set_of_addresses_is_a_change);
    tcase_add_test(tcase, long_list_is_cut_between_addresses);
    tcase_add_test(tcase, lookups_keep_their_intervals);
    tcase_add_test(tcase, hanging_lookup_has_one_thread_and_delays_no_other_name);
    tcase_add_test(tcase, address_stays_until_its_member_has_left);
    tcase_add_test(tcase, dead_member_does_not_change_the_address_of_a_live_one);
    tcase_add_loop_test(tcase, silent_fallback_expires, 0, 2);
    tcase_add_loop_test(tcase, unused_name_follows_lookups_and_goes_back_if_they_are_wrong, 0, 2);
    tcase_add_test(tcase, trials_take_each_new_address_and_keep_the_one_that_responds);
    tcase_add_test(tcase, added_address_needs_no_trial);
    tcase_add_test(tcase, trial_of_an_address_that_the_name_has_lost_changes_nothing);
    tcase_add_loop_test(tcase, shared_name_moves_only_with_all_of_its_members, 0, 4);
    tcase_add_loop_test(tcase, working_address_is_left_only_for_the_same_member, 0,
                        is_short_form() ? 2 : (int)(sizeof servers / sizeof *servers));
    tcase_add_test(tcase, request_tries_all_addresses_and_keeps_its_host);
    tcase_add_test(tcase, name_that_appears_later_is_found_at_once);
    tcase_add_loop_test(tcase, last_address_is_used_until_both_name_and_host_are_gone, 0, 2);
    tcase_add_loop_test(tcase, unreachable_address_is_tried_until_a_stranger_responds, 0, 2);
    tcase_add_loop_test(tcase, new_address_replaces_open_connections, 0, 2);
}

CHECK_MAIN(add_tests)
