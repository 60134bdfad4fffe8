#include "storage/leveldb/batch.h"

#include "server/base/memory.h"

#include <stdlib.h>

enum {
    KEPT_BYTES = 1 << 20,   /* Memory beyond this is given back after the first batch that did not need it. */
    RUN_BYTES_MAX = 1 << 16 /* Of entries in one record. Who reads one of them reads all. */
};

struct batch *batch_create(void) {
    struct batch *batch = memory_zalloc(sizeof *batch);
    batch->batch = leveldb_writebatch_create();
    return batch;
}

void batch_destroy(struct batch *batch) {
    if (batch != NULL) {
        leveldb_writebatch_destroy(batch->batch);
        free(batch->value);
        free(batch);
    }
}

static void begin(struct batch *batch) {
    batch->batch_bytes_max = batch->batch_bytes > batch->batch_bytes_max ? batch->batch_bytes : batch->batch_bytes_max;
    if (batch->batch_bytes_max > KEPT_BYTES && batch->batch_bytes <= KEPT_BYTES) {
        leveldb_writebatch_destroy(batch->batch);
        batch->batch = leveldb_writebatch_create();
        batch->batch_bytes_max = 0;
    } else {
        leveldb_writebatch_clear(batch->batch);
    }
    batch->batch_bytes = 0;
    if (batch->value_capacity > KEPT_BYTES) {
        free(batch->value);
        batch->value = NULL;
        batch->value_capacity = 0;
    }
}

static void put(struct batch *batch, struct record_key key, const char *value, size_t size) {
    leveldb_writebatch_put(batch->batch, key.bytes, key.size, value, size);
    batch->batch_bytes += key.size + size;
}

/* How many entries from `first` on go into one record, and the room that they need. */
static size_t run_length(const struct storage_write *write, size_t first, size_t *out_room) {
    size_t length = 0;
    *out_room = 0;
    while (first + length < write->entry_count && (length == 0 || write->share_records)) {
        size_t room = record_run_room(&write->entries[first + length]);
        if (length > 0 && *out_room + room > RUN_BYTES_MAX) {
            break;
        }
        *out_room += room;
        length++;
    }
    return length;
}

static void put_entries(struct batch *batch, const struct storage_write *write) {
    size_t room = 0;
    for (size_t i = 0, length = 0; i < write->entry_count; i += length) {
        const struct raft_entry *entries = &write->entries[i];
        length = run_length(write, i, &room);
        batch->value = memory_grow(batch->value, &batch->value_capacity, room, 1);
        raft_index last = entries[length - 1].id.index;
        size_t size = 0;
        if (length == 1) {
            size = record_encode_entry(entries, batch->value);
        } else {
            for (size_t k = 0; k < length; k++) {
                size = record_run_add(batch->value, size, &entries[k]);
            }
            size = record_run_end(batch->value, size, last);
        }
        put(batch, record_entry_key(last), batch->value, size);
    }
}

void batch_fill(struct batch *batch, const struct storage_write *write, const struct storage_state *before,
                const struct storage_state *after, struct record_newest_write newest) {
    begin(batch);
    /* What the truncation or replacement removes; new entries come under some of these keys again. */
    for (raft_index index = after->last.index - write->entry_count + 1; index <= before->last.index; index++) {
        struct record_key key = record_entry_key(index);
        leveldb_writebatch_delete(batch->batch, key.bytes, key.size);
        batch->batch_bytes += key.size;
    }
    put_entries(batch, write);
    char small[RECORD_SMALL_MAX];
    if (after->base.index > before->base.index) {
        put(batch, record_key(RECORD_BASE), small, record_encode_base(after->base, small));
    }
    if (write->snapshot_changed) {
        put(batch, record_key(RECORD_SNAPSHOT), small, record_encode_snapshot(&after->snapshot, small));
    }
    if (write->hard_state_changed) {
        put(batch, record_key(RECORD_HARD_STATE), small, record_encode_hard_state(after->hard_state, small));
    }
    if (write->cluster_changed) {
        put(batch, record_key(RECORD_IDENTITY), small, record_encode_identity(&after->identity, small));
    }
    put(batch, record_key(RECORD_NEWEST_WRITE), small, record_encode_newest_write(newest, small));
}
