#include "api/raftctl/keys/key_copy.h"

#include "api/raftctl/keys/spool.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/btree/cow_cursor.h"

#include <stdlib.h>

/* Precedes the key and its line in the spool. */
struct record {
    uint32_t key_size;
    uint32_t line_size;
};

void key_copy_free(struct key_copy *copy) {
    if (copy->spool != NULL) {
        fclose(copy->spool);
    }
    cow_tree_clear(&copy->changes);
    json_writer_discard(&copy->line);
    *copy = (struct key_copy){0};
}

bool key_copy_reset(struct key_copy *copy) {
    key_copy_free(copy);
    copy->spool = spool_open();
    return copy->spool != NULL;
}

static bool is_above_spool(const struct key_copy *copy, struct json_span key) {
    int order = memcmp(key.data, copy->last_key, MIN(key.size, copy->last_key_size));
    return copy->spooled == 0 || order > 0 || (order == 0 && key.size > copy->last_key_size);
}

bool key_copy_put(struct key_copy *copy, const struct entry *entry) {
    copy->line.size = 0;
    copy->line.need_comma = false;
    entry_write_line(&copy->line, entry);
    json_write_bytes(&copy->line, "\n", 1);
    struct json_span key = entry->key, line = {copy->line.data, copy->line.size};
    if (!is_above_spool(copy, key)) {
        pair_release(cow_tree_put(&copy->changes, pair_create(key.data, key.size, line)));
        return true;
    }
    const struct record record = {(uint32_t)key.size, (uint32_t)line.size};
    fwrite(&record, sizeof record, 1, copy->spool);
    fwrite(key.data, 1, key.size, copy->spool);
    fwrite(line.data, 1, line.size, copy->spool);
    memcpy(copy->last_key, key.data, key.size);
    copy->last_key_size = key.size;
    copy->spooled++;
    return !ferror(copy->spool) || spool_rewind(copy->spool);
}

void key_copy_delete(struct key_copy *copy, struct json_span key) {
    if (!is_above_spool(copy, key)) {
        pair_release(cow_tree_put(&copy->changes, pair_create(key.data, key.size, json_span_of(""))));
    }
}

bool key_copy_print(struct key_copy *copy, FILE *file) {
    struct cow_cursor cursor = cow_cursor_seek(&copy->changes, "", 0, false);
    const struct pair *change = cow_cursor_next(&cursor);
    struct entry_bytes bytes = {0};
    bool is_read = spool_rewind(copy->spool);
    /* No change has a key above the last one in the spool. */
    for (uint64_t i = 0; is_read && i < copy->spooled && !ferror(file); i++) {
        struct record record = {0};
        is_read = spool_read(copy->spool, &record, sizeof record);
        size_t size = (size_t)record.key_size + record.line_size;
        bytes.data = memory_grow(bytes.data, &bytes.capacity, size + 1, 1);
        is_read = is_read && spool_read(copy->spool, bytes.data, size);
        int order = 1;
        while (is_read && change != NULL && order > 0 && (order = pair_compare(bytes.data, record.key_size, change)) >= 0) {
            fwrite(pair_value(change).data, 1, change->value_size, file);
            change = cow_cursor_next(&cursor);
        }
        if (is_read && order != 0) {
            fwrite(bytes.data + record.key_size, 1, record.line_size, file);
        }
    }
    free(bytes.data);
    return is_read;
}
