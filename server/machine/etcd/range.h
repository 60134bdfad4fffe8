/* Writes responses that list keys, as JSON and in one step. */
#ifndef RAFTD_MACHINE_ETCD_RANGE_H
#define RAFTD_MACHINE_ETCD_RANGE_H

#include "server/machine/etcd/listing.h"

/* Writes a listing as a RangeResponse. Returns NULL or an error. After an error the output is incomplete, and the caller
 * must discard it. */
const struct etcd_error *etcd_listing_write(struct etcd_listing *listing, const struct etcd_listing_head *head,
                                            bool keys_only, struct json_writer *writer);
/* Opens a listing for `request`, and writes it like etcd_listing_write. */
const struct etcd_error *etcd_range_write(const struct store *store, const struct etcd_range *request,
                                          struct json_writer *writer);

enum { ETCD_BROWSE_MAX = 1000 /* Keys and folders per page. */ };
/* Writes a page of keys and folders (server/machine/btree/key_walk.h). etcd has no such call. */
void etcd_browse_write(const struct store *store, const struct etcd_browse *request, struct json_writer *writer);

#endif
