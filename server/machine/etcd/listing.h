/* A range of keys at one revision, read in pieces: it holds the keys as they were when it was opened, whatever is applied
 * meanwhile, and copies none of them. For answers that are too large to be made at once.
 *
 * A listing is opened where the state is read (a query's callback), and belongs to that thread. It may be gone through more
 * than once: first for the size of the answer, then for its bytes. It shares reference counts with the state, so a caller
 * that keeps it beyond the turn must hold the state (node_hold_state). */
#ifndef RAFTD_MACHINE_ETCD_LISTING_H
#define RAFTD_MACHINE_ETCD_LISTING_H

#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/reply.h"
#include "server/machine/etcd/request.h"
#include "server/machine/etcd/store.h"

struct etcd_listing; /* Opaque. */

struct etcd_listing_head {
    int64_t revision; /* Of the state: what the header says. */
    int64_t count;    /* Keys in the range, whatever the limit. */
    bool more;        /* The limit has cut it. */
};

/* `state` is the machine's; nothing of `request` is needed afterwards. A fault: there is no listing. What is NULL is fine
 * to close. */
const struct fault *etcd_listing_open(const void *state, const struct etcd_range *request,
                                      struct etcd_listing **out_listing, struct etcd_listing_head *out_head);
void etcd_listing_close(struct etcd_listing *listing);

/* The next pair (kv.h), borrowed until the listing is closed; NULL: that was all, and it begins anew. With `count_only`
 * there is none. */
const struct pair *etcd_listing_next(struct etcd_listing *listing);

/* -- For transactions -- */

/* Whether the revision asked for can be read: NULL, or why not. */
const struct fault *etcd_listing_fault(const struct store *store, const struct etcd_range *request);

/* Walks the keys of a range in their order. NULL: no more. */
const struct pair *etcd_range_next(struct cow_cursor *cursor, const struct key_range *range);

#endif
