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
    bool has_doubtful_prefix;        /* See token_prefixes_look_mistyped. */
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
};

/* Parses a token file. Returns false with a message that names `path` and the line. The caller must clear `out_lines` in
 * both cases. */
bool token_lines_read(struct token_lines *out_lines, const char *bytes, size_t size, const char *path,
                      struct tokens_message *out_message);
void token_lines_clear(struct token_lines *lines);

#endif
