#include "tests/support/check_main.h"
#include "tests/unit/server/cluster.h"

START_TEST(write_is_in_progress_from_its_start_until_the_disk_reports_it) {
    struct cluster *cluster = cluster_create(1, 1);
    struct member *member = &cluster->members[cluster_form(cluster)];
    const uint64_t next = member->node->writes_begun + 1;
    ck_assert(!node_is_writing(member->node, next));
    member->hold_writes = true;
    cluster_propose(cluster, 0, PUT("a", "1"));
    cluster_settle(cluster);
    ck_assert(node_is_writing(member->node, next));
    member->hold_writes = false;
    cluster_settle(cluster);
    ck_assert(!node_is_writing(member->node, next));
    cluster_destroy(cluster);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, write_is_in_progress_from_its_start_until_the_disk_reports_it);
}

CHECK_MAIN(add_tests)
