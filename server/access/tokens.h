/* Who may do what: the tokens of --token-file (docs/tokens.md). Whoever holds a token has its role; without the file nobody
 * is asked.
 *
 *     # role token [name]
 *     read   s3cret-of-dashboards  grafana
 *     write  s3cret-of-the-app     shop
 *     admin  s3cret-of-operators
 *     peer   s3cret-of-nodes
 *     certificate write kube-apiserver-etcd-client
 *
 * A line is a role, a token (1 to TOKENS_TOKEN_MAX visible ASCII characters) and, to the end of the line, a name for it in
 * logs; empty lines and those that begin with # are passed over. Nodes use the first `peer` token to call each other and
 * take any: so one is changed by adding the new one below, moving it up, and removing the old one, on all nodes each time.
 *
 * A line that begins with the word certificate names a client's certificate instead (certified.h). That word is no role, so
 * that versions which know no certificates refuse the line, and do not take the name for a token.
 *
 * The file is read again when it changes; one that is wrong then changes nothing. No token is ever printed.
 *
 * Threads: one. Units: bytes. */
#ifndef RAFTD_TOKENS_H
#define RAFTD_TOKENS_H

#include "server/access/token_warnings.h"
#include "server/common/diagnostics.h"
#include "server/common/file_watch.h"
#include "server/common/refreshed.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Each of the first three may do what those before it may. */
enum tokens_role { TOKENS_NOBODY, TOKENS_READ, TOKENS_WRITE, TOKENS_ADMIN, TOKENS_PEER };

enum {
    TOKENS_MAX = 1000,      /* In a file: each request is compared with all. */
    TOKENS_TOKEN_MAX = 256, /* A name in a certificate, too. */
    TOKENS_NAME_MAX = 64,
    TOKENS_MESSAGE_SIZE = 512,
    TOKENS_REMIND_MS = 60000
};

struct tokens;

struct tokens_message {
    char text[TOKENS_MESSAGE_SIZE];
};

/* NULL with a sentence that names the file, and the line, in `out_message`. */
struct tokens *tokens_open(const char *path, struct tokens_message *out_message);
/* NULL is a no-op. */
void tokens_close(struct tokens *tokens);

/* Looks at the file, which may be left to a thread; borrowed. */
struct file_watch *tokens_watch(struct tokens *tokens);

/* Takes the file as it is now if it is another one than the last time. What is wrong with it is reported, once for each
 * file.
 */
enum refreshed tokens_refresh(struct tokens *tokens, const struct diagnostics *diagnostics);

/* Returns how often the file was reloaded. */
uint64_t tokens_generation(const struct tokens *tokens);

/* Returns the lines that have this kind of warning. Borrowed until the next refresh. */
const struct token_warning *tokens_warning(const struct tokens *tokens, enum token_warning_kind kind);
/* Logs all warnings. tokens_refresh does so after each reload. */
void tokens_log_warnings(const struct tokens *tokens, const struct diagnostics *diagnostics);

/* Returns the ID of a token in constant time, or 0 if the file does not have it. A token keeps its ID for as long as it
 * stays in the file, and no ID is reused. So an open request can be checked again without a copy of the secret. */
uint64_t tokens_find(const struct tokens *tokens, const char *text, size_t size);
/* Returns the present role of the token with this ID, as tokens_role does. */
enum tokens_role tokens_role_by_id(const struct tokens *tokens, uint64_t id, char out_name[TOKENS_NAME_MAX + 1]);

/* The role of `text`, TOKENS_NOBODY for one that is not in the file. Takes as long for a wrong one as for a right one. A
 * name, or "" when it has none, is put into `out_name` (may be NULL). */
enum tokens_role tokens_role(const struct tokens *tokens, const char *text, size_t size,
                             char out_name[TOKENS_NAME_MAX + 1]);
/* --tokens-optional, while a running cluster gets tokens: who shows none may do everything, who shows a wrong one nothing.
 */
void tokens_make_optional(struct tokens *tokens);
bool tokens_are_optional(const struct tokens *tokens);
/* A request without a token was let in: `method` and `path` of its route, and the address it came from. */
void tokens_count_missing(struct tokens *tokens, const char *method, const char *path, const char *address);
/* So many were. */
uint64_t tokens_missing(const struct tokens *tokens);
/* Reports them, once in TOKENS_REMIND_MS. `now_ms` is monotonic. */
void tokens_remind(struct tokens *tokens, uint64_t now_ms, const struct diagnostics *diagnostics);

/* What this node calls others with; NULL when the file has none. Borrowed until the next refresh. */
const char *tokens_peer(const struct tokens *tokens);

/* Some lines name certificates. */
bool tokens_has_certificates(const struct tokens *tokens);
/* The role of the line with this name. */
enum tokens_role tokens_certificate_role(const struct tokens *tokens, const char *name, size_t size);

/* The first of the smallest role that may read; NULL when there is none. Borrowed until the next refresh. */
const char *tokens_reader(const struct tokens *tokens);

/* May who has the role `held` do what needs `needed`? */
static inline bool tokens_allow(enum tokens_role held, enum tokens_role needed) {
    bool same = needed == TOKENS_NOBODY || held == needed;
    return same || (needed != TOKENS_PEER && held != TOKENS_PEER && held > needed);
}

/* "read", "write", "admin", "peer"; "" for nobody. */
static inline const char *tokens_role_name(enum tokens_role role) {
    static const char *const names[] = {"", "read", "write", "admin", "peer"};
    return names[role];
}

#endif
