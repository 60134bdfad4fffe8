/* Effects, and the state that they change. The entries and the snapshot in this file are stored formats. */
#include "server/machine/service/service_state.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/snapshot.h"
#include "texts.h"

static struct driver driver;

static void set_up(void) {
    driver = driver_create(service_state_open("shop", NULL, (struct json_span){0}));
    driver.machine->advance(driver.state, 0x100);
}

static void tear_down(void) {
    driver_destroy(&driver);
}

static struct effects parse_text(const char *text) {
    struct effects effects;
    ck_assert(effects_parse(json_span_of(text), &effects));
    return effects;
}

static bool apply_text(uint64_t index, const char *text) {
    const struct effects effects = parse_text(text);
    return service_state_apply(driver.state, index, &effects);
}

/* Checks the key "a", which is missing if `value` is NULL. */
static void assert_key(const char *value, uint64_t expires_ms) {
    const struct service_state *state = driver.state;
    const struct pair *pair = cow_tree_get(&state->map.now.tree, "a", 1);
    ck_assert(value == NULL ? pair == NULL : pair != NULL && json_span_is(pair_value(pair), value));
    ck_assert_uint_eq(driver.machine->due(state), expires_ms);
    ck_assert_uint_eq(state->map.timers.count, 0);
}

/* Checks that the key "a" is the only timer, and does not expire. */
static void assert_timer(const char *value, uint64_t at_ms) {
    const struct service_state *state = driver.state;
    const struct pair *pair = cow_tree_get(&state->map.now.tree, "a", 1);
    ck_assert(pair != NULL && json_span_is(pair_value(pair), value) && hashmap_is_timer(pair));
    ck_assert_uint_eq(hashmap_timer_ms(pair), at_ms);
    ck_assert_uint_eq(hashmap_expires_ms(pair), 0);
    ck_assert_uint_eq(driver.machine->due(state), UINT64_MAX);
    ck_assert_uint_eq(state->map.timers.count, 1);
    ck_assert(state->map.timers.lanes[0].heap[0].pair == pair && state->map.timers.lanes[0].heap[0].expires_ms == at_ms);
}

static const struct {
    const char *text;
    const char *command;
} entries[] = {
    {"{\"command\":{\"op\":\"x\"},\"base\":11,\"result\":null,\"delete\":[\"b\"],\"put\":{\"a\":1},\"expire\":{\"a\":5}}",
     "{\"op\":\"x\"}"},
    {"{\"command\":1,\"base\":0,\"refused\":\"taken\",\"refusal\":{\"code\":\"seat\"}}", "1"},
    {"{\"command\":{\"base\":0,\"put\":{\"a\":1}}}", "{\"base\":0,\"put\":{\"a\":1}}"},
    {"{\"base\":12,\"delete\":[\"a\"]}", NULL},
    {"{\"command\":2,\"base\":13,\"timer\":\"a\",\"result\":1,\"put\":{\"a\":2},\"schedule\":{\"a\":5}}", "2"},
};

START_TEST(entries_keep_their_bytes) {
    const struct effects effects = parse_text(entries[_i].text);
    struct json_writer writer = {0};
    effects_write(&effects, &writer);
    ck_assert(json_span_is((struct json_span){writer.data, writer.size}, entries[_i].text));
    const struct json_span command = effects_find_command(json_span_of(entries[_i].text));
    ck_assert(entries[_i].command == NULL ? command.size == 0 : json_span_is(command, entries[_i].command));
    json_writer_discard(&writer);
}
END_TEST

START_TEST(members_of_the_wrong_type_do_not_parse) {
    static const char *const texts[] = {"",
                                        "[]",
                                        "{\"refused\":1}",
                                        "{\"refusal\":[]}",
                                        "{\"put\":[]}",
                                        "{\"delete\":{}}",
                                        "{\"expire\":null}",
                                        "{\"schedule\":[]}"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct effects effects;
        ck_assert_msg(!effects_parse(json_span_of(texts[i]), &effects), "%s", texts[i]);
    }
}
END_TEST

static bool is_valid(const char *text) {
    const struct effects effects = parse_text(text);
    return effects_check(&effects) == NULL;
}

START_TEST(invalid_outcomes_are_rejected) {
    ck_assert(!is_valid("{}"));
    ck_assert(!is_valid("{\"result\":1,\"refused\":\"\"}"));
    ck_assert(!is_valid("{\"refused\":\"\",\"put\":{\"a\":1}}"));
    ck_assert(!is_valid("{\"result\":1,\"delete\":[1]}"));
    ck_assert(!is_valid("{\"result\":1,\"expire\":{\"a\":-1}}"));
    ck_assert(!is_valid("{\"result\":1,\"expire\":{\"a\":1000000000000001}}"));
    ck_assert(is_valid("{\"result\":1,\"expire\":{\"a\":1000000000000000}}"));
    ck_assert(!is_valid("{\"refused\":\"\",\"schedule\":{\"a\":1}}"));
    ck_assert(!is_valid("{\"result\":1,\"schedule\":{\"a\":null}}"));
    ck_assert(!is_valid("{\"result\":1,\"schedule\":{\"a\":1000000000000001}}"));
    ck_assert(is_valid("{\"result\":1,\"schedule\":{\"a\":1000000000000000}}"));
    ck_assert(is_valid("{\"refused\":\"\",\"timer\":5}"));
}
END_TEST

static const struct {
    const char *pattern;
    size_t max;
} limits[] = {
    {"{\"result\":1,\"put\":{\"*\":1}}", 4096},
    {"{\"result\":1,\"delete\":[\"*\"]}", 4096},
    {"{\"result\":1,\"put\":{\"a\":@}}", 512},
    {"{\"result\":@}", 512},
    {"{\"refused\":\"\",\"refusal\":{\"data\":@}}", 511},
};

START_TEST(limits_are_exact) {
    ck_assert(is_valid(expand_text(limits[_i].pattern, limits[_i].max)));
    ck_assert(!is_valid(expand_text(limits[_i].pattern, limits[_i].max + 1)));
}
END_TEST

START_TEST(a_put_keeps_the_expiry_and_a_deletion_or_null_ends_it) {
    ck_assert(apply_text(1, "{\"base\":0,\"expire\":{\"a\":5,\"missing\":1},\"put\":{\"a\":1}}"));
    assert_key("1", 0x105);
    ck_assert(apply_text(2, "{\"base\":1,\"put\":{\"\\u0061\":2}}"));
    assert_key("2", 0x105);
    ck_assert(apply_text(3, "{\"base\":2,\"put\":{\"a\":3},\"delete\":[\"a\"]}"));
    assert_key("3", UINT64_MAX);
    ck_assert(apply_text(4, "{\"base\":3,\"expire\":{\"a\":0}}"));
    assert_key("3", 0x100);
    ck_assert(apply_text(5, "{\"base\":4,\"expire\":{\"a\":null}}"));
    assert_key("3", UINT64_MAX);
}
END_TEST

START_TEST(a_put_keeps_a_timer_and_an_expiry_replaces_it) {
    ck_assert(apply_text(1, "{\"base\":0,\"schedule\":{\"a\":0,\"missing\":1},\"expire\":{\"a\":5},\"put\":{\"a\":1}}"));
    assert_timer("1", 0);
    ck_assert(apply_text(2, "{\"base\":1,\"schedule\":{\"a\":9}}"));
    ck_assert(apply_text(3, "{\"base\":2,\"put\":{\"a\":2}}"));
    assert_timer("2", 9);
    ck_assert(apply_text(4, "{\"base\":3,\"expire\":{\"a\":5}}"));
    assert_key("2", 0x105);
    ck_assert(apply_text(5, "{\"base\":4,\"schedule\":{\"a\":9}}"));
    assert_timer("2", 9);
    ck_assert(apply_text(6, "{\"base\":5,\"expire\":{\"a\":null}}"));
    assert_key("2", UINT64_MAX);
}
END_TEST

START_TEST(the_entry_of_a_timer_first_deletes_its_key) {
    ck_assert(apply_text(1, "{\"base\":0,\"put\":{\"a\":1},\"schedule\":{\"a\":5}}"));
    ck_assert(apply_text(2, "{\"base\":1,\"timer\":\"a\",\"put\":{\"a\":2},\"schedule\":{\"a\":6}}"));
    assert_timer("2", 6);
    ck_assert(apply_text(3, "{\"base\":2,\"timer\":\"a\",\"put\":{\"a\":3}}"));
    assert_key("3", UINT64_MAX);
}
END_TEST

START_TEST(a_refusal_ends_a_timer_once) {
    static const char refusal[] = "{\"base\":1,\"timer\":\"a\",\"refused\":\"late\",\"refusal\":{}}";
    ck_assert(apply_text(1, "{\"base\":0,\"put\":{\"a\":1},\"schedule\":{\"a\":5}}"));
    ck_assert(apply_text(2, refusal));
    assert_key(NULL, UINT64_MAX);
    ck_assert(!apply_text(3, refusal));
}
END_TEST

START_TEST(effects_apply_only_to_their_base) {
    ck_assert(!apply_text(1, "{\"put\":{\"a\":1}}"));
    ck_assert(!apply_text(2, "{\"base\":1,\"put\":{\"a\":1}}"));
    assert_key(NULL, UINT64_MAX);
    ck_assert(apply_text(3, "{\"base\":0,\"result\":1}"));
    ck_assert(apply_text(4, "{\"base\":0,\"put\":{\"a\":1}}"));
    ck_assert(!apply_text(5, "{\"base\":0,\"delete\":[\"a\"]}"));
    assert_key("1", UINT64_MAX);
}
END_TEST

static const char stored[] = "raftdsvc\0\0\0\1"
                             "\0\0\0\0\0\0\0\7" /* The last change. */
                             "raftdmap\0\0\0\3"
                             "\0\0\0\0\0\0\1\0"     /* The time. */
                             "\0\0\0\0\0\0\0\1"     /* The number of keys. */
                             "\0\1\0\0\0\0\0\0\0\3" /* The sizes of the key and the value. */
                             "\0\0\0\0\0\0\0\7"     /* The key's last change. */
                             "\0\0\0\0\0\0\1\5"     /* The key's expiry. */
                             "a[1]";

START_TEST(a_snapshot_keeps_its_bytes_and_damage_is_detected) {
    ck_assert(apply_text(7, "{\"base\":0,\"put\":{\"a\":[1]},\"expire\":{\"a\":5}}"));
    struct bytes snapshot = driver_snapshot(&driver);
    ck_assert_uint_eq(snapshot.size, sizeof stored - 1);
    ck_assert_mem_eq(snapshot.data, stored, snapshot.size);
    snapshot_cut_all(driver.machine, &snapshot);
    snapshot_flip_all(driver.machine, &snapshot);
    snapshot_fail_all(&driver);
    bytes_free(&snapshot);
}
END_TEST

START_TEST(a_restored_state_has_its_base_and_expiries) {
    ck_assert(driver_restore(&driver, stored, sizeof stored - 1, 1));
    assert_key("[1]", 0x105);
    ck_assert(apply_text(8, "{\"base\":7,\"delete\":[\"a\"]}"));
}
END_TEST

START_TEST(a_snapshot_has_the_time_of_a_timer_but_not_its_postponement) {
    struct service_state *state = driver.state;
    ck_assert(apply_text(7, "{\"base\":0,\"put\":{\"a\":[1]},\"schedule\":{\"a\":261}}"));
    hashmap_timers_move(&state->map.timers, state->map.timers.lanes[0].heap[0].pair, 2, 999);
    struct bytes snapshot = driver_snapshot(&driver);
    ck_assert_uint_eq(snapshot.size, sizeof stored - 1);
    ck_assert_mem_eq(snapshot.data + snapshot.size - 12,
                     "\x80\0\0\0\0\0\1\5"
                     "a[1]",
                     12);
    driver_destroy(&driver);
    set_up();
    ck_assert(driver_restore(&driver, snapshot.data, snapshot.size, 1));
    assert_timer("[1]", 261);
    bytes_free(&snapshot);
}
END_TEST

/* Only a crafted snapshot gives `hashmap` a timer. */
START_TEST(a_deletion_by_prefix_removes_timers_from_their_queue) {
    struct service_state *state = driver.state;
    ck_assert(apply_text(1, "{\"base\":0,\"put\":{\"a\":1,\"ab\":2},\"expire\":{\"ab\":5},\"schedule\":{\"a\":5}}"));
    ck_assert_uint_eq(hashmap_take_prefix(&state->map, json_span_of("a")), 2);
    assert_key(NULL, UINT64_MAX);
}
END_TEST

START_TEST(unusual_keys_and_values_survive_a_snapshot) {
    ck_assert(apply_text(
        1, expand_text("{\"base\":0,\"put\":{\"\":null,\"\\u0000\":1e999,\"\\ud800\":\"\\udc00\",\"a\":@}}", 512)));
    struct bytes snapshot = driver_snapshot(&driver);
    ck_assert(snapshot_try(driver.machine, snapshot.data, snapshot.size, SIZE_MAX));
    bytes_free(&snapshot);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, entries_keep_their_bytes, 0, sizeof entries / sizeof *entries);
    tcase_add_test(tcase, members_of_the_wrong_type_do_not_parse);
    tcase_add_test(tcase, invalid_outcomes_are_rejected);
    tcase_add_loop_test(tcase, limits_are_exact, 0, sizeof limits / sizeof *limits);
    tcase_add_test(tcase, a_put_keeps_the_expiry_and_a_deletion_or_null_ends_it);
    tcase_add_test(tcase, a_put_keeps_a_timer_and_an_expiry_replaces_it);
    tcase_add_test(tcase, the_entry_of_a_timer_first_deletes_its_key);
    tcase_add_test(tcase, a_refusal_ends_a_timer_once);
    tcase_add_test(tcase, effects_apply_only_to_their_base);
    tcase_add_test(tcase, a_snapshot_keeps_its_bytes_and_damage_is_detected);
    tcase_add_test(tcase, a_restored_state_has_its_base_and_expiries);
    tcase_add_test(tcase, a_snapshot_has_the_time_of_a_timer_but_not_its_postponement);
    tcase_add_test(tcase, a_deletion_by_prefix_removes_timers_from_their_queue);
    tcase_add_test(tcase, unusual_keys_and_values_survive_a_snapshot);
}

CHECK_MAIN(add_tests)
