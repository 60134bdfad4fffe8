/* Tests that a node accepts connections more slowly when its memory is short. */
#include "api/http/internal.h"
#include "server/common/heap.h"
#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

enum { MIB = 1024 * 1024 };

static int64_t free_bytes;

/* Replaces the measurement of server/common/heap.c. */
int64_t heap_free_bytes(void) {
    return free_bytes;
}

static void on_drop(void *context, enum limit limit) {
    (void)context;
    ck_abort_msg("the account has dropped a client for limit %d", (int)limit);
}

static const struct {
    int account_mib;
    int buffers_mib;
    int allowance_mib;
    int free_mib;
    bool pauses;
} nodes[] = {
    {64, 16, 8, 2, true},   /* The buffers exceed their allowance. */
    {64, 16, 8, 32, false}, /* They do, but the process can still grow. */
    {64, 48, 64, 2, true},  /* They will exceed it after its next update. */
    {64, 16, 64, 2, false}, /* They are below the least allowance. */
    {3, 2, 3, 3, false},    /* The free memory covers the whole account. */
    {API_AMPLE_BYTES / MIB, API_AMPLE_BYTES / MIB, 2 * (API_AMPLE_BYTES / MIB), 2, false},
};

START_TEST(accepting_pauses_only_if_buffers_take_the_last_memory) {
    struct harness *harness = harness_create();
    harness->options.limits.account_bytes = (size_t)nodes[_i].account_mib * MIB;
    free_bytes = (int64_t)nodes[_i].free_mib * MIB;
    harness_start(harness);
    harness_turn(harness); /* Updates the allowance for the last time, since the clock stands still. */
    struct account_client *crowd = account_add_client(&harness->api->account, on_drop, NULL);
    account_set_buffers(crowd, (size_t)nodes[_i].buffers_mib * MIB);
    account_set_allowance(&harness->api->account, (size_t)nodes[_i].allowance_mib * MIB);

    struct reply reply = get(harness, "/healthz"); /* A probe gets in before the pause. */
    check_reply(&reply, 200, "{\"status\":\"ok\"}");
    check_limit_hits(harness, LIMIT_CONNECTIONS, nodes[_i].pauses ? 1 : 0);
    account_remove_client(crowd);
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, accepting_pauses_only_if_buffers_take_the_last_memory, 0, sizeof nodes / sizeof nodes[0]);
}

CHECK_MAIN(add_tests)
