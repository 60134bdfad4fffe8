#include "storage/store_reading.h"

#include "server/base/buffer.h"
#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

static void append_bytes(struct store_reading *reading, const char *bytes, size_t size) {
    if (size > 0) {
        memcpy(reading->bytes + reading->size, bytes, size);
        reading->size += size;
    }
}

bool store_reading_add(struct store_reading *reading, const struct raft_entry *entry) {
    bool is_first = reading->count == 0;
    size_t size = (size_t)entry->size + entry->key_size;
    if (!is_first && (reading->size > reading->max_bytes || size > reading->max_bytes - reading->size)) {
        return false;
    }
    reading->entries =
        memory_grow(reading->entries, &reading->entry_capacity, reading->count + 1, sizeof *reading->entries);
    reading->entries[reading->count++] = *entry;
    if (size > 0) {
        reading->bytes = memory_grow(reading->bytes, &reading->byte_capacity, reading->size + size, 1);
        append_bytes(reading, entry->data, entry->size);
        append_bytes(reading, entry->key, entry->key_size);
    }
    return true;
}

void store_reading_finish(struct store_reading *reading, struct raft_entry **out_entries, size_t *out_count,
                          struct buffer **out_buffer) {
    struct buffer *buffer = reading->count == 0 ? NULL : buffer_take(reading->bytes, reading->size);
    /* The block no longer moves, so entries can now point into it. */
    size_t offset = 0;
    for (size_t i = 0; i < reading->count; i++) {
        struct raft_entry *entry = &reading->entries[i];
        entry->data = entry->size == 0 ? NULL : buffer->data + offset;
        entry->key = entry->key_size == 0 ? NULL : buffer->data + offset + entry->size;
        entry->buffer = entry->size + entry->key_size == 0 ? NULL : buffer;
        offset += (size_t)entry->size + entry->key_size;
    }
    *out_entries = reading->entries;
    *out_count = reading->count;
    *out_buffer = buffer;
}

void store_reading_drop(struct store_reading *reading) {
    free(reading->entries);
    free(reading->bytes);
}

bool store_range_add(void *context, const struct raft_entry *entry) {
    struct store_range *range = context;
    if (range->reading.count == 0 && entry->id.index != range->first) {
        return false;
    }
    return entry->id.index <= range->last && store_reading_add(&range->reading, entry) && entry->id.index < range->last;
}
