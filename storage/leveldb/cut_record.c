#include "storage/leveldb/cut_record.h"

#include "server/base/buffer.h"
#include "server/base/memory.h"
#include "storage/leveldb/entries.h"
#include "storage/store_reading.h"

#include <stdlib.h>
#include <string.h>

enum storage_error cut_record_join(struct cut_record *cut, const struct database *database,
                                   const struct storage_state *before, const struct storage_write *write,
                                   struct storage_message *out_message) {
    *cut = (struct cut_record){.write = *write};
    raft_index base = before->base.index;
    /* No entry above the base survives, or none is removed. */
    if (write->truncate_from <= base + 1 || write->truncate_from > before->last.index) {
        return STORAGE_OK;
    }
    struct store_range surviving = {.reading = {.max_bytes = SIZE_MAX}, .last = write->truncate_from - 1};
    enum storage_error error = entries_shared(database, surviving.last, &surviving.first, out_message);
    if (error != STORAGE_OK || surviving.first == 0) {
        return error;
    }
    surviving.first = surviving.first > base ? surviving.first : base + 1;
    error = entries_visit(database, surviving.first, store_range_add, &surviving, out_message);
    if (error != STORAGE_OK) {
        store_reading_drop(&surviving.reading);
        return error;
    }
    size_t count = 0;
    store_reading_finish(&surviving.reading, &cut->entries, &count, &cut->buffer);
    cut->entries = memory_realloc(cut->entries, (count + write->entry_count) * sizeof *cut->entries);
    if (write->entry_count > 0) {
        memcpy(cut->entries + count, write->entries, write->entry_count * sizeof *cut->entries);
    }
    cut->write.entries = cut->entries;
    cut->write.entry_count += count;
    return STORAGE_OK;
}

void cut_record_end(struct cut_record *cut) {
    free(cut->entries);
    buffer_release(cut->buffer);
}
