#include "storage/leveldb/verify.h"

#include "storage/leveldb/entries.h"
#include "storage/failure.h"
#include "storage/log_order.h"

#include <inttypes.h>

struct verification {
    struct storage_state state;
    struct record_newest_write newest;
    bool found[RECORD_UNKNOWN];
    struct storage_message *message;
};

static enum storage_error verify_record(struct verification *verification, const leveldb_iterator_t *iterator) {
    static const char *const names[] = {[RECORD_HARD_STATE] = "the hard state",
                                        [RECORD_IDENTITY] = "the identity in the log",
                                        [RECORD_NEWEST_WRITE] = "the number of the newest write",
                                        [RECORD_BASE] = "the base of the log",
                                        [RECORD_SNAPSHOT] = "the name of the snapshot"};
    struct storage_state *state = &verification->state;
    size_t size = 0;
    const char *value = leveldb_iter_value(iterator, &size);
    raft_index index = 0;
    enum record_kind kind = entries_key_kind(iterator, &index);
    if (kind == RECORD_ENTRY) {
        return failure_tell(verification->message, STORAGE_DAMAGED,
                            "the log goes on with entry %" PRIu64 ", but the newest write left entry %" PRIu64
                            " of term %" PRIu64 FAILURE_CURE,
                            index, verification->newest.last.index, verification->newest.last.term);
    }
    if (kind == RECORD_UNKNOWN) {
        return entries_unknown_key(verification->message);
    }
    enum record_error error = record_decode_fact(kind, value, size, state, &verification->newest);
    if (error != RECORD_OK) {
        return entries_bad_record(names[kind], error, verification->message);
    }
    verification->found[kind] = true;
    return STORAGE_OK;
}

/* The base against the snapshot. */
static enum storage_error verify_base(const struct verification *verification) {
    struct raft_entry_id base = verification->state.base;
    struct raft_entry_id covered = verification->state.snapshot.id;
    bool ok =
        base.index < covered.index ? base.term <= covered.term : base.index == covered.index && base.term == covered.term;
    return ok ? STORAGE_OK
              : failure_tell(verification->message, STORAGE_DAMAGED,
                             "the log begins after entry %" PRIu64 " of term %" PRIu64
                             ", but the snapshot covers entry %" PRIu64 " of term %" PRIu64 FAILURE_CURE,
                             base.index, base.term, covered.index, covered.term);
}

/* The facts against each other. */
static enum storage_error verify_agreement(const struct verification *verification) {
    const struct storage_state *state = &verification->state;
    struct storage_message *message = verification->message;
    if (state->hard_state.term < state->last.term) {
        return failure_tell(message, STORAGE_DAMAGED,
                            "the hard state has term %" PRIu64 ", but the last entry has term %" PRIu64 FAILURE_CURE,
                            state->hard_state.term, state->last.term);
    }
    if (state->hard_state.term < state->snapshot.id.term) {
        return failure_tell(message, STORAGE_DAMAGED,
                            "the hard state has term %" PRIu64 ", but the snapshot has term %" PRIu64 FAILURE_CURE,
                            state->hard_state.term, state->snapshot.id.term);
    }
    if (state->last.index < state->base.index) {
        return failure_tell(message, STORAGE_DAMAGED,
                            "the log begins after entry %" PRIu64 ", but the newest write left entry %" PRIu64 FAILURE_CURE,
                            state->base.index, state->last.index);
    }
    return verify_base(verification);
}

/* The log ends where the newest write left it, and the other records begin there. */
static enum storage_error find_end(struct verification *verification, leveldb_iterator_t *iterator) {
    return entries_seek_fact(iterator, RECORD_NEWEST_WRITE) ? verify_record(verification, iterator) : STORAGE_OK;
}

/* Returns true if only sequential entries follow. A step to the first of them would read all that were deleted but still
 * take space, which may be gigabytes. */
static bool precedes_sequential(const struct verification *verification, const leveldb_iterator_t *iterator) {
    return verification->newest.sequential && entries_key_kind(iterator, &(raft_index){0}) == RECORD_NEWEST_WRITE;
}

/* Advances the newest write over the batches that only appended entries, and so stored no number. */
static enum storage_error find_appended(struct verification *verification, leveldb_iterator_t *iterator) {
    struct record_key behind = record_sequential_key(verification->newest.last.index + 1);
    leveldb_iter_seek(iterator, behind.bytes, behind.size);
    if (leveldb_iter_valid(iterator)) {
        leveldb_iter_seek_to_last(iterator);
    }
    if (!leveldb_iter_valid(iterator)) {
        return STORAGE_OK;
    }
    struct raft_entry_id last = {.index = 0};
    if (entries_key_kind(iterator, &last.index) != RECORD_ENTRY || last.index <= verification->newest.last.index) {
        return entries_unknown_key(verification->message);
    }
    enum storage_error error = entries_last_id(iterator, last.index, &last, verification->message);
    if (error == STORAGE_OK) {
        verification->newest = record_after_appends(verification->newest, last);
    }
    return error;
}

/* All that is neither an entry nor between entries: before the first and behind the last. */
static enum storage_error verify_around(struct verification *verification, leveldb_iterator_t *iterator) {
    enum storage_error error = STORAGE_OK;
    leveldb_iter_seek_to_first(iterator);
    while (error == STORAGE_OK && leveldb_iter_valid(iterator) &&
           entries_key_kind(iterator, &(raft_index){0}) != RECORD_ENTRY) {
        if (precedes_sequential(verification, iterator)) {
            return find_appended(verification, iterator);
        }
        error = verify_record(verification, iterator);
        leveldb_iter_next(iterator);
    }
    if (error != STORAGE_OK || !leveldb_iter_valid(iterator)) {
        return error;
    }
    struct record_key behind = record_entry_key(verification->newest.last.index + 1);
    for (leveldb_iter_seek(iterator, behind.bytes, behind.size); error == STORAGE_OK && leveldb_iter_valid(iterator);
         leveldb_iter_next(iterator)) {
        if (precedes_sequential(verification, iterator)) {
            return find_appended(verification, iterator);
        }
        error = verify_record(verification, iterator);
    }
    return error;
}

enum storage_error verify_facts(const struct database *database, struct storage_state *out_state,
                                struct record_newest_write *out_newest, struct storage_message *out_message) {
    struct verification verification = {.message = out_message};
    leveldb_iterator_t *iterator = leveldb_create_iterator(database->handle, database->verified);
    const bool *found = verification.found;
    enum storage_error error = find_end(&verification, iterator);
    if (error == STORAGE_OK && found[RECORD_NEWEST_WRITE]) {
        error = verify_around(&verification, iterator);
    }
    /* First of all: what could not be read looks missing. */
    enum storage_error end = database_end_of_loop(iterator, out_message);
    error = end != STORAGE_OK ? end : error;
    leveldb_iter_destroy(iterator);
    if (error == STORAGE_OK && (!found[RECORD_HARD_STATE] || !found[RECORD_IDENTITY] || !found[RECORD_NEWEST_WRITE])) {
        error = failure_tell(out_message, STORAGE_DAMAGED,
                             "the log lacks its hard state, identity or newest write" FAILURE_CURE);
    }
    verification.state.last = verification.newest.last;
    verification.state.sequential = verification.newest.sequential;
    if (error == STORAGE_OK) {
        error = verify_agreement(&verification);
    }
    if (error == STORAGE_OK) {
        *out_state = verification.state;
        *out_newest = verification.newest;
    }
    return error;
}

enum storage_error verify_entries(const struct database *database, const struct storage_state *state, raft_index first,
                                  struct storage_message *out_message) {
    struct log_order sequence = log_order_begin(state, first, NULL, NULL, out_message);
    return log_order_end(&sequence, entries_visit(database, first, log_order_pass, &sequence, out_message));
}
