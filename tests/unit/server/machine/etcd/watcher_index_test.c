#include "server/machine/etcd/watcher_index.h"

#include "tests/unit/server/machine/etcd/etcd.h"

#include "server/machine/etcd/store.h"

#include <stdio.h>

/* Watches of one letter each, named by their range. */
struct watch {
    struct etcd_interest interest;
    const char *name;
};

static struct watch watch_of(const char *name, const char *key, const char *end) {
    struct json_span range_end = end != NULL ? json_span_of(end) : (struct json_span){.data = "", .size = 1};
    return (struct watch){.name = name, .interest.range = key_range_of(json_span_of(key), range_end)};
}

static int compare_names(const void *left, const void *right) {
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

/* Who comes out, in the order of names, each with its revision. */
static const char *who_comes_out(struct etcd_interests *all, const void *state) {
    static char text[256];
    static char names[8][32];
    const char *order[8];
    size_t count = 0;
    struct etcd_interest *interest;
    etcd_interests_update(all, state);
    while ((interest = etcd_interests_next(all)) != NULL) {
        ck_assert_uint_lt(count, 8);
        snprintf(names[count], sizeof names[count], " %s:%lld", ((struct watch *)interest->owner)->name,
                 (long long)interest->from);
        order[count] = names[count];
        count++;
    }
    qsort(order, count, sizeof *order, compare_names);
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        strcat(text, order[i]);
    }
    return text;
}

static void put(struct driver *etcd, const char *key) {
    struct store *store = etcd->state;
    store_begin(store);
    store_put(store, json_span_of(key), json_span_of("value"), 0);
    store_end(store);
}

START_TEST(those_come_out_whose_range_was_changed) {
    struct driver etcd = etcd_driver();
    struct watch watches[] = {watch_of("one", "b", ""), watch_of("some", "b", "d"), watch_of("rest", "c", NULL),
                              watch_of("other", "x", "y"), watch_of("none", "d", "b")};
    enum { COUNT = sizeof watches / sizeof watches[0] };
    struct etcd_interests all = {0};
    for (size_t i = 0; i < COUNT; i++) {
        watches[i].interest.owner = &watches[i];
        etcd_interests_add(&all, etcd.state, &watches[i].interest, 2);
    }
    ck_assert_str_eq(who_comes_out(&all, etcd.state), "");
    put(&etcd, "a");
    ck_assert_str_eq(who_comes_out(&all, etcd.state), "");
    ck_assert_int_eq(etcd_interest_revision(&all, &watches[0].interest), 2);
    put(&etcd, "b");
    put(&etcd, "c");
    put(&etcd, "b");
    ck_assert_str_eq(who_comes_out(&all, etcd.state), " one:3 rest:4 some:3");
    put(&etcd, "b");
    ck_assert_str_eq(who_comes_out(&all, etcd.state), "");
    etcd_interests_add(&all, etcd.state, &watches[0].interest, 7);
    etcd_interests_remove(&all, &watches[3].interest);
    put(&etcd, "b");
    put(&etcd, "x");
    ck_assert_str_eq(who_comes_out(&all, etcd.state), " one:7");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(what_is_behind_already_comes_out_at_once_and_can_be_taken_back) {
    struct driver etcd = etcd_driver();
    struct etcd_interests all = {0};
    struct watch first = watch_of("first", "b", "");
    struct watch second = watch_of("second", "c", "");
    struct watch third = watch_of("third", "d", "");
    first.interest.owner = &first;
    second.interest.owner = &second;
    third.interest.owner = &third;
    put(&etcd, "a");
    etcd_interests_add(&all, etcd.state, &first.interest, 2);
    etcd_interests_add(&all, etcd.state, &second.interest, 1);
    etcd_interests_add(&all, etcd.state, &third.interest, 2);
    ck_assert_int_eq(etcd_interest_revision(&all, &first.interest), 1);
    etcd_interests_remove(&all, &second.interest);
    etcd_interests_remove(&all, &second.interest);
    ck_assert_str_eq(who_comes_out(&all, etcd.state), " first:2 third:2");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(a_later_revision_is_waited_for) {
    struct driver etcd = etcd_driver();
    struct etcd_interests all = {0};
    struct watch watch = watch_of("watch", "b", "");
    watch.interest.owner = &watch;
    etcd_interests_add(&all, etcd.state, &watch.interest, 4);
    put(&etcd, "b");
    put(&etcd, "b");
    ck_assert_str_eq(who_comes_out(&all, etcd.state), "");
    ck_assert_int_eq(etcd_interest_revision(&all, &watch.interest), 3);
    put(&etcd, "b");
    ck_assert_str_eq(who_comes_out(&all, etcd.state), " watch:4");
    driver_destroy(&etcd);
}
END_TEST

START_TEST(when_changes_were_forgotten_all_come_out_that_may_have_missed_some) {
    struct driver etcd = etcd_driver();
    struct etcd_interests all = {0};
    struct watch watch = watch_of("watch", "b", "");
    struct watch later = watch_of("later", "b", "");
    watch.interest.owner = &watch;
    later.interest.owner = &later;
    etcd_interests_add(&all, etcd.state, &watch.interest, 2);
    etcd_interests_add(&all, etcd.state, &later.interest, 7);
    for (int i = 0; i < 4; i++) {
        put(&etcd, "a");
    }
    store_compact(etcd.state, 4);
    ck_assert_str_eq(who_comes_out(&all, etcd.state), " watch:2");
    put(&etcd, "b");
    put(&etcd, "b");
    ck_assert_str_eq(who_comes_out(&all, etcd.state), " later:7");
    driver_destroy(&etcd);
}
END_TEST

/* -- Against a plain list -- */

enum { RANDOM_WATCHES = 200, RANDOM_STEPS = 4000 };

START_TEST(random_watches_come_out_as_a_plain_list_says) {
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz";
    struct driver etcd = etcd_driver();
    struct store *store = etcd.state;
    struct etcd_interests all = {0};
    static struct etcd_interest interests[RANDOM_WATCHES];
    bool waits[RANDOM_WATCHES] = {false};
    memset(interests, 0, sizeof interests);
    uint64_t seed = (uint64_t)_i + 1;
    for (int step = 0; step < RANDOM_STEPS; step++) {
        size_t at = draw(&seed) % RANDOM_WATCHES;
        struct etcd_interest *interest = &interests[at];
        if (waits[at]) {
            etcd_interests_remove(&all, interest);
        } else {
            struct json_span begin = {.data = letters + draw(&seed) % 26, .size = 1};
            struct json_span end = {.data = letters + draw(&seed) % 26, .size = draw(&seed) % 3 > 0};
            interest->range = draw(&seed) % 50 == 0 ? key_range_of(begin, (struct json_span){.data = "", .size = 1})
                                                    : key_range_of(begin, end);
            etcd_interests_add(&all, store, interest, store->revision + 1);
        }
        waits[at] = !waits[at];
        if (draw(&seed) % 4 > 0) {
            continue;
        }
        struct json_span key = {.data = letters + draw(&seed) % 26, .size = 1};
        store_begin(store);
        store_put(store, key, key, 0);
        store_end(store);
        etcd_interests_update(&all, store);
        size_t expected = 0;
        for (size_t i = 0; i < RANDOM_WATCHES; i++) {
            expected += waits[i] && key_range_has(&interests[i].range, key);
        }
        while ((interest = etcd_interests_next(&all)) != NULL) {
            ck_assert(waits[interest - interests] && key_range_has(&interest->range, key));
            ck_assert_int_eq(interest->from, store->revision);
            waits[interest - interests] = false;
            expected--;
        }
        ck_assert_uint_eq(expected, 0);
    }
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, those_come_out_whose_range_was_changed);
    tcase_add_test(tcase, what_is_behind_already_comes_out_at_once_and_can_be_taken_back);
    tcase_add_test(tcase, a_later_revision_is_waited_for);
    tcase_add_test(tcase, when_changes_were_forgotten_all_come_out_that_may_have_missed_some);
    tcase_add_loop_test(tcase, random_watches_come_out_as_a_plain_list_says, 0, 5);
}

CHECK_MAIN(add_tests)
