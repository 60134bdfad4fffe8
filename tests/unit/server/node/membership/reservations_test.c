/* Members that are added before they run, and members' profiles, in a cluster with simulated time. */
#include "tests/support/check_main.h"
#include "tests/unit/server/cluster_members.h"

static void give_name(struct cluster *cluster, size_t at) {
    struct members_profile *profile = &cluster->members[at].options.profile;
    snprintf(profile->name, sizeof profile->name, "name%zu", at + 1);
    snprintf(profile->client_urls, sizeof profile->client_urls, "http://client%zu:2379", at + 1);
}

/* Returns `count` stopped nodes with names. Those after the founders join only in the place of an unstarted member. */
static struct cluster *create_named(size_t count, size_t founders) {
    struct cluster *cluster = cluster_create(count, 1);
    for (size_t i = 0; i < count; i++) {
        struct node_options *options = &cluster->members[i].options;
        give_name(cluster, i);
        options->cluster = i < founders ? cluster_list(founders) : (struct members){0};
        options->cluster.list[i].profile = options->profile;
        options->join_url = i < founders ? NULL : cluster->members[0].url;
        options->is_reserved = i >= founders;
    }
    return cluster;
}

static struct cluster *form_named(size_t count, size_t founders) {
    struct cluster *cluster = create_named(count, founders);
    for (size_t i = 0; i < founders; i++) {
        cluster_start(cluster, i);
    }
    cluster_await_leader(cluster);
    cluster_run(cluster, HEARTBEAT_MS);
    return cluster;
}

static const struct members_member *find_listed(struct cluster *cluster, size_t at, size_t which) {
    return members_find(&members_history_current(&cluster_node(cluster, at)->members_history)->members, which + 1);
}

static enum problem_code await_code(struct client *client) {
    client_await(client);
    return client->problem.code;
}

static enum problem_code request_change(struct cluster *cluster, enum change_kind kind, struct members_member subject) {
    const struct change change = {.kind = kind, .members = {.count = 1, .list = {subject}}};
    return await_code(members_change(cluster, 0, &change, NODE_TIMEOUT_MAX_MS, true));
}

static enum problem_code reserve(struct cluster *cluster, size_t which, bool wants_vote) {
    struct members_member subject = members_at(cluster, which, false);
    subject.unstarted = true;
    subject.wants_vote = wants_vote;
    return request_change(cluster, CHANGE_RESERVE, subject);
}

static void assert_waits(struct cluster *cluster, size_t at, const char *reason) {
    char why[1024];
    ck_assert_ptr_null(cluster_node(cluster, at)->core);
    ck_assert(!node_ready(cluster_node(cluster, at), why, sizeof why));
    ck_assert_msg(strstr(why, reason) != NULL, "%s", why);
}

START_TEST(first_configuration_has_all_profiles) {
    struct cluster *cluster = form_named(3, 3);
    ck_assert_uint_eq(cluster_status(cluster, 1).members_index, 1);
    for (size_t i = 0; i < 3; i++) {
        ck_assert(members_profile_equal(&find_listed(cluster, 1, i)->profile, &cluster->members[i].options.profile));
    }
    strcpy(cluster->members[2].options.profile.client_urls, "http://a:1,http://b:1");
    cluster_restart(cluster, 2);
    cluster_run(cluster, 5 * (uint64_t)ELECTION_MS);
    ck_assert_str_eq(find_listed(cluster, 1, 2)->profile.client_urls, "http://a:1,http://b:1");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(unstarted_voter_is_in_no_majority_and_is_never_given_up) {
    struct cluster *cluster = form_named(2, 1);
    ck_assert_int_eq(reserve(cluster, 1, true), PROBLEM_NONE);
    const uint64_t messages = cluster->messages;
    cluster_run(cluster, 2 * (uint64_t)RAFT_CATCH_UP_SILENCE_MS);
    ck_assert_uint_eq(cluster->messages, messages);
    ck_assert_int_eq(await_code(members_by_id(cluster, 0, CHANGE_PROMOTE, 1)), PROBLEM_CONFLICT);
    const struct change both = {.kind = CHANGE_PUT, .members = cluster_list(2)};
    ck_assert_int_eq(await_code(members_change(cluster, 0, &both, NODE_TIMEOUT_MAX_MS, true)), PROBLEM_CONFLICT);
    client_await(cluster_snapshot(cluster, 0));
    cluster_restart(cluster, 0);
    cluster_await_leader(cluster);
    assert_members(cluster, 0, "1+2");
    cluster_start(cluster, 1);
    members_await(cluster, 1, "1,2");
    ck_assert_str_eq(find_listed(cluster, 0, 1)->profile.name, "name2");
    ck_assert(!find_listed(cluster, 0, 1)->wants_vote);
    cluster_destroy(cluster);
}
END_TEST

/* The leader dies at each stage of the claim and the promotion. */
START_TEST(next_leader_finishes_the_addition) {
    struct cluster *cluster = form_named(4, 3);
    client_await(cluster_transfer(cluster, 0, 1));
    cluster_await_leader(cluster);
    ck_assert_int_eq(reserve(cluster, 3, true), PROBLEM_NONE);
    cluster->network_ms = 10;
    cluster_start(cluster, 3);
    cluster_run(cluster, 20 * (uint64_t)_i);
    cluster_kill(cluster, 1);
    members_await(cluster, 0, "1,2,3,4");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(lost_claim_is_repeated) {
    struct cluster *cluster = form_named(4, 3);
    client_await(cluster_transfer(cluster, 0, 0));
    ck_assert_int_eq(reserve(cluster, 3, true), PROBLEM_NONE);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster->lost[0][1] = cluster->lost[0][2] = true;
    cluster_start(cluster, 3);
    cluster_run(cluster, 5 * (uint64_t)HEARTBEAT_MS);
    ck_assert(!find_listed(cluster, 3, 3)->unstarted && find_listed(cluster, 1, 3)->unstarted);
    cluster_kill(cluster, 0);
    cluster->members[3].options.join_url = NULL;
    cluster_restart(cluster, 3);
    members_await(cluster, 1, "1,2,3,4");
    cluster_destroy(cluster);
}
END_TEST

/* The node is cut off, removed and added again, while the only other member moves. Its failing pre-votes must not divert
 * its claim to the old URL in its list. */
START_TEST(claim_goes_to_the_url_that_has_responded) {
    struct cluster *cluster = form_named(3, 3);
    cluster_kill(cluster, 2);
    cluster_await_leader(cluster);
    ck_assert_int_eq(await_code(members_by_id(cluster, 0, CHANGE_REMOVE, 2)), PROBLEM_NONE);
    ck_assert_int_eq(await_code(members_by_id(cluster, 0, CHANGE_REMOVE, 1)), PROBLEM_NONE);
    cluster_kill(cluster, 1);
    struct members_member moved = {.id = 1, .url = "http://elsewhere:2380"};
    ck_assert_int_eq(request_change(cluster, CHANGE_RELOCATE, moved), PROBLEM_NONE);
    strcpy(cluster->members[0].url, moved.url);
    ck_assert_int_eq(reserve(cluster, 2, true), PROBLEM_NONE);
    cluster->members[2].options.join_url = cluster->members[0].url;
    cluster_start(cluster, 2);
    members_await(cluster, 0, "1,3");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(learner_stays_one_until_it_is_promoted) {
    struct cluster *cluster = form_named(2, 1);
    ck_assert_int_eq(reserve(cluster, 1, false), PROBLEM_NONE);
    cluster_start(cluster, 1);
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    assert_members(cluster, 1, "1+2");
    ck_assert_int_eq(await_code(members_by_id(cluster, 1, CHANGE_PROMOTE, 1)), PROBLEM_NONE);
    assert_members(cluster, 0, "1,2");
    cluster_destroy(cluster);
}
END_TEST

/* The learner has stopped long ago (`_i` 0), has just stopped (1), or lacks entries (2). A follower gets the request. */
START_TEST(learner_that_is_not_in_sync_is_not_promoted) {
    struct cluster *cluster = form_named(3, 2);
    client_await(cluster_transfer(cluster, 0, 1));
    ck_assert_int_eq(reserve(cluster, 2, false), PROBLEM_NONE);
    cluster_start(cluster, 2);
    cluster_run(cluster, 3 * (uint64_t)ELECTION_MS);
    if (_i == 2) {
        cluster->members[2].hold_writes = true;
        client_await(cluster_propose(cluster, 1, PUT("a", "1")));
    } else {
        cluster_kill(cluster, 2);
        cluster_run(cluster, _i == 0 ? ELECTION_MS : 0);
    }
    const raft_index index = cluster_status(cluster, 1).members_index;
    const uint64_t begun_ms = cluster->now_ms;
    const struct change promotion = {
        .kind = CHANGE_PROMOTE, .if_in_sync = true, .members = {.count = 1, .list = {{.id = 3}}}};
    assert_problem(client_await(members_change(cluster, 0, &promotion, NODE_TIMEOUT_MAX_MS, true)), PROBLEM_CATCH_UP_FAILED,
                   false);
    ck_assert_uint_le(cluster->now_ms - begun_ms, _i == 0 ? HEARTBEAT_MS : 2 * HEARTBEAT_MS + MEMBER_CHANGE_LEADER_SYNC_MS);
    cluster->members[2].hold_writes = false;
    if (_i < 2) {
        cluster_start(cluster, 2);
    }
    cluster_run(cluster, 3 * (uint64_t)ELECTION_MS);
    ck_assert_uint_eq(cluster_status(cluster, 1).members_index, index);
    ck_assert_int_eq(await_code(members_change(cluster, 0, &promotion, NODE_TIMEOUT_MAX_MS, true)), PROBLEM_NONE);
    assert_members(cluster, 1, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

/* Returns two voters, of which node 1 leads, and a learner that has caught up. */
static struct cluster *form_with_learner(void) {
    struct cluster *cluster = form_named(3, 2);
    client_await(cluster_transfer(cluster, 0, 0));
    ck_assert_int_eq(reserve(cluster, 2, false), PROBLEM_NONE);
    cluster_start(cluster, 2);
    cluster_run(cluster, ELECTION_MS);
    return cluster;
}

static struct client *promote_if_in_sync(struct cluster *cluster, size_t at) {
    const struct change promotion = {
        .kind = CHANGE_PROMOTE, .if_in_sync = true, .members = {.count = 1, .list = {{.id = 3}}}};
    return members_change(cluster, at, &promotion, NODE_TIMEOUT_MAX_MS, true);
}

/* The clock stands still. `_i` is the node that gets the request. */
START_TEST(promotion_waits_for_no_periodic_heartbeat) {
    struct cluster *cluster = form_with_learner();
    const struct client *client = promote_if_in_sync(cluster, (size_t)_i);
    cluster_settle(cluster);
    assert_result(client, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

static struct cluster_fate delay_learner(void *context, size_t from, size_t to, enum message_kind kind, bool is_answer) {
    (void)context;
    (void)kind;
    (void)is_answer;
    return (struct cluster_fate){.delay_ms = from == 2 || to == 2 ? MEMBER_CHANGE_LEADER_SYNC_MS / 2 : 0};
}

/* The leader's next heartbeat has to wait for those in flight. `_i` selects the moment within a round trip. */
START_TEST(distant_learner_is_promoted) {
    struct cluster *cluster = form_with_learner();
    cluster->fate = delay_learner;
    cluster_run(cluster, ELECTION_MS + ((uint64_t)_i * HEARTBEAT_MS));
    assert_result(client_await(promote_if_in_sync(cluster, 0)), "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

static bool has_new_voter(struct cluster *cluster) {
    return find_listed(cluster, 0, 1)->voter || find_listed(cluster, 0, 2)->voter;
}

/* Both learners catch up in the same instant. */
START_TEST(promotion_does_not_delay_the_next_one) {
    struct cluster *cluster = form_named(3, 1);
    ck_assert_int_eq(reserve(cluster, 1, true), PROBLEM_NONE);
    ck_assert_int_eq(reserve(cluster, 2, true), PROBLEM_NONE);
    cluster_start(cluster, 1);
    cluster_start(cluster, 2);
    ck_assert(cluster_run_until(cluster, has_new_voter, ELECTION_MS));
    assert_members(cluster, 0, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

/* The learner catches up just after the other voters have stopped, so the leader rejects each attempt at once. Without a
 * pause, the cluster would not settle. */
START_TEST(failed_promotion_is_repeated_after_a_pause) {
    struct cluster *cluster = form_named(4, 3);
    client_await(cluster_transfer(cluster, 0, 0));
    ck_assert_int_eq(reserve(cluster, 3, true), PROBLEM_NONE);
    cluster->held[0][3] = true;
    cluster_start(cluster, 3);
    cluster_settle(cluster);
    cluster->held[0][3] = false;
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_kill(cluster, 1);
    cluster_kill(cluster, 2);
    cluster_run(cluster, 3 * (uint64_t)HEARTBEAT_MS);
    assert_members(cluster, 0, "1,2,3+4");
    cluster_start(cluster, 1);
    cluster_start(cluster, 2);
    members_await(cluster, 0, "1,2,3,4");
    cluster_destroy(cluster);
}
END_TEST

START_TEST(removed_reservation_admits_no_node) {
    struct cluster *cluster = form_named(2, 1);
    ck_assert_int_eq(reserve(cluster, 1, true), PROBLEM_NONE);
    ck_assert_int_eq(await_code(members_by_id(cluster, 0, CHANGE_REMOVE, 1)), PROBLEM_NONE);
    cluster_start(cluster, 1);
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    assert_members(cluster, 0, "1");
    assert_waits(cluster, 1, "does not have this node as a member");
    cluster_destroy(cluster);
}
END_TEST

/* The bits of `_i` select --learner, --replace, and whether the node calls a follower. */
START_TEST(node_that_no_client_added_stays_out) {
    struct cluster *cluster = form_named(3, 2);
    client_await(cluster_transfer(cluster, 0, (size_t)_i / 4));
    struct node_options *options = &cluster->members[2].options;
    options->is_reserved = false;
    options->learner = (_i & 1) != 0;
    options->replace = (_i & 2) != 0;
    cluster_start(cluster, 2);
    cluster_run(cluster, 20 * (uint64_t)ELECTION_MS);
    assert_members(cluster, 0, "1,2");
    assert_waits(cluster, 2, "run `member add`");
    ck_assert_int_eq(reserve(cluster, 2, true), PROBLEM_NONE);
    members_await(cluster, 2, "1,2,3");
    cluster_destroy(cluster);
}
END_TEST

enum { IN_PLACE, ELSEWHERE, REMOVED, REPLACEMENTS };

START_TEST(only_a_member_is_replaced_and_only_at_its_url) {
    struct cluster *cluster = form_named(4, 4);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_kill(cluster, 3);
    cluster_blank_disk(cluster, 3);
    cluster_run(cluster, 2 * (uint64_t)ELECTION_MS);
    if (_i == ELSEWHERE) {
        strcpy(cluster->members[3].url, "http://elsewhere:2380");
    } else if (_i == REMOVED) {
        ck_assert_int_eq(await_code(members_by_id(cluster, 0, CHANGE_REMOVE, 3)), PROBLEM_NONE);
    }
    cluster->members[3].options.cluster = (struct members){0};
    cluster->members[3].options.join_url = cluster->members[1].url;
    cluster->members[3].options.replace = true;
    cluster_start(cluster, 3);
    cluster_run(cluster, 20 * (uint64_t)ELECTION_MS);
    if (_i == IN_PLACE) {
        assert_members(cluster, 3, "1,2,3,4");
    } else {
        assert_waits(cluster, 3, "run `member add`");
    }
    cluster_destroy(cluster);
}
END_TEST

/* The member has not learned of its removal, and forwards a command (`_i` 0), a change (1) or a transfer (2). */
START_TEST(leader_takes_no_request_from_a_removed_member) {
    struct cluster *cluster = form_named(3, 3);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster_run(cluster, HEARTBEAT_MS);
    cluster->lost[0][2] = true;
    ck_assert_int_eq(await_code(members_by_id(cluster, 0, CHANGE_REMOVE, 2)), PROBLEM_NONE);
    const raft_index last = raft_last_index(cluster_node(cluster, 0)->core);
    struct client *client = _i == 0   ? cluster_propose(cluster, 2, PUT("a", "1"))
                            : _i == 1 ? members_by_id(cluster, 2, CHANGE_REMOVE, 1)
                                      : cluster_transfer(cluster, 2, 1);
    client_await(client);
    ck_assert_uint_eq(raft_last_index(cluster_node(cluster, 0)->core), last);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(command_that_waits_at_a_removed_member_is_rejected) {
    struct cluster *cluster = form_named(3, 3);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster_set_around(cluster, cluster->lost, 2, true);
    cluster_run(cluster, 3 * (uint64_t)ELECTION_MS);
    struct client *client = cluster_propose_with(cluster, 2, PUT("a", "1"), NODE_TIMEOUT_MAX_MS, true);
    ck_assert_int_eq(await_code(members_by_id(cluster, 0, CHANGE_REMOVE, 2)), PROBLEM_NONE);
    cluster_set_around(cluster, cluster->lost, 2, false);
    assert_problem(client_await(client), PROBLEM_NOT_READY, false);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(place_is_claimed_by_one_disk_only) {
    struct cluster *cluster = form_named(2, 1);
    ck_assert_int_eq(reserve(cluster, 1, false), PROBLEM_NONE);
    cluster_start(cluster, 1);
    cluster_run(cluster, ELECTION_MS);
    cluster_kill(cluster, 1);
    cluster_blank_disk(cluster, 1);
    cluster_start(cluster, 1);
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    assert_waits(cluster, 1, "remove this member, add it again");
    struct members_member self = members_at(cluster, 1, false);
    memcpy(self.incarnation, cluster->members[1].incarnation, sizeof self.incarnation);
    const struct change claim = {.kind = CHANGE_CLAIM, .own = true, .members = {.count = 1, .list = {self}}};
    ck_assert_int_eq(await_code(members_change(cluster, 0, &claim, NODE_TIMEOUT_MAX_MS, true)), PROBLEM_CONFLICT);
    cluster_destroy(cluster);
}
END_TEST

/* With `_i` 0 the survivor has no majority, and only campaigns. */
START_TEST(first_member_without_its_disk_founds_no_second_cluster) {
    const size_t count = 2 + (size_t)_i;
    struct cluster *cluster = form_named(count, 1);
    for (size_t i = 1; i < count; i++) {
        ck_assert_int_eq(reserve(cluster, i, true), PROBLEM_NONE);
        cluster_start(cluster, i);
        members_await(cluster, i, i == 1 ? "1,2" : "1,2,3");
    }
    cluster_kill(cluster, 0);
    cluster_blank_disk(cluster, 0);
    cluster->members[0].options.founding_delay_ms = 2 * ELECTION_MS;
    cluster_start(cluster, 0);
    cluster_run(cluster, 3 * (uint64_t)ELECTION_MS);
    cluster_set_around(cluster, cluster->lost, 0, true);
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    assert_waits(cluster, 0, "knows node 1 with another data directory");
    cluster_destroy(cluster);
}
END_TEST

/* `_i` is the member that moves. In a cluster of two, the change itself needs it at its old URL. */
START_TEST(client_moves_a_member_with_a_name) {
    struct cluster *cluster = form_named(2, 2);
    const size_t mover = (size_t)_i;
    struct members_member subject = members_at(cluster, mover, false);
    strcpy(subject.url, cluster->members[1 - mover].url);
    ck_assert_int_eq(request_change(cluster, CHANGE_RELOCATE, subject), PROBLEM_CONFLICT);
    strcpy(subject.url, "http://elsewhere:2380");
    cluster->members[0].options.cluster.count = cluster->members[0].node->options.cluster.count = 0;
    cluster->members[1].options.cluster.count = cluster->members[1].node->options.cluster.count = 0;
    ck_assert_int_eq(request_change(cluster, CHANGE_RELOCATE, subject), PROBLEM_NONE);
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    ck_assert_str_eq(find_listed(cluster, 0, mover)->url, subject.url);
    cluster_kill(cluster, mover);
    strcpy(cluster->members[mover].url, subject.url);
    cluster_start(cluster, mover);
    cluster_await_leader(cluster);
    ck_assert_int_eq(await_code(members_by_id(cluster, mover, CHANGE_REMOVE, 1 - mover)), PROBLEM_NONE);
    cluster_destroy(cluster);
}
END_TEST

/* With `_i` 1 the follower is restarted, and reads the change from its log again. */
START_TEST(follower_calls_a_new_leader_at_its_new_url) {
    struct cluster *cluster = form_named(3, 3);
    client_await(cluster_transfer(cluster, 0, 1));
    const struct members_member moved = {.id = 1, .url = "https://elsewhere:2380"};
    ck_assert_int_eq(request_change(cluster, CHANGE_RELOCATE, moved), PROBLEM_NONE);
    cluster_run(cluster, HEARTBEAT_MS);
    cluster_kill(cluster, 0);
    strcpy(cluster->members[0].url, moved.url);
    cluster_start(cluster, 0);
    cluster_run(cluster, ELECTION_MS);
    ck_assert_int_eq(await_code(cluster_transfer(cluster, 1, 0)), PROBLEM_NONE);
    if (_i == 1) {
        cluster_restart(cluster, 2);
    }
    cluster_run(cluster, 2 * (uint64_t)HEARTBEAT_MS);
    ck_assert_ptr_null(contacts_elsewhere(cluster_node(cluster, 2), find_listed(cluster, 2, 0)));
    cluster_destroy(cluster);
}
END_TEST

/* Restarts member 2 with `url` in its options, while the others lead and follow. */
static struct cluster *restart_at(const char *url) {
    struct cluster *cluster = form_named(3, 3);
    client_await(cluster_transfer(cluster, 0, 0));
    cluster_kill(cluster, 2);
    strcpy(cluster->members[2].url, url);
    cluster_start(cluster, 2);
    cluster_run(cluster, 5 * (uint64_t)ELECTION_MS);
    return cluster;
}

/* Returns true if the leader calls member 2 at another URL than the listed one within five election timeouts. */
static bool is_called_elsewhere(struct cluster *cluster) {
    bool is_called = false;
    for (size_t i = 0; i < 5 * ELECTION_MS; i++) {
        cluster_run(cluster, 1);
        is_called = is_called || contacts_elsewhere(cluster_node(cluster, 0), find_listed(cluster, 0, 2)) != NULL;
    }
    return is_called;
}

/* Another machine may get that address, and would receive the peer token and the log. */
START_TEST(announced_url_expires) {
    struct cluster *cluster = restart_at("http://elsewhere:2380");
    ck_assert(is_called_elsewhere(cluster));
    ck_assert_pstr_eq(node_announced_url(cluster_node(cluster, 2), 3), "http://elsewhere:2380");
    cluster_kill(cluster, 2);
    cluster_run(cluster, 5 * (uint64_t)ELECTION_MS);
    ck_assert(!is_called_elsewhere(cluster));
    cluster_start(cluster, 2);
    ck_assert(is_called_elsewhere(cluster));
    cluster_destroy(cluster);
}
END_TEST

START_TEST(default_url_is_not_announced) {
    struct cluster *cluster = restart_at(MEMBERS_DEFAULT_PEER_URL);
    ck_assert(!is_called_elsewhere(cluster));
    ck_assert_ptr_null(node_announced_url(cluster_node(cluster, 2), 3));
    cluster_destroy(cluster);
}
END_TEST

/* Lists member 2 with https. It keeps running at its http URL. */
static struct cluster *relocate_to_https(size_t count, size_t leader) {
    struct cluster *cluster = form_named(count, count);
    client_await(cluster_transfer(cluster, 0, leader));
    const struct members_member moved = {.id = 2, .url = "https://node2:8001"};
    ck_assert_int_eq(request_change(cluster, CHANGE_RELOCATE, moved), PROBLEM_NONE);
    cluster_run(cluster, 5 * (uint64_t)ELECTION_MS);
    return cluster;
}

START_TEST(member_serves_between_its_update_to_https_and_its_restart) {
    struct cluster *cluster = relocate_to_https(2, (size_t)_i);
    const struct members_member other = {.id = 1, .url = "https://node1:8001"};
    ck_assert_int_eq(request_change(cluster, CHANGE_RELOCATE, other), PROBLEM_NONE);
    for (size_t i = 0; i < 2; i++) {
        cluster_kill(cluster, i);
        snprintf(cluster->members[i].url, MEMBERS_URL_SIZE, "https://node%zu:8001", i + 1);
        cluster_start(cluster, i);
    }
    cluster_await_leader(cluster);
    cluster_destroy(cluster);
}
END_TEST

/* The http URL is in the start list, in the previous configuration and in the member's announcements. With `_i` 1 the
 * others have no leader, and with 2 they were restarted. */
START_TEST(member_that_is_listed_with_https_gets_no_request_by_http) {
    struct cluster *cluster = relocate_to_https(3, 0);
    cluster_kill(cluster, 1);
    if (_i == 1) {
        cluster_kill(cluster, 0);
    } else if (_i == 2) {
        cluster_restart(cluster, 0);
        cluster_restart(cluster, 2);
    }
    cluster_run(cluster, ELECTION_MS);
    cluster_start(cluster, 1);
    cluster->held[0][1] = cluster->held[2][1] = true;
    for (size_t ms = 0; ms < 10 * ELECTION_MS; ms += 10) {
        cluster_run(cluster, 10);
        for (size_t i = 0; i < cluster->packet_count; i++) {
            ck_assert_uint_ne(cluster->packets[i]->to, 1);
        }
    }
    cluster_destroy(cluster);
}
END_TEST

static struct transport real_transport;

static void send_by_https_only(void *context, const char *url, const struct message_request *request, uint32_t timeout_ms,
                               uint64_t token) {
    ck_assert_msg(strncmp(url, "https:", 6) == 0, "%s goes to %s", message_kind_name(request->kind), url);
    real_transport.send(context, url, request, timeout_ms, token);
}

/* The new member loses its leader while it has only the first configuration. With `_i` 1 it is restarted then. */
START_TEST(new_member_ignores_http_urls_of_old_configurations) {
    struct cluster *cluster = form_named(2, 1);
    for (size_t i = 0; i < 40; i++) {
        client_await(cluster_propose(cluster, 0, PUT("a", "1")));
    }
    const struct members_member moved = {.id = 1, .url = "https://node1:8001"};
    ck_assert_int_eq(request_change(cluster, CHANGE_RELOCATE, moved), PROBLEM_NONE);
    cluster_kill(cluster, 0);
    strcpy(cluster->members[0].url, moved.url);
    strcpy(cluster->members[1].url, "https://node2:8001");
    cluster->members[0].options.batch_entries = 1;
    cluster->network_ms = 2;
    cluster->members[1].options.join_url = moved.url;
    cluster_start(cluster, 0);
    cluster_await_leader(cluster);
    ck_assert_int_eq(reserve(cluster, 1, false), PROBLEM_NONE);
    cluster_start(cluster, 1);
    while (node_members(cluster_node(cluster, 1))->count == 0) {
        cluster_run(cluster, 1);
    }
    cluster_kill(cluster, 0);
    cluster_run(cluster, ELECTION_MS / 2);
    if (_i == 1) {
        cluster_restart(cluster, 1);
    }
    struct node *node = cluster_node(cluster, 1);
    ck_assert_pstr_eq(node_member_url(node, 1), "http://node1:8001");
    real_transport = node->io.transport;
    node->io.transport.send = send_by_https_only;
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    cluster_start(cluster, 0);
    cluster_run(cluster, 10 * (uint64_t)ELECTION_MS);
    ck_assert(!node_is_new(node));
    cluster_destroy(cluster);
}
END_TEST

static size_t plain_requests;

static void send_to_both_listeners(void *context, const char *url, const struct message_request *request,
                                   uint32_t timeout_ms, uint64_t token) {
    plain_requests += strncmp(url, "http:", 5) == 0 ? 1 : 0;
    real_transport.send(context, "http://node2:8001", request, timeout_ms, token);
}

START_TEST(link_leaves_http_once_https_works) {
    struct cluster *cluster = relocate_to_https(2, (size_t)_i);
    struct node *node = cluster_node(cluster, 0);
    real_transport = node->io.transport;
    node->io.transport.send = send_to_both_listeners;
    cluster_run(cluster, 3000);
    plain_requests = 0;
    cluster_run(cluster, 3000);
    ck_assert_uint_eq(plain_requests, 0);
    ck_assert_uint_eq(node_leader(node), (size_t)_i + 1);
    cluster_destroy(cluster);
}
END_TEST

START_TEST(member_joins_a_leader_at_its_announced_url) {
    struct cluster *cluster = form_named(2, 1);
    cluster_kill(cluster, 0);
    strcpy(cluster->members[0].url, "http://elsewhere:2380");
    cluster_start(cluster, 0);
    cluster_await_leader(cluster);
    ck_assert_int_eq(reserve(cluster, 1, true), PROBLEM_NONE);
    cluster_start(cluster, 1);
    members_await(cluster, 1, "1,2");
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, member_serves_between_its_update_to_https_and_its_restart, 0, 2);
    tcase_add_loop_test(tcase, member_that_is_listed_with_https_gets_no_request_by_http, 0, 3);
    tcase_add_loop_test(tcase, new_member_ignores_http_urls_of_old_configurations, 0, 2);
    tcase_add_loop_test(tcase, link_leaves_http_once_https_works, 0, 2);
    tcase_add_test(tcase, member_joins_a_leader_at_its_announced_url);
    tcase_add_test(tcase, first_configuration_has_all_profiles);
    tcase_add_test(tcase, unstarted_voter_is_in_no_majority_and_is_never_given_up);
    tcase_add_loop_test(tcase, next_leader_finishes_the_addition, 0, 12);
    tcase_add_test(tcase, lost_claim_is_repeated);
    tcase_add_test(tcase, claim_goes_to_the_url_that_has_responded);
    tcase_add_test(tcase, learner_stays_one_until_it_is_promoted);
    tcase_add_loop_test(tcase, learner_that_is_not_in_sync_is_not_promoted, 0, 3);
    tcase_add_loop_test(tcase, promotion_waits_for_no_periodic_heartbeat, 0, 2);
    tcase_add_loop_test(tcase, distant_learner_is_promoted, 0, 5);
    tcase_add_test(tcase, promotion_does_not_delay_the_next_one);
    tcase_add_test(tcase, failed_promotion_is_repeated_after_a_pause);
    tcase_add_test(tcase, removed_reservation_admits_no_node);
    tcase_add_loop_test(tcase, node_that_no_client_added_stays_out, 0, 8);
    tcase_add_loop_test(tcase, only_a_member_is_replaced_and_only_at_its_url, 0, REPLACEMENTS);
    tcase_add_loop_test(tcase, leader_takes_no_request_from_a_removed_member, 0, 3);
    tcase_add_test(tcase, command_that_waits_at_a_removed_member_is_rejected);
    tcase_add_test(tcase, place_is_claimed_by_one_disk_only);
    tcase_add_loop_test(tcase, first_member_without_its_disk_founds_no_second_cluster, 0, 2);
    tcase_add_loop_test(tcase, client_moves_a_member_with_a_name, 0, 2);
    tcase_add_loop_test(tcase, follower_calls_a_new_leader_at_its_new_url, 0, 2);
    tcase_add_test(tcase, announced_url_expires);
    tcase_add_test(tcase, default_url_is_not_announced);
}

CHECK_MAIN(add_tests)
