/* Chooses the IDs of leases. Any client may query a lease by its ID, and take over one that has no key. An ID is
 * therefore an HMAC under the store's secret (server/machine/traits.h).
 *
 * Below MACHINE_LEVEL_LEASES there is no secret, and any client can compute the IDs. Logs replay with these functions, so
 * neither kind of ID must ever change. */
#ifndef RAFTD_MACHINE_ETCD_LEASE_ID_H
#define RAFTD_MACHINE_ETCD_LEASE_ID_H

#include "server/machine/etcd/store.h"
#include "server/machine/traits.h"

bool lease_id_lacks_secret(const void *state);
/* Returns true if the command may create a lease. */
bool lease_id_needs_secret(struct json_span command);
/* Writes the command that sets the secret. */
void lease_id_write_secret(const char random[MACHINE_SECRET_RANDOM_BYTES], struct json_writer *writer);
/* Returns true if `command` is the one that sets the secret. Stores the secret unless the store has one. */
bool lease_id_apply_secret(struct store *store, struct json_span command);

/* Returns an unused ID for the grant at log index `index`. It depends on the cluster, so that it does not collide with an
 * ID that a client got from another cluster at the same index. */
int64_t lease_id_for_grant(const struct store *store, uint64_t index);
/* Returns the ID of a lease that no other key has. The ID depends only on the key if possible, so that a key which is
 * written again and again, or deleted in between, does not leave a lease behind each time. */
int64_t lease_id_for_key(const struct store *store, uint64_t index, struct json_span key);
/* Returns true if `id` follows from `key` without a secret. */
bool lease_id_reveals_key(int64_t id, struct json_span key);

/* Returns 64 bits of the HMAC-SHA256 of `number` and `bytes`. */
uint64_t lease_id_hmac(struct json_span secret, uint64_t number, struct json_span bytes);

#endif
