#include "server/machine/etcd/txn_check.h"

#include "server/base/memory.h"
#include "server/machine/etcd/key_range.h"
#include "server/machine/btree/pair.h"

#include <stdlib.h>

static const char duplicate_key[] = "etcdserver: duplicate key given in txn request";

const char *etcd_key_validate(struct json_span key) {
    _Static_assert(ETCD_KEY_SIZE_MAX + sizeof(uint64_t) <= PAIR_KEY_SIZE_MAX,
                   "a lease ID and a key must fit in the key of a pair");
    _Static_assert(ETCD_KEY_SIZE_MAX == 4080, "the sentence below names the limit");
    if (key.size == 0) {
        return "etcdserver: key is not provided";
    }
    return key.size > ETCD_KEY_SIZE_MAX ? "etcdserver: a key may have at most 4080 bytes" : NULL;
}

const char *etcd_put_validate(const struct etcd_put *put) {
    const char *error = etcd_key_validate(put->key);
    if (error == NULL && put->ignore_value && put->value.size > 0) {
        error = "etcdserver: value is provided";
    }
    if (error == NULL && put->ignore_lease && put->lease != 0) {
        error = "etcdserver: lease is provided";
    }
    return error;
}

/* -- Operations -- */

static const char *check_txn(const struct etcd_txn *txn, size_t budget);

static const char *check_operations(const struct etcd_list *list, size_t budget) {
    const struct etcd_operation *operations = list->items;
    const char *error = NULL;
    for (size_t i = 0; i < list->count && error == NULL; i++) {
        const struct etcd_operation *operation = &operations[i];
        if (operation->range != NULL) {
            error = etcd_key_validate(operation->range->key);
        } else if (operation->put != NULL) {
            error = etcd_put_validate(operation->put);
        } else if (operation->delete_range != NULL) {
            error = etcd_key_validate(operation->delete_range->key);
        } else if (operation->txn != NULL) {
            error = check_txn(operation->txn, budget);
        } else {
            error = "etcdserver: key not found";
        }
    }
    return error;
}

/* Validates a transaction. Its longest list may have `budget` items, and each nested transaction gets the remainder. */
static const char *check_txn(const struct etcd_txn *txn, size_t budget) {
    size_t count = txn->compare.count;
    count = count > txn->success.count ? count : txn->success.count;
    count = count > txn->failure.count ? count : txn->failure.count;
    if (count > budget) {
        return "etcdserver: too many operations in txn request";
    }
    const struct etcd_compare *compares = txn->compare.items;
    for (size_t i = 0; i < txn->compare.count; i++) {
        const char *error = etcd_key_validate(compares[i].key);
        if (error != NULL) {
            return error;
        }
    }
    const char *error = check_operations(&txn->success, budget - count);
    return error != NULL ? error : check_operations(&txn->failure, budget - count);
}

/* -- Duplicate keys, by etcd's rules. The deletes of a list conflict with all its puts. The deletes of a nested transaction
 * conflict with the puts that are checked after it. The two branches of a transaction may put the same key. -- */

struct write_set {
    struct json_span *puts; /* Owned. */
    size_t put_count;
    size_t put_capacity;
    struct key_range *deletes; /* Owned. */
    size_t delete_count;
    size_t delete_capacity;
};

static void add_put(struct write_set *write_set, struct json_span key) {
    write_set->puts =
        memory_grow(write_set->puts, &write_set->put_capacity, write_set->put_count + 1, sizeof *write_set->puts);
    write_set->puts[write_set->put_count++] = key;
}

static void add_delete(struct write_set *write_set, struct key_range range) {
    write_set->deletes = memory_grow(write_set->deletes, &write_set->delete_capacity, write_set->delete_count + 1,
                                     sizeof *write_set->deletes);
    write_set->deletes[write_set->delete_count++] = range;
}

static void free_write_set(struct write_set *write_set) {
    free(write_set->puts);
    free(write_set->deletes);
}

static bool has_put(const struct write_set *write_set, struct json_span key) {
    for (size_t i = 0; i < write_set->put_count; i++) {
        if (key_compare(write_set->puts[i], key) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_delete(const struct write_set *write_set, struct json_span key) {
    for (size_t i = 0; i < write_set->delete_count; i++) {
        const struct key_range *range = &write_set->deletes[i];
        /* etcd's check ignores a delete of all keys from one on. */
        if (range->kind != KEY_RANGE_FROM && key_range_has(range, key)) {
            return true;
        }
    }
    return false;
}

static bool collect_writes(const struct etcd_list *list, struct write_set *write_set);

/* Adds the writes of both branches of a nested transaction. Returns false if a key is written twice. */
static bool collect_nested_writes(const struct etcd_txn *txn, struct write_set *write_set) {
    struct write_set then = {0};
    struct write_set otherwise = {0};
    bool good = collect_writes(&txn->success, &then) && collect_writes(&txn->failure, &otherwise);
    for (size_t i = 0; good && i < then.put_count; i++) {
        good = !has_put(write_set, then.puts[i]) && !has_delete(write_set, then.puts[i]);
    }
    for (size_t i = 0; good && i < otherwise.put_count; i++) {
        good = !has_put(write_set, otherwise.puts[i]) && !has_delete(write_set, otherwise.puts[i]);
    }
    for (size_t i = 0; good && i < then.put_count; i++) {
        add_put(write_set, then.puts[i]);
    }
    for (size_t i = 0; good && i < otherwise.put_count; i++) {
        add_put(write_set, otherwise.puts[i]);
    }
    for (size_t i = 0; good && i < then.delete_count; i++) {
        add_delete(write_set, then.deletes[i]);
    }
    for (size_t i = 0; good && i < otherwise.delete_count; i++) {
        add_delete(write_set, otherwise.deletes[i]);
    }
    free_write_set(&then);
    free_write_set(&otherwise);
    return good;
}

static bool collect_writes(const struct etcd_list *list, struct write_set *write_set) {
    const struct etcd_operation *operations = list->items;
    for (size_t i = 0; i < list->count; i++) {
        const struct etcd_delete *deletion = operations[i].delete_range;
        if (deletion != NULL) {
            add_delete(write_set, key_range_of(deletion->key, deletion->range_end));
        }
    }
    for (size_t i = 0; i < list->count; i++) {
        if (operations[i].txn != NULL && !collect_nested_writes(operations[i].txn, write_set)) {
            return false;
        }
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct etcd_put *put = operations[i].put;
        if (put != NULL) {
            if (has_put(write_set, put->key) || has_delete(write_set, put->key)) {
                return false;
            }
            add_put(write_set, put->key);
        }
    }
    return true;
}

static bool has_no_duplicates(const struct etcd_list *list) {
    struct write_set write_set = {0};
    bool good = collect_writes(list, &write_set);
    free_write_set(&write_set);
    return good;
}

const char *etcd_txn_validate(const struct etcd_txn *txn) {
    const char *error = check_txn(txn, ETCD_TXN_OPERATIONS_MAX);
    if (error == NULL && !(has_no_duplicates(&txn->success) && has_no_duplicates(&txn->failure))) {
        error = duplicate_key;
    }
    return error;
}
