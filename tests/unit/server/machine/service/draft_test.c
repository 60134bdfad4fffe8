/* Compares a draft with a plain array, while its state applies the same effects with a random lag. */
#include "server/machine/service/draft.h"
#include "server/machine/service/service_state.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

enum { KEYS = 12, ENTRIES = 300, SEEDS = 20 };

static const char names[] = "abcdefghijkl";

/* An entry's index is also its time, and the value that it puts. */
struct plain_key {
    uint64_t value;      /* 0: the key is missing. */
    uint64_t expires_ms; /* 0: never. */
};

struct prepared {
    char text[100];
    struct effects effects;
    struct plain_key keys[KEYS]; /* The state after the entry. */
};

static struct driver driver;
static struct draft draft;

static void set_up(void) {
    driver = driver_create(service_state_open("shop", NULL, (struct json_span){0}));
    draft = draft_of(driver.state);
}

static void tear_down(void) {
    draft_clear(&draft);
    driver_destroy(&driver);
}

static void draw_entry(struct prepared *entry, unsigned index, uint64_t *random) {
    const size_t deleted = draw(random) % KEYS;
    const size_t put = draw(random) % KEYS;
    const size_t expiring = draw(random) % KEYS;
    const unsigned ttl_ms = (unsigned)(draw(random) % 8);
    if (draw(random) % 5 == 0) {
        snprintf(entry->text, sizeof entry->text, "{}");
        return;
    }
    snprintf(entry->text, sizeof entry->text, "{\"delete\":[\"%c\"],\"put\":{\"%c\":%u},\"expire\":{\"%c\":%u}}",
             names[deleted], names[put], index, names[expiring], ttl_ms);
    entry->keys[deleted] = (struct plain_key){0};
    entry->keys[put].value = index;
    entry->keys[expiring].expires_ms = entry->keys[expiring].value != 0 ? index + ttl_ms : 0;
}

static bool has_keys(const struct draft *checked, const struct plain_key *keys, size_t start) {
    struct draft_cursor cursor;
    uint64_t count = 0;
    uint64_t bytes = 0;
    draft_seek(checked, json_span_of(""), (struct json_span){&names[start], 1}, &cursor);
    for (size_t i = 0; i < KEYS; i++) {
        const struct pair *pair = draft_get(checked, (struct json_span){&names[i], 1});
        uint64_t value = 0;
        if (pair != NULL) {
            if (!json_number_uint64(pair_value(pair), ENTRIES, &value) || hashmap_expires_ms(pair) != keys[i].expires_ms ||
                (i >= start && draft_next(&cursor) != pair)) {
                return false;
            }
            count++;
            bytes += hashmap_key_bytes(1, pair->value_size);
        }
        if (value != keys[i].value) {
            return false;
        }
    }
    return draft_next(&cursor) == NULL && checked->count == count && checked->bytes == bytes;
}

static bool is_due(struct plain_key key, uint64_t time_ms) {
    return key.expires_ms != 0 && key.expires_ms <= time_ms;
}

static bool finds_expired(const struct plain_key *applied, const struct plain_key *prepared, uint64_t time_ms) {
    struct json_writer list = {0};
    size_t count = draft_write_expired(&draft, time_ms, &list);
    bool is_right = true;
    for (size_t i = 0; i < KEYS; i++) {
        const bool is_listed = memchr(list.data, names[i], list.size) != NULL;
        is_right &= is_listed == (is_due(applied[i], time_ms) && is_due(prepared[i], time_ms));
        count -= is_listed ? 1 : 0;
    }
    json_writer_discard(&list);
    return is_right && count == 0;
}

START_TEST(a_draft_equals_a_plain_map_and_leaves_the_state_alone) {
    static struct prepared entries[ENTRIES + 1];
    uint64_t random = (uint64_t)_i + 1;
    unsigned applied = 0;
    for (unsigned last = 0; applied < ENTRIES;) {
        if (last < ENTRIES && (applied == last || draw(&random) % 2 == 0)) {
            struct prepared *entry = &entries[++last];
            *entry = entry[-1];
            draw_entry(entry, last, &random);
            ck_assert(effects_parse(json_span_of(entry->text), &entry->effects));
            draft_add(&draft, &entry->effects, last, last);
        } else {
            driver.machine->advance(driver.state, ++applied);
            ck_assert(service_state_apply(driver.state, applied, &entries[applied].effects));
        }
        if (draw(&random) % 2 == 0) {
            draft_drop_applied(&draft);
        }
        const struct draft state = draft_of(driver.state);
        ck_assert(has_keys(&draft, entries[last].keys, draw(&random) % KEYS));
        ck_assert(has_keys(&state, entries[applied].keys, 0));
        ck_assert(finds_expired(entries[applied].keys, entries[last].keys, last));
    }
    draft_drop_applied(&draft);
    ck_assert_uint_eq(cow_tree_count(&draft.newer) + cow_tree_count(&draft.older), 0);
}
END_TEST

START_TEST(a_draft_loses_an_applied_pair_when_its_key_is_rewritten) {
    struct effects effects = {.puts = json_span_of("{\"a\":1}")};
    draft_add(&draft, &effects, 1, 0);
    ck_assert(service_state_apply(driver.state, 1, &effects));
    const struct pair *applied = cow_tree_get(draft.applied, "a", 1);
    ck_assert(draft_has_pair(&draft, applied));
    draft_add(&draft, &effects, 2, 0);
    ck_assert(!draft_has_pair(&draft, applied));
}
END_TEST

START_TEST(a_draft_that_is_always_ahead_stays_small_and_expires_keys_in_batches) {
    char texts[2][64];
    struct effects effects[2];
    for (unsigned index = 1; index <= 5000; index++) {
        snprintf(texts[index % 2], sizeof *texts, "{\"put\":{\"%u\":1},\"expire\":{\"%u\":1}}", index, index);
        ck_assert(effects_parse(json_span_of(texts[index % 2]), &effects[index % 2]));
        draft_add(&draft, &effects[index % 2], index, 0);
        ck_assert(index == 1 || service_state_apply(driver.state, index - 1, &effects[(index - 1) % 2]));
        draft_drop_applied(&draft);
    }
    ck_assert_uint_le(cow_tree_count(&draft.newer) + cow_tree_count(&draft.older), 2);
    struct json_writer list = {0};
    ck_assert_uint_eq(draft_write_expired(&draft, 1, &list), 2000);
    json_writer_discard(&list);
}
END_TEST

/* Otherwise each scan after a large deletion would pass over all deleted keys. */
START_TEST(a_cursor_skips_no_deletions_beyond_its_prefix) {
    struct draft_cursor cursor;
    draft_add(&draft, &(struct effects){.puts = json_span_of("{\"a\":1,\"b\":1,\"c\":1}")}, 1, 0);
    draft_add(&draft, &(struct effects){.deletes = json_span_of("[\"a\",\"b\",\"c\"]")}, 2, 0);
    draft_seek(&draft, json_span_of("a"), json_span_of(""), &cursor);
    ck_assert_ptr_null(draft_next(&cursor));
    ck_assert_ptr_nonnull(cursor.heads[0]);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, a_draft_equals_a_plain_map_and_leaves_the_state_alone, 0, SEEDS);
    tcase_add_test(tcase, a_draft_that_is_always_ahead_stays_small_and_expires_keys_in_batches);
    tcase_add_test(tcase, a_cursor_skips_no_deletions_beyond_its_prefix);
    tcase_add_test(tcase, a_draft_loses_an_applied_pair_when_its_key_is_rewritten);
}

CHECK_MAIN(add_tests)
