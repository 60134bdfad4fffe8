#include "server/node/contradiction.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"

/* A follower that is cut off, and whose committed log has two terms. */
struct scene {
    struct cluster *cluster;
    size_t leader;
    size_t follower;
    struct raft_entry_id early; /* An entry of the first term. */
    struct raft_entry_id last;
};

static struct raft_entry_id put(struct cluster *cluster) {
    const struct client *client = client_await(cluster_propose(cluster, cluster_await_leader(cluster), PUT("a", "1")));
    assert_problem(client, PROBLEM_NONE, false);
    cluster_run(cluster, ELECTION_MS);
    return client->lines[0].id;
}

static struct scene begin_scene(void) {
    struct cluster *cluster = cluster_create(3, 1);
    struct scene scene = {.cluster = cluster, .follower = cluster_form(cluster)};
    scene.early = put(cluster);
    scene.leader = cluster_other(cluster, scene.follower);
    assert_problem(client_await(cluster_transfer(cluster, scene.follower, scene.leader)), PROBLEM_NONE, false);
    scene.last = put(cluster);
    cluster_set_around(cluster, cluster->refused, scene.follower, true);
    return scene;
}

/* Sends AppendEntries with one entry of `term`. Returns true if the follower accepts it. */
static bool append(const struct scene *scene, struct raft_entry_id prev, raft_term term) {
    const struct raft_entry entry = {.id = {prev.index + 1, term}, .type = RAFT_NOOP};
    struct message_request request =
        network_request(scene->cluster, scene->leader, scene->follower, MESSAGE_APPEND_ENTRIES);
    request.raft.term = term;
    request.raft.append_entries = (struct raft_append_entries){.prev = prev, .entries = &entry, .entry_count = 1};
    const struct packet *packet = network_ask(scene->cluster, scene->follower, &request);
    cluster_settle(scene->cluster);
    const struct message_answer response = network_answer(packet);
    return response.problem.code == PROBLEM_NONE && response.raft.append_answer.success;
}

static bool accepts_snapshot(const struct scene *scene, struct raft_entry_id id) {
    struct problem problem;
    const struct message_install request = {.term = id.term, .snapshot = {.id = id}};
    return contradiction_check_snapshot(cluster_node(scene->cluster, scene->follower), &request, &problem);
}

static raft_index get_contradicted(const struct scene *scene) {
    return cluster_status(scene->cluster, scene->follower).contradicted_at;
}

enum { BY_ENTRY, BY_PREDECESSOR, BY_COMPACTED_ENTRY, BY_SNAPSHOT, EVIDENCE_COUNT };

START_TEST(contradicted_node_serves_only_backups_even_after_a_restart) {
    const struct scene scene = begin_scene();
    struct cluster *cluster = scene.cluster;
    const struct raft_entry_id other = {scene.early.index + 1, scene.last.term + 1};
    if (_i == BY_COMPACTED_ENTRY) {
        cluster_node(cluster, scene.follower)->options.snapshot_entries = 1;
        cluster_run(cluster, 2 * ELECTION_MS);
        ck_assert_uint_gt(raft_base(cluster_node(cluster, scene.follower)->core).index, other.index);
    }
    ck_assert(_i == BY_SNAPSHOT ? !accepts_snapshot(&scene, other)
                                : !append(&scene, _i == BY_PREDECESSOR ? other : scene.early, other.term));
    for (int life = 0; life < 2; life++) {
        ck_assert_uint_eq(get_contradicted(&scene), other.index);
        ck_assert(!accepts_snapshot(&scene, (struct raft_entry_id){1000, other.term}));
        assert_problem(client_await(cluster_query_with(cluster, scene.follower, (struct query){.consistency = NODE_STALE})),
                       PROBLEM_NOT_READY, false);
        assert_problem(client_await(cluster_propose(cluster, scene.follower, PUT("a", "2"))), PROBLEM_NOT_READY, false);
        const struct client *backup = client_await(cluster_snapshot_with(cluster, scene.follower, true, 0));
        assert_problem(backup, PROBLEM_NONE, false);
        ck_assert_uint_eq(backup->lines[0].id.index, scene.last.index);
        cluster_restart(cluster, scene.follower);
    }
    cluster_destroy(cluster);
}
END_TEST

START_TEST(deposed_leader_and_uncommitted_entries_contradict_nothing) {
    const struct scene scene = begin_scene();
    ck_assert(!append(&scene, scene.early, scene.early.term));
    ck_assert(append(&scene, scene.last, scene.last.term + 1));
    ck_assert(!append(&scene, (struct raft_entry_id){scene.last.index + 1, scene.last.term}, scene.last.term + 2));
    ck_assert_uint_eq(get_contradicted(&scene), 0);
    cluster_destroy(scene.cluster);
}
END_TEST

START_TEST(leader_with_the_entry_ends_the_contradiction) {
    const struct scene scene = begin_scene();
    ck_assert(!append(&scene, scene.early, scene.last.term + 1));
    put(scene.cluster);
    cluster_set_around(scene.cluster, scene.cluster->refused, scene.follower, false);
    cluster_run(scene.cluster, 5 * ELECTION_MS);
    assert_result(client_await(cluster_get(scene.cluster, scene.follower)), "{\"found\":true,\"value\":1}");
    cluster_restart(scene.cluster, scene.follower);
    ck_assert_uint_eq(get_contradicted(&scene), 0);
    cluster_destroy(scene.cluster);
}
END_TEST

START_TEST(term_of_both_histories_proves_no_agreement) {
    const struct scene scene = begin_scene();
    const struct raft_entry_id others[] = {{scene.early.index, scene.last.term}, {scene.early.index + 1, scene.early.term}};
    ck_assert(!append(&scene, others[_i], scene.last.term));
    ck_assert(!append(&scene, scene.last, scene.last.term + 1));
    ck_assert_uint_eq(get_contradicted(&scene), others[_i].index);
    cluster_destroy(scene.cluster);
}
END_TEST

START_TEST(low_read_index_is_a_contradiction_unless_it_rests_on_a_lease) {
    const struct scene scene = begin_scene();
    const struct message_answer response = {.term = scene.last.term, .read_index = scene.last.index - 1};
    ck_assert(!contradiction_check_read(cluster_node(scene.cluster, scene.follower), &response, scene.last.index, _i == 1));
    ck_assert_uint_eq(get_contradicted(&scene), _i == 1 ? 0 : scene.last.index);
    cluster_destroy(scene.cluster);
}
END_TEST

START_TEST(read_index_of_another_history_serves_no_query) {
    const struct scene scene = begin_scene();
    struct cluster *cluster = scene.cluster;
    struct node *node = cluster_node(cluster, scene.follower);
    cluster_set_around(cluster, cluster->refused, scene.follower, false);
    cluster->held[scene.follower][scene.leader] = true;
    struct client *query = cluster_get(cluster, scene.follower);
    cluster_settle(cluster);
    const struct message_answer response = {
        .kind = MESSAGE_READ_INDEX, .term = scene.last.term + 1, .read_index = scene.last.index};
    ck_assert_uint_eq(node->reads->request_count, 1);
    node->reads->requests[node->reads->request_count++] = node->reads->requests[0]; /* For the real response. */
    reads_on_response(node, node->reads->requests[0].question, &response);
    cluster_settle(cluster);
    ck_assert_uint_eq(query->answers, 0);
    cluster->held[scene.follower][scene.leader] = false;
    assert_problem(client_await(query), PROBLEM_NONE, false);
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, contradicted_node_serves_only_backups_even_after_a_restart, 0, EVIDENCE_COUNT);
    tcase_add_test(tcase, deposed_leader_and_uncommitted_entries_contradict_nothing);
    tcase_add_test(tcase, leader_with_the_entry_ends_the_contradiction);
    tcase_add_loop_test(tcase, term_of_both_histories_proves_no_agreement, 0, 2);
    tcase_add_loop_test(tcase, low_read_index_is_a_contradiction_unless_it_rests_on_a_lease, 0, 2);
    tcase_add_test(tcase, read_index_of_another_history_serves_no_query);
}

CHECK_MAIN(add_tests)
