/* Tests records that hold several entries. */
#include "storage/record.h"

#include "storage/bytes.h"
#include "storage/crc32c.h"
#include "tests/support/check_main.h"

#include <string.h>

enum { COUNT = 4, LAST = 20 };

/* Makes a command, a no-op, a command with every origin field, and a cluster entry. */
static void make_entries(struct raft_entry entries[COUNT]) {
    for (size_t i = 0; i < COUNT; i++) {
        entries[i] =
            (struct raft_entry){.id = {LAST - COUNT + 1 + i, 3 + i}, .type = RAFT_COMMAND, .size = 2, .data = "{}"};
    }
    entries[1] = (struct raft_entry){.id = entries[1].id, .type = RAFT_NOOP};
    entries[2].time_ms = 7, entries[2].session = 8, entries[2].sequence = 9, entries[2].key = "\"k\"",
    entries[2].key_size = 3;
    entries[3].type = RAFT_SESSION, entries[3].data = "{\"level\":1}", entries[3].size = 11;
}

static size_t encode(char value[500]) {
    struct raft_entry entries[COUNT];
    make_entries(entries);
    size_t size = 0;
    size_t capacity = 4;
    for (size_t i = 0; i < COUNT; i++) {
        size = record_run_add(value, size, &entries[i]);
        capacity += record_run_room(&entries[i]);
    }
    size = record_run_end(value, size, LAST);
    ck_assert_uint_le(size, capacity);
    return size;
}

/* Returns how many entries can be decoded, or -1 if the whole record is rejected. */
static int count_entries(const char *value, size_t size) {
    struct record_entries entries;
    struct raft_entry entry;
    int read = 0;
    if (record_decode_entries(LAST, value, size, &entries) != RECORD_OK) {
        return -1;
    }
    while (entries.next <= entries.last && record_next_entry(&entries, &entry) == RECORD_OK) {
        read++;
    }
    return read;
}

/* Recomputes the checksum after a change, so that only the contents can be rejected. */
static void repair_checksum(char *value, size_t size) {
    struct record_key key = record_entry_key(LAST);
    bytes_put_u32(value + size - 4, crc32c_extend(crc32c_extend(0, key.bytes, key.size), value, size - 4));
}

START_TEST(entries_of_one_record_round_trip) {
    char value[500];
    size_t size = encode(value);
    struct raft_entry in[COUNT];
    make_entries(in);
    struct record_entries entries;
    ck_assert_int_eq(record_decode_entries(LAST, value, size, &entries), RECORD_OK);
    for (size_t i = 0; i < COUNT; i++) {
        struct raft_entry out;
        ck_assert_uint_eq(entries.next, in[i].id.index);
        ck_assert_int_eq(record_next_entry(&entries, &out), RECORD_OK);
        ck_assert_uint_eq(out.id.index, in[i].id.index);
        ck_assert_uint_eq(out.id.term, in[i].id.term);
        ck_assert_int_eq((int)out.type, (int)in[i].type);
        ck_assert(out.size == in[i].size && (out.size == 0 || memcmp(out.data, in[i].data, out.size) == 0));
        ck_assert(out.key_size == in[i].key_size && (out.key_size == 0 || memcmp(out.key, in[i].key, out.key_size) == 0));
        ck_assert(out.time_ms == in[i].time_ms && out.session == in[i].session && out.sequence == in[i].sequence);
    }
    ck_assert_uint_gt(entries.next, entries.last);
}
END_TEST

START_TEST(a_record_of_one_entry_is_read_the_same_way) {
    struct raft_entry in[COUNT];
    make_entries(in);
    in[2].id.index = LAST;
    char value[100];
    ck_assert_int_eq(count_entries(value, record_encode_entry(&in[2], value)), 1);
}
END_TEST

START_TEST(any_flipped_bit_is_detected) {
    char value[500];
    size_t size = encode(value);
    for (size_t bit = 0; bit < 8 * size; bit++) {
        value[bit / 8] = (char)(value[bit / 8] ^ (1 << bit % 8));
        ck_assert_int_eq(count_entries(value, size), -1);
        value[bit / 8] = (char)(value[bit / 8] ^ (1 << bit % 8));
    }
}
END_TEST

START_TEST(invalid_counts_and_sizes_are_rejected) {
    char value[500];
    size_t size = encode(value);
    const struct {
        size_t at;
        char byte;
        int read; /* Expected number of valid entries. */
    } changes[] = {
        {4, 0, -1},                /* No entry. */
        {4, LAST + 1, -1},         /* More than there can be. */
        {4, COUNT - 1, COUNT - 2}, /* Fewer than there are: the last has too many bytes. */
        {4, COUNT + 1, COUNT},     /* More than there are. */
        {5, 127, 0},               /* The first one's size. */
        {9, 1, 0},                 /* Its version: 1 predates such records. */
        {9, 4, 0},                 /* One record inside another. */
    };
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        char changed[500];
        memcpy(changed, value, size);
        changed[changes[i].at] = changes[i].byte;
        repair_checksum(changed, size);
        ck_assert_msg(count_entries(changed, size) == changes[i].read, "change %zu: %d", i, count_entries(changed, size));
    }
    for (size_t cut = 4; cut < size; cut++) {
        char shorter[500];
        memcpy(shorter, value, cut);
        repair_checksum(shorter, cut);
        ck_assert_int_lt(count_entries(shorter, cut), COUNT);
    }
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, entries_of_one_record_round_trip);
    tcase_add_test(tcase, a_record_of_one_entry_is_read_the_same_way);
    tcase_add_test(tcase, any_flipped_bit_is_detected);
    tcase_add_test(tcase, invalid_counts_and_sizes_are_rejected);
}

CHECK_MAIN(add_tests)
