/* A transaction runs in three passes, as in etcd. The first chooses all branches, nested ones included, from the state
 * before the transaction. The second validates the operations of these branches, puts before ranges. The third executes
 * them. */
#include "server/machine/etcd/txn.h"

#include "server/base/min_max.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/etcd/lease_id.h"
#include "server/machine/etcd/listing.h"
#include "server/machine/etcd/txn_check.h"

#include <assert.h>
#include <string.h>

/* These prices decide the results of commands. The outermost operations are free, because --max-txn-ops limits them. */
enum {
    NESTED_OPERATION_UNITS = 16,
    COPIED_BYTE_COST = 16 /* A copy takes new memory, and the history keeps the original. A budget buys 24 MB. */
};

/* -- Comparisons -- */

static int compare_numbers(int64_t left, int64_t right) {
    return (left > right) - (left < right);
}

static bool kv_matches(const struct etcd_compare *compare, const struct kv *kv) {
    int order = 0;
    switch (compare->target) {
    case ETCD_VERSION:
        order = compare_numbers(kv->version, compare->version);
        break;
    case ETCD_CREATE:
        order = compare_numbers(kv->create_revision, compare->create_revision);
        break;
    case ETCD_MOD:
        order = compare_numbers(kv->mod_revision, compare->mod_revision);
        break;
    case ETCD_VALUE:
        order = key_compare(kv->value, compare->value);
        break;
    case ETCD_LEASE:
        order = compare_numbers(kv->lease, compare->lease);
        break;
    default:
        break;
    }
    switch (compare->result) {
    case ETCD_EQUAL:
        return order == 0;
    case ETCD_GREATER:
        return order > 0;
    case ETCD_LESS:
        return order < 0;
    case ETCD_NOT_EQUAL:
        return order != 0;
    default:
        return true;
    }
}

/* Returns true if every key in the range satisfies the comparison. If the range has no key, all numbers are 0 and every
 * comparison of the value fails. The result is meaningless if the budget is exceeded. */
static bool evaluate_compare(const struct store *store, const struct etcd_compare *compare, struct work_budget *budget) {
    struct key_range range = key_range_of(compare->key, compare->range_end);
    struct cow_cursor cursor = cow_cursor_seek(&store->keys, range.begin.data, range.begin.size, false);
    const struct pair *pair = etcd_range_next(&cursor, &range);
    if (pair == NULL) {
        return compare->target != ETCD_VALUE && kv_matches(compare, &(struct kv){0});
    }
    if (range.kind != KEY_RANGE_ONE && compare->target == ETCD_CREATE && compare->result == ETCD_GREATER) {
        /* Locks compare all of their waiters this way (candidate.c). The oldest key decides. */
        struct kv oldest = kv_of(etcd_range_find_oldest(&store->keys, &range));
        return kv_matches(compare, &oldest);
    }
    for (; pair != NULL; pair = etcd_range_next(&cursor, &range)) {
        struct kv kv = kv_of(pair);
        size_t bytes = kv.key.size + (compare->target == ETCD_VALUE ? compare->value.size : 0);
        bytes = MIN(bytes, kv_size(pair));
        work_count(0, bytes);
        if (!work_spend(budget, 1, bytes) || !kv_matches(compare, &kv)) {
            return false;
        }
    }
    return true;
}

/* Returns the operations of the chosen branch. */
static struct etcd_operation *chosen_branch(const struct etcd_txn *txn, size_t *out_count) {
    const struct etcd_list *list = txn->succeeded ? &txn->success : &txn->failure;
    *out_count = list->count;
    return list->items;
}

static void choose_branches(const struct store *store, struct etcd_txn *txn, struct work_budget *budget) {
    const struct etcd_compare *compares = txn->compare.items;
    txn->succeeded = true;
    for (size_t i = 0; i < txn->compare.count && txn->succeeded; i++) {
        txn->succeeded = evaluate_compare(store, &compares[i], budget);
    }
    size_t count;
    struct etcd_operation *operations = chosen_branch(txn, &count);
    for (size_t i = 0; i < count; i++) {
        if (operations[i].txn != NULL) {
            choose_branches(store, operations[i].txn, budget);
        }
    }
}

/* -- Validation -- */

/* Rejects a put whose lease is unknown or full. */
static const struct etcd_error *check_lease(const struct store *store, const struct etcd_put *put) {
    struct lease lease;
    if (put->lease == 0) {
        return NULL;
    }
    if (!leases_find(&store->leases, put->lease, &lease)) {
        return &etcd_error_lease_not_found;
    }
    const struct pair *before = store_get(store, put->key);
    bool attached = before != NULL && kv_of(before).lease == put->lease;
    return lease.keys >= store_limits(store)->lease_keys && !attached ? &etcd_error_lease_full[store->level >= STORE_LEVEL]
                                                                      : NULL;
}

/* Rejects a put that keeps the value or the lease of a key that does not exist. */
static const struct etcd_error *check_key_exists(const struct store *store, const struct etcd_put *put) {
    bool keeps = put->ignore_value || put->ignore_lease;
    return keeps && store_get(store, put->key) == NULL ? &etcd_error_key_not_found : NULL;
}

static const struct etcd_error *check_put(const struct store *store, const struct etcd_operation *operation) {
    if (operation->put == NULL) {
        return NULL;
    }
    const struct etcd_error *error = check_key_exists(store, operation->put);
    error = error != NULL ? error : check_lease(store, operation->put);
    /* From MACHINE_LEVEL_EVENTS on, a put checks for space when it runs. Below, the puts together can exceed the limit. */
    return error == &etcd_error_lease_full[1] && store->level >= MACHINE_LEVEL_EVENTS ? NULL : error;
}

static const struct etcd_error *check_range(const struct store *store, const struct etcd_operation *operation) {
    const struct etcd_range *range = operation->range;
    if (range == NULL) {
        return NULL;
    }
    /* In a transaction, etcd also compares a negative revision with the compacted one. */
    if (store->level >= MACHINE_LEVEL_EVENTS && range->revision < 0 && range->revision < store->compacted) {
        return &etcd_error_compacted;
    }
    return etcd_listing_check_revision(store, range);
}

static const struct etcd_error *
check_operations(const struct store *store, const struct etcd_txn *txn,
                 const struct etcd_error *(*check)(const struct store *store, const struct etcd_operation *operation)) {
    size_t count;
    const struct etcd_operation *operations = chosen_branch(txn, &count);
    const struct etcd_error *error = NULL;
    for (size_t i = 0; i < count && error == NULL; i++) {
        error =
            operations[i].txn != NULL ? check_operations(store, operations[i].txn, check) : check(store, &operations[i]);
    }
    return error;
}

/* -- Execution -- */

static void put_key(struct store *store, const struct etcd_put *put, struct json_writer *writer) {
    const struct pair *before = put->ignore_value || put->ignore_lease ? store_get(store, put->key) : NULL;
    struct json_span value = put->value;
    int64_t lease = put->lease;
    if (before != NULL && put->ignore_value) {
        value = kv_of(before).value;
    }
    if (before != NULL && put->ignore_lease) {
        lease = kv_of(before).lease;
    }
    const struct pair *previous = store_put(store, put->key, value, lease);
    json_write_object_begin(writer);
    reply_header(writer, store_revision(store));
    reply_kv_member(writer, "prev_kv", put->prev_kv ? previous : NULL);
    json_write_object_end(writer);
}

/* Writes the response first, so that a deletion whose response is too large need not be undone. */
static const struct etcd_error *delete_keys(struct store *store, const struct etcd_delete *request,
                                            struct json_writer *writer) {
    struct key_range range = key_range_of(request->key, request->range_end);
    uint64_t count = key_range_count(&range, &store->keys);
    if (!store_may_delete(store, count)) {
        return store->level < MACHINE_LEVEL_EVENTS ? &etcd_error_too_many_deleted : &etcd_error_request_deletes_too_many;
    }
    json_write_object_begin(writer);
    reply_header(writer, count > 0 ? store->revision + 1 : store_revision(store));
    reply_int64(writer, "deleted", (int64_t)count);
    if (request->prev_kv && count > 0) {
        struct cow_cursor cursor = cow_cursor_seek(&store->keys, range.begin.data, range.begin.size, false);
        json_write_member_array_begin(writer, "prev_kvs");
        for (uint64_t i = 0; i < count && writer->size <= REPLY_BYTES_MAX; i++) {
            reply_kv(writer, cow_cursor_next(&cursor), false);
        }
        json_write_array_end(writer);
    }
    json_write_object_end(writer);
    if (writer->size > REPLY_BYTES_MAX) {
        return &etcd_error_too_large;
    }
    store_delete_range(store, &range);
    return NULL;
}

/* The access that the operations of a transaction have to the store. */
struct access {
    const struct store *readable;
    struct store *writable; /* The same store; NULL in a query. */
    struct store_budget *budget;
};

static const struct etcd_error *run_txn(struct access store, const struct etcd_txn *txn, struct json_writer *writer);

/* Charges the budget for a value that a put has copied. Any other value is part of the request, whose size is limited. */
static const struct etcd_error *spend_on_put(struct access store, const struct etcd_put *put) {
    size_t copied = put->ignore_value ? store_get(store.readable, put->key)->value_size : 0;
    return work_spend(&store.budget->work, 0, COPIED_BYTE_COST * copied) ? NULL : &etcd_error_too_much_work;
}

static const struct etcd_error *run_operation(struct access store, const struct etcd_operation *operation,
                                              struct json_writer *writer) {
    const struct etcd_error *error = NULL;
    json_write_object_begin(writer);
    if (operation->range != NULL) {
        json_write_name(writer, "response_range");
        error = etcd_range_write(store.readable, operation->range, store.budget, writer);
    } else if (operation->put != NULL) {
        json_write_name(writer, "response_put");
        error = store.readable->level >= MACHINE_LEVEL_EVENTS ? check_lease(store.readable, operation->put) : NULL;
        if (error == NULL) {
            put_key(store.writable, operation->put, writer);
            error = writer->size > REPLY_BYTES_MAX ? &etcd_error_too_large : spend_on_put(store, operation->put);
        }
    } else if (operation->delete_range != NULL) {
        assert(store.writable != NULL);
        json_write_name(writer, "response_delete_range");
        error = delete_keys(store.writable, operation->delete_range, writer);
    } else {
        json_write_member_object_begin(writer, "response_txn");
        reply_header(writer, 0);
        error = run_txn(store, operation->txn, writer);
    }
    if (error == NULL) {
        json_write_object_end(writer);
    }
    return error;
}

/* Executes the chosen branch, writes the members that follow the header, and closes the object. */
static const struct etcd_error *run_txn(struct access store, const struct etcd_txn *txn, struct json_writer *writer) {
    size_t count;
    const struct etcd_operation *operations = chosen_branch(txn, &count);
    json_write_optional_bool(writer, "succeeded", txn->succeeded);
    if (count > 0) {
        json_write_member_array_begin(writer, "responses");
        for (size_t i = 0; i < count; i++) {
            const struct etcd_error *error = run_operation(store, &operations[i], writer);
            if (error != NULL) {
                return error;
            }
        }
        json_write_array_end(writer);
    }
    json_write_object_end(writer);
    return NULL;
}

static const struct etcd_error *commit_or_undo(struct store *store, const struct etcd_error *error) {
    if (error != NULL) {
        store_undo(store);
    }
    store_end(store);
    return error;
}

const struct etcd_error *etcd_put_run(struct store *store, const struct etcd_put *put, struct json_writer *writer) {
    const struct etcd_error *error = check_lease(store, put);
    error = error != NULL ? error : check_key_exists(store, put);
    if (error == NULL) {
        store_begin(store);
        put_key(store, put, writer);
        error = commit_or_undo(store, writer->size > REPLY_BYTES_MAX ? &etcd_error_too_large : NULL);
    }
    return error;
}

const struct etcd_error *etcd_delete_run(struct store *store, const struct etcd_delete *request,
                                         struct json_writer *writer) {
    store_begin(store);
    return commit_or_undo(store, delete_keys(store, request, writer));
}

/* Makes the header the first member of the writer's object. It is written last, because it needs the final revision. */
static void insert_header(struct json_writer *writer, int64_t revision) {
    struct json_writer head = {0};
    json_write_object_begin(&head);
    reply_header(&head, revision);
    json_write_bytes(&head, ",", writer->size > strlen("{}") ? 1 : 0);
    json_writer_reserve(writer, head.size);
    memmove(writer->data + head.size, writer->data + 1, writer->size - 1);
    memcpy(writer->data, head.data, head.size);
    writer->size += head.size - 1;
    json_writer_discard(&head);
}

static const struct etcd_error *execute_txn(struct access store, struct etcd_txn *txn, struct json_writer *writer) {
    if (work_spend(&store.budget->work, NESTED_OPERATION_UNITS * etcd_txn_count_nested(txn), 0)) {
        choose_branches(store.readable, txn, &store.budget->work);
    }
    if (work_is_exceeded(&store.budget->work)) {
        return &etcd_error_too_much_work;
    }
    const struct etcd_error *error = check_operations(store.readable, txn, check_put);
    error = error != NULL ? error : check_operations(store.readable, txn, check_range);
    if (error != NULL) {
        return error;
    }
    assert(writer->size == 0);
    json_write_object_begin(writer);
    error = run_txn(store, txn, writer);
    if (error == NULL) {
        insert_header(writer, store_revision(store.readable));
    }
    return error;
}

const struct etcd_error *etcd_txn_run(struct store *store, struct etcd_txn *txn, struct json_writer *writer) {
    store_begin(store);
    struct store_budget budget = store_budget(store, true);
    return commit_or_undo(store, execute_txn((struct access){store, store, &budget}, txn, writer));
}

/* -- raftd's own commands -- */

/* Removes the lease that a key has just left, if it is empty and its ID would reveal the key. */
static void remove_revealing_lease(struct store *store, int64_t id, struct json_span key) {
    struct lease lease;
    if (store->has_secret && lease_id_reveals_key(id, key) && leases_find(&store->leases, id, &lease) && lease.keys == 0) {
        leases_remove(&store->leases, id);
    }
}

const struct etcd_error *etcd_expiring_put_run(struct store *store, uint64_t index, const struct etcd_expiring_put *put,
                                               struct json_writer *writer) {
    struct etcd_txn conditions = {.compare = put->compare};
    int64_t id = 0;
    struct store_budget budget = store_budget(store, true);
    choose_branches(store, &conditions, &budget.work);
    if (work_is_exceeded(&budget.work)) {
        return &etcd_error_too_much_work;
    }
    bool succeeded = conditions.succeeded != put->negate;
    if (succeeded) {
        int64_t ttl_s = (put->ttl_ms + 999) / 1000; /* For keep-alives. The first expiry is exact. */
        id = lease_id_for_key(store, index, put->key);
        leases_set(&store->leases, id, MAX(ttl_s, LEASE_TTL_MIN_S), store->now_ms + (uint64_t)put->ttl_ms);
        store_attach_orphans(store);
        store_begin(store);
        const struct pair *previous = store_put(store, put->key, put->value, id);
        int64_t previous_lease = previous != NULL ? kv_of(previous).lease : 0;
        store_end(store);
        remove_revealing_lease(store, previous_lease, put->key);
    }
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    json_write_optional_bool(writer, "succeeded", succeeded);
    reply_int64(writer, "ID", id);
    json_write_object_end(writer);
    return NULL;
}

void etcd_prefix_deletion_run(struct store *store, struct json_span prefix, struct json_writer *writer) {
    char end[PAIR_KEY_SIZE_MAX];
    struct key_range range = {.begin = prefix.size > 0 ? prefix : json_span_of(""), .end = {end, 0}};
    range.kind = key_walk_find_prefix_end(prefix, end, &range.end.size) ? KEY_RANGE_UP_TO : KEY_RANGE_FROM;
    uint64_t count = key_range_count(&range, &store->keys);
    store_begin(store);
    store_delete_range(store, &range);
    store_end(store);
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    reply_int64(writer, "deleted", (int64_t)count);
    json_write_object_end(writer);
}

/* -- Queries -- */

bool etcd_txn_is_read_only(const struct etcd_txn *txn) {
    const struct etcd_operation *operation;
    for (size_t i = 0; (operation = etcd_txn_operation(txn, i)) != NULL; i++) {
        if (operation->put != NULL || operation->delete_range != NULL ||
            (operation->txn != NULL && !etcd_txn_is_read_only(operation->txn))) {
            return false;
        }
    }
    return true;
}

bool etcd_txn_is_serializable(const struct etcd_txn *txn) {
    const struct etcd_operation *operation;
    for (size_t i = 0; (operation = etcd_txn_operation(txn, i)) != NULL; i++) {
        if (operation->range == NULL || !operation->range->serializable) {
            return false;
        }
    }
    return txn->success.count + txn->failure.count > 0;
}

const struct etcd_error *etcd_txn_query(const struct store *store, struct etcd_txn *txn, struct json_writer *writer) {
    assert(etcd_txn_is_read_only(txn));
    struct store_budget budget = store_budget(store, false);
    return execute_txn((struct access){.readable = store, .budget = &budget}, txn, writer);
}
