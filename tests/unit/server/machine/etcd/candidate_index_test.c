/* The lock "l" has the keys l/0 to l/999, created in this order. Every second one has a waiter here. */
#include "server/machine/etcd/candidate.h"

#include "tests/support/check_main.h"

#include <stdio.h>

enum { KEYS = 1000, OBSERVERS = 50 };

struct client {
    struct etcd_waiter waiter;
    char key[16]; /* Empty for an observer. */
};

static const struct key_range lock_range = {KEY_RANGE_UP_TO, {"l/", 2}, {"l0", 2}};
static struct store *store;
static struct etcd_candidate_index waiters;
static struct client clients[KEYS + OBSERVERS];

static void put_key(const char *key) {
    store_begin(store);
    (void)store_put(store, json_span_of(key), json_span_of("v"), 0);
    store_end(store);
}

static void delete_key(const char *key) {
    store_begin(store);
    ck_assert(store_delete(store, json_span_of(key)));
    store_end(store);
}

static void add_client(struct client *client) {
    client->waiter.watcher.owner = client;
    etcd_candidate_index_add(&waiters, store, &client->waiter, &lock_range, json_span_of(client->key));
}

static void set_up(void) {
    store = store_create();
    memset(clients, 0, sizeof clients);
    waiters = (struct etcd_candidate_index){0};
    for (int i = 0; i < KEYS + OBSERVERS; i++) {
        if (i < KEYS) {
            (void)snprintf(clients[i].key, sizeof clients[i].key, "l/%d", i);
            put_key(clients[i].key);
        }
        if (i >= KEYS || i % 2 == 1) {
            add_client(&clients[i]);
        }
    }
}

static void tear_down(void) {
    for (int i = 0; i < KEYS + OBSERVERS; i++) {
        if (clients[i].waiter.election != NULL) {
            etcd_candidate_index_remove(&waiters, &clients[i].waiter);
        }
    }
    ck_assert(waiters.elections == NULL && waiters.prefixes.root == NULL && waiters.waiters.root == NULL);
    store_destroy(store);
}

/* Checks that an update wakes exactly the candidate with this key (NULL: none), and this many observers. */
static void check_woken(const char *key, int observers) {
    struct client *client;
    etcd_candidate_index_update(&waiters, store);
    while ((client = etcd_candidate_index_next(&waiters)) != NULL) {
        if (client->key[0] == '\0') {
            observers--;
            add_client(client);
        } else {
            ck_assert_pstr_eq(client->key, key);
            key = NULL;
            etcd_candidate_index_remove(&waiters, &client->waiter);
        }
    }
    ck_assert_pstr_eq(key, NULL);
    ck_assert_int_eq(observers, 0);
}

START_TEST(unlock_wakes_only_the_next_holder_and_the_observers) {
    set_up();
    check_woken(NULL, 0);
    for (int i = 0; i < 20; i++) {
        delete_key(clients[i].key);
        check_woken(i % 2 == 0 ? clients[i + 1].key : NULL, OBSERVERS);
    }
    tear_down();
}
END_TEST

START_TEST(change_behind_the_holder_wakes_only_the_waiter_of_that_key) {
    set_up();
    put_key("l/new");
    check_woken(NULL, 0);
    delete_key("l/500");
    check_woken(NULL, 0);
    delete_key("l/501");
    check_woken("l/501", 0);
    put_key("l/0"); /* The leader proclaims a value. */
    check_woken(NULL, OBSERVERS);
    tear_down();
}
END_TEST

START_TEST(holder_is_woken_after_a_compaction) {
    set_up();
    delete_key("l/0");
    put_key("other");
    store_compact(store, store->revision);
    check_woken("l/1", OBSERVERS);
    tear_down();
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, unlock_wakes_only_the_next_holder_and_the_observers);
    tcase_add_test(tcase, change_behind_the_holder_wakes_only_the_waiter_of_that_key);
    tcase_add_test(tcase, holder_is_woken_after_a_compaction);
}

CHECK_MAIN(add_tests)
