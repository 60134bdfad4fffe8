/* Tables for whatever a client can have many of. A table is a `void *`, NULL while it is empty: the root of a balanced tree
 * of tsearch(3). Unlike a hash table, it never stops to grow, and a client cannot choose keys that collide.
 *
 * The table borrows its items. All calls for one table must pass the same order. */
#ifndef RAFTD_BASE_TABLE_H
#define RAFTD_BASE_TABLE_H

#include "server/base/fatal_message.h"

#include <search.h>
#include <stdint.h>
#include <stdlib.h>

typedef int (*table_order)(const void *left, const void *right);

/* Orders items whose first member is an ID of 64 bits, such as a ticket. A pointer to an ID serves as a key. */
static inline int table_by_id(const void *left, const void *right) {
    return (*(const uint64_t *)left > *(const uint64_t *)right) - (*(const uint64_t *)left < *(const uint64_t *)right);
}

/* Returns the item that is equal to `key`, or NULL. */
static inline void *table_find(void *const *table, const void *key, table_order order) {
    void *const *node = (void *const *)tfind(key, table, order);
    return node != NULL ? *node : NULL;
}

/* Adds an item, unless the table has an equal one. */
static inline void table_add(void **table, const void *item, table_order order) {
    if (tsearch(item, table, order) == NULL) {
        fatal_message_print("raftd: out of memory for a table\n");
        abort();
    }
}

/* Removes the item that is equal to `key`, if there is one. */
static inline void table_remove(void **table, const void *key, table_order order) {
    (void)tdelete(key, table, order);
}

#endif
