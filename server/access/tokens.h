/* Access control by the tokens of --token-file (docs/access.md). A client has the role of the token that it presents.
 * Without the file, authentication is off.
 *
 *     # role token [name]
 *     read   mGq3VhTzL0aXn5Y2  grafana
 *     write:billing/,read:shared/  c4TnR8vYq2LdX6hW  billing
 *     admin  Jx8QfN6tM3yHvR0o
 *     peer   b5WkA2iUeS7gC9dL
 *     certificate write kube-apiserver-etcd-client
 *
 * A line has a role (token_role.h), a token and an optional name for logs, which extends to the end of the line. Empty
 * lines and lines that begin with # are skipped. A line that begins with `certificate` names a client certificate instead
 * (certificate_identity.h).
 *
 * The file is reloaded once two polls have read the same new bytes. An invalid line then grants nothing. A file that cannot
 * be read, or has no valid line, is *unusable*. If either leaves no peer token, the previous ones stay, so that the node
 * keeps replicating. No token is ever printed.
 *
 * Not thread-safe. Sizes are in bytes. */
#ifndef RAFTD_TOKENS_H
#define RAFTD_TOKENS_H

#include "server/access/token_hash.h"
#include "server/common/diagnostics.h"
#include "server/common/file_watch.h"
#include "server/common/refreshed.h"
#include "server/machine/prefixes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* From metrics to admin, each role includes the ones before it. */
enum tokens_role { TOKENS_NO_ROLE, TOKENS_METRICS, TOKENS_READ, TOKENS_WRITE, TOKENS_ADMIN, TOKENS_PEER };

enum {
    TOKENS_MAX = 1000, /* Tokens per file, and as many certificates. Each request is compared with all tokens. */
    TOKENS_TOKEN_MIN = 16,
    TOKENS_TOKEN_MAX = 256, /* Also limits a name in a certificate. */
    TOKENS_NAME_MAX = 64,
    TOKENS_MESSAGE_SIZE = 512,
    TOKENS_REMIND_MS = 60000
};

struct token; /* See token_lines.h. */
struct token_lines;
struct tokens;

struct tokens_message {
    char text[TOKENS_MESSAGE_SIZE];
};

/* A summary of what a token file permits. It is a secret (token_digest.h). */
struct tokens_digest {
    size_t count;     /* The number of tokens and certificate names. */
    char hex[64 + 1]; /* SHA-256. */
};

/* Loads a token file. Returns NULL, with a message that names the file and the line, if any line is invalid. */
struct tokens *tokens_open(const char *path, struct tokens_message *out_message);
/* Returns tokens without a file, which are unusable until tokens_load. `path` appears in messages. */
struct tokens *tokens_create(const char *path);
/* Replaces the tokens with those in the bytes of a file. Returns false with a message if a line is invalid, or if the file
 * is unusable. */
bool tokens_load(struct tokens *tokens, const char *bytes, size_t size, struct tokens_message *out_message);
/* NULL is a no-op. */
void tokens_close(struct tokens *tokens);

/* Returns the watch of the file, so that the caller can move its checks to a thread. Borrowed. */
struct file_watch *tokens_watch(struct tokens *tokens);

/* Polls the file, and reloads it if it has changed. Logs an error once for each change or requested reload. Returns
 * REFRESHED_IN_VAIN after such an error, although the tokens may have changed. */
enum refreshed tokens_refresh(struct tokens *tokens, const struct diagnostics *diagnostics);

/* Returns how often the file was reloaded. */
uint64_t tokens_generation(const struct tokens *tokens);

/* Returns true if the file has an invalid line, or is unusable. Accepts NULL. */
bool tokens_is_file_invalid(const struct tokens *tokens);

/* Returns the reason for clients if the file is unusable, and otherwise nullptr. Accepts nullptr. */
const char *tokens_unusable(const struct tokens *tokens);

/* Returns the digest of the tokens in effect. Borrowed until the next refresh. */
const struct tokens_digest *tokens_get_digest(const struct tokens *tokens);

/* -- Lines, which are borrowed until the next refresh. The caller must check a client's line for revocation. -- */

const struct token_lines *tokens_get_lines(const struct tokens *tokens);
/* Returns the line with this token in constant time, or nullptr. */
const struct token *tokens_find_secret(const struct tokens *tokens, const char *text, size_t size);
/* Returns the `certificate` line with this name, or nullptr. */
const struct token *tokens_find_certificate(const struct tokens *tokens, const char *name, size_t size);
/* Returns the line of either kind with this `hash`, or nullptr. */
const struct token *tokens_find_hash(const struct tokens *tokens, const struct token_hash *hash);

/* Enables --tokens-optional, for introducing tokens in a running cluster: a request without a token has full access, and
 * one with a wrong token has none. */
void tokens_make_optional(struct tokens *tokens);
bool tokens_are_optional(const struct tokens *tokens);
/* Counts a request that was accepted without a token. `method` and `path` are its route's, `address` is the client's. */
void tokens_count_missing(struct tokens *tokens, const char *method, const char *path, const char *address);
/* Returns the number of requests that were accepted without a token. */
uint64_t tokens_missing(const struct tokens *tokens);
/* Logs a warning about --tokens-optional and those requests, once per TOKENS_REMIND_MS. `now_ms` is monotonic. */
void tokens_remind(struct tokens *tokens, uint64_t now_ms, const struct diagnostics *diagnostics);

/* The cluster's revocations, as far as this node has applied them. */
struct tokens_revocations {
    bool (*is_revoked)(const void *context, const struct token_hash *hash);
    const void *context;
    bool is_current; /* The node follows a leader, and has caught up with it. */
};

/* Selects the peer token to send, and marks those to reject (`is_shut_out`). Call it after each change of the file or the
 * revocations, and once a second. `now_ms` is monotonic.
 *
 * A withdrawal can reach a node only with a peer token, so a revocation must never cut the node off. It therefore rejects a
 * revoked peer token only while its revocations are current, and its file has another one. */
void tokens_follow_revocations(struct tokens *tokens, const struct tokens_revocations *revocations, uint64_t now_ms);
/* Returns the token that this node sends to other nodes: the first that is not revoked, or else the first. Returns NULL if
 * the file has none. Borrowed until the next refresh. */
const char *tokens_peer(const struct tokens *tokens);

/* Returns true if the file has `certificate` lines. */
bool tokens_has_certificates(const struct tokens *tokens);
/* Returns the role of the `certificate` line with this name, or TOKENS_NO_ROLE. */
enum tokens_role tokens_certificate_role(const struct tokens *tokens, const char *name, size_t size);

/* Returns true if the role `held` permits a request that needs the role `needed`. */
static inline bool tokens_allow(enum tokens_role held, enum tokens_role needed) {
    bool same = needed == TOKENS_NO_ROLE || held == needed;
    return same || (needed != TOKENS_PEER && held != TOKENS_PEER && held > needed);
}

/* Returns the word for the role in the file, and "" for TOKENS_NO_ROLE. */
static inline const char *tokens_role_name(enum tokens_role role) {
    static const char *const names[] = {"", "metrics", "read", "write", "admin", "peer"};
    return names[role];
}

#endif
