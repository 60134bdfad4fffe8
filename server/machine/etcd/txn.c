/* A transaction goes through its operations three times, as etcd does: which branches are taken, nested ones included, is
 * decided by the state before it; then the operations of these branches are judged, puts before ranges; then they are done.
 */
#include "server/machine/etcd/txn.h"

#include "server/base/memory.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/listing.h"
#include "server/machine/etcd/range.h"

#include <assert.h>
#include <stdlib.h>

/* -- Comparisons -- */

static int compare_numbers(int64_t left, int64_t right) {
    return (left > right) - (left < right);
}

static bool is_as_said(const struct etcd_compare *compare, const struct kv *kv) {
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

/* Of a range, every key must be as said. The numbers of a key that is not there are 0, and it has no value to compare. */
static bool holds(const struct store *store, const struct etcd_compare *compare) {
    struct key_range range = key_range_of(compare->key, compare->range_end);
    struct cow_cursor cursor = cow_cursor_seek(&store->keys, range.begin.data, range.begin.size, false);
    const struct pair *pair = etcd_range_next(&cursor, &range);
    if (pair == NULL) {
        return compare->target != ETCD_VALUE && is_as_said(compare, &(struct kv){0});
    }
    for (; pair != NULL; pair = etcd_range_next(&cursor, &range)) {
        struct kv kv = kv_of(pair);
        if (!is_as_said(compare, &kv)) {
            return false;
        }
    }
    return true;
}

/* The operations of the branch that is taken. */
static struct etcd_operation *taken(const struct etcd_txn *txn, size_t *out_count) {
    const struct etcd_list *list = txn->succeeded ? &txn->success : &txn->failure;
    *out_count = list->count;
    return list->items;
}

static void decide(const struct store *store, struct etcd_txn *txn) {
    const struct etcd_compare *compares = txn->compare.items;
    txn->succeeded = true;
    for (size_t i = 0; i < txn->compare.count && txn->succeeded; i++) {
        txn->succeeded = holds(store, &compares[i]);
    }
    size_t count;
    struct etcd_operation *operations = taken(txn, &count);
    for (size_t i = 0; i < count; i++) {
        if (operations[i].txn != NULL) {
            decide(store, operations[i].txn);
        }
    }
}

/* -- Judgement -- */

static const struct fault *judge_lease(const struct store *store, const struct etcd_put *put) {
    struct lease lease;
    if (put->lease == 0) {
        return NULL;
    }
    if (!leases_find(&store->leases, put->lease, &lease)) {
        return &fault_lease_not_found;
    }
    const struct pair *before = store_get(store, put->key);
    bool has_it = before != NULL && kv_of(before).lease == put->lease;
    return lease.keys >= store_limits(store)->lease_keys && !has_it ? &fault_lease_full[store->level >= STORE_LEVEL] : NULL;
}

static const struct fault *judge_kept(const struct store *store, const struct etcd_put *put) {
    bool keeps = put->ignore_value || put->ignore_lease;
    return keeps && store_get(store, put->key) == NULL ? &fault_key_not_found : NULL;
}

static const struct fault *judge_put(const struct store *store, const struct etcd_operation *operation) {
    if (operation->put == NULL) {
        return NULL;
    }
    const struct fault *fault = judge_kept(store, operation->put);
    return fault != NULL ? fault : judge_lease(store, operation->put);
}

static const struct fault *judge_range(const struct store *store, const struct etcd_operation *operation) {
    return operation->range != NULL ? etcd_listing_fault(store, operation->range) : NULL;
}

static const struct fault *judge(const struct store *store, const struct etcd_txn *txn,
                                 const struct fault *(*with)(const struct store *store,
                                                             const struct etcd_operation *operation)) {
    size_t count;
    const struct etcd_operation *operations = taken(txn, &count);
    const struct fault *fault = NULL;
    for (size_t i = 0; i < count && fault == NULL; i++) {
        fault = operations[i].txn != NULL ? judge(store, operations[i].txn, with) : with(store, &operations[i]);
    }
    return fault;
}

/* -- Doing it -- */

static void put_key(struct store *store, const struct etcd_put *put, struct json_writer *writer) {
    const struct pair *before = store_get(store, put->key);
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

static const struct fault *delete_keys(struct store *store, const struct etcd_delete *asked, struct json_writer *writer) {
    struct key_range range = key_range_of(asked->key, asked->range_end);
    struct cow_cursor cursor = cow_cursor_seek(&store->keys, range.begin.data, range.begin.size, false);
    const struct pair **found = NULL;
    size_t capacity = 0;
    size_t count = 0;
    const struct pair *pair;
    while (count <= STORE_DELETED_MAX && (pair = etcd_range_next(&cursor, &range)) != NULL) {
        found = memory_grow(found, &capacity, count + 1, sizeof *found);
        found[count++] = pair;
    }
    const struct fault *fault = count > STORE_DELETED_MAX ? &fault_too_many_deleted : NULL;
    for (size_t i = 0; i < count && fault == NULL; i++) {
        store_delete(store, kv_key(found[i])); /* The history keeps the pair. */
    }
    json_write_object_begin(writer);
    reply_header(writer, store_revision(store));
    reply_int64(writer, "deleted", (int64_t)count);
    if (asked->prev_kv && count > 0 && fault == NULL) {
        json_write_name(writer, "prev_kvs");
        json_write_array_begin(writer);
        for (size_t i = 0; i < count && writer->size <= REPLY_BYTES_MAX; i++) {
            reply_kv(writer, found[i], false);
        }
        json_write_array_end(writer);
    }
    json_write_object_end(writer);
    free((void *)found);
    return fault != NULL ? fault : writer->size > REPLY_BYTES_MAX ? &fault_too_large : NULL;
}

/* The store as the operations of a transaction may use it. */
struct access {
    const struct store *readable;
    struct store *writable; /* The same store; NULL in a query. */
};

static const struct fault *run_txn(struct access store, const struct etcd_txn *txn, struct json_writer *writer);

static const struct fault *run_operation(struct access store, const struct etcd_operation *operation,
                                         struct json_writer *writer) {
    const struct fault *fault = NULL;
    json_write_object_begin(writer);
    if (operation->range != NULL) {
        json_write_name(writer, "response_range");
        fault = etcd_range_write(store.readable, operation->range, writer);
    } else if (operation->put != NULL) {
        json_write_name(writer, "response_put");
        put_key(store.writable, operation->put, writer);
        fault = writer->size > REPLY_BYTES_MAX ? &fault_too_large : NULL;
    } else if (operation->delete_range != NULL) {
        json_write_name(writer, "response_delete_range");
        fault = delete_keys(store.writable, operation->delete_range, writer);
    } else {
        json_write_name(writer, "response_txn");
        json_write_object_begin(writer);
        reply_header(writer, 0);
        fault = run_txn(store, operation->txn, writer);
    }
    if (fault == NULL) {
        json_write_object_end(writer);
    }
    return fault;
}

/* Writes what follows the header, to the end of the object. */
static const struct fault *run_txn(struct access store, const struct etcd_txn *txn, struct json_writer *writer) {
    size_t count;
    const struct etcd_operation *operations = taken(txn, &count);
    reply_true(writer, "succeeded", txn->succeeded);
    if (count > 0) {
        json_write_name(writer, "responses");
        json_write_array_begin(writer);
        for (size_t i = 0; i < count; i++) {
            const struct fault *fault = run_operation(store, &operations[i], writer);
            if (fault != NULL) {
                return fault;
            }
        }
        json_write_array_end(writer);
    }
    json_write_object_end(writer);
    return NULL;
}

static const struct fault *end(struct store *store, const struct fault *fault) {
    if (fault != NULL) {
        store_undo(store);
    }
    store_end(store);
    return fault;
}

const struct fault *etcd_put_run(struct store *store, const struct etcd_put *put, struct json_writer *writer) {
    const struct fault *fault = judge_lease(store, put);
    fault = fault != NULL ? fault : judge_kept(store, put);
    if (fault == NULL) {
        store_begin(store);
        put_key(store, put, writer);
        fault = end(store, writer->size > REPLY_BYTES_MAX ? &fault_too_large : NULL);
    }
    return fault;
}

const struct fault *etcd_delete_run(struct store *store, const struct etcd_delete *taken_out, struct json_writer *writer) {
    store_begin(store);
    return end(store, delete_keys(store, taken_out, writer));
}

static const struct fault *execute_txn(struct access store, struct etcd_txn *txn, struct json_writer *writer) {
    decide(store.readable, txn);
    const struct fault *fault = judge(store.readable, txn, judge_put);
    fault = fault != NULL ? fault : judge(store.readable, txn, judge_range);
    if (fault != NULL) {
        return fault;
    }
    /* The header has the revision after all that is done: what follows it is written first. */
    struct json_writer rest = {0};
    json_write_object_begin(&rest);
    fault = run_txn(store, txn, &rest);
    int64_t revision = store_revision(store.readable);
    if (fault == NULL) {
        json_write_object_begin(writer);
        reply_header(writer, revision);
        if (rest.size > 2) { /* More than its two brackets. */
            json_write_bytes(writer, ",", 1);
            json_write_bytes(writer, rest.data + 1, rest.size - 2);
        }
        json_write_object_end(writer);
    }
    json_writer_discard(&rest);
    return fault;
}

const struct fault *etcd_txn_run(struct store *store, struct etcd_txn *txn, struct json_writer *writer) {
    store_begin(store);
    return end(store, execute_txn((struct access){.readable = store, .writable = store}, txn, writer));
}

/* -- Queries -- */

static bool are_read_only(const struct etcd_list *list) {
    const struct etcd_operation *operations = list->items;
    for (size_t i = 0; i < list->count; i++) {
        const struct etcd_operation *operation = &operations[i];
        if (operation->put != NULL || operation->delete_range != NULL ||
            (operation->txn != NULL && !etcd_txn_is_read_only(operation->txn))) {
            return false;
        }
    }
    return true;
}

bool etcd_txn_is_read_only(const struct etcd_txn *txn) {
    return are_read_only(&txn->success) && are_read_only(&txn->failure);
}

const struct fault *etcd_txn_query(const struct store *store, struct etcd_txn *txn, struct json_writer *writer) {
    assert(etcd_txn_is_read_only(txn));
    return execute_txn((struct access){.readable = store}, txn, writer);
}
