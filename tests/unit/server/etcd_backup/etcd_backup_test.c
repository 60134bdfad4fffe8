/* Snapshots in etcd's format. tests/etcd/switch_test.py exchanges them with real versions of etcd. */
#include "tests/support/check_main.h"
#include "tests/unit/server/etcd_backup/round_trip.h"

#include "server/etcd_backup/bolt.h"

#define PAGE ((size_t)4096)
#define SPAN(text)                                                                                                         \
    { text, sizeof(text) - 1 }
#define REVISION(n)  "\0\0\0\0\0\0\0" n "_\0\0\0\0\0\0\0\0"
#define LEASE_7      SPAN("\0\0\0\0\0\0\0\7")
#define COUNT(array) (sizeof(array) / sizeof *(array))

static const char filler[70000];

static void put_key(struct store *store, unsigned number, size_t size, int64_t lease) {
    char key[16];
    snprintf(key, sizeof key, "key%u", number);
    store_put(store, json_span_of(key), (struct json_span){filler, size}, lease);
}

static struct store *create_store(unsigned keys, size_t value_size, int64_t lease) {
    struct store *store = store_create();
    store_raise(store, MACHINE_LEVEL_EVENTS);
    leases_set(&store->leases, 7, 60, 60000);
    store_begin(store);
    for (unsigned i = 0; i < keys; i++) {
        put_key(store, i, value_size, lease);
    }
    store_end(store);
    return store;
}

static struct database create_database(unsigned keys, size_t value_size, int64_t lease) {
    struct store *store = create_store(keys, value_size, lease);
    struct database database = export_store(store, json_span_of("sessions"));
    store_destroy(store);
    return database;
}

/* Changes a field of the newer meta page. */
static void set_meta(struct database database, struct bolt_field field, uint64_t number) {
    bolt_put(database.bytes + PAGE, field, number);
    bolt_put(database.bytes + PAGE, bolt_meta_checksum, bolt_checksum(database.bytes + PAGE));
}

static void assert_rejected(struct database database_take, uint64_t state_bytes_max, const char *words) {
    struct storage_message message = {""};
    ck_assert_ptr_null(import_database(database_take, state_bytes_max, &message));
    ck_assert_msg(strstr(message.text, words) != NULL, "%s", message.text);
    free(database_take.bytes);
}

/* -- Exports -- */

START_TEST(random_states_survive_a_round_trip) {
    static const int64_t leases[] = {0, 0, 1, INT64_MAX, -1};
    unsigned seed = (unsigned)_i;
    struct store *store = store_create();
    store_raise(store, (uint32_t)_i % (LEVEL_NEWEST + 1));
    for (size_t i = 2; i < COUNT(leases); i++) {
        leases_set(&store->leases, leases[i], 2 + rand_r(&seed), (uint64_t)rand_r(&seed));
    }
    for (int revision = 0; revision < _i * 10; revision++) {
        store_begin(store);
        for (int changes = rand_r(&seed) % 5; changes >= 0; changes--) {
            size_t size = (size_t)rand_r(&seed) % (rand_r(&seed) % 20 == 0 ? sizeof filler : 300);
            put_key(store, (unsigned)rand_r(&seed) % 200, size, leases[(size_t)rand_r(&seed) % COUNT(leases)]);
        }
        char key[16];
        snprintf(key, sizeof key, "key%d", rand_r(&seed) % 200);
        (void)store_delete(store, json_span_of(key));
        store_end(store);
    }
    if (_i % 3 == 1) {
        store_compact(store, store->revision);
    }
    char sessions[sizeof filler];
    for (size_t i = 0; i < sizeof sessions; i++) {
        sessions[i] = (char)rand_r(&seed);
    }
    assert_round_trip(store, (struct json_span){sessions, (size_t)rand_r(&seed) % sizeof sessions});
    store_destroy(store);
}
END_TEST

START_TEST(users_with_names_of_any_length_survive_a_round_trip) {
    struct store *store = store_create();
    char name[PAIR_KEY_SIZE_MAX];
    memset(name, 'n', sizeof name);
    store_raise(store, MACHINE_LEVEL_USERS);
    store->users.enabled = true;
    store->users.revision = 7;
    for (size_t size = 1; size <= sizeof name; size += 9) {
        const struct users_record record = {.name = {name, size}, .revisions = {1, 1}};
        users_put(&store->users, size % 4 == 1 ? USERS_ROLE : USERS_USER, &record);
    }
    assert_round_trip(store, json_span_of(""));
    store_destroy(store);
}
END_TEST

START_TEST(export_wastes_little_space) {
    static const size_t sizes[] = {1000, 2100, 4100, 9000};
    struct store *store = create_store(200, sizes[_i], 0);
    ck_assert_uint_lt(assert_round_trip(store, json_span_of("")), (200 * sizes[_i] * 5 / 4) + (8 * PAGE));
    store_destroy(store);
}
END_TEST

START_TEST(every_branch_has_two_children) {
    struct database database = create_database(100 + (unsigned)_i, 3800, 0); /* One key in each leaf. */
    unsigned branches = 0;
    for (const char *page = database.bytes; page < database.bytes + database.size; page += PAGE) {
        if (bolt_get(page, bolt_page_kind) == BOLT_BRANCH) {
            ck_assert_uint_ge(bolt_get(page, bolt_page_count), 2);
            branches++;
        }
    }
    ck_assert_uint_eq(branches, _i <= 2 ? 1 : 3);
    free(database.bytes);
}
END_TEST

/* Clients of a cluster that has not adopted its state yet already see the higher revision. */
START_TEST(export_has_the_revision_that_clients_see) {
    struct store *store = create_store(1, 1, 0);
    store_adopt(store, json_span_of(_i ? "theirs" : "ours"));
    struct database database = export_store(store, json_span_of(""));
    struct etcd_import *import = import_database(database, 0, NULL);
    ck_assert_int_eq(import->store->revision, 2 + (_i * STORE_REVISION_JUMP));
    etcd_import_destroy(import);
    free(database.bytes);
    store_destroy(store);
}
END_TEST

/* -- Imports -- */

START_TEST(changed_file_keeps_only_the_index) {
    struct database database = create_database(1, 1, 7);
    set_meta(database, bolt_meta_transaction, 3);
    struct etcd_import *import = import_database(database, 0, NULL);
    ck_assert(!import->is_from_raftd);
    ck_assert_uint_eq(import->sessions.size, 0);
    ck_assert_uint_eq(import->head.id.index, 20);
    ck_assert_str_eq(import->head.cluster_id, "");
    etcd_import_destroy(import);
    free(database.bytes);
}
END_TEST

START_TEST(either_meta_page_is_enough) {
    struct database database = create_database(3, 1, 0);
    database.bytes[((size_t)_i * PAGE) + bolt_meta_page_size.offset] ^= 1;
    struct etcd_import *import = import_database(database, 0, NULL);
    ck_assert_uint_eq(cow_tree_count(&import->store->keys), 3);
    etcd_import_destroy(import);
    database.bytes[((size_t)(1 - _i) * PAGE) + bolt_meta_root.offset] ^= 1;
    assert_rejected(database, 0, "no valid meta page");
}
END_TEST

START_TEST(data_beyond_a_limit_is_rejected) {
    assert_rejected(create_database(40, sizeof filler, 0), 2 << 20, "more than the 2 MiB");
    struct database database = create_database(100001, 0, 7);
    set_meta(database, bolt_meta_transaction, 3);
    assert_rejected(database, 0, "100001 keys on the lease 0000000000000007");
}
END_TEST

/* Pages 2 to 4 are the leaves of the bucket `key`, with two records each. Page 5 is their parent. */
START_TEST(damaged_page_is_rejected) {
    const struct {
        size_t offset;
        struct bolt_field field;
        uint64_t number;
        const char *words;
    } damages[] = {
        {(5 * PAGE) + 48, bolt_branch_child, 5, "uses a page twice"},
        {(5 * PAGE) + 16, bolt_branch_child, 4, "not in order"},
        {(5 * PAGE) + 16, bolt_branch_child, 1, "a page that does not exist"},
        {(5 * PAGE) + 16, bolt_branch_child, UINT64_MAX, "a page that does not exist"},
        {5 * PAGE, bolt_page_count, 0, "invalid header"},
        {2 * PAGE, bolt_page_count, 256, "invalid header"},
        {2 * PAGE, bolt_page_kind, 16, "invalid header"},
        {2 * PAGE, bolt_page_number, 3, "invalid header"},
        {2 * PAGE, bolt_page_overflow, UINT32_MAX, "invalid header"},
        {(2 * PAGE) + 16, bolt_leaf_position, UINT32_MAX, "exceeds its page"},
        {(2 * PAGE) + 16, bolt_leaf_value_size, 3000, "exceeds its page"}, /* It overlaps the next record. */
        {(2 * PAGE) + 16, bolt_leaf_flags, BOLT_FLAG_BUCKET, "wrong type"},
        {(2 * PAGE) + 16, bolt_leaf_key_size, 0, "invalid key"},
        {(2 * PAGE) + 16, bolt_leaf_key_size, 16, "a revision is invalid"},
        {(2 * PAGE) + 16, bolt_leaf_value_size, 20, "the record of a key is invalid"},
    };
    for (size_t i = 0; i < COUNT(damages); i++) {
        struct database database = create_database(6, 1900, 0);
        bolt_put(database.bytes + damages[i].offset, damages[i].field, damages[i].number);
        assert_rejected(database, 0, damages[i].words);
    }
    struct database large = create_database(50, 3800, 0); /* The budget of pages does not end this cycle first. */
    bolt_put(large.bytes + (52 * PAGE) + ((size_t)50 * BOLT_ELEMENT_SIZE), bolt_branch_child, 52);
    assert_rejected(large, 0, "too deep");
}
END_TEST

struct record {
    struct json_span key;
    struct json_span value;
};

static void describe_record(void *context, size_t index, struct bolt_record *out_record) {
    const struct record *record = (const struct record *)context + index;
    *out_record = (struct bolt_record){.key_size = record->key.size, .value_size = record->value.size};
    memcpy(out_record->key, record->key.data, record->key.size);
}

static bool write_record(void *context, size_t index, char *out_value) {
    const struct record *record = (const struct record *)context + index;
    memcpy(out_value, record->value.data, record->value.size);
    return true;
}

#define BUCKET(name, records)                                                                                              \
    { name, COUNT(records), records, describe_record, write_record }

static struct database write_buckets(const struct bolt_bucket *buckets, size_t count) {
    struct bolt_writer *writer = bolt_writer_create(buckets, count);
    struct database database = {memory_alloc(bolt_writer_size(writer)), bolt_writer_size(writer)};
    ck_assert(bolt_writer_read(writer, database.bytes, database.size));
    bolt_writer_destroy(writer);
    return database;
}

START_TEST(newest_record_decides) {
    /* The fields are key, create revision, mod revision, version and lease. Key b names a lease that does not exist. */
    struct record keys[] = {
        {SPAN(REVISION("\2")), SPAN("\n\1a\20\2\30\2\40\1")},
        {SPAN(REVISION("\3") "t"), SPAN("\n\1a")},
        {SPAN(REVISION("\4")), SPAN("\n\1a\20\4\30\4\40\1")},
        {SPAN(REVISION("\5")), SPAN("\n\1a\20\4\30\5\40\2")},
        {SPAN(REVISION("\6") "t"), SPAN("\n\1a")},
        {SPAN(REVISION("\7")), SPAN("\n\1b\20\7\30\7\40\1")},
        {SPAN(REVISION("\10")), SPAN("\n\1b\20\7\30\10\40\2\60\5")},
        {SPAN(REVISION("\11")), SPAN("")},
    };
    struct record leases[] = {{LEASE_7, SPAN("\10\7\20\74\30\12")}}; /* 10 of 60 s remain. */
    struct record meta[] = {{SPAN("scheduledCompactRev"), SPAN(REVISION("\14"))}};
    struct bolt_bucket buckets[] = {BUCKET("key", keys), BUCKET("lease", leases), BUCKET("meta", meta)};
    buckets[2].count = (size_t)_i;
    struct database database = write_buckets(buckets, COUNT(buckets));
    struct etcd_import *import = import_database(database, 0, NULL);
    const struct store *store = import->store;
    struct lease lease;
    ck_assert_int_eq(store->revision, _i ? 12 : 9);
    ck_assert_uint_eq(cow_tree_count(&store->keys), 1);
    struct kv kv = kv_of(store_get(store, json_span_of("b")));
    ck_assert(kv.create_revision == 7 && kv.mod_revision == 8 && kv.version == 2 && kv.lease == 5);
    ck_assert(leases_find(&store->leases, 7, &lease) && lease.ttl_s == 60 && lease.ends_ms == 10000);
    etcd_import_destroy(import);
    free(database.bytes);
    assert_rejected(write_buckets(buckets + 1, 2), 0, "without the bucket \"key\"");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, random_states_survive_a_round_trip, 0, 24);
    tcase_add_loop_test(tcase, export_wastes_little_space, 0, 4);
    tcase_add_loop_test(tcase, every_branch_has_two_children, 2, 4);
    tcase_add_loop_test(tcase, export_has_the_revision_that_clients_see, 0, 2);
    tcase_add_test(tcase, users_with_names_of_any_length_survive_a_round_trip);
    tcase_add_test(tcase, changed_file_keeps_only_the_index);
    tcase_add_loop_test(tcase, either_meta_page_is_enough, 0, 2);
    tcase_add_test(tcase, data_beyond_a_limit_is_rejected);
    tcase_add_test(tcase, damaged_page_is_rejected);
    tcase_add_loop_test(tcase, newest_record_decides, 0, 2);
}

CHECK_MAIN(add_tests)
