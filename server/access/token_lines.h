/* The parser of token files. tokens.h describes the format. */
#ifndef RAFTD_TOKEN_LINES_H
#define RAFTD_TOKEN_LINES_H

#include "server/access/token_role.h"
#include "server/access/tokens.h"

struct token {
    enum tokens_role role;
    struct prefixes *prefixes;       /* Owned; NULL: the role applies to all keys. */
    const struct prefixes *interned; /* A copy of `prefixes` that lasts until tokens_close. Equal lists share one. */
    struct token_hash hash;          /* Of the secret, or of "certificate NAME". */
    struct token_hash line_hash;     /* Also covers the role. Its revocation alone means that the role has changed. */
    bool is_inherited;               /* A peer token of an earlier file; see token_lines_inherit_peers. */
    bool is_shut_out;                /* A peer token that this node rejects; see tokens_follow_revocations. */
    uint64_t held_until_ms;          /* A peer token that was revoked is not sent again before this time. */
    unsigned line;                   /* Line number in the file, from 1. */
    size_t size;
    char text[TOKENS_TOKEN_MAX + 1]; /* The secret, or the certificate's name. Padded with zeros. */
    char name[TOKENS_NAME_MAX + 1];
};

struct token_list {
    struct token *tokens; /* Owned. */
    size_t count;
    size_t capacity;
};

struct token_lines {
    struct token_list secrets;
    struct token_list certificates;
    size_t invalid_count; /* The number of lines that were left out. */
};

/* Parses a token file, and leaves out its invalid lines. If it has any, or no valid one, returns false with a message that
 * names `path` and a line. The caller must clear `out_lines` in both cases. */
bool token_lines_read(struct token_lines *out_lines, const char *bytes, size_t size, const char *path,
                      struct tokens_message *out_message);
void token_lines_clear(struct token_lines *lines);
/* Copies the lines with the role `peer` from `previous`, unless `lines` has one. */
void token_lines_inherit_peers(struct token_lines *lines, const struct token_lines *previous);
/* Returns the line with this token or name, or NULL. It does not take constant time. */
const struct token *token_lines_find(const struct token_list *list, struct json_span text);

static inline size_t token_lines_count(const struct token_lines *lines) {
    return lines->secrets.count + lines->certificates.count;
}

/* Returns a line by its position. The secrets come first. */
static inline const struct token *token_lines_get(const struct token_lines *lines, size_t index) {
    return index < lines->secrets.count ? &lines->secrets.tokens[index]
                                        : &lines->certificates.tokens[index - lines->secrets.count];
}

/* Returns the reason why a token with this role cannot have the name, a string literal, or nullptr. */
const char *token_name_check(const char *text, size_t size, enum tokens_role role);

#endif
