/* The store in a log store of the program's own (storage/log_store.h). */
#include "storage/directory.h"
#include "storage/failure.h"
#include "storage/file.h"
#include "storage/floor.h"
#include "storage/identity.h"
#include "storage/log_store.h"
#include "storage/record.h"
#include "storage/store.h"

#include "server/base/memory.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FACTS_VERSION = 1 };

struct custom_store {
    struct storage storage;
    struct directory *directory;
    const struct log_store *table;
    void *log;
    pthread_mutex_t reading;         /* Held during the table's `read`: a write also reads, to find a term. */
    uint64_t number;                 /* Of the newest batch. */
    struct log_store_bytes *records; /* Of a batch; kept from batch to batch. */
    size_t record_capacity;
    char *bytes;
    size_t byte_capacity;
};

static struct custom_store *self(struct storage *storage) {
    return (struct custom_store *)storage;
}

static enum storage_error tell_failed(const struct custom_store *store, const char *what, const char *why,
                                      struct storage_message *out_message) {
    return failure_tell(out_message, STORAGE_FAILED, "the log store %.64s %s: %.300s", store->table->name, what,
                        why[0] != '\0' ? why : "no reason given");
}

/* -- The facts: a version, then each record with its key, both behind their sizes -- */

static size_t put_fact(char *facts, size_t at, enum record_kind kind, const char *value, size_t size) {
    struct record_key key = record_key(kind);
    assert(size <= RECORD_SMALL_MAX && at + 2 + key.size + size <= LOG_STORE_FACTS_MAX);
    facts[at++] = (char)key.size;
    memcpy(facts + at, key.bytes, key.size);
    at += key.size;
    facts[at++] = (char)size;
    memcpy(facts + at, value, size);
    return at + size;
}

static size_t encode_facts(const struct storage_state *state, uint64_t number, char facts[LOG_STORE_FACTS_MAX]) {
    char value[RECORD_SMALL_MAX];
    const struct record_newest_write newest = {.number = number, .last = state->last};
    size_t size = 0;
    facts[size++] = FACTS_VERSION;
    size = put_fact(facts, size, RECORD_IDENTITY, value, record_encode_identity(&state->identity, value));
    size = put_fact(facts, size, RECORD_HARD_STATE, value, record_encode_hard_state(state->hard_state, value));
    size = put_fact(facts, size, RECORD_NEWEST_WRITE, value, record_encode_newest_write(newest, value));
    if (state->base.index != 0) {
        size = put_fact(facts, size, RECORD_BASE, value, record_encode_base(state->base, value));
    }
    if (state->snapshot.length != 0) {
        size = put_fact(facts, size, RECORD_SNAPSHOT, value, record_encode_snapshot(&state->snapshot, value));
    }
    return size;
}

static enum record_error decode_facts(const char *facts, size_t size, struct storage_state *state,
                                      struct record_newest_write *newest) {
    bool found[RECORD_UNKNOWN + 1] = {false};
    if (facts[0] != FACTS_VERSION) {
        return RECORD_VERSION;
    }
    for (size_t at = 1; at < size;) {
        size_t key_size = (unsigned char)facts[at++];
        const char *key = facts + at;
        if (size - at < key_size + 1) {
            return RECORD_SHORT;
        }
        at += key_size;
        size_t value_size = (unsigned char)facts[at++];
        if (size - at < value_size) {
            return RECORD_SHORT;
        }
        raft_index index;
        enum record_kind kind = record_key_kind(key, key_size, &index);
        enum record_error error = record_decode_fact(kind, facts + at, value_size, state, newest);
        if (error != RECORD_OK) {
            return error;
        }
        found[kind] = true;
        at += value_size;
    }
    return found[RECORD_IDENTITY] && found[RECORD_HARD_STATE] && found[RECORD_NEWEST_WRITE] ? RECORD_OK : RECORD_SHORT;
}

/* -- Reading -- */

struct taking {
    raft_index first;     /* Of the next record. */
    bool may_begin_later; /* What comes first may have been removed meanwhile: then nothing is taken. */
    bool (*visit)(void *context, const struct raft_entry *entry);
    void *context;
    enum storage_error error;
    struct storage_message *message;
};

static bool take(void *taker, uint64_t index, const void *bytes, size_t size) {
    struct taking *taking = taker;
    struct raft_entry entry;
    if (taking->may_begin_later && index > taking->first) {
        return false;
    }
    taking->may_begin_later = false;
    if (index != taking->first) {
        taking->error = failure_tell(taking->message, STORAGE_DAMAGED,
                                     "entry %" PRIu64 " is missing from the log (%" PRIu64 " comes next)" FAILURE_CURE,
                                     taking->first, index);
        return false;
    }
    enum record_error error = record_decode_entry(index, bytes, size, &entry);
    if (error != RECORD_OK) {
        taking->error = failure_tell(taking->message, error == RECORD_VERSION ? STORAGE_UNUSABLE : STORAGE_DAMAGED,
                                     "entry %" PRIu64 " %s%s", index, record_error_text(error),
                                     error == RECORD_VERSION ? "" : FAILURE_CURE);
        return false;
    }
    taking->first++;
    return taking->visit(taking->context, &entry);
}

static enum storage_error take_records(struct custom_store *store, struct taking *taking, raft_index last) {
    char why[LOG_STORE_MESSAGE_SIZE] = "";
    pthread_mutex_lock(&store->reading);
    bool done = store->table->read(store->log, taking->first, last, take, taking, why, sizeof why);
    pthread_mutex_unlock(&store->reading);
    return taking->error != STORAGE_OK ? taking->error
           : done                      ? STORAGE_OK
                                       : tell_failed(store, "cannot read", why, taking->message);
}

static enum storage_error visit_records(struct custom_store *store, raft_index first, raft_index last,
                                        bool (*visit)(void *context, const struct raft_entry *entry), void *context,
                                        struct storage_message *out_message) {
    struct taking taking = {.first = first, .visit = visit, .context = context, .message = out_message};
    return take_records(store, &taking, last);
}

static enum storage_error custom_store_visit(struct storage *storage, raft_index first,
                                             bool (*visit)(void *context, const struct raft_entry *entry), void *context,
                                             struct storage_message *out_message) {
    raft_index base = storage->state.base.index;
    return visit_records(self(storage), first <= base ? base + 1 : first, UINT64_MAX, visit, context, out_message);
}

static bool add_to_reading(void *context, const struct raft_entry *entry) {
    return store_reading_add(context, entry);
}

static bool is_there(void *context, const struct raft_entry *entry) {
    (void)entry;
    *(bool *)context = true;
    return false;
}

/* Beside writes: touches no field that they change, and reads once, since they may remove records between two readings. */
static enum storage_error custom_store_read(struct storage *storage, struct store_range *range,
                                            struct storage_message *out_message) {
    struct taking taking = {.first = range->first,
                            .may_begin_later = true,
                            .visit = add_to_reading,
                            .context = &range->reading,
                            .message = out_message};
    return take_records(self(storage), &taking, range->last);
}

static enum storage_error custom_store_term_of(struct storage *storage, raft_index index, raft_term *out_term,
                                               struct storage_message *out_message) {
    *out_term = 0;
    enum storage_error error = visit_records(self(storage), index, index, store_take_term, out_term, out_message);
    if (error == STORAGE_OK && *out_term == 0) {
        return failure_tell(out_message, STORAGE_DAMAGED, "entry %" PRIu64 " is missing from the log" FAILURE_CURE, index);
    }
    return error;
}

/* -- Writing -- */

static void encode_records(struct custom_store *store, const struct storage_write *write) {
    size_t bytes = 0;
    for (size_t i = 0; i < write->entry_count; i++) {
        bytes += record_entry_size(&write->entries[i]);
    }
    store->records = memory_grow(store->records, &store->record_capacity, write->entry_count, sizeof *store->records);
    store->bytes = memory_grow(store->bytes, &store->byte_capacity, bytes, 1);
    size_t at = 0;
    for (size_t i = 0; i < write->entry_count; i++) {
        size_t size = record_encode_entry(&write->entries[i], store->bytes + at);
        store->records[i] = (struct log_store_bytes){.bytes = store->bytes + at, .size = size};
        at += size;
    }
}

/* The memory of a large batch is not kept. */
static void let_go(struct custom_store *store) {
    enum { KEPT_BYTES = 4 << 20 };
    if (store->byte_capacity > KEPT_BYTES) {
        free(store->bytes);
        store->bytes = NULL;
        store->byte_capacity = 0;
    }
}

static enum storage_error put(struct custom_store *store, const struct storage_write *write,
                              const struct storage_state *after, struct storage_message *out_message) {
    const struct storage_state *before = &store->storage.state;
    bool replaced = write->replaced_by.index != 0;
    bool truncated = write->truncate_from != 0 && write->truncate_from <= before->last.index;
    char facts[LOG_STORE_FACTS_MAX], why[LOG_STORE_MESSAGE_SIZE] = "";
    encode_records(store, write);
    const struct log_store_write batch = {.remove_from = replaced    ? 1
                                                         : truncated ? write->truncate_from
                                                                     : 0,
                                          .records = store->records,
                                          .count = write->entry_count,
                                          .first = write->entry_count > 0 ? write->entries[0].id.index : 0,
                                          .remove_through =
                                              !replaced && after->base.index > before->base.index ? after->base.index : 0,
                                          .facts = {.bytes = facts, .size = encode_facts(after, store->number + 1, facts)}};
    bool done = store->table->write(store->log, &batch, why, sizeof why);
    let_go(store);
    return done ? STORAGE_OK : tell_failed(store, "cannot write", why, out_message);
}

static enum storage_error custom_store_write(struct storage *storage, const struct storage_write *write,
                                             struct storage_message *out_message) {
    struct custom_store *store = self(storage);
    struct storage_state after;
    enum storage_error error = store_state_after(storage, write, &after, out_message);
    if (error == STORAGE_OK) {
        error = put(store, write, &after, out_message);
    }
    if (error == STORAGE_OK) {
        storage->state = after;
        store->number++;
    }
    return error;
}

/* -- The rest of the table -- */

static void custom_store_room(struct storage *storage, struct storage_room *out_room) {
    (void)storage;
    *out_room = STORAGE_ROOM_UNKNOWN;
}

static bool custom_store_compact(struct storage *storage) {
    (void)storage; /* It was told with the batch. */
    return true;
}

static uint64_t custom_store_size_bytes(const struct storage *storage) {
    return directory_size_bytes(((const struct custom_store *)storage)->directory);
}

/* The facts have no commit index, so the file `floor` carries it from a clean stop to the next start. A failure is
 * harmless: the leader sends the index again. */
static void save_commit_index(const struct custom_store *store) {
    const struct storage_state *state = &store->storage.state;
    const struct floor floor = {.newest = {.number = store->number, .last = state->last},
                                .commit_index = state->commit_index};
    file_close(floor_create(store->directory->descriptor, &floor));
}

/* Trusts the file only if the log is exactly as it was then: an older raftd leaves the file behind. */
static void load_commit_index(struct custom_store *store) {
    struct storage_state *state = &store->storage.state;
    struct floor floor;
    if (floor_read(store->directory->descriptor, &floor) && floor.newest.number == store->number &&
        floor.newest.last.index == state->last.index && floor.newest.last.term == state->last.term &&
        floor.commit_index <= state->last.index) {
        state->commit_index = floor.commit_index;
    }
    (void)unlinkat(store->directory->descriptor, FLOOR_NAME, 0);
}

static void custom_store_close(struct storage *storage) {
    struct custom_store *store = self(storage);
    if (storage->state.commit_index > 0 && !storage->failed) {
        save_commit_index(store);
    }
    if (store->log != NULL) {
        store->table->close(store->log);
    }
    directory_close(store->directory);
    pthread_mutex_destroy(&store->reading);
    free(store->records);
    free(store->bytes);
    free(store);
}

static const struct store_operations operations = {.close = custom_store_close,
                                                   .visit = custom_store_visit,
                                                   .write = custom_store_write,
                                                   .read = custom_store_read,
                                                   .room = custom_store_room,
                                                   .term_of = custom_store_term_of,
                                                   .compact = custom_store_compact,
                                                   .size_bytes = custom_store_size_bytes};

/* -- Opening -- */

static bool is_whole(const struct log_store *table) {
    return table->abi_version == LOG_STORE_ABI_VERSION && table->table_size >= sizeof *table && table->name != NULL &&
           table->open != NULL && table->close != NULL && table->facts != NULL && table->read != NULL &&
           table->write != NULL;
}

/* Nothing of raftd's own store is there: an entry acknowledged in one must not be looked for in another. */
static enum storage_error check_directory(const struct directory *directory, struct storage_message *out_message) {
    static const char *const own[] = {DIRECTORY_DATABASE, DIRECTORY_CREATING, IDENTITY_NAME};
    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++) {
        struct stat about;
        if (fstatat(directory->descriptor, own[i], &about, AT_SYMLINK_NOFOLLOW) == 0) {
            return failure_tell(out_message, STORAGE_UNUSABLE,
                                "the data directory %.200s holds raftd's own log (%s): a custom log store needs a "
                                "different data directory",
                                directory->path, own[i]);
        }
        if (errno != ENOENT) {
            return failure_tell(out_message, STORAGE_FAILED, "cannot look at %.200s/%s: %s", directory->path, own[i],
                                strerror(errno));
        }
    }
    return STORAGE_OK;
}

/* The facts against each other; the records are checked as they are read. */
static enum storage_error check_facts(const struct storage_state *state, struct storage_message *out_message) {
    raft_index covered = state->snapshot.id.index;
    bool fit = state->base.index <= covered && covered <= state->last.index && state->last.term <= state->hard_state.term;
    return fit ? STORAGE_OK
               : failure_tell(out_message, STORAGE_DAMAGED, "the log's metadata (facts) is inconsistent" FAILURE_CURE);
}

static enum storage_error begin_anew(struct custom_store *store, raft_node_id node_id,
                                     struct storage_message *out_message) {
    bool found = false;
    struct storage_message ignored;
    enum storage_error error = visit_records(store, 1, UINT64_MAX, is_there, &found, &ignored);
    if (found || error == STORAGE_DAMAGED || error == STORAGE_UNUSABLE) {
        return failure_tell(out_message, STORAGE_DAMAGED,
                            "the log store %.64s has records but no metadata (facts)" FAILURE_CURE, store->table->name);
    }
    if (error != STORAGE_OK) {
        return failure_tell(out_message, error, "%s", ignored.text);
    }
    store->storage.state = (struct storage_state){.identity = identity_make(node_id)};
    return store_write(&store->storage, &(struct storage_write){.entry_count = 0}, out_message);
}

static enum storage_error load(struct custom_store *store, raft_node_id node_id, struct storage_message *out_message) {
    char facts[LOG_STORE_FACTS_MAX], why[LOG_STORE_MESSAGE_SIZE] = "";
    size_t size = 0;
    struct record_newest_write newest = {.number = 0};
    struct storage_state *state = &store->storage.state;
    if (!store->table->facts(store->log, facts, &size, why, sizeof why)) {
        return tell_failed(store, "cannot read its metadata (facts)", why, out_message);
    }
    if (size == 0) {
        return begin_anew(store, node_id, out_message);
    }
    enum record_error error = size > sizeof facts ? RECORD_VALUE : decode_facts(facts, size, state, &newest);
    if (error != RECORD_OK) {
        return failure_tell(out_message, error == RECORD_VERSION ? STORAGE_UNUSABLE : STORAGE_DAMAGED,
                            "the metadata (facts) of the log store %.64s %s%s", store->table->name,
                            record_error_text(error), error == RECORD_VERSION ? "" : FAILURE_CURE);
    }
    if (state->identity.node_id != node_id) {
        return failure_tell(out_message, STORAGE_WRONG_NODE,
                            "the log in %.200s belongs to node %" PRIu64 ", not to node %" PRIu64, store->directory->path,
                            state->identity.node_id, node_id);
    }
    store->number = newest.number;
    state->last = newest.last;
    return check_facts(state, out_message);
}

enum storage_error storage_open_custom(const struct log_store *log, void *context, const char *directory,
                                       raft_node_id node_id, struct storage **out_storage,
                                       struct storage_message *out_message) {
    char why[LOG_STORE_MESSAGE_SIZE] = "";
    if (!is_whole(log)) {
        return failure_tell(out_message, STORAGE_UNUSABLE,
                            "the function table of the log store is incomplete, or its version is not %d",
                            LOG_STORE_ABI_VERSION);
    }
    struct custom_store *store = memory_zalloc(sizeof *store);
    store->storage.operations = &operations;
    store->table = log;
    pthread_mutex_init(&store->reading, NULL);
    enum storage_error error = directory_open(directory, &store->directory, out_message);
    if (error == STORAGE_OK) {
        store->storage.directory = store->directory->path;
        error = check_directory(store->directory, out_message);
    }
    if (error == STORAGE_OK && (store->log = log->open(context, directory, why, sizeof why)) == NULL) {
        error = tell_failed(store, "cannot be opened", why, out_message);
    }
    if (error == STORAGE_OK) {
        error = load(store, node_id, out_message);
    }
    if (error != STORAGE_OK) {
        custom_store_close(&store->storage);
        return error;
    }
    load_commit_index(store);
    *out_storage = &store->storage;
    return STORAGE_OK;
}
