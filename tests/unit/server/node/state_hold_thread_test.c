/* A replaced state is destroyed on another thread, while listings of it are read and closed on the event loop. */
#include "server/common/account.h"
#include "server/machine/etcd/etcd.h"
#include "server/machine/etcd/listing.h"
#include "server/node/snapshots/restoring.h"
#include "server/node/state_hold.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"

#include <pthread.h>

enum { KEYS = 500, JOBS_MAX = 8 };

/* A node whose background jobs each run on a thread of their own. */
struct scene {
    struct node *node;
    struct disk_job jobs[JOBS_MAX];
    pthread_t threads[JOBS_MAX];
    size_t job_count;
};

struct response {
    struct etcd_listing *listing;
    struct node_state_hold *hold;
};

static struct machine counting_machine;
static _Thread_local bool is_event_loop;
static _Atomic size_t destroyed_inline;
static _Atomic size_t destroyed_elsewhere;

static void count_destruction(void *state) {
    if (state != NULL) {
        *(is_event_loop ? &destroyed_inline : &destroyed_elsewhere) += 1;
    }
    machine_etcd()->destroy(state);
}

static void *run_job(void *context) {
    const struct disk_job *job = context;
    job->work(job->context);
    return NULL;
}

static void start_job(void *context, enum disk_lane lane, const struct disk_job *job) {
    struct scene *scene = context;
    ck_assert_int_eq(lane, DISK_LANE_LONG);
    ck_assert_uint_lt(scene->job_count, JOBS_MAX);
    size_t at = scene->job_count++;
    scene->jobs[at] = *job;
    ck_assert_int_eq(pthread_create(&scene->threads[at], NULL, run_job, &scene->jobs[at]), 0);
}

static void join_jobs(struct scene *scene) {
    for (size_t i = 0; i < scene->job_count; i++) {
        pthread_join(scene->threads[i], NULL);
        scene->jobs[i].done(scene->jobs[i].context, true);
    }
    scene->job_count = 0;
}

static void *create_state(void) {
    struct store *store = machine_etcd()->create();
    for (size_t i = 0; i < KEYS; i++) {
        char key[8];
        const struct kv kv = {.key = {key, (size_t)snprintf(key, sizeof key, "%zu", i)}};
        ck_assert_ptr_null(cow_tree_put(&store->keys, kv_pair(&kv)));
    }
    return store;
}

static void open_scene(struct scene *scene) {
    counting_machine = *machine_etcd();
    counting_machine.destroy = count_destruction;
    is_event_loop = true;
    destroyed_inline = destroyed_elsewhere = 0;
    *scene = (struct scene){.node = node_parts_create()};
    members_history_init(&scene->node->members_history);
    scene->node->options.machine = &counting_machine;
    scene->node->io.disk.context = scene;
    scene->node->io.disk.run = start_job;
    scene->node->applier.state = create_state();
    scene->node->applier.sessions = sessions_create();
}

static void replace_state(struct scene *scene) {
    struct restored restored = {.head = {.id = {scene->node->applier.applied.index + 9, 2}, .configuration_index = 1},
                                .machine = &counting_machine,
                                .state = create_state(),
                                .sessions = sessions_create(),
                                .members = cluster_list(1)};
    restoring_adopt(scene->node, &restored);
}

static struct response begin_response(const struct scene *scene) {
    const struct etcd_range all = {.key = {"", 1}, .range_end = {"", 1}};
    struct response response = {.hold = node_hold_state(scene->node)};
    struct etcd_listing_head head;
    ck_assert_ptr_null(etcd_listing_open(node_machine_state(scene->node), &all, &response.listing, &head));
    return response;
}

static void finish_response(struct response response) {
    size_t count = 0;
    while (etcd_listing_next(response.listing) != NULL) {
        count++;
    }
    etcd_listing_close(response.listing);
    node_release_state(response.hold);
    ck_assert_uint_eq(count, KEYS);
}

START_TEST(listing_does_not_race_with_destruction) {
    struct scene scene;
    open_scene(&scene);
    struct response response = begin_response(&scene);
    replace_state(&scene);
    finish_response(response);
    join_jobs(&scene);
    ck_assert_uint_eq(destroyed_elsewhere, 1);
    ck_assert_uint_eq(destroyed_inline, 0);
    node_destroy(scene.node);
}
END_TEST

START_TEST(each_state_is_destroyed_after_its_last_listing) {
    struct scene scene;
    open_scene(&scene);
    finish_response(begin_response(&scene));
    struct response responses[3] = {begin_response(&scene), begin_response(&scene)};
    replace_state(&scene);
    responses[2] = begin_response(&scene);
    replace_state(&scene);
    for (size_t i = 0; i < 3; i++) {
        finish_response(responses[i]);
        join_jobs(&scene);
        ck_assert_uint_eq(destroyed_elsewhere, i);
    }
    replace_state(&scene);
    join_jobs(&scene);
    ck_assert_uint_eq(destroyed_elsewhere, 3);
    ck_assert_uint_eq(destroyed_inline, 0);
    node_destroy(scene.node);
}
END_TEST

START_TEST(release_after_the_disk_threads_have_ended_starts_no_job) {
    struct scene scene;
    open_scene(&scene);
    struct response response = begin_response(&scene);
    replace_state(&scene);
    join_jobs(&scene);
    node_disk_ended(scene.node);
    finish_response(response);
    ck_assert_uint_eq(scene.job_count, 0);
    ck_assert_uint_eq(destroyed_inline, 1);
    node_destroy(scene.node);
}
END_TEST

START_TEST(replaced_bytes_are_charged_once_and_up_to_what_a_hold_shares) {
    const size_t mib = (size_t)1024 * 1024;
    struct scene scene;
    open_scene(&scene);
    struct account account = {.size = 100 * mib};
    struct account_client *clients[2];
    struct node_state_hold *holds[2];
    for (size_t i = 0; i < 2; i++) {
        clients[i] = account_add_client(&account, NULL, NULL);
        holds[i] = node_hold_state(scene.node);
        node_charge_hold(holds[i], clients[i], 100, 3 * mib);
    }
    ck_assert_uint_eq(account.used, 200);
    scene.node->replaced_bytes += 4 * mib;
    node_recharge_holds(scene.node);
    ck_assert_uint_eq(account.used, 200 + (4 * mib));
    node_release_state(holds[1]);
    ck_assert_uint_eq(account.used, 100 + mib);
    scene.node->replaced_bytes += mib;
    node_recharge_holds(scene.node);
    ck_assert_uint_eq(account.used, 100 + (3 * mib));
    node_release_state(holds[0]);
    ck_assert_uint_eq(account.used, 0);
    account_remove_client(clients[0]);
    account_remove_client(clients[1]);
    node_destroy(scene.node);
}
END_TEST

START_TEST(hold_on_the_whole_state_leaves_the_excess_to_an_older_hold_on_history) {
    const size_t mib = (size_t)1024 * 1024;
    struct scene scene;
    open_scene(&scene);
    struct account account = {.size = 100 * mib};
    struct account_client *client = account_add_client(&account, NULL, NULL);
    struct node_state_hold *history = node_hold_state(scene.node);
    node_charge_hold(history, client, 0, SIZE_MAX);
    struct node_state_hold *whole = node_hold_state(scene.node);
    node_charge_whole_state(whole, client);
    scene.node->replaced_bytes += 4 * mib;
    node_recharge_holds(scene.node);
    ck_assert_uint_eq(account.used, 4 * mib);
    node_release_state(whole);
    node_release_state(history);
    account_remove_client(client);
    node_destroy(scene.node);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, hold_on_the_whole_state_leaves_the_excess_to_an_older_hold_on_history);
    tcase_add_test(tcase, replaced_bytes_are_charged_once_and_up_to_what_a_hold_shares);
    tcase_add_test(tcase, listing_does_not_race_with_destruction);
    tcase_add_test(tcase, each_state_is_destroyed_after_its_last_listing);
    tcase_add_test(tcase, release_after_the_disk_threads_have_ended_starts_no_job);
}

CHECK_MAIN(add_tests)
