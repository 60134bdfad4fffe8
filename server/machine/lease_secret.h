/* The secret from which `etcd` derives lease IDs (etcd/lease_id.h). A state machine has no randomness, so the leader draws
 * the secret and appends it as a command. The first such command counts. `check` rejects it, so no client can send one. */
#ifndef RAFTD_MACHINE_LEASE_SECRET_H
#define RAFTD_MACHINE_LEASE_SECRET_H

#include "server/json/json.h"
#include "server/machine/machine.h"

enum { LEASE_SECRET_RANDOM_BYTES = 24 };

/* Returns true if the state machine is `etcd`, and its state has no secret yet. */
bool lease_secret_is_missing(const struct machine *machine, const void *state);
/* Returns true if the command may create a lease. */
bool lease_secret_is_needed(struct json_span command);
/* Writes the command that sets the secret. It needs MACHINE_LEVEL_LEASES. */
void lease_secret_write_command(const char random[LEASE_SECRET_RANDOM_BYTES], struct json_writer *writer);

#endif
