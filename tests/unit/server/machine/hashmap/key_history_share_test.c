/* The memory and the sums of a share of the history of keys. */
#include "server/machine/hashmap/key_history_share.h"

#include "tests/support/check_main.h"

#include <malloc.h>
#include <string.h>

enum { SMALL = 60, LARGE = 20000 };

static struct key_history_share share;

static void clear_share() {
    key_history_share_clear(&share);
}

static const struct key_history_change *append(uint32_t size, uint8_t slot) {
    const struct key_history_change head = {.value_size = size - (uint32_t)sizeof head, .sum_age = 1, .slot = slot};
    struct key_history_change *change = key_history_share_append(&share, &head);
    memset(change->bytes, '1', head.value_size);
    return change;
}

START_TEST(changes_of_mixed_sizes_take_little_more_than_their_bytes) {
    for (unsigned i = 0; i < 100; i++) {
        append(SMALL, 0);
        append(LARGE, 0);
    }
    size_t allocated = 0;
    for (const struct key_history_block *block = share.oldest; block != nullptr; block = block->next) {
        ck_assert_uint_le(block->capacity, malloc_usable_size(block->bytes));
        allocated += malloc_usable_size(block->bytes);
    }
    ck_assert_uint_lt(allocated, share.bytes * 9 / 8);
}
END_TEST

/* Another thread may be writing it to a snapshot. */
START_TEST(a_frozen_block_is_not_reallocated) {
    append(SMALL, 0);
    struct key_history_block *frozen = share.newest;
    const size_t capacity = frozen->capacity;
    frozen->references++;
    append(LARGE, 0);
    ck_assert_uint_eq(frozen->capacity, capacity);
    key_history_block_release(frozen);
}
END_TEST

START_TEST(a_move_takes_the_sums_along_and_does_not_copy_a_large_change) {
    append(SMALL, 1);
    const struct key_history_change *large = append(LARGE, 2);
    append(SMALL, 1);
    struct key_history_share other = {};
    key_history_share_move(&share, &other);
    key_history_share_move(&share, &other);
    ck_assert(share.bytes == SMALL && share.slot_bytes[1] == SMALL && share.slot_bytes[2] == 0);
    ck_assert(other.bytes == SMALL + LARGE && other.slot_bytes[1] == SMALL && other.slot_bytes[2] == LARGE);
    key_history_share_pop(&other);
    ck_assert(key_history_share_peek(&other) == large && other.oldest->next == nullptr);
    key_history_share_clear(&other);
}
END_TEST

START_TEST(a_stub_keeps_nothing_of_the_values) {
    const struct key_history_change *stub = key_history_share_append_stub(&share, append(SMALL, 0), KEY_HISTORY_PURGED);
    ck_assert(key_history_change_size(stub) == sizeof *stub && stub->sum_age == 0);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, nullptr, clear_share);
    tcase_add_test(tcase, changes_of_mixed_sizes_take_little_more_than_their_bytes);
    tcase_add_test(tcase, a_frozen_block_is_not_reallocated);
    tcase_add_test(tcase, a_move_takes_the_sums_along_and_does_not_copy_a_large_change);
    tcase_add_test(tcase, a_stub_keeps_nothing_of_the_values);
}

CHECK_MAIN(add_tests)
