#include "tests/unit/server/machine/etcd/etcd.h"

#include "server/machine/etcd/listing.h"

static const struct json_span zero = {.data = "", .size = 1}; /* As `range_end`, selects all keys from `key` on. */

static struct driver three_keys(void) {
    struct driver etcd = etcd_driver();
    driver_apply(&etcd, PUT("YQ==", "Mw=="));
    driver_apply(&etcd, PUT("Yg==", "MQ=="));
    driver_apply(&etcd, PUT("Yw==", "Mg=="));
    return etcd;
}

/* Returns the keys of one pass, concatenated. Each key is one letter. */
static const char *list_keys(struct etcd_listing *listing) {
    static char keys[8];
    size_t count = 0;
    for (const struct pair *pair; (pair = etcd_listing_next(listing)) != NULL;) {
        ck_assert_uint_lt(count, sizeof keys - 1);
        keys[count++] = kv_key(pair).data[0];
    }
    keys[count] = '\0';
    return keys;
}

static const struct {
    struct etcd_range request; /* Covers all keys unless it sets a range. */
    const char *keys;
    struct etcd_listing_head head;
} listings[] = {
    {{.limit = 0}, "abc", {.revision = 4, .count = 3}},
    {{.limit = 2}, "ab", {.revision = 4, .count = 3, .more = true}},
    {{.limit = 3}, "abc", {.revision = 4, .count = 3}},
    {{.limit = -1}, "abc", {.revision = 4, .count = 3}},
    {{.count_only = true, .limit = 1}, "", {.revision = 4, .count = 3}},
    {{.key = {"b", 1}, .range_end = {"c", 1}}, "b", {.revision = 4, .count = 1}},
    {{.key = {"c", 1}, .range_end = {"b", 1}}, "", {.revision = 4}},
    {{.revision = 3}, "ab", {.revision = 4, .count = 2}},
    {{.sort_order = ETCD_DESCEND, .limit = 2}, "cb", {.revision = 4, .count = 3, .more = true}},
    {{.sort_order = ETCD_ASCEND, .sort_target = ETCD_BY_VALUE}, "bca", {.revision = 4, .count = 3}},
    {{.min_mod_revision = 3, .limit = 1}, "b", {.revision = 4, .count = 3, .more = true}},
    {{.max_create_revision = 3, .limit = 2}, "ab", {.revision = 4, .count = 3}},
    {{.min_mod_revision = 9}, "", {.revision = 4, .count = 3}},
};

START_TEST(listing_returns_the_requested_keys_on_every_pass) {
    struct driver etcd = three_keys();
    struct etcd_range request = listings[_i].request;
    if (request.key.size == 0) {
        request.key = zero;
        request.range_end = zero;
    }
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    ck_assert_ptr_null(etcd_listing_open(etcd.state, &request, &listing, &head));
    ck_assert_int_eq(head.revision, listings[_i].head.revision);
    ck_assert_int_eq(head.count, listings[_i].head.count);
    ck_assert_int_eq(head.more, listings[_i].head.more);
    ck_assert_str_eq(list_keys(listing), listings[_i].keys);
    etcd_listing_trim(listing);
    ck_assert_str_eq(list_keys(listing), listings[_i].keys);
    etcd_listing_close(listing);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(listing_is_unaffected_by_later_writes_and_compaction) {
    struct driver etcd = three_keys();
    struct etcd_range request = {.key = zero, .range_end = zero};
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    ck_assert_ptr_null(etcd_listing_open(etcd.state, &request, &listing, &head));
    ck_assert_int_eq(kv_key(etcd_listing_next(listing)).data[0], 'a');
    driver_apply(&etcd, PUT("Yg==", "eA=="));
    driver_apply(&etcd, DELETE(ALL));
    driver_apply(&etcd, PUT("YmI=", ""));
    driver_apply(&etcd, "{\"compaction\":{\"revision\":\"7\"}}");
    const struct pair *pair = etcd_listing_next(listing);
    ck_assert_int_eq(key_compare(kv_key(pair), json_span_of("b")), 0);
    ck_assert_int_eq(key_compare(kv_of(pair).value, json_span_of("1")), 0);
    ck_assert_str_eq(list_keys(listing), "c");
    etcd_listing_trim(listing);
    ck_assert_str_eq(list_keys(listing), "abc");
    etcd_listing_close(listing);
    driver_destroy(&etcd);
}
END_TEST

START_TEST(unreadable_revision_opens_no_listing) {
    struct driver etcd = three_keys();
    struct etcd_range request = {.key = zero, .range_end = zero, .revision = 5};
    struct etcd_listing *listing = NULL;
    struct etcd_listing_head head;
    ck_assert_ptr_eq(etcd_listing_open(etcd.state, &request, &listing, &head), &etcd_error_future);
    driver_apply(&etcd, "{\"compaction\":{\"revision\":\"3\"}}");
    request.revision = 2;
    ck_assert_ptr_eq(etcd_listing_open(etcd.state, &request, &listing, &head), &etcd_error_compacted);
    ck_assert_ptr_null(listing);
    etcd_listing_close(listing);
    driver_destroy(&etcd);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, listing_returns_the_requested_keys_on_every_pass, 0,
                        (int)(sizeof listings / sizeof listings[0]));
    tcase_add_test(tcase, listing_is_unaffected_by_later_writes_and_compaction);
    tcase_add_test(tcase, unreadable_revision_opens_no_listing);
}

CHECK_MAIN(add_tests)
