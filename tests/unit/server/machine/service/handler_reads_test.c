/* Compares the scans of a handler with a plain array, while all three layers of the draft have keys and deletions. */
#include "server/base/work.h"
#include "server/machine/service/handler_reads.h"
#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"
#include "texts.h"

enum { KEYS = 2000, SCANS = 300, SEEDS = 5, NAME_SIZE = 8 };

static struct driver driver;
static struct draft draft;
static struct json_writer response;

static char names[KEYS][NAME_SIZE]; /* Decimal numbers in the order of strings, so some are prefixes of others. */
static unsigned values[KEYS];       /* 0: the key is missing. */

static int compare_names(const void *left, const void *right) {
    return strcmp(left, right);
}

static void set_up(void) {
    driver = driver_create(service_state_open("shop", NULL, (struct json_span){0}));
    draft = draft_of(driver.state);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(names[i], NAME_SIZE, "%u", i);
        values[i] = 0;
    }
    qsort(names, KEYS, NAME_SIZE, compare_names);
}

static void tear_down(void) {
    json_writer_discard(&response);
    draft_clear(&draft);
    driver_destroy(&driver);
}

/* Adds an entry that deletes a quarter of the keys, and sets another quarter to its index. Index 1 sets all keys. */
static void add_entry(unsigned index, uint64_t *random) {
    struct json_writer deletes = {0};
    struct json_writer puts = {0};
    json_write_array_begin(&deletes);
    json_write_object_begin(&puts);
    for (size_t i = 0; i < KEYS; i++) {
        const uint64_t choice = draw(random) % 4;
        if (index == 1 || choice == 0) {
            json_write_member_uint64(&puts, names[i], index);
            values[i] = index;
        } else if (choice == 1) {
            json_write_text(&deletes, names[i]);
            values[i] = 0;
        }
    }
    json_write_array_end(&deletes);
    json_write_object_end(&puts);
    struct effects effects = {.deletes = {deletes.data, deletes.size}, .puts = {puts.data, puts.size}};
    draft_add(&draft, &effects, index, 0);
    ck_assert(index > 1 || service_state_apply(driver.state, index, &effects));
    draft_drop_applied(&draft);
    json_writer_discard(&deletes);
    json_writer_discard(&puts);
}

static void fill_layers(uint64_t random) {
    for (unsigned index = 1; index <= 3; index++) {
        add_entry(index, &random);
    }
    ck_assert(cow_tree_count(&draft.older) > 0 && cow_tree_count(&draft.newer) > 0);
}

/* Returns the response from the member "entries" on, or NULL if the range is invalid. */
static const char *run_scan(const char *range) {
    json_writer_discard(&response);
    if (!handler_reads_scan(&draft, json_span_of(range), &response)) {
        return NULL;
    }
    json_write_bytes(&response, "", 1);
    return strstr(response.data, "\"entries\"");
}

struct range {
    const char *prefix;
    const char *bound; /* NULL only if `is_descending`. */
    bool is_descending;
    uint64_t limit;
};

static bool is_in_range(const struct range *range, const char *name) {
    return strncmp(name, range->prefix, strlen(range->prefix)) == 0 &&
           (range->bound == NULL || (strcmp(name, range->bound) < 0) == range->is_descending);
}

static void write_expected(const struct range *range, struct json_writer *writer) {
    uint64_t count = 0;
    json_write_object_begin(writer);
    json_write_member_array_begin(writer, "entries");
    for (size_t step = 0; step < KEYS; step++) {
        const size_t i = range->is_descending ? KEYS - 1 - step : step;
        if (values[i] != 0 && is_in_range(range, names[i]) && count++ < range->limit) {
            json_write_array_begin(writer);
            json_write_text(writer, names[i]);
            json_write_string(writer, &"0123"[values[i]], 1);
            json_write_array_end(writer);
        }
    }
    json_write_array_end(writer);
    json_write_member_bool(writer, "more", count > range->limit);
    json_write_bytes(writer, "}", sizeof "}");
}

static void check_range(const struct range *range) {
    struct json_writer request = {0};
    struct json_writer expected = {0};
    json_write_object_begin(&request);
    json_write_member_text(&request, "prefix", range->prefix);
    json_write_name(&request, range->is_descending ? "before" : "start");
    if (range->bound != NULL) {
        json_write_text(&request, range->bound);
    } else {
        json_write_null(&request);
    }
    json_write_member_uint64(&request, "limit", range->limit);
    json_write_bytes(&request, "}", sizeof "}");
    write_expected(range, &expected);
    ck_assert_msg(strcmp(run_scan(request.data), expected.data + 1) == 0, "%s", request.data);
    json_writer_discard(&request);
    json_writer_discard(&expected);
}

START_TEST(scans_in_both_directions_equal_a_plain_array) {
    static const char *const prefixes[] = {"", "1", "19", "199", "1999", "5", "9", "999", "/", "x"};
    uint64_t random = (uint64_t)_i + 1;
    fill_layers(draw(&random));
    for (size_t i = 0; i < SCANS; i++) {
        const char *prefix = prefixes[draw(&random) % (sizeof prefixes / sizeof *prefixes)];
        const char *const bounds[] = {names[draw(&random) % KEYS], prefix, "", "195x", "y"};
        const char *bound = bounds[draw(&random) % (sizeof bounds / sizeof *bounds)];
        const uint64_t limit = draw(&random) % 2 == 0 ? KEYS : draw(&random) % 12;
        check_range(&(struct range){prefix, bound, false, limit});
        check_range(&(struct range){prefix, bound, true, limit});
        check_range(&(struct range){prefix, NULL, true, limit});
    }
}
END_TEST

START_TEST(a_descending_scan_visits_only_the_end_of_its_range) {
    fill_layers(1);
    const uint64_t begun = work_done;
    check_range(&(struct range){"1", NULL, true, 5});
    check_range(&(struct range){"1", "9", true, 5});
    check_range(&(struct range){"9", "8", true, 5});
    ck_assert_uint_lt(work_done - begun, KEYS / 10);
}
END_TEST

START_TEST(a_descending_scan_handles_the_extreme_keys) {
    const char *puts = expand_text("{\"\":1,\"*\":2,\"\\udbff\\udfff\":3}", PAIR_KEY_SIZE_MAX);
    draft_add(&draft, &(struct effects){.puts = json_span_of(puts)}, 1, 0);
    ck_assert_str_eq(run_scan("{\"prefix\":\"\",\"before\":\"\\u0000\",\"limit\":9}"),
                     "\"entries\":[[\"\",\"1\"]],\"more\":false}");
    ck_assert_ptr_nonnull(strstr(run_scan("{\"prefix\":\"\\udbff\\udfff\",\"before\":null,\"limit\":9}"), "\"3\"]]"));
    static const char long_prefix[] = "{\"prefix\":\"*\",\"before\":null,\"limit\":9}";
    ck_assert_ptr_nonnull(strstr(run_scan(expand_text(long_prefix, PAIR_KEY_SIZE_MAX)), "\"2\"]]"));
    ck_assert_str_eq(run_scan(expand_text(long_prefix, PAIR_KEY_SIZE_MAX + 1)), "\"entries\":[],\"more\":false}");
}
END_TEST

START_TEST(a_range_needs_exactly_one_valid_bound) {
    ck_assert_ptr_null(run_scan("{\"prefix\":\"\",\"limit\":1}"));
    ck_assert_ptr_null(run_scan("{\"prefix\":\"\",\"start\":\"a\",\"before\":\"b\",\"limit\":1}"));
    ck_assert_ptr_null(run_scan("{\"prefix\":\"\",\"start\":null,\"limit\":1}"));
    ck_assert_ptr_null(run_scan("{\"prefix\":\"\",\"before\":1,\"limit\":1}"));
}
END_TEST

START_TEST(a_range_needs_a_valid_limit) {
    ck_assert_ptr_null(run_scan("{\"prefix\":\"\",\"start\":\"\"}"));
    ck_assert_ptr_null(run_scan("{\"prefix\":\"\",\"start\":\"\",\"limit\":-1}"));
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, scans_in_both_directions_equal_a_plain_array, 0, SEEDS);
    tcase_add_test(tcase, a_descending_scan_visits_only_the_end_of_its_range);
    tcase_add_test(tcase, a_descending_scan_handles_the_extreme_keys);
    tcase_add_test(tcase, a_range_needs_exactly_one_valid_bound);
    tcase_add_test(tcase, a_range_needs_a_valid_limit);
}

CHECK_MAIN(add_tests)
