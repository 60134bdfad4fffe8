#include "server/machine/etcd/txn_check.h"

#include "server/base/memory.h"
#include "server/machine/etcd/key_range.h"
#include "server/machine/btree/pair.h"

#include <stdlib.h>

static const char duplicate_key[] = "etcdserver: duplicate key given in txn request";

const char *etcd_key_fault(struct json_span key) {
    _Static_assert(ETCD_KEY_SIZE_MAX + sizeof(uint64_t) <= PAIR_KEY_SIZE_MAX,
                   "keys stand behind the number of their lease");
    _Static_assert(ETCD_KEY_SIZE_MAX == 4080, "the sentence below names the limit");
    if (key.size == 0) {
        return "etcdserver: key is not provided";
    }
    return key.size > ETCD_KEY_SIZE_MAX ? "etcdserver: a key may have at most 4080 bytes" : NULL;
}

const char *etcd_put_fault(const struct etcd_put *put) {
    const char *fault = etcd_key_fault(put->key);
    if (fault == NULL && put->ignore_value && put->value.size > 0) {
        fault = "etcdserver: value is provided";
    }
    if (fault == NULL && put->ignore_lease && put->lease != 0) {
        fault = "etcdserver: lease is provided";
    }
    return fault;
}

/* -- Operations -- */

static const char *check_txn(const struct etcd_txn *txn, size_t most);

static const char *check_operations(const struct etcd_list *list, size_t most) {
    const struct etcd_operation *operations = list->items;
    const char *fault = NULL;
    for (size_t i = 0; i < list->count && fault == NULL; i++) {
        const struct etcd_operation *operation = &operations[i];
        if (operation->range != NULL) {
            fault = etcd_key_fault(operation->range->key);
        } else if (operation->put != NULL) {
            fault = etcd_put_fault(operation->put);
        } else if (operation->delete_range != NULL) {
            fault = etcd_key_fault(operation->delete_range->key);
        } else if (operation->txn != NULL) {
            fault = check_txn(operation->txn, most);
        } else {
            fault = "etcdserver: key not found";
        }
    }
    return fault;
}

static const char *check_txn(const struct etcd_txn *txn, size_t most) {
    size_t count = txn->compare.count;
    count = count > txn->success.count ? count : txn->success.count;
    count = count > txn->failure.count ? count : txn->failure.count;
    if (count > most) {
        return "etcdserver: too many operations in txn request";
    }
    const struct etcd_compare *compares = txn->compare.items;
    for (size_t i = 0; i < txn->compare.count; i++) {
        const char *fault = etcd_key_fault(compares[i].key);
        if (fault != NULL) {
            return fault;
        }
    }
    const char *fault = check_operations(&txn->success, most - count);
    return fault != NULL ? fault : check_operations(&txn->failure, most - count);
}

/* -- Keys written twice. As etcd does it: deletions of a list count before its puts, those of nested transactions for what
 * follows them; the two branches of one transaction may put the same key. -- */

struct written {
    struct json_span *puts; /* Owned. */
    size_t put_count;
    size_t put_capacity;
    struct key_range *deletes; /* Owned. */
    size_t delete_count;
    size_t delete_capacity;
};

static void add_put(struct written *written, struct json_span key) {
    written->puts = memory_grow(written->puts, &written->put_capacity, written->put_count + 1, sizeof *written->puts);
    written->puts[written->put_count++] = key;
}

static void add_delete(struct written *written, struct key_range range) {
    written->deletes =
        memory_grow(written->deletes, &written->delete_capacity, written->delete_count + 1, sizeof *written->deletes);
    written->deletes[written->delete_count++] = range;
}

static void forget(struct written *written) {
    free(written->puts);
    free(written->deletes);
}

static bool has_put(const struct written *written, struct json_span key) {
    for (size_t i = 0; i < written->put_count; i++) {
        if (key_compare(written->puts[i], key) == 0) {
            return true;
        }
    }
    return false;
}

static bool deletes(const struct written *written, struct json_span key) {
    for (size_t i = 0; i < written->delete_count; i++) {
        const struct key_range *range = &written->deletes[i];
        /* A range without an end is one that etcd overlooks here. */
        if (range->kind != KEY_RANGE_FROM && key_range_has(range, key)) {
            return true;
        }
    }
    return false;
}

static bool collect(const struct etcd_list *list, struct written *written);

/* What both branches of a nested transaction write. False: something is written twice. */
static bool collect_nested(const struct etcd_txn *txn, struct written *written) {
    struct written then = {0};
    struct written otherwise = {0};
    bool good = collect(&txn->success, &then) && collect(&txn->failure, &otherwise);
    for (size_t i = 0; good && i < then.put_count; i++) {
        good = !has_put(written, then.puts[i]) && !deletes(written, then.puts[i]);
    }
    for (size_t i = 0; good && i < otherwise.put_count; i++) {
        good = !has_put(written, otherwise.puts[i]) && !deletes(written, otherwise.puts[i]);
    }
    for (size_t i = 0; good && i < then.put_count; i++) {
        add_put(written, then.puts[i]);
    }
    for (size_t i = 0; good && i < otherwise.put_count; i++) {
        add_put(written, otherwise.puts[i]);
    }
    for (size_t i = 0; good && i < then.delete_count; i++) {
        add_delete(written, then.deletes[i]);
    }
    for (size_t i = 0; good && i < otherwise.delete_count; i++) {
        add_delete(written, otherwise.deletes[i]);
    }
    forget(&then);
    forget(&otherwise);
    return good;
}

static bool collect(const struct etcd_list *list, struct written *written) {
    const struct etcd_operation *operations = list->items;
    for (size_t i = 0; i < list->count; i++) {
        const struct etcd_delete *taken = operations[i].delete_range;
        if (taken != NULL) {
            add_delete(written, key_range_of(taken->key, taken->range_end));
        }
    }
    for (size_t i = 0; i < list->count; i++) {
        if (operations[i].txn != NULL && !collect_nested(operations[i].txn, written)) {
            return false;
        }
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct etcd_put *put = operations[i].put;
        if (put != NULL) {
            if (has_put(written, put->key) || deletes(written, put->key)) {
                return false;
            }
            add_put(written, put->key);
        }
    }
    return true;
}

static bool writes_once(const struct etcd_list *list) {
    struct written written = {0};
    bool good = collect(list, &written);
    forget(&written);
    return good;
}

const char *etcd_txn_fault(const struct etcd_txn *txn) {
    const char *fault = check_txn(txn, ETCD_TXN_OPERATIONS_MAX);
    if (fault == NULL && !(writes_once(&txn->success) && writes_once(&txn->failure))) {
        fault = duplicate_key;
    }
    return fault;
}
