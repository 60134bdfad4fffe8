#include "server/machine/etcd/txn_check.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/machine/etcd/key_range.h"
#include "server/machine/btree/pair.h"
#include "server/machine/registry.h"

#include <search.h>
#include <stdlib.h>

/* More than a request of 1.5 MiB holds of puts with 32 bytes. It rises if a flat transaction may have more in its lists. */
enum { NESTED_OPERATIONS_MAX = 50000 };

static const char duplicate_key[] = "etcdserver: duplicate key given in txn request";
static const char key_too_long[] = "etcdserver: a key may have at most 4080 bytes";
static const char too_many_operations[] = "etcdserver: too many operations in txn request";

enum limit etcd_limit_of_invalid(const char *error) {
    return error == key_too_long ? LIMIT_KEY_BYTES : error == too_many_operations ? LIMIT_TXN_OPERATIONS : LIMIT_NONE;
}

const char *etcd_key_validate(struct json_span key, bool long_keys) {
    _Static_assert(ETCD_KEY_SIZE_MAX + sizeof(uint64_t) <= PAIR_KEY_SIZE_MAX,
                   "a lease ID and a key must fit in the key of a pair");
    _Static_assert(ETCD_KEY_SIZE_MAX == 4080, "the sentence below names the limit");
    if (key.size == 0) {
        return "etcdserver: key is not provided";
    }
    return !long_keys && key.size > ETCD_KEY_SIZE_MAX ? key_too_long : NULL;
}

const char *etcd_put_validate(const struct etcd_put *put) {
    const char *error = etcd_key_validate(put->key, false);
    if (error == NULL && put->ignore_value && put->value.size > 0) {
        error = "etcdserver: value is provided";
    }
    if (error == NULL && put->ignore_lease && put->lease != 0) {
        error = "etcdserver: lease is provided";
    }
    return error;
}

/* -- Operations -- */

/* Validates a transaction. Its longest list may have `budget` items, and each nested transaction gets the remainder. */
static const char *check_txn(const struct etcd_txn *txn, size_t budget, bool long_keys) {
    size_t count = MAX(txn->success.count, txn->failure.count);
    count = MAX(count, txn->compare.count);
    const char *error = count > budget ? too_many_operations : NULL;
    const struct etcd_compare *compares = txn->compare.items;
    for (size_t i = 0; error == NULL && i < txn->compare.count; i++) {
        error = etcd_key_validate(compares[i].key, long_keys);
    }
    const struct etcd_operation *operation;
    for (size_t i = 0; error == NULL && (operation = etcd_txn_operation(txn, i)) != NULL; i++) {
        if (operation->range != NULL) {
            error = etcd_key_validate(operation->range->key, long_keys);
        } else if (operation->put != NULL) {
            error = etcd_put_validate(operation->put);
        } else if (operation->delete_range != NULL) {
            error = etcd_key_validate(operation->delete_range->key, long_keys);
        } else if (operation->txn != NULL) {
            error = check_txn(operation->txn, budget - count, long_keys);
        } else {
            error = "etcdserver: key not found";
        }
    }
    return error;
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
    /* The same keys for lookups: trees of tsearch, whose items are owned, disjoint key ranges. */
    void *put_tree;
    void *delete_tree;
};

/* Returns true if all keys of `left` are below those of `right`. Neither is empty or KEY_RANGE_FROM. */
static bool is_below(const struct key_range *left, const struct key_range *right) {
    return left->kind == KEY_RANGE_ONE ? key_compare(left->begin, right->begin) < 0
                                       : key_compare(left->end, right->begin) <= 0;
}

/* Returns 0 if the ranges overlap. */
static int compare_ranges(const void *left, const void *right) {
    return (int)is_below(right, left) - (int)is_below(left, right);
}

static bool tree_has_key(void *const *tree, struct json_span key) {
    const struct key_range range = {.kind = KEY_RANGE_ONE, .begin = key};
    return tfind(&range, tree, compare_ranges) != NULL;
}

/* Adds a range, and merges it with those that it overlaps. */
static void tree_add_range(void **tree, struct key_range range) {
    void *found;
    while ((found = tfind(&range, tree, compare_ranges)) != NULL) {
        struct key_range *other = *(struct key_range **)found;
        if (range.kind == KEY_RANGE_ONE) {
            return;
        }
        if (other->kind == KEY_RANGE_UP_TO) {
            range.begin = key_compare(other->begin, range.begin) < 0 ? other->begin : range.begin;
            range.end = key_compare(other->end, range.end) > 0 ? other->end : range.end;
        }
        tdelete(other, tree, compare_ranges);
        free(other);
    }
    if (tsearch(memory_copy(&range, sizeof range), tree, compare_ranges) == NULL) {
        abort(); /* Out of memory. */
    }
}

static void add_put(struct write_set *write_set, struct json_span key) {
    write_set->puts =
        memory_grow(write_set->puts, &write_set->put_capacity, write_set->put_count + 1, sizeof *write_set->puts);
    write_set->puts[write_set->put_count++] = key;
    tree_add_range(&write_set->put_tree, (struct key_range){.kind = KEY_RANGE_ONE, .begin = key});
}

static void add_delete(struct write_set *write_set, struct key_range range) {
    /* etcd's check ignores a delete of all keys from one on. */
    if (range.kind == KEY_RANGE_FROM || !key_range_has(&range, range.begin)) {
        return;
    }
    write_set->deletes = memory_grow(write_set->deletes, &write_set->delete_capacity, write_set->delete_count + 1,
                                     sizeof *write_set->deletes);
    write_set->deletes[write_set->delete_count++] = range;
    tree_add_range(&write_set->delete_tree, range);
}

static void free_write_set(struct write_set *write_set) {
    free(write_set->puts);
    free(write_set->deletes);
    tdestroy(write_set->put_tree, free);
    tdestroy(write_set->delete_tree, free);
}

static bool is_written(const struct write_set *write_set, struct json_span key) {
    return tree_has_key(&write_set->put_tree, key) || tree_has_key(&write_set->delete_tree, key);
}

static bool collect_writes(const struct etcd_list *list, struct write_set *write_set);

/* Adds the writes of both branches of a nested transaction. Returns false if a key is written twice. */
static bool collect_nested_writes(const struct etcd_txn *txn, struct write_set *write_set) {
    struct write_set branches[2] = {0};
    bool good = collect_writes(&txn->success, &branches[0]) && collect_writes(&txn->failure, &branches[1]);
    for (const struct write_set *branch = branches; branch < branches + 2; branch++) {
        for (size_t i = 0; good && i < branch->put_count; i++) {
            good = !is_written(write_set, branch->puts[i]);
        }
    }
    for (struct write_set *branch = branches; branch < branches + 2; branch++) {
        for (size_t i = 0; good && i < branch->put_count; i++) {
            add_put(write_set, branch->puts[i]);
        }
        for (size_t i = 0; good && i < branch->delete_count; i++) {
            add_delete(write_set, branch->deletes[i]);
        }
        free_write_set(branch);
    }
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
            if (is_written(write_set, put->key)) {
                return false;
            }
            add_put(write_set, put->key);
        }
    }
    return true;
}

/* Appends the keys of all puts, in both branches of nested transactions. Returns false if there is a deletion. */
static bool gather_puts(const struct etcd_list *list, struct write_set *write_set) {
    const struct etcd_operation *operations = list->items;
    for (size_t i = 0; i < list->count; i++) {
        const struct etcd_txn *txn = operations[i].txn;
        if (operations[i].delete_range != NULL ||
            (txn != NULL && !(gather_puts(&txn->success, write_set) && gather_puts(&txn->failure, write_set)))) {
            return false;
        }
        if (operations[i].put != NULL) {
            write_set->puts =
                memory_grow(write_set->puts, &write_set->put_capacity, write_set->put_count + 1, sizeof *write_set->puts);
            write_set->puts[write_set->put_count++] = operations[i].put->key;
        }
    }
    return true;
}

static int compare_keys(const void *left, const void *right) {
    return key_compare(*(const struct json_span *)left, *(const struct json_span *)right);
}

/* Returns true if the list deletes nothing, and puts no key twice. For an import of many keys, this is several times faster
 * than the trees. */
static bool has_only_distinct_puts(const struct etcd_list *list) {
    struct write_set write_set = {0};
    bool distinct = gather_puts(list, &write_set);
    if (distinct && write_set.put_count > 1) {
        qsort(write_set.puts, write_set.put_count, sizeof *write_set.puts, compare_keys);
    }
    for (size_t i = 1; distinct && i < write_set.put_count; i++) {
        distinct = key_compare(write_set.puts[i - 1], write_set.puts[i]) != 0;
    }
    free(write_set.puts);
    return distinct;
}

static bool has_no_duplicates(const struct etcd_list *list) {
    if (has_only_distinct_puts(list)) {
        return true;
    }
    struct write_set write_set = {0};
    bool good = collect_writes(list, &write_set);
    free_write_set(&write_set);
    return good;
}

size_t etcd_txn_count_nested(const struct etcd_txn *txn) {
    size_t count = 0;
    const struct etcd_operation *operation;
    for (size_t i = 0; (operation = etcd_txn_operation(txn, i)) != NULL; i++) {
        const struct etcd_txn *nested = operation->txn;
        if (nested != NULL) {
            count += nested->compare.count + nested->success.count + nested->failure.count + etcd_txn_count_nested(nested);
        }
    }
    return count;
}

const char *etcd_txn_check_count(const struct etcd_txn *txn, uint32_t limit) {
    size_t nested = etcd_txn_count_nested(txn);
    if (nested > NESTED_OPERATIONS_MAX && nested > 3 * (size_t)limit) {
        return too_many_operations;
    }
    return check_txn(txn, limit > 0 ? limit : MACHINE_TXN_OPERATIONS_DEFAULT, true);
}

const char *etcd_txn_validate(const struct etcd_txn *txn, uint32_t limit, bool long_keys) {
    const char *error = check_txn(txn, limit, long_keys);
    if (error == NULL && !(has_no_duplicates(&txn->success) && has_no_duplicates(&txn->failure))) {
        error = duplicate_key;
    }
    return error;
}
