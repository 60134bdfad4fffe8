/* The parser of token files. tokens.h describes the format. */
#ifndef RAFTD_TOKEN_LINES_H
#define RAFTD_TOKEN_LINES_H

#include "server/access/tokens.h"

struct token {
    enum tokens_role role;
    struct prefixes *prefixes;       /* Owned; NULL: the role applies to all keys. */
    const struct prefixes *interned; /* The copy of `prefixes` that tokens_prefixes returns. */
    uint64_t id;                     /* Set for secrets only; see tokens_find. */
    unsigned line;                   /* Line number in the file, from 1. */
    bool has_doubtful_prefix;        /* A prefix seems to use patterns, quotes or variables. */
    bool has_slip;                   /* The name seems to hold a token or another line. */
    size_t size;
    char text[TOKENS_TOKEN_MAX + 1]; /* The secret, or the certificate's name. Padded with zeros. */
    char name[TOKENS_NAME_MAX + 1];
    char alias[TOKENS_NAME_MAX + 1]; /* The name, with asterisks for each token that has slipped into it. */
};

struct token_list {
    struct token *tokens; /* Owned. */
    size_t count;
    size_t capacity;
};

struct token_lines {
    struct token_list secrets;
    struct token_list certificates;
    struct token_warning joined_comments; /* Comments to which another line seems to have been appended. */
};

/* Parses a token file. Returns false with a message that names `path` and the line. The caller must clear `out_lines` in
 * both cases. */
bool token_lines_read(struct token_lines *out_lines, const char *bytes, size_t size, const char *path,
                      struct tokens_message *out_message);
void token_lines_clear(struct token_lines *lines);
/* Returns the line with this token or name, or NULL. It does not take constant time. */
const struct token *token_lines_find(const struct token_list *list, struct json_span text);

/* -- The role of a token that is limited to prefixes, or to operations of a service:
 *
 *     write:billing/,read:shared/,read:with%20space
 *     command:mark_sent,query:next_mail
 *
 * Any byte of a prefix may be percent-encoded. Spaces, commas, control characters and the percent sign must be. In the
 * name of an operation, so must all but ASCII letters, digits and _-./ -- */

/* Parses a list. Returns NULL if it is invalid, with the reason, a string literal, in `out_why`. */
struct prefixes *token_prefixes_parse(const char *text, size_t size, const char **out_why);
/* Appends the list to `writer` in the form that token_prefixes_parse reads. */
void token_prefixes_write(const struct prefixes *prefixes, struct json_writer *writer);

#endif
