/* Which stored tables of tokens a node accepts: those that entries could have made. */
#include "server/sessions/token_records.h"

#include "tests/support/check_main.h"
#include "tests/unit/server/machine/driver.h"

#define FIRST  "11111111111111111111111111111111"
#define SECOND "22222222222222222222222222222222"

#define INVALID_TOKEN      "an issued token is incomplete or invalid"
#define INVALID_REVOCATION "a revocation is incomplete or invalid"

/* A record. Its hash is `hash` followed by zeros. */
struct record {
    uint64_t hash;
    uint64_t index;
    const char *text; /* The role, or the instance ID. */
    bool was_issued;
    uint64_t expires_ms;
    uint64_t keep_ms;
};

/* A list ends before its first record without a text. */
struct stored {
    uint64_t last; /* The index of the last revocation. */
    struct record issued[4];
    struct record revoked[4];
    const char *error; /* nullptr: it is valid. */
};

static void put_number(struct bytes *bytes, uint64_t number, unsigned width) {
    while (width-- > 0) {
        bytes_append(bytes, &(unsigned char){(unsigned char)(number >> (8 * width))}, 1);
    }
}

static void put_text(struct bytes *bytes, const char *text) {
    put_number(bytes, strlen(text), 2);
    bytes_append(bytes, text, strlen(text));
}

static void put_list(struct bytes *bytes, const struct record *records, bool are_issued) {
    size_t count = 0;
    while (records[count].text != nullptr) {
        count++;
    }
    put_number(bytes, count, 4);
    for (const struct record *record = records; record < records + count; record++) {
        bytes_append(bytes, (unsigned char[TOKEN_HASH_SIZE]){(unsigned char)record->hash}, TOKEN_HASH_SIZE);
        put_number(bytes, record->index, 8);
        if (are_issued) {
            put_number(bytes, record->expires_ms, 8);
            put_number(bytes, record->keep_ms, 8);
            put_text(bytes, "ci");
        } else {
            put_number(bytes, record->was_issued, 1);
        }
        put_text(bytes, record->text);
    }
}

static struct bytes encode(const struct stored *stored) {
    struct bytes bytes = bytes_empty();
    put_number(&bytes, stored->last, 8);
    put_list(&bytes, stored->issued, true);
    put_list(&bytes, stored->revoked, false);
    return bytes;
}

/* Returns the error, or "". The table has space for two records of each kind. */
static const char *restore(const char *data, size_t size) {
    struct source source = {.data = data, .size = size, .step = SIZE_MAX};
    struct snapshot_reader *reader = snapshot_reader_create(source_input(&source));
    struct token_table *table = token_table_create();
    table->issued_max = table->revoked_max = 2;
    const char *error = token_table_restore(table, reader);
    token_table_destroy(table);
    snapshot_reader_destroy(reader);
    return error != nullptr ? error : "";
}

#define MAX_INDEX RAFT_NUMBER_MAX
#define RECORD(first_byte, at, ...)                                                                                        \
    { .hash = first_byte, .index = at, .text = __VA_ARGS__ }

START_TEST(table_is_checked_at_its_limits) {
    static const struct stored cases[] = {
        {.last = 1},
        {.last = 0, .error = "its head is invalid"},
        {.last = MAX_INDEX, .issued = {RECORD(0, MAX_INDEX, "read", .expires_ms = 1, .keep_ms = 1)}},
        {.last = MAX_INDEX + 1, .error = "its head is invalid"},
        {.issued = {RECORD(1, 0, "read")}, .error = INVALID_TOKEN},
        {.issued = {RECORD(1, MAX_INDEX + 1, "read")}, .error = INVALID_TOKEN},
        {.issued = {RECORD(1, 1, "read", .keep_ms = 1)}, .error = INVALID_TOKEN},
        {.issued = {RECORD(1, 1, "read"), RECORD(1, 2, "read")}, .error = "an issued token is out of order"},
        {.issued = {RECORD(1, 1, "read"), RECORD(2, 2, "read"), RECORD(3, 3, "read")},
         .error = "it has too many issued tokens"},
        {.last = 2, .revoked = {RECORD(0, 1, ""), RECORD(0, 2, FIRST)}},
        {.last = 2, .revoked = {RECORD(1, 0, "")}, .error = INVALID_REVOCATION},
        {.last = 2, .revoked = {RECORD(1, 3, "")}, .error = INVALID_REVOCATION},
        {.last = 2, .revoked = {RECORD(1, 1, "1111")}, .error = INVALID_REVOCATION},
        {.last = 2, .revoked = {RECORD(1, 1, FIRST, .was_issued = true)}, .error = INVALID_REVOCATION},
        {.last = 2, .revoked = {RECORD(1, 1, FIRST), RECORD(1, 2, FIRST)}, .error = "a revocation is out of order"},
        {.last = 2, .issued = {RECORD(1, 1, "read")}, .revoked = {RECORD(1, 2, FIRST)}},
        {.last = 2,
         .issued = {RECORD(1, 1, "read")},
         .revoked = {RECORD(1, 2, "")},
         .error = "a token is both issued and revoked"},
        {.last = 3,
         .revoked = {RECORD(1, 1, "", .was_issued = true), RECORD(2, 2, "", .was_issued = true), RECORD(3, 3, "")}},
        {.last = 3,
         .revoked = {RECORD(1, 1, "", .was_issued = true), RECORD(2, 2, "", .was_issued = true),
                     RECORD(3, 3, "", .was_issued = true)},
         .error = "it has too many revocations"},
        {.last = 3,
         .revoked = {RECORD(1, 1, ""), RECORD(2, 2, FIRST), RECORD(2, 3, SECOND)},
         .error = "it has too many revocations"},
        {.last = 3,
         .revoked = {RECORD(1, 1, "", .was_issued = true), RECORD(2, 1, "", .was_issued = true)},
         .error = "two revocations have the same index"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes bytes = encode(&cases[i]);
        const char *error = restore(bytes.data, bytes.size);
        ck_assert_msg(strcmp(error, cases[i].error != nullptr ? cases[i].error : "") == 0, "case %zu: %s", i, error);
        bytes_free(&bytes);
    }
}
END_TEST

START_TEST(error_names_the_part_in_which_the_snapshot_ends) {
    enum { HEAD_END = 12, TOKEN_END = HEAD_END + 66, COUNT_END = TOKEN_END + 4 };
    struct bytes bytes =
        encode(&(struct stored){.last = 2, .issued = {RECORD(1, 1, "read")}, .revoked = {RECORD(1, 2, FIRST)}});
    for (size_t size = 0; size < bytes.size; size++) {
        const bool is_in_token = size >= HEAD_END && size < TOKEN_END;
        ck_assert_str_eq(restore(bytes.data, size), is_in_token        ? INVALID_TOKEN
                                                    : size < COUNT_END ? "the snapshot ends within it"
                                                                       : INVALID_REVOCATION);
    }
    bytes_free(&bytes);
}
END_TEST

START_TEST(text_with_a_zero_byte_is_rejected) {
    struct bytes bytes = encode(&(struct stored){.issued = {RECORD(1, 1, "read")}});
    ((char *)memmem(bytes.data, bytes.size, _i == 0 ? "ci" : "ad", 2))[1] = '\0';
    ck_assert_str_eq(restore(bytes.data, bytes.size), INVALID_TOKEN);
    bytes_free(&bytes);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, table_is_checked_at_its_limits);
    tcase_add_test(tcase, error_names_the_part_in_which_the_snapshot_ends);
    tcase_add_loop_test(tcase, text_with_a_zero_byte_is_rejected, 0, 2);
}

CHECK_MAIN(add_tests)
