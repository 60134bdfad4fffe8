/* The stamp of a command: the leader's time of day and a random seed, for a state machine that has `stamp` (machine.h).
 *
 * struct raft_entry is installed and cannot grow, so the stamp is kept in the entry's `key`, which the consensus module and
 * the log treat as bytes. An idempotency key is a JSON string, and a stamp is an object that includes any such key:
 *
 *     {"utc_ms":1767225600000,"seed":"000102030405060708090a0b0c0d0e0f","idempotency_key":"pay-7"}
 *
 * Stamps only follow the entry that raises the cluster to MACHINE_LEVEL_STAMPS. */
#ifndef RAFTD_SESSIONS_STAMP_H
#define RAFTD_SESSIONS_STAMP_H

#include "server/json/json.h"
#include "server/machine/machine.h"
#include "server/raft/raft.h"

enum { STAMP_TEXT_MAX = 512 /* Bytes of the object, with the longest key. */ };

/* Copies the entry's command and key into a new buffer, together with the stamp. The caller releases `entry->buffer`. */
void stamp_add(struct raft_entry *entry, const struct machine_stamp *stamp);
/* Returns the entry's stamp as JSON, or an empty span if it has none. */
struct json_span stamp_of_entry(const struct raft_entry *entry);
/* Returns the entry's idempotency key as a JSON string, or an empty span if it has none. */
struct json_span stamp_key_of_entry(const struct raft_entry *entry);
/* Parses a JSON value, or an empty span. Returns false if it is no stamp. */
bool stamp_read(struct json_span text, struct machine_stamp *out_stamp);

#endif
