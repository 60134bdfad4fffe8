/* Validates requests without the state, before they enter the log: the size of keys, the number of operations, and that a
 * transaction writes no key twice. */
#ifndef RAFTD_MACHINE_ETCD_TXN_CHECK_H
#define RAFTD_MACHINE_ETCD_TXN_CHECK_H

#include "server/machine/etcd/request.h"

enum { ETCD_KEY_SIZE_MAX = 4080 /* Leaves space for a lease ID in the key of a pair (lease.h). */ };

/* Each function returns the error message in etcd's style, as a static string, or NULL if the argument is valid.
 * With `long_keys`, only the key of a put is limited to ETCD_KEY_SIZE_MAX. */
const char *etcd_key_validate(struct json_span key, bool long_keys);
const char *etcd_put_validate(const struct etcd_put *put);
/* Returns the number of comparisons and operations in all transactions that are nested in `txn`, in both branches. */
size_t etcd_txn_count_nested(const struct etcd_txn *txn);
/* Validates the operations, and allows `limit` of them, counted as etcd counts them. A `limit` of 0 means the default.
 * That count lets nesting multiply the operations, so this also limits their sum. It never decides a command's result. */
const char *etcd_txn_check_count(const struct etcd_txn *txn, uint32_t limit);
/* Like etcd_txn_check_count, but `limit` has no default and the sum no limit. Also rejects writing a key twice. */
const char *etcd_txn_validate(const struct etcd_txn *txn, uint32_t limit, bool long_keys);

/* Returns the limit that an error of these functions reports. Errors are constants, and are compared by address. */
enum limit etcd_limit_of_invalid(const char *error);

/* Returns an operation by its position in both branches, or NULL beyond the last one. */
static inline const struct etcd_operation *etcd_txn_operation(const struct etcd_txn *txn, size_t i) {
    const struct etcd_list *branch = i < txn->success.count ? &txn->success : &txn->failure;
    i -= branch == &txn->failure ? txn->success.count : 0;
    return i < branch->count ? (const struct etcd_operation *)branch->items + i : NULL;
}

#endif
