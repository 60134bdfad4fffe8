/* The replicated table of issued tokens and of revocations (docs/architecture.md, "Tokens"). Only committed entries
 * (token_entry.h) change it, so it is the same on every node. It is a part of the table of sessions, and of its snapshots.
 *
 * A hash is revoked while it has a final revocation, or that of at least one member. A lookup takes constant time.
 *
 * Threads: as in sessions.h. What a function returns is borrowed until the next change. */
#ifndef RAFTD_TOKEN_TABLE_H
#define RAFTD_TOKEN_TABLE_H

#include "server/machine/snapshot_stream.h"
#include "server/raft/raft.h"
#include "server/sessions/token_entry.h"

/* Issued tokens. The table also keeps the revocations of so many issued tokens; an older one is just unknown. */
constexpr size_t TOKEN_TABLE_ISSUED_MAX = 10000;
/* Revocations of what is in files. They are never dropped, since any file may still have the line. */
constexpr size_t TOKEN_TABLE_REVOKED_MAX = 1000000;

struct token_table;

struct issued_token {
    struct token_hash hash;
    raft_index index;    /* The entry that issued it. */
    uint64_t expires_ms; /* The time of day; 0: never. The table keeps an expired token for a while. */
    uint64_t keep_ms;    /* The cluster time at which its lifetime is over; 0: never. */
    const char *name;
    const char *role;
};

struct token_revocation {
    struct token_hash hash;
    raft_index index;                             /* The entry that revoked it. */
    bool was_issued;                              /* The revocation is final, and has removed an issued token. */
    char incarnation[TOKEN_INCARNATION_SIZE + 1]; /* The instance ID of the member that revoked it; empty: final. */
};

/* Returns the token, or nullptr if it was never issued, is finally revoked, or was removed after its expiry. */
const struct issued_token *token_table_find(const struct token_table *table, const struct token_hash *hash);
/* Returns the token after `previous` in the order of hashes, the first for nullptr, and nullptr after the last. */
const struct issued_token *token_table_next(const struct token_table *table, const struct issued_token *previous);
/* Finds the hash of an issued or revoked token by its ID. Returns false if there is none. */
bool token_table_find_id(const struct token_table *table, const unsigned char id[TOKEN_ID_SIZE],
                         struct token_hash *out_hash);
size_t token_table_count(const struct token_table *table);

/* Returns the hash's revocation after `previous`, the first for nullptr, and nullptr after the last. */
const struct token_revocation *token_table_next_revocation(const struct token_table *table, const struct token_hash *hash,
                                                           const struct token_revocation *previous);
bool token_table_is_revoked(const struct token_table *table, const struct token_hash *hash);
size_t token_table_count_revocations(const struct token_table *table);
/* Returns the index of the last applied entry that revokes, even if it changed nothing; 0 if there is none. */
raft_index token_table_get_last_revocation(const struct token_table *table);

/* Returns true if an entry TOKEN_ENTRY_EXPIRE at this cluster time would remove a token. Takes linear time. */
bool token_table_has_expired(const struct token_table *table, uint64_t time_ms);

/* Applies the entry at `index`, whose cluster time is `time_ms`. A repeated entry succeeds. Returns false if a limit
 * rejects the entry. */
bool token_table_apply(struct token_table *table, const struct token_entry *entry, raft_index index, uint64_t time_ms);

/* -- For the table of sessions -- */

struct token_table *token_table_create();
void token_table_destroy(struct token_table *table);
/* Returns a copy that shares the records. Another thread may write it to a snapshot. */
struct token_table *token_table_share(const struct token_table *table);
/* Returns true if a snapshot needs nothing of the table. */
bool token_table_is_empty(const struct token_table *table);
void token_table_write(const struct token_table *table, struct snapshot_writer *writer);
/* Reads into an empty table. Returns nullptr, or the error; the table is then only good for token_table_destroy. */
const char *token_table_restore(struct token_table *table, struct snapshot_reader *reader);

#endif
