/* The budget of work: listings yield, and requests that run in one step are rejected by the same rule on every node. */
#include "server/machine/etcd/listing.h"
#include "server/machine/etcd/txn.h"
#include "server/machine/etcd/txn_check.h"
#include "tests/unit/server/machine/etcd/etcd.h"

#include <stdio.h>
#include <string.h>

#define TOO_MUCH                                                                                                           \
    "{\"error\":\"etcdserver: the request would visit too many keys; split it, or narrow its ranges\",\"code\":8}"
#define COMPARE "{" ALL ",\"target\":\"MOD\",\"result\":\"GREATER\"}"
#define WRITE   "{\"request_put\":{" KEY("YQ==") "}}"

enum { KEYS = 12000, WALKS = WORK_REQUEST_MAX / KEYS, STRIDE = 7919 /* A prime, which shuffles the keys. */ };

static const struct json_span zero = {.data = "", .size = 1};

/* Puts each key in a revision of its own. Many values are equal, and all begin with the same eight bytes. */
static void put_keys(struct store *store, size_t count) {
    for (size_t i = 0; i < count; i++) {
        char key[16];
        char value[16];
        (void)snprintf(key, sizeof key, "k%05zu", i * STRIDE % KEYS);
        (void)snprintf(value, sizeof value, "the same%zu", i % 1000);
        store_begin(store);
        store_put(store, json_span_of(key), json_span_of(value), 0);
        store_end(store);
    }
}

/* Makes the tenth put of an empty store, at revision 11, a checkpoint. */
static void plan_checkpoint(struct store *store) {
    store->checkpoints.changes = CHECKPOINTS_DISTANCE - 10;
}

static struct driver fill_store(uint32_t level) {
    struct driver etcd = etcd_driver_at(level);
    put_keys(etcd.state, KEYS);
    return etcd;
}

/* Returns `before`, a list of `count` items, and `after`. */
static const char *repeat_item(const char *before, const char *item, size_t count, const char *after) {
    static char text[32 * 1024];
    size_t size = (size_t)snprintf(text, sizeof text, "%s", before);
    for (size_t i = 0; i < count; i++) {
        size += (size_t)snprintf(text + size, sizeof text - size, "%s%s", item, i + 1 < count ? "," : after);
    }
    return text;
}

static const char *compare_and_write(size_t walks) {
    return repeat_item("{\"txn\":{\"success\":[" WRITE "],\"compare\":[", COMPARE, walks, "]}}");
}

START_TEST(command_is_rejected_exactly_beyond_its_budget) {
    struct driver etcd = fill_store(MACHINE_LEVEL_LEASES);
    ck_assert_str_eq(driver_apply(&etcd, compare_and_write(WALKS + 1)), TOO_MUCH);
    ck_assert_ptr_nonnull(strstr(driver_apply(&etcd, compare_and_write(WALKS)), "\"succeeded\":true"));
    ck_assert_int_eq(((struct store *)etcd.state)->revision, KEYS + 2);
    ck_assert_str_eq(driver_apply(&etcd, repeat_item("{\"putexpiring\":{" KEY("Yg==") ",\"ttl_ms\":9,\"compare\":[",
                                                     COMPARE, WALKS + 1, "]}}")),
                     TOO_MUCH);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(old_command_replays_although_the_query_is_rejected) {
    struct driver etcd = fill_store(MACHINE_LEVEL_EVENTS);
    const char *txn = repeat_item("{\"txn\":{\"compare\":[", COMPARE, WALKS + 1, "]}}");
    ck_assert_str_eq(driver_query(&etcd, txn), TOO_MUCH);
    ck_assert_ptr_nonnull(strstr(driver_apply(&etcd, txn), "\"succeeded\":true"));
    driver_destroy(&etcd);
}
END_TEST

/* Run 0 replays an old entry. */
START_TEST(sorting_has_a_further_budget) {
    static const char range[] = "{\"request_range\":{" ALL ",\"sort_target\":\"VALUE\",\"keys_only\":true}}";
    struct driver etcd = fill_store(_i == 0 ? MACHINE_LEVEL_LEASES : MACHINE_LEVEL_SORTS);
    ck_assert_ptr_nonnull(strstr(driver_query(&etcd, repeat_item("{\"txn\":{\"success\":[", range, 8, "]}}")), "kvs"));
    const char *result = driver_apply(&etcd, repeat_item("{\"txn\":{\"success\":[" WRITE ",", range, 8, "]}}"));
    ck_assert_ptr_nonnull(strstr(result, _i == 0 ? TOO_MUCH : "kvs"));
    const struct etcd_range request = {.key = zero, .range_end = zero, .sort_target = ETCD_BY_VALUE};
    struct store_budget budget = {.work = {.limit = (uint64_t)2 * KEYS, .sort_units = KEYS}};
    ck_assert_ptr_eq(etcd_range_write(etcd.state, &request, &budget, &(struct json_writer){0}), &etcd_error_too_much_work);
    driver_destroy(&etcd);
}
END_TEST

/* A checkpoint is near the revision, but a node that has restored a snapshot has other checkpoints. */
START_TEST(command_is_charged_as_if_there_were_no_checkpoints) {
    static const char range[] = "{\"request_range\":{" KEY("eg==") ",\"revision\":11}}";
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LEASES);
    plan_checkpoint(etcd.state);
    put_keys(etcd.state, 10 + KEYS);
    ck_assert_str_ne(driver_query(&etcd, repeat_item("{\"txn\":{\"success\":[", range, WALKS + 1, "]}}")), TOO_MUCH);
    ck_assert_str_eq(driver_apply(&etcd, repeat_item("{\"txn\":{\"success\":[" WRITE ",", range, WALKS + 1, "]}}")),
                     TOO_MUCH);
    ck_assert_ptr_null(store_get(etcd.state, json_span_of("a")));
    driver_destroy(&etcd);
}
END_TEST

START_TEST(long_keys_of_a_lease_exceed_the_budget) {
    static char key[4000];
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LEASES);
    driver_apply(&etcd, "{\"grant\":{\"ID\":7,\"TTL\":60}}");
    for (uint32_t i = 0; i < WORK_REQUEST_MAX / (sizeof key / 32); i++) {
        memcpy(key, &i, sizeof i);
        leases_attach(&((struct store *)etcd.state)->leases, 7, (struct json_span){key, sizeof key});
    }
    ck_assert_str_eq(driver_query(&etcd, "{\"timetolive\":{\"ID\":7,\"keys\":true}}"), TOO_MUCH);
    driver_destroy(&etcd);
}
END_TEST

static const struct etcd_error *run_txn(struct store *store, struct etcd_operation *operations, size_t count) {
    struct json_writer writer = {0};
    struct etcd_txn txn = {.success = {.items = operations, .count = count}};
    const struct etcd_error *error = etcd_txn_run(store, &txn, &writer);
    json_writer_discard(&writer);
    return error;
}

/* In this test and the next, run 0 replays an old entry. */
START_TEST(txn_copies_at_most_24_mb) {
    static char value[1000000];
    struct driver etcd = etcd_driver_at(_i == 0 ? MACHINE_LEVEL_EVENTS : MACHINE_LEVEL_LEASES);
    struct etcd_put puts[25];
    struct etcd_operation operations[25];
    store_begin(etcd.state);
    for (size_t i = 0; i < 25; i++) {
        puts[i] = (struct etcd_put){.key = {value, i + 1}, .ignore_value = true};
        operations[i] = (struct etcd_operation){.put = &puts[i]};
        store_put(etcd.state, puts[i].key, (struct json_span){value, sizeof value}, 0);
    }
    store_end(etcd.state);
    ck_assert_ptr_eq(run_txn(etcd.state, operations, 25), _i == 0 ? NULL : &etcd_error_too_much_work);
    ck_assert_int_eq(((struct store *)etcd.state)->revision, _i == 0 ? 3 : 2);
    ck_assert(_i == 0 || run_txn(etcd.state, operations, 23) == NULL);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(nesting_does_not_multiply_the_operations) {
    enum { WIDTH = 20, DEPTH = 4 };
    struct etcd_operation operations[DEPTH][WIDTH];
    struct etcd_txn txns[DEPTH + 1] = {0};
    for (size_t depth = 0; depth < DEPTH; depth++) {
        for (size_t i = 0; i < WIDTH; i++) {
            operations[depth][i] = (struct etcd_operation){.txn = &txns[depth]};
        }
        txns[depth + 1].failure = (struct etcd_list){.items = operations[depth], .count = WIDTH};
    }
    ck_assert_ptr_null(etcd_txn_check_count(&txns[DEPTH - 1], 0));
    ck_assert_int_eq(etcd_limit_of_invalid(etcd_txn_check_count(&txns[DEPTH], 0)), LIMIT_TXN_OPERATIONS);
    ck_assert_ptr_null(etcd_txn_check_count(&txns[DEPTH], 100000));
    ck_assert_ptr_null(etcd_txn_validate(&txns[DEPTH], 128, true));
    struct driver etcd = etcd_driver_at(_i == 0 ? MACHINE_LEVEL_EVENTS : MACHINE_LEVEL_LEASES);
    ck_assert_ptr_eq(run_txn(etcd.state, operations[DEPTH - 1], WIDTH), _i == 0 ? NULL : &etcd_error_too_much_work);
    driver_destroy(&etcd);
}
END_TEST

static uint64_t price_newest(const struct store *store, int64_t limit) {
    const struct etcd_range request = {
        .key = zero, .range_end = zero, .limit = limit, .sort_order = ETCD_DESCEND, .sort_target = ETCD_BY_MOD};
    struct store_budget budget = store_budget(store, true);
    struct json_writer writer = {0};
    ck_assert_ptr_null(etcd_range_write(store, &request, &budget, &writer));
    json_writer_discard(&writer);
    return budget.work.spent;
}

/* Each key is newer than those before it, so it enters the heap. The surcharge has a cap, so one range always fits. */
START_TEST(heaps_and_large_pairs_cost_more_than_a_walk) {
    enum { MANY = 201000 };
    static char value[2000];
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LEASES);
    for (size_t i = 0; i < MANY; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%06zu", i);
        store_begin(etcd.state);
        store_put(etcd.state, json_span_of(key), (struct json_span){value, i < 16 ? sizeof value : 0}, 0);
        store_end(etcd.state);
    }
    ck_assert_uint_eq(price_newest(etcd.state, 1), MANY + (2 * 16));
    ck_assert_uint_eq(price_newest(etcd.state, 1000), MANY + (2 * 200000));
    driver_destroy(&etcd);
}
END_TEST

/* Resumes the listing until it is ready, with a write before each slice. Returns the number of slices. */
static size_t prepare_in_slices(struct store *store, struct etcd_listing *listing, struct etcd_listing_head *head) {
    size_t slices = 1;
    for (; !head->is_ready; slices++) {
        put_keys(store, 1);
        uint64_t begun = work_done;
        ck_assert_ptr_null(etcd_listing_resume(listing, head));
        ck_assert_uint_lt(work_done - begun, 3 * work_slice);
    }
    return slices;
}

START_TEST(sort_at_an_old_revision_yields_and_is_stable) {
    work_slice = KEYS;
    struct driver etcd = fill_store(MACHINE_LEVEL_LEASES);
    put_keys(etcd.state, KEYS / 2);
    const struct etcd_range request = {.key = zero,
                                       .range_end = zero,
                                       .revision = KEYS + 1,
                                       .limit = KEYS - 1,
                                       .sort_order = ETCD_DESCEND,
                                       .sort_target = ETCD_BY_VALUE};
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    ck_assert_ptr_null(etcd_listing_open(etcd.state, &request, &listing, &head));
    ck_assert_uint_gt(prepare_in_slices(etcd.state, listing, &head), 3);
    ck_assert(head.more && head.count == KEYS);
    struct kv last = kv_of(etcd_listing_next(listing));
    size_t ordered = 1;
    while (etcd_listing_has_next(listing)) {
        struct kv kv = kv_of(etcd_listing_next(listing));
        int order = key_compare(last.value, kv.value);
        ordered += kv.version == 1 && (order > 0 || (order == 0 && key_compare(last.key, kv.key) < 0));
        last = kv;
    }
    ck_assert_uint_eq(ordered, KEYS - 1);
    etcd_listing_close(listing);
    driver_destroy(&etcd);
    work_slice = WORK_SLICE;
}
END_TEST

START_TEST(last_keys_cost_no_more_than_their_limit) {
    static const char range[] =
        "{\"request_range\":{" ALL ",\"sort_order\":\"DESCEND\",\"limit\":1001,\"keys_only\":true}}";
    struct driver etcd = fill_store(MACHINE_LEVEL_LEASES);
    ck_assert_str_ne(driver_query(&etcd, repeat_item("{\"txn\":{\"success\":[", range, 20, "]}}")), TOO_MUCH);
    const struct etcd_range request = {
        .key = json_span_of("k01000"), .range_end = json_span_of("k09000"), .limit = 2, .sort_order = ETCD_DESCEND};
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    uint64_t begun = work_done;
    ck_assert_ptr_null(etcd_listing_open(etcd.state, &request, &listing, &head));
    ck_assert_uint_lt(work_done - begun, 200);
    ck_assert(head.more && head.count == 8000);
    etcd_listing_trim(listing);
    cow_tree_clear(&((struct store *)etcd.state)->keys);
    history_clear(&((struct store *)etcd.state)->history);
    ck_assert_mem_eq(etcd_listing_next(listing)->bytes, "k08999", 6);
    ck_assert_mem_eq(etcd_listing_next(listing)->bytes, "k08998", 6);
    ck_assert(!etcd_listing_has_next(listing));
    etcd_listing_close(listing);
    driver_destroy(&etcd);
}
END_TEST

/* The listing starts from the checkpoint before its revision. Run 0 compacts that checkpoint, and run 1 the revision. */
START_TEST(compaction_between_slices_fails_only_a_compacted_revision) {
    enum { REVISION = 500 };
    work_slice = REVISION;
    struct driver etcd = etcd_driver_at(MACHINE_LEVEL_LEASES);
    plan_checkpoint(etcd.state);
    put_keys(etcd.state, 3 * (size_t)REVISION);
    const struct etcd_range request = {.key = zero, .range_end = zero, .revision = REVISION, .min_mod_revision = REVISION};
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    ck_assert_ptr_null(etcd_listing_open(etcd.state, &request, &listing, &head));
    ck_assert(!head.is_ready);
    store_compact(etcd.state, REVISION + _i);
    if (_i == 0) {
        prepare_in_slices(etcd.state, listing, &head);
        ck_assert_int_eq(kv_of(etcd_listing_next(listing)).mod_revision, REVISION);
        ck_assert(!etcd_listing_has_next(listing));
    } else {
        ck_assert_ptr_eq(etcd_listing_resume(listing, &head), &etcd_error_compacted);
    }
    etcd_listing_close(listing);
    driver_destroy(&etcd);
    work_slice = WORK_SLICE;
}
END_TEST

/* Run 0 copies its pairs, and run 1 cuts the tree. */
START_TEST(trimmed_listing_keeps_only_its_own_pairs) {
    struct driver etcd = fill_store(MACHINE_LEVEL_LEASES);
    struct store *store = etcd.state;
    const struct etcd_range request = {.key = json_span_of("k01000"), .range_end = zero, .limit = _i == 0 ? 10 : 1000};
    struct pair *outside[] = {pair_retain((struct pair *)store_get(store, json_span_of("k00999"))),
                              pair_retain((struct pair *)store_get(store, json_span_of(_i == 0 ? "k01010" : "k02000")))};
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    ck_assert_ptr_null(etcd_listing_open(store, &request, &listing, &head));
    etcd_listing_trim(listing);
    cow_tree_clear(&store->keys);
    history_clear(&store->history);
    uint64_t bytes = 0;
    while (etcd_listing_has_next(listing)) {
        bytes += store_pair_bytes(etcd_listing_next(listing));
    }
    ck_assert_uint_eq(etcd_listing_memory(listing).shared_bytes, bytes);
    for (size_t i = 0; i < 2; i++) {
        ck_assert_uint_eq(outside[i]->references, 1);
        pair_release(outside[i]);
    }
    etcd_listing_close(listing);
    driver_destroy(&etcd);
}
END_TEST

/* Each lease ends in a transaction of its own. */
START_TEST(expiry_of_many_leases_frees_only_a_part_of_the_garbage) {
    struct driver etcd = fill_store(MACHINE_LEVEL_LEASES);
    struct store *store = etcd.state;
    driver_apply(&etcd, DELETE(ALL));
    for (int64_t id = 1; id <= 100; id++) {
        leases_set(&store->leases, id, LEASE_TTL_MIN_S, 1);
    }
    driver_advance(&etcd, 2);
    driver_expire(&etcd);
    ck_assert_uint_eq(cow_tree_count(&store->leases.all), 0);
    ck_assert_uint_gt(store->garbage.count, 0);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(search_pauses_after_comparing_many_bytes) {
    static char key[4000];
    struct driver etcd = etcd_driver();
    struct store *store = etcd.state;
    memset(key, 'a', sizeof key);
    store_begin(store);
    for (uint32_t i = 0; i < KEY_WALK_COMPARED_MAX / sizeof key + 2; i++) {
        memcpy(key + sizeof key - sizeof i, &i, sizeof i);
        store_put(store, (struct json_span){key, sizeof key}, zero, 0);
    }
    store_end(store);
    key[sizeof key / 2] = 'b';
    struct key_walk walk = key_walk_open(&store->keys, &(struct key_query){.contains = {key, (sizeof key / 2) + 9}});
    ck_assert_int_eq(key_walk_next(&walk), KEY_WALK_PAUSED);
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, command_is_rejected_exactly_beyond_its_budget);
    tcase_add_test(tcase, old_command_replays_although_the_query_is_rejected);
    tcase_add_test(tcase, command_is_charged_as_if_there_were_no_checkpoints);
    tcase_add_test(tcase, expiry_of_many_leases_frees_only_a_part_of_the_garbage);
    tcase_add_test(tcase, search_pauses_after_comparing_many_bytes);
    tcase_add_test(tcase, long_keys_of_a_lease_exceed_the_budget);
    tcase_add_loop_test(tcase, txn_copies_at_most_24_mb, 0, 2);
    tcase_add_loop_test(tcase, nesting_does_not_multiply_the_operations, 0, 2);
    tcase_add_loop_test(tcase, sorting_has_a_further_budget, 0, 2);
    tcase_add_test(tcase, heaps_and_large_pairs_cost_more_than_a_walk);
    tcase_add_test(tcase, sort_at_an_old_revision_yields_and_is_stable);
    tcase_add_test(tcase, last_keys_cost_no_more_than_their_limit);
    tcase_add_loop_test(tcase, compaction_between_slices_fails_only_a_compacted_revision, 0, 2);
    tcase_add_loop_test(tcase, trimmed_listing_keeps_only_its_own_pairs, 0, 2);
}

CHECK_MAIN(add_tests)
