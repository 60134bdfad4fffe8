#include "server/machine/etcd/lease.h"

#include "server/base/min_max.h"
#include "server/machine/btree/cow_cursor.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

enum { NUMBER_SIZE = sizeof(uint64_t) };

/* Encodes big-endian, so that byte order equals numeric order. */
static void put_number(char *bytes, uint64_t number) {
    uint64_t ordered = htobe64(number);
    memcpy(bytes, &ordered, sizeof ordered);
}

static uint64_t get_number(const char *bytes) {
    uint64_t ordered;
    memcpy(&ordered, bytes, sizeof ordered);
    return be64toh(ordered);
}

static const struct json_span empty_value = {.data = "", .size = 0};

void leases_clear(struct leases *leases) {
    cow_tree_clear(&leases->all);
    cow_tree_clear(&leases->by_expiry);
    cow_tree_clear(&leases->attachments);
}

int64_t lease_of_pair(const struct pair *pair, struct lease *out_lease) {
    struct json_span value = pair_value(pair);
    assert(pair->key_size == NUMBER_SIZE && value.size == sizeof *out_lease);
    memcpy(out_lease, value.data, value.size);
    return (int64_t)get_number(pair->bytes);
}

static const struct pair *find_pair(const struct leases *leases, int64_t id) {
    char key[NUMBER_SIZE];
    put_number(key, (uint64_t)id);
    return cow_tree_get(&leases->all, key, sizeof key);
}

static uint64_t count_attachments_below(const struct leases *leases, uint64_t id) {
    char prefix[NUMBER_SIZE];
    put_number(prefix, id);
    return cow_tree_count_below(&leases->attachments, prefix, sizeof prefix);
}

static uint64_t count_attachments_through(const struct leases *leases, int64_t id) {
    uint64_t next = (uint64_t)id + 1; /* 0 after the highest ID. */
    return next != 0 ? count_attachments_below(leases, next) : cow_tree_count(&leases->attachments);
}

bool leases_find(const struct leases *leases, int64_t id, struct lease *out_lease) {
    const struct pair *pair = find_pair(leases, id);
    if (pair != NULL) {
        (void)lease_of_pair(pair, out_lease);
        out_lease->keys = count_attachments_through(leases, id) - count_attachments_below(leases, (uint64_t)id);
    }
    return pair != NULL;
}

static void save_lease(struct leases *leases, int64_t id, const struct lease *lease) {
    char key[NUMBER_SIZE];
    put_number(key, (uint64_t)id);
    struct json_span value = {.data = (const char *)lease, .size = sizeof *lease};
    pair_release(cow_tree_put(&leases->all, pair_create(key, sizeof key, value)));
}

static void encode_expiry_key(char key[2 * NUMBER_SIZE], int64_t id, uint64_t ends_ms) {
    put_number(key, ends_ms);
    put_number(key + NUMBER_SIZE, (uint64_t)id);
}

static void remove_expiry(struct leases *leases, int64_t id, uint64_t ends_ms) {
    char key[2 * NUMBER_SIZE];
    encode_expiry_key(key, id, ends_ms);
    pair_release(cow_tree_remove(&leases->by_expiry, key, sizeof key));
}

void leases_set(struct leases *leases, int64_t id, int64_t ttl_s, uint64_t ends_ms) {
    struct lease lease = {0};
    const struct pair *before = find_pair(leases, id);
    if (before != NULL) {
        (void)lease_of_pair(before, &lease);
        remove_expiry(leases, id, lease.ends_ms);
    }
    lease.ttl_s = ttl_s;
    lease.ends_ms = ends_ms;
    save_lease(leases, id, &lease);
    char key[2 * NUMBER_SIZE];
    encode_expiry_key(key, id, ends_ms);
    pair_release(cow_tree_put(&leases->by_expiry, pair_create(key, sizeof key, empty_value)));
}

void leases_remove(struct leases *leases, int64_t id) {
    struct lease lease;
    bool found = leases_find(leases, id, &lease);
    assert(found && lease.keys == 0);
    (void)found;
    remove_expiry(leases, id, lease.ends_ms);
    char key[NUMBER_SIZE];
    put_number(key, (uint64_t)id);
    pair_release(cow_tree_remove(&leases->all, key, sizeof key));
}

static size_t encode_attachment(char bytes[PAIR_KEY_SIZE_MAX], int64_t id, struct json_span key) {
    assert(NUMBER_SIZE + key.size <= PAIR_KEY_SIZE_MAX);
    put_number(bytes, (uint64_t)id);
    memcpy(bytes + NUMBER_SIZE, key.data, key.size);
    return NUMBER_SIZE + key.size;
}

void leases_attach(struct leases *leases, int64_t id, struct json_span key) {
    if (id == 0 || find_pair(leases, id) == NULL) {
        leases->has_orphans = leases->has_orphans || id != 0;
        return;
    }
    char attachment[PAIR_KEY_SIZE_MAX];
    size_t size = encode_attachment(attachment, id, key);
    pair_release(cow_tree_put(&leases->attachments, pair_create(attachment, size, empty_value)));
}

void leases_detach(struct leases *leases, int64_t id, struct json_span key) {
    if (id != 0) {
        char attachment[PAIR_KEY_SIZE_MAX];
        size_t size = encode_attachment(attachment, id, key);
        pair_release(cow_tree_remove(&leases->attachments, attachment, size));
    }
}

void leases_detach_all(struct leases *leases, int64_t id, uint64_t keys) {
    cow_tree_remove_run(&leases->attachments, count_attachments_below(leases, (uint64_t)id), keys);
}

/* Returns the number of attachments before (id, bound). Bytes of `bound` beyond the longest key do not matter. */
static uint64_t count_attachments_before(const struct leases *leases, int64_t id, struct json_span bound) {
    char attachment[PAIR_KEY_SIZE_MAX];
    bound.size = MIN(bound.size, sizeof attachment - NUMBER_SIZE);
    return cow_tree_count_below(&leases->attachments, attachment, encode_attachment(attachment, id, bound));
}

static void detach_range_by_lease(struct leases *leases, const struct key_range *range) {
    struct cow_cursor cursor = cow_cursor_seek(&leases->all, "", 0, false);
    const struct pair *pair;
    while ((pair = cow_cursor_next(&cursor)) != NULL) {
        int64_t id = (int64_t)get_number(pair->bytes);
        uint64_t first = count_attachments_before(leases, id, range->begin);
        uint64_t end = range->kind == KEY_RANGE_FROM ? count_attachments_through(leases, id)
                                                     : count_attachments_before(leases, id, range->end);
        cow_tree_remove_run(&leases->attachments, first, end - first);
    }
}

void leases_detach_range(struct leases *leases, const struct key_range *range) {
    enum { KEYS_PER_LEASE = 256 /* From this average on, searching each lease is faster than reading all attachments. */ };
    if (cow_tree_count(&leases->all) * KEYS_PER_LEASE <= cow_tree_count(&leases->attachments)) {
        detach_range_by_lease(leases, range);
        return;
    }
    struct cow_tree before = cow_tree_share(&leases->attachments);
    struct cow_cursor cursor = cow_cursor_seek(&before, "", 0, false);
    uint64_t kept = 0;
    uint64_t run = 0; /* The attachments to remove that directly follow the kept ones. */
    const struct pair *pair;
    while ((pair = cow_cursor_next(&cursor)) != NULL) {
        if (key_range_has(range, (struct json_span){pair->bytes + NUMBER_SIZE, pair->key_size - NUMBER_SIZE})) {
            run++;
        } else {
            cow_tree_remove_run(&leases->attachments, kept++, run);
            run = 0;
        }
    }
    cow_tree_remove_run(&leases->attachments, kept, run);
    cow_tree_clear(&before);
}

bool leases_first(const struct leases *leases, uint64_t *out_ends_ms, int64_t *out_id) {
    struct cow_cursor cursor = cow_cursor_seek(&leases->by_expiry, "", 0, false);
    const struct pair *first = cow_cursor_next(&cursor);
    if (first != NULL) {
        *out_ends_ms = get_number(first->bytes);
        *out_id = (int64_t)get_number(first->bytes + NUMBER_SIZE);
    }
    return first != NULL;
}

bool leases_seek_key(const struct leases *leases, int64_t id, struct json_span from, struct json_span *out_key) {
    char attachment[PAIR_KEY_SIZE_MAX];
    bool is_cut = from.size > sizeof attachment - NUMBER_SIZE; /* The key that remains is below `from`. */
    from.size = is_cut ? sizeof attachment - NUMBER_SIZE : from.size;
    size_t size = encode_attachment(attachment, id, from);
    struct cow_cursor cursor = cow_cursor_seek(&leases->attachments, attachment, size, is_cut);
    const struct pair *pair = cow_cursor_next(&cursor);
    if (pair == NULL || (int64_t)get_number(pair->bytes) != id) {
        return false;
    }
    *out_key = (struct json_span){pair->bytes + NUMBER_SIZE, pair->key_size - NUMBER_SIZE};
    return true;
}

void leases_each_key(const struct leases *leases, int64_t id, void (*visit)(void *context, struct json_span key),
                     void *context) {
    char prefix[NUMBER_SIZE];
    put_number(prefix, (uint64_t)id);
    struct cow_cursor cursor = cow_cursor_seek(&leases->attachments, prefix, sizeof prefix, false);
    const struct pair *pair;
    while ((pair = cow_cursor_next(&cursor)) != NULL && memcmp(pair->bytes, prefix, sizeof prefix) == 0) {
        visit(context, (struct json_span){.data = pair->bytes + NUMBER_SIZE, .size = pair->key_size - NUMBER_SIZE});
    }
}

void leases_each(const struct leases *leases, void (*visit)(void *context, int64_t id), void *context) {
    struct cow_cursor cursor = cow_cursor_seek(&leases->by_expiry, "", 0, false);
    const struct pair *pair;
    while ((pair = cow_cursor_next(&cursor)) != NULL) {
        visit(context, (int64_t)get_number(pair->bytes + NUMBER_SIZE));
    }
}
