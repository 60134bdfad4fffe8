/* The input is tried as the text of a token entry, and as the table of tokens in a snapshot. What is accepted must be
 * written again byte for byte. A table must also survive a snapshot after entries that are drawn from the input. */
#include "tests/fuzz/check_here.h"

#include "server/sessions/token_table.h"
#include "tests/unit/server/machine/driver.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct bytes write_table(const struct token_table *table) {
    struct bytes bytes = bytes_empty();
    struct snapshot_writer *writer = snapshot_writer_create(bytes_output(&bytes));
    token_table_write(table, writer);
    ck_assert(snapshot_writer_finish(writer));
    return bytes;
}

/* Returns the table, or nullptr if the bytes are rejected. */
static struct token_table *read_table(const char *data, size_t size) {
    struct token_table *table = token_table_create();
    struct source source = {.data = data, .size = size, .step = 7};
    struct snapshot_reader *reader = snapshot_reader_create(source_input(&source));
    const bool is_valid = token_table_restore(table, reader) == nullptr && snapshot_reader_is_at_end(reader);
    snapshot_reader_destroy(reader);
    if (!is_valid) {
        token_table_destroy(table);
        return nullptr;
    }
    struct bytes again = write_table(table);
    ck_assert_msg(again.size == size && memcmp(again.data, data, size) == 0, "a restored table is written differently");
    free(again.data);
    return table;
}

static void apply_drawn_entries(struct token_table *table, uint64_t seed) {
    raft_index index = token_table_get_last_revocation(table);
    for (int i = 0; i < 20 && index < RAFT_NUMBER_MAX; i++) {
        struct token_entry entry = {.role = "read", .incarnation = "11111111111111111111111111111111"};
        entry.kind = (enum token_entry_kind)(draw(&seed) % (TOKEN_ENTRY_EXPIRE + 1));
        entry.hash.bytes[0] = (unsigned char)(draw(&seed) % 4);
        entry.expires_ms = entry.ttl_ms = draw(&seed) % 2;
        entry.index = index++;
        ck_assert(token_table_apply(table, &entry, index, index));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct token_entry entry;
    if (token_entry_read((struct json_span){(const char *)data, size}, &entry)) {
        struct json_writer shown = {};
        token_entry_write_public(&entry, &shown);
        ck_assert_msg(!json_member((struct json_span){shown.data, shown.size}, "hash", &(struct json_span){}),
                      "a hash is shown");
        json_writer_discard(&shown);
    }
    struct token_table *table = read_table((const char *)data, size);
    if (table == nullptr) {
        return 0;
    }
    uint64_t seed = 1;
    for (size_t i = 0; i < size; i++) {
        seed = (seed * 31) + data[i];
    }
    apply_drawn_entries(table, seed | 1);
    if (!token_table_is_empty(table)) {
        struct bytes bytes = write_table(table);
        struct token_table *twin = read_table(bytes.data, bytes.size);
        ck_assert_msg(twin != nullptr, "a table's snapshot is rejected");
        token_table_destroy(twin);
        free(bytes.data);
    }
    token_table_destroy(table);
    return 0;
}
