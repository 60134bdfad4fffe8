#include "storage/storage.h"

#include "storage/directory.h"
#include "storage/failure.h"
#include "storage/inodes.h"
#include "storage/log_order.h"
#include "storage/store.h"

#include <string.h>

/* Several nodes may run on a machine, and several volumes be mounted there. */
static enum storage_error tell_where(const struct storage *storage, enum storage_error error,
                                     struct storage_message *out_message) {
    if (error != STORAGE_OK) {
        failure_name(out_message, storage_directory(storage));
        inodes_explain(out_message, storage_directory(storage));
    }
    return error;
}

void storage_close(struct storage *storage) {
    if (storage != NULL) {
        storage->operations->close(storage);
    }
}

void storage_state(const struct storage *storage, struct storage_state *out_state) {
    *out_state = storage->state;
}

enum storage_error storage_visit(struct storage *storage, raft_index first,
                                 bool (*visit)(void *context, const struct raft_entry *entry), void *context,
                                 struct storage_message *out_message) {
    struct log_order sequence = log_order_begin(&storage->state, first, visit, context, out_message);
    enum storage_error error = storage->operations->visit(storage, sequence.first, log_order_pass, &sequence, out_message);
    return tell_where(storage, log_order_end(&sequence, error), out_message);
}

enum storage_error storage_write(struct storage *storage, const struct storage_write *write,
                                 struct storage_message *out_message) {
    return tell_where(storage, store_write(storage, write, out_message), out_message);
}

enum storage_error storage_read(struct storage *storage, raft_index first, raft_index last, size_t max_bytes,
                                struct raft_entry **out_entries, size_t *out_count, struct buffer **out_buffer,
                                struct storage_message *out_message) {
    struct store_range range = {.reading = {.max_bytes = max_bytes}, .first = first, .last = last};
    enum storage_error error =
        first >= 1 && first <= last ? storage->operations->read(storage, &range, out_message) : STORAGE_OK;
    if (error == STORAGE_OK) {
        store_reading_finish(&range.reading, out_entries, out_count, out_buffer);
    } else {
        store_reading_drop(&range.reading);
    }
    return tell_where(storage, error, out_message);
}

void storage_room(struct storage *storage, struct storage_room *out_room) {
    storage->operations->room(storage, out_room);
}

struct storage_check storage_check(struct storage *storage, bool may_copy) {
    const struct store_operations *operations = storage->operations;
    return operations->check != NULL ? operations->check(storage, may_copy) : (struct storage_check){.is_detached = false};
}

const char *storage_describe_loss(const char *lost) {
    if (strcmp(lost, DIRECTORY_LOCK) == 0) {
        return "was replaced and locked by another process";
    }
    const bool is_directory = strcmp(lost, DIRECTORY_DATABASE) == 0 || strcmp(lost, DIRECTORY_SNAPSHOTS) == 0;
    return is_directory ? "was deleted, moved or mounted over" : "was deleted or truncated";
}

bool storage_compact(struct storage *storage) {
    return storage->operations->compact(storage);
}

bool storage_compact_lazily(struct storage *storage) {
    const bool is_gathering = storage->operations->gather != NULL && storage->operations->gather(storage);
    return !is_gathering && storage_compact(storage);
}

const char *storage_directory(const struct storage *storage) {
    return storage->directory;
}

uint64_t storage_size_bytes(const struct storage *storage) {
    return storage->operations->size_bytes(storage);
}
