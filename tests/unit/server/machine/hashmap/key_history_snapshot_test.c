/* The history of keys in snapshots. */
#include "tests/unit/server/machine/hashmap/key_history.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/snapshot.h"

static struct driver restore_copy(struct driver *map) {
    struct bytes snapshot = driver_snapshot(map);
    struct driver copy = driver_create(map->machine);
    ck_assert_msg(driver_restore(&copy, snapshot.data, snapshot.size, 1000), "%s", copy.result.data);
    copy.machine->raise(copy.state, MACHINE_LEVEL_HISTORY, map->index); /* As the node does. */
    copy.index = map->index;
    bytes_free(&snapshot);
    return copy;
}

static struct driver create_all_kinds(void) {
    struct driver map = create_map(600);
    driver_apply(&map, format(SET("large/k", "\"%0700d\""), 0));
    driver_apply(&map, DELETE(PREFIX("large/")));
    driver_apply(&map, TXN(SET("a/é", "[1]") "," DELETE(KEY("a/é")) "," SET("b", "1") "," TOUCH("b") "," ADD("n")));
    for (int i = 0; i < 8; i++) {
        driver_apply(&map, format(SET("hot/k", "%d"), i));
    }
    driver_apply(&map, SET("secret", "1"));
    driver_apply(&map, PURGE(KEY("secret")));
    check_has(apply_rejected(&map, REVERT(KEY("hot/k"), "\"before\":2")), "many changes");
    return map;
}

START_TEST(the_format_is_fixed) {
    static const char expected[] = "raftdmap\0\0\0\4"
                                   "\0\0\0\0\0\0\0\0"
                                   "\0\0\0\0\0\0\0\1"
                                   /* The pair: sizes, modified by add, no expiry. */
                                   "\0\1\0\0\0\0\0\0\0\1\x80\0\0\0\0\0\0\3\0\0\0\0\0\0\0\0"
                                   "k8"
                                   /* The beginning, the serial, the budget, the time and the author. */
                                   "\xff\xff\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\1\0\0\0\0\0\x10\0\0\0\0\0\0\0\0\3\xe8\3"
                                   "ann"
                                   /* A share: its number, its mark and its size. */
                                   "\0\xc1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x2d"
                                   /* The change: serial, index, time, age of a sum, kind and sizes. */
                                   "\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\3\xe8\0\0\0\0\0\1\3\0\0\0\0\0\0\0\1"
                                   "kann7"
                                   /* The wide share. */
                                   "\1\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\3\xe7\0\0\0\0\0\0\0\0";
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("k", "7"));
    driver_apply(&map, ADD("k"));
    struct bytes snapshot = driver_snapshot(&map);
    ck_assert_uint_eq(snapshot.size, sizeof expected - 1);
    ck_assert_mem_eq(snapshot.data, expected, snapshot.size);
    bytes_free(&snapshot);
    driver_destroy(&map);
}
END_TEST

START_TEST(a_damaged_snapshot_is_rejected_or_canonical) {
    struct driver map = create_all_kinds();
    struct bytes snapshot = driver_snapshot(&map);
    snapshot_cut_all(map.machine, &snapshot);
    snapshot_flip_all(map.machine, &snapshot);
    snapshot_fail_all(&map);
    bytes_free(&snapshot);
    driver_destroy(&map);
}
END_TEST

START_TEST(restore_names_the_damage) {
    static const struct {
        int offset; /* From the key of the second change. */
        char byte;
        const char *error;
    } cases[] = {
        {0, 'b', "wrong share"},        {2, '\xff', "not a valid string"},  {3, '\xff', "not a valid string"},
        {6, 'x', "not valid JSON"},     {7, 'x', "not valid JSON"},         {-12, 1, "invalid head"},
        {-12, 6, "invalid head"},       {-23, 1, "invalid head"},           {-24, 1, "out of order"},
        {-32, 1, "out of order"},       {-32, 3, "out of order"},           {-86, 1, "wrong size"},
        {-90, 1, "exceeds its budget"}, {-111, 2, "share is out of order"},
    };
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, SET("a/k", "1"));
    driver_apply(&map, SET("a/k", "2"));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes snapshot = driver_snapshot(&map);
        char *key = memmem(snapshot.data, snapshot.size, "a/kann12", 8);
        key[cases[i].offset] = cases[i].byte;
        struct driver damaged = driver_create(map.machine);
        ck_assert_msg(!driver_restore(&damaged, snapshot.data, snapshot.size, SIZE_MAX), "case %zu", i);
        check_has(damaged.result.data, "the history of keys is damaged");
        check_has(damaged.result.data, cases[i].error);
        driver_destroy(&damaged);
        bytes_free(&snapshot);
    }
    driver_destroy(&map);
}
END_TEST

static const char *draw_command(uint64_t *random, uint64_t index) {
    const unsigned folder = (unsigned)(draw(random) % 3);
    const unsigned key = (unsigned)(draw(random) % (1 + (draw(random) % 80)));
    switch (draw(random) % 64) {
    case 0:
        return format(DELETE(PREFIX("%u/")), folder);
    case 1:
        return format(PURGE(KEY("%u/%u")), folder, key);
    case 2:
        return format(REVERT(PREFIX("%u/"), "\"before\":%" PRIu64), folder, index - MIN(index, key));
    case 3:
        return format(SET("%u/%u", "\"%020000" PRIu64 "\""), folder, key, index);
    default:
        return format(SET("%u/%u", "\"%0*" PRIu64 "\""), folder, key, (int)(draw(random) % 300), index);
    }
}

/* Blocks end elsewhere in a restored history. Meanwhile a frozen view keeps what the original drops. */
START_TEST(a_restored_history_goes_on_like_the_original) {
    uint64_t random = (uint64_t)_i + 1;
    struct driver map = create_map(_i == 0 ? 30000 : 200000);
    for (int round = 0; round < 10; round++) {
        struct driver copy = restore_copy(&map);
        struct bytes before = driver_snapshot(&map);
        void *frozen = map.machine->freeze(map.state);
        for (int step = 0; step < 300; step++) {
            const char *command = draw_command(&random, map.index);
            map.result.size = copy.result.size = 0;
            (void)map.machine->apply(map.state, ++map.index, command, strlen(command), bytes_output(&map.result));
            (void)copy.machine->apply(copy.state, ++copy.index, command, strlen(command), bytes_output(&copy.result));
            ck_assert(bytes_equal(&map.result, &copy.result) &&
                      hashmap_traits.digest_key_history(map.state) == hashmap_traits.digest_key_history(copy.state));
        }
        struct bytes snapshots[] = {bytes_empty(), driver_snapshot(&map), driver_snapshot(&copy)};
        ck_assert(map.machine->write(frozen, bytes_output(&snapshots[0])));
        ck_assert(bytes_equal(&snapshots[0], &before) && bytes_equal(&snapshots[1], &snapshots[2]));
        map.machine->release(map.state, frozen);
        for (size_t i = 0; i < 3; i++) {
            bytes_free(&snapshots[i]);
        }
        bytes_free(&before);
        driver_destroy(&copy);
    }
    driver_destroy(&map);
}
END_TEST

static struct key_history *get_history(const struct driver *map) {
    return ((struct hashmap *)map->state)->history;
}

/* Restores the map's snapshot, and destroys the map. `error` is nullptr if that must succeed. */
static void check_restore(struct driver *map, const char *error) {
    struct bytes snapshot = driver_snapshot(map);
    struct driver copy = driver_create(map->machine);
    if (error == nullptr) {
        ck_assert(snapshot_try(map->machine, snapshot.data, snapshot.size, SIZE_MAX));
    } else {
        ck_assert_msg(!driver_restore(&copy, snapshot.data, snapshot.size, SIZE_MAX), "%s", error);
        check_has(copy.result.data, error);
    }
    bytes_free(&snapshot);
    driver_destroy(&copy);
    driver_destroy(map);
}

/* Returns a map with one change, whose bytes are all digits. It fills the budget exactly. */
static struct driver forge_change(const struct key_history_change *fields) {
    struct key_history_change head = *fields;
    struct driver map = create_map(key_history_change_size(&head));
    struct key_history *history = get_history(&map);
    head.serial = history->serial = 1;
    history->bytes = key_history_change_size(&head);
    struct key_history_share *share = &history->shares[key_history_find_place(json_span_of("1")).share];
    memset(key_history_share_append(share, &head)->bytes, '1', history->bytes - sizeof head);
    return map;
}

static void check_change(const struct key_history_change *head, bool is_valid) {
    struct driver map = forge_change(head);
    check_restore(&map, is_valid ? nullptr : "a change has an invalid head");
}

START_TEST(a_change_is_restored_up_to_its_limits) {
    check_change(&(struct key_history_change){.value_size = 1, .key_size = PAIR_KEY_SIZE_MAX}, true);
    check_change(&(struct key_history_change){.value_size = 1, .key_size = PAIR_KEY_SIZE_MAX + 1}, false);
    check_change(&(struct key_history_change){.value_size = 1, .author_size = MACHINE_AUTHOR_SIZE_MAX}, true);
    check_change(&(struct key_history_change){.value_size = 1, .author_size = MACHINE_AUTHOR_SIZE_MAX + 1}, false);
    check_change(&(struct key_history_change){.value_size = 1, .at = {INT64_MAX, KEY_HISTORY_UTC_MS_MAX}}, true);
    check_change(&(struct key_history_change){.value_size = 1, .at.index = UINT64_C(1) << 63}, false);
    check_change(&(struct key_history_change){.kind = KEY_HISTORY_WRITTEN}, false);
    check_change(&(struct key_history_change){.kind = KEY_HISTORY_DELETED}, false);
    check_change(&(struct key_history_change){.kind = KEY_HISTORY_PURGED}, true);
    check_change(&(struct key_history_change){.kind = KEY_HISTORY_PURGED, .previous_size = 1}, false);
    check_change(&(struct key_history_change){.kind = KEY_HISTORY_PURGED, .value_size = 1}, false);
}
END_TEST

START_TEST(a_stamp_and_a_loss_are_restored_up_to_their_limits) {
    const uint64_t excess = (uint64_t)_i;
    struct driver map = create_map(0);
    stamp(&map, format("%0*d", MACHINE_AUTHOR_SIZE_MAX, 0), 1, 0);
    get_history(&map)->stamp.utc_ms = KEY_HISTORY_UTC_MS_MAX + excess;
    check_restore(&map, excess > 0 ? "its stamp is out of range" : nullptr);
    map = create_map(0);
    get_history(&map)->serial = INT64_MAX + excess;
    check_restore(&map, excess > 0 ? "its serial is out of range" : nullptr);
    map = create_map(0);
    get_history(&map)->shares[KEY_HISTORY_SHARES - 1].lost = (struct key_history_mark){INT64_MAX + excess, 1};
    check_restore(&map, excess > 0 ? "a share has an invalid head" : nullptr);
}
END_TEST

START_TEST(a_loss_before_the_first_stamp_is_restored) {
    struct driver map = driver_create(machine_hashmap());
    map.machine->raise(map.state, MACHINE_LEVEL_HISTORY, 0);
    driver_apply(&map, SET("k", "1"));
    struct driver copy = restore_copy(&map);
    check_has(driver_query(&copy, HISTORY(KEY("k"))), "\"since\":2}");
    driver_destroy(&copy);
    driver_destroy(&map);
}
END_TEST

START_TEST(a_repeated_share_is_rejected) {
    enum { SHARE_SIZE = 26 };
    struct driver map = create_map(0);
    driver_apply(&map, TXN(SET("a/k", "1") "," SET("b/k", "1")));
    struct bytes snapshot = driver_snapshot(&map);
    char *second = snapshot.data + snapshot.size - (2 * SHARE_SIZE);
    memcpy(second, second - SHARE_SIZE, SHARE_SIZE);
    ck_assert(!snapshot_try(map.machine, snapshot.data, snapshot.size, SIZE_MAX));
    bytes_free(&snapshot);
    driver_destroy(&map);
}
END_TEST

START_TEST(restore_names_a_truncation) {
    enum { EMPTY_MAP_SIZE = 28 };
    struct driver map = create_map(LARGE_BUDGET);
    driver_apply(&map, TXN(SET("k", "1") "," DELETE(KEY("k"))));
    struct bytes snapshot = driver_snapshot(&map);
    for (size_t size = EMPTY_MAP_SIZE; size < snapshot.size; size++) {
        struct driver copy = driver_create(map.machine);
        ck_assert(!driver_restore(&copy, snapshot.data, size, SIZE_MAX));
        check_has(copy.result.data, "the snapshot ends within it");
        driver_destroy(&copy);
    }
    bytes_free(&snapshot);
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, the_format_is_fixed);
    tcase_add_test(tcase, a_damaged_snapshot_is_rejected_or_canonical);
    tcase_add_test(tcase, restore_names_the_damage);
    tcase_add_loop_test(tcase, a_restored_history_goes_on_like_the_original, 0, 2);
    tcase_add_test(tcase, a_change_is_restored_up_to_its_limits);
    tcase_add_loop_test(tcase, a_stamp_and_a_loss_are_restored_up_to_their_limits, 0, 2);
    tcase_add_test(tcase, a_loss_before_the_first_stamp_is_restored);
    tcase_add_test(tcase, a_repeated_share_is_rejected);
    tcase_add_test(tcase, restore_names_a_truncation);
}

CHECK_MAIN(add_tests)
