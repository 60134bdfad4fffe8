/* Answers that list keys and are written at once. */
#ifndef RAFTD_MACHINE_ETCD_RANGE_H
#define RAFTD_MACHINE_ETCD_RANGE_H

#include "server/machine/etcd/listing.h"

/* Writes an object. A fault: nothing that counts was written, and a member may be left open. */
const struct fault *etcd_listing_write(struct etcd_listing *listing, const struct etcd_listing_head *head, bool keys_only,
                                       struct json_writer *writer);
/* The same of a range that is read here. */
const struct fault *etcd_range_write(const struct store *store, const struct etcd_range *request,
                                     struct json_writer *writer);

enum { ETCD_BROWSE_MAX = 1000 /* Keys and folders on a page. */ };
/* A page of keys and folders, which etcd does not have: server/machine/btree/key_walk.h. */
void etcd_browse_write(const struct store *store, const struct etcd_browse *request, struct json_writer *writer);

#endif
