/* The limits of `etcd`: the size of the state, compactions for the quota, operations in a txn, and large deletions. */
#include "server/machine/etcd/events.h"
#include "server/machine/etcd/txn_check.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include <endian.h>

#define TOO_MANY_OPERATIONS "etcdserver: too many operations in txn request"
#define OP_DELETE(rest)     "{\"request_delete_range\":{" rest "}}"

/* Keys are big-endian numbers. */
static struct json_span make_key(uint32_t number, uint32_t *storage) {
    *storage = htobe32(number);
    return (struct json_span){(const char *)storage, sizeof *storage};
}

static void put_keys(struct store *store, uint32_t count) {
    uint32_t key;
    store_begin(store);
    for (uint32_t i = 0; i < count; i++) {
        store_put(store, make_key(i, &key), json_span_of("v"), 0);
    }
    store_end(store);
}

static uint64_t measure(const struct driver *etcd) {
    return etcd->machine->size(etcd->state);
}

static uint64_t estimate(const struct driver *etcd, const char *command) {
    return etcd->machine->growth(etcd->state, command, strlen(command));
}

START_TEST(only_puts_and_grants_grow_the_state_and_by_no_more_than_estimated) {
    static const char *const growing[] = {
        "{\"grant\":{\"ID\":7,\"TTL\":60}}",
        "{\"put\":{\"key\":\"YQ==\",\"value\":\"MTIz\",\"lease\":7}}",
        TXN("\"success\":[{\"request_txn\":{\"success\":[{\"request_put\":{" KEY("Yg==") "}}]}}]"),
    };
    static const char *const others[] = {"{\"keepalive\":{\"ID\":7}}",
                                         "{\"compaction\":{\"revision\":2}}",
                                         "{\"adopt\":{\"cluster\":\"YQ==\"}}",
                                         TXN("\"success\":[" OP_DELETE(KEY("Yw==")) "]"),
                                         DELETE(KEY("Yg==")),
                                         "{\"revoke\":{\"ID\":7}}"};
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    for (size_t i = 0; i < sizeof growing / sizeof *growing; i++) {
        uint64_t before = measure(&etcd);
        uint64_t growth = estimate(&etcd, growing[i]);
        driver_apply(&etcd, growing[i]);
        ck_assert_uint_gt(measure(&etcd), before);
        ck_assert_uint_le(measure(&etcd), before + growth);
        ck_assert_uint_le(growth, etcd_traits.growth_factor * strlen(growing[i]));
    }
    struct driver restored = etcd_driver();
    struct bytes snapshot = driver_snapshot(&etcd);
    ck_assert(driver_restore(&restored, snapshot.data, snapshot.size, snapshot.size));
    ck_assert_uint_eq(measure(&restored), measure(&etcd));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        ck_assert_uint_eq(estimate(&etcd, others[i]), 0);
        driver_apply(&etcd, others[i]);
    }
    ck_assert_uint_eq(measure(&etcd), 0);
    bytes_free(&snapshot);
    driver_destroy(&restored);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(compaction_for_the_quota_drops_just_enough) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    for (int i = 0; i < 2000; i++) {
        put_keys(etcd.state, 1);
    }
    const uint64_t change_bytes = 64 + 4 + 32 + 1;
    const uint64_t changes[] = {1990, 1024, 300, 1};
    struct json_writer command = {0};
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        ck_assert(machine_write_compaction(etcd.machine, etcd.state, changes[i] * change_bytes, &command));
        json_write_bytes(&command, "", 1);
        driver_apply(&etcd, command.data);
        json_writer_discard(&command);
        ck_assert_uint_eq(machine_history_bytes(etcd.machine, etcd.state), changes[i] * change_bytes);
        ck_assert(!machine_write_compaction(etcd.machine, etcd.state, changes[i] * change_bytes, &command));
    }
    ck_assert(!machine_write_compaction(etcd.machine, etcd.state, 0, &command)); /* The newest revision stays. */
    driver_destroy(&etcd);
}
END_TEST

/* -- Operations in a txn -- */

/* Returns a txn with `count` operations. The caller frees it. */
static char *format_txn(int count) {
    char *text = malloc(((size_t)count * 40) + 40);
    int size = sprintf(text, "{\"txn\":{\"success\":[");
    for (int i = 0; i < count; i++) {
        size += sprintf(text + size, "%s{\"request_put\":{\"key\":\"%08d\"}}", i > 0 ? "," : "", i);
    }
    sprintf(text + size, "]}}");
    return text;
}

START_TEST(apply_allows_128_operations_below_level_3_and_the_option_counts_only_before_the_log) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    for (int count = 128; count <= 129; count++) {
        char *text = format_txn(count);
        struct machine_output why = bytes_output(&etcd.why);
        ck_assert_int_eq(machine_check_operations(etcd.machine, json_span_of(text), 0, why) == MACHINE_DONE, count == 128);
        ck_assert_int_eq(machine_check_operations(etcd.machine, json_span_of(text), 129, why), MACHINE_DONE);
        ck_assert_int_eq(machine_check_operations(etcd.machine, json_span_of(text), 127, why), MACHINE_REFUSED);
        etcd.result.size = 0;
        enum machine_verdict verdict =
            etcd.machine->apply(etcd.state, ++etcd.index, text, strlen(text), bytes_output(&etcd.result));
        ck_assert_int_eq(verdict == MACHINE_DONE, count == 128 || _i >= MACHINE_LEVEL_EVENTS);
        ck_assert(verdict == MACHINE_DONE || strcmp(etcd.result.data, TOO_MANY_OPERATIONS) == 0);
        free(text);
    }
    driver_destroy(&etcd);
}
END_TEST

/* Compares the check for duplicate keys with its definition, on deletions that overlap, touch or are empty. */
START_TEST(put_conflicts_with_exactly_the_deletions_that_contain_its_key) {
    enum { DELETES = 5 };
    static const char letters[] = "abcdefghijkl";
    uint64_t random = 1;
    for (int round = 0; round < 5000; round++) {
        struct etcd_delete deletes[DELETES];
        struct etcd_put put = {.key = {letters + (draw(&random) % 12), 1}};
        struct etcd_operation operations[DELETES + 1] = {{.put = &put}};
        bool conflicts = false;
        for (size_t i = 0; i < DELETES; i++) {
            deletes[i] = (struct etcd_delete){.key = {letters + (draw(&random) % 12), 1}};
            deletes[i].range_end.data = letters + (draw(&random) % 12);
            deletes[i].range_end.size = draw(&random) % 2;
            operations[i + 1].delete_range = &deletes[i];
            struct key_range range = key_range_of(deletes[i].key, deletes[i].range_end);
            conflicts = conflicts || key_range_has(&range, put.key);
        }
        const struct etcd_txn txn = {.success = {.items = operations, .count = DELETES + 1}};
        ck_assert_int_eq(etcd_txn_validate(&txn, MACHINE_TXN_OPERATIONS_DEFAULT, true) != NULL, conflicts);
    }
}
END_TEST

/* -- Deletions -- */

enum { KEYS = 3000, LEASES = 5, OPEN_END = 2 * KEYS /* Above all keys. */ };

static void assert_stores_equal(struct driver *left, struct driver *right) {
    struct bytes snapshots[] = {driver_snapshot(left), driver_snapshot(right)};
    ck_assert(bytes_equal(&snapshots[0], &snapshots[1]));
    ck_assert_uint_eq(measure(left), measure(right));
    ck_assert_uint_eq(machine_history_bytes(left->machine, left->state),
                      machine_history_bytes(right->machine, right->state));
    for (int id = 1; id <= LEASES; id++) {
        char query[64];
        snprintf(query, sizeof query, "{\"timetolive\":{\"ID\":%d,\"keys\":true}}", id);
        ck_assert_str_eq(driver_query(left, query), driver_query(right, query));
    }
    bytes_free(&snapshots[0]);
    bytes_free(&snapshots[1]);
}

/* Runs a transaction of random puts and deletions, and undoes some. The deletions go by range or key by key. */
static void run_random_txn(struct store *store, uint64_t random, bool by_range) {
    uint32_t keys[2];
    store_begin(store);
    for (int operation = 0; operation < 3; operation++) {
        uint32_t first = (uint32_t)(draw(&random) % KEYS);
        uint32_t longest = KEYS >> (draw(&random) % 6);
        uint32_t end = first + (uint32_t)(draw(&random) % longest);
        bool deletes = draw(&random) % 3 == 0;
        end = deletes && end % 4 == 0 ? OPEN_END : end;
        for (uint32_t i = first; i < end && !deletes; i++) {
            store_put(store, make_key(i, keys), json_span_of("v"), (int64_t)(draw(&random) % (LEASES + 1)));
        }
        for (uint32_t i = first; i < end && deletes && !by_range; i++) {
            store_delete(store, make_key(i, keys));
        }
        if (deletes && by_range) {
            struct key_range range = key_range_of(make_key(first, &keys[0]),
                                                  end == OPEN_END ? (struct json_span){"", 1} : make_key(end, &keys[1]));
            store_delete_range(store, &range);
        }
    }
    if (draw(&random) % 4 == 0) {
        store_undo(store);
    }
    store_end(store);
}

START_TEST(deleting_a_range_equals_deleting_each_key) {
    struct driver etcds[] = {etcd_driver(), etcd_driver()};
    for (int id = 1; id <= (_i == 0 ? LEASES : 100); id++) { /* The number of leases decides how keys are detached. */
        leases_set(&((struct store *)etcds[0].state)->leases, id, 60, 60000);
        leases_set(&((struct store *)etcds[1].state)->leases, id, 60, 60000);
    }
    uint64_t random = 7;
    for (int round = 0; round < 60; round++) {
        uint64_t seed = draw(&random);
        run_random_txn(etcds[0].state, seed, true);
        run_random_txn(etcds[1].state, seed, false);
        if (round % 4 == 3) {
            assert_stores_equal(&etcds[0], &etcds[1]);
        }
    }
    driver_destroy(&etcds[0]);
    driver_destroy(&etcds[1]);
}
END_TEST

/* The limit below level 2 is 20,000 changes. */
START_TEST(large_revision_displaces_only_the_revisions_beyond_the_limit) {
    struct driver etcd = etcd_driver();
    struct store *store = etcd.state;
    for (int i = 0; i < 10000; i++) {
        put_keys(store, 2);
    }
    put_keys(store, 15001);
    ck_assert_uint_eq(store->history.count, 19999);
    ck_assert_int_eq(store->compacted, store->revision - 2499);
    put_keys(store, 30000);
    ck_assert_uint_eq(store->history.count, 30000);
    ck_assert_int_eq(store->compacted, store->revision);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(more_than_100000_keys_go_in_one_revision_from_level_3_on) {
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    put_keys(etcd.state, STORE_DELETED_MAX + 1);
    const char *result = driver_apply(&etcd, DELETE(ALL));
    if (_i < MACHINE_LEVEL_EVENTS) {
        ck_assert_ptr_nonnull(strstr(result, "at most 100000 keys"));
        ck_assert_uint_eq(cow_tree_count(&((struct store *)etcd.state)->keys), STORE_DELETED_MAX + 1);
    } else {
        ck_assert_str_eq(result, "{" HEADER("3") ",\"deleted\":\"100001\"}");
        ck_assert_uint_eq(measure(&etcd), 0);
    }
    driver_destroy(&etcd);
}
END_TEST

START_TEST(limit_of_deleted_keys_counts_all_operations_of_a_request) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    struct store *store = etcd.state;
    put_keys(store, 10);
    store_begin(store);
    uint32_t keys[2];
    struct key_range range = key_range_of(make_key(2, &keys[0]), make_key(6, &keys[1]));
    store_delete_range(store, &range);
    ck_assert(store_may_delete(store, STORE_REQUEST_DELETED_MAX - 4));
    ck_assert(!store_may_delete(store, STORE_REQUEST_DELETED_MAX - 3));
    store_end(store);
    store_begin(store);
    ck_assert(store_may_delete(store, STORE_REQUEST_DELETED_MAX));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(watch_finds_its_keys_in_a_large_deletion_and_skips_the_others) {
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_EVENTS);
    struct store *store = etcd.state;
    put_keys(store, KEYS);
    driver_apply(&etcd, DELETE(ALL));
    for (uint32_t first = 0; first < KEYS; first += 3) {
        uint32_t keys[2];
        uint32_t count = first % 2 == 0 ? 1 : first % 600;
        struct etcd_watch_create create = {.key = make_key(first, &keys[0])};
        create.range_end = count > 1 ? make_key(first + count, &keys[1]) : (struct json_span){0};
        struct etcd_arena arena = {0};
        struct etcd_changes changes =
            etcd_events_read(store, &(struct etcd_watch){.create_request = &create, .from = 3}, SIZE_MAX, &arena);
        ck_assert_uint_eq(changes.count, 1);
        ck_assert_uint_eq(changes.list[0].events.count, first + count < KEYS ? count : KEYS - first);
        etcd_arena_free(&arena);
    }
    uint32_t key;
    struct key_range last = key_range_of(make_key(KEYS - 1, &key), (struct json_span){0});
    size_t aligned = (KEYS / HISTORY_BLOCK_SIZE + 1) * HISTORY_BLOCK_SIZE;
    size_t skipped_to = history_skip_outside(&store->history, aligned, store->history.count, &last);
    ck_assert_uint_lt(store->history.count - skipped_to, HISTORY_BLOCK_SIZE);
    driver_destroy(&etcd);
}
END_TEST

/* Runs a request whose key, of 75,000 bytes, stands between `head` and `tail` and sorts before "a". */
static const char *run_with_long_key(struct driver *etcd, bool query, const char *head, const char *tail) {
    enum { BASE64_SIZE = 100000 };
    static char text[BASE64_SIZE + 200];
    int size = snprintf(text, sizeof text, "%s\"key\":\"%0*d\"%s", head, BASE64_SIZE, 0, tail);
    ck_assert_uint_lt((size_t)size, sizeof text);
    memset(text + strlen(head) + strlen("\"key\":\""), 'B', BASE64_SIZE);
    etcd->result.size = 0;
    struct machine_output result = bytes_output(&etcd->result);
    (void)(query ? etcd->machine->query(etcd->state, text, (size_t)size, result)
                 : etcd->machine->apply(etcd->state, ++etcd->index, text, (size_t)size, result));
    return etcd->result.data;
}

START_TEST(long_key_is_rejected_only_in_a_put_or_in_a_command_below_level_3) {
    static const struct {
        bool query;
        const char *head;
        const char *tail;
        const char *expected; /* A part of the result; NULL if the request is rejected at every level. */
    } cases[] = {
        {true, "{\"range\":{", "}}", "{\"header\":{\"revision\":\"2\"}}"},
        {true, "{\"range\":{", ",\"range_end\":\"AA==\"}}", "\"count\":\"1\""},
        {true, "{\"txn\":{\"compare\":[{", "}]}}", "\"succeeded\":true"},
        {false, "{\"put\":{", "}}", NULL},
        {false, "{\"txn\":{\"failure\":[{\"request_put\":{", "}}]}}", NULL},
        {false, "{\"txn\":{\"compare\":[{", "}]}}", "\"succeeded\":true"},
        {false, "{\"txn\":{\"success\":[{\"request_range\":{", "}}]}}", "response_range"},
        {false, "{\"txn\":{\"success\":[{\"request_delete_range\":{", "}}]}}", "response_delete_range"},
        {false, "{\"deleterange\":{", ",\"range_end\":\"AA==\"}}", "\"deleted\":\"1\""},
    };
    struct driver etcd = etcd_driver_at((uint32_t)_i);
    driver_apply(&etcd, "{\"put\":{" KEY("YQ==") "}}");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *result = run_with_long_key(&etcd, cases[i].query, cases[i].head, cases[i].tail);
        bool served = cases[i].expected != NULL && (cases[i].query || _i >= MACHINE_LEVEL_EVENTS);
        ck_assert_msg(strstr(result, served ? cases[i].expected : "a key may have at most 4080 bytes") != NULL,
                      "case %zu: %s", i, result);
    }
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, watch_finds_its_keys_in_a_large_deletion_and_skips_the_others);
    tcase_add_test(tcase, only_puts_and_grants_grow_the_state_and_by_no_more_than_estimated);
    tcase_add_test(tcase, compaction_for_the_quota_drops_just_enough);
    tcase_add_loop_test(tcase, apply_allows_128_operations_below_level_3_and_the_option_counts_only_before_the_log, 2, 4);
    tcase_add_loop_test(tcase, long_key_is_rejected_only_in_a_put_or_in_a_command_below_level_3, 2, 4);
    tcase_add_test(tcase, put_conflicts_with_exactly_the_deletions_that_contain_its_key);
    tcase_add_loop_test(tcase, deleting_a_range_equals_deleting_each_key, 0, 2);
    tcase_add_test(tcase, large_revision_displaces_only_the_revisions_beyond_the_limit);
    tcase_add_loop_test(tcase, more_than_100000_keys_go_in_one_revision_from_level_3_on, 2, 4);
    tcase_add_test(tcase, limit_of_deleted_keys_counts_all_operations_of_a_request);
}

CHECK_MAIN(add_tests)
