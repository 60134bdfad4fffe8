/* The cluster entries that change the table of tokens (token_table.h). They exist from TOKEN_LEVEL on, and have these exact
 * texts, with hashes in hexadecimal:
 *
 *     {"token":"issue","hash":H,"name":"ci","role":"write:web/","expires_ms":N,"ttl_ms":N}
 *     {"token":"revoke","hash":H}
 *     {"token":"revoke_line","hash":H,"incarnation":"..."}
 *     {"token":"withdraw","hash":H,"index":N}
 *     {"token":"expire"}
 *
 * "revoke" is final, and removes the issued token. "revoke_line" acts on behalf of one member, named by its instance ID.
 * "withdraw" removes the revocation at that index, so a delayed withdrawal misses a newer one. A restore or a recovery
 * keeps the revocations of members that are gone, and any member whose file gains the line withdraws them. "expire" removes
 * the tokens whose lifetime has passed in cluster time, so a wrong time of day neither removes a token nor keeps it.
 *
 * A token that never expires has neither "expires_ms" nor "ttl_ms". */
#ifndef RAFTD_TOKEN_ENTRY_H
#define RAFTD_TOKEN_ENTRY_H

#include "server/json/json.h"

constexpr uint32_t TOKEN_LEVEL = 8;
constexpr size_t TOKEN_HASH_SIZE = 32;
constexpr size_t TOKEN_ID_SIZE = 6; /* A token's ID is this many leading bytes of its hash. */
constexpr size_t TOKEN_NAME_MAX = 64;
constexpr size_t TOKEN_ROLE_MAX = 4096;
constexpr size_t TOKEN_INCARNATION_SIZE = 32;

/* The SHA-256 of a token, or of a line of a token file. It is a secret: it permits offline guesses of a weak token. */
struct token_hash {
    unsigned char bytes[TOKEN_HASH_SIZE];
};

enum token_entry_kind {
    TOKEN_ENTRY_ISSUE,
    TOKEN_ENTRY_REVOKE,      /* A final revocation. */
    TOKEN_ENTRY_REVOKE_LINE, /* A member's revocation of what has left its file. */
    TOKEN_ENTRY_WITHDRAW,    /* Removes a member's revocation. */
    TOKEN_ENTRY_EXPIRE       /* Removes the expired tokens. It has no hash. */
};

struct token_entry {
    enum token_entry_kind kind;
    struct token_hash hash;
    char name[TOKEN_NAME_MAX + 1];                /* ISSUE: UTF-8 without control characters; may be empty. */
    char role[TOKEN_ROLE_MAX + 1];                /* ISSUE: the same, but not empty. The table does not interpret it. */
    uint64_t expires_ms;                          /* ISSUE: the time of day at which the token expires; 0: never. */
    uint64_t ttl_ms;                              /* ISSUE: its lifetime; 0 exactly if `expires_ms` is. */
    char incarnation[TOKEN_INCARNATION_SIZE + 1]; /* REVOKE_LINE: the member's instance ID. */
    uint64_t index;                               /* WITHDRAW: the log index of the revocation. */
};

/* Returns true if the members that the entry's kind has are within their ranges. */
bool token_entry_is_valid(const struct token_entry *entry);
/* Appends the text of a valid entry. */
void token_entry_write(const struct token_entry *entry, struct json_writer *writer);
/* Like token_entry_write, for clients: in place of the hash, the text has the token's "id", or nothing for a line. */
void token_entry_write_public(const struct token_entry *entry, struct json_writer *writer);
/* Parses an entry's data. Returns false unless it is the exact text of a valid entry. */
bool token_entry_read(struct json_span text, struct token_entry *out_entry);

#endif
