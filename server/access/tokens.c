#include "server/access/tokens.h"

#include "server/access/token_digest.h"
#include "server/access/token_lines.h"
#include "server/base/fail.h"
#include "server/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct tokens {
    char *path;               /* Owned. */
    struct file_watch *watch; /* Owned. */
    struct token_lines lines; /* Owned. */
    struct tokens_digest digest;
    struct token_warning warnings[TOKEN_WARNING_KINDS];
    /* Owned; each list of prefixes that the file ever had, so that open requests need not count references. */
    struct prefixes **lists;
    size_t list_count;
    size_t list_capacity;
    bool is_file_invalid; /* The last reload has failed. */
    uint64_t generation;
    uint64_t last_id;
    bool optional;
    uint64_t missing;          /* Number of requests without a token. */
    uint64_t reported_missing; /* Value of `missing` at the last reminder. */
    uint64_t reported_ms;      /* Time of the last reminder; 0: none yet. */
    char last_missing[160];
};

static bool read_tokens(struct token_lines *lines, const struct file_watch_files *files, const char *path,
                        struct tokens_message *out_message) {
    if (files->why[0] != '\0') {
        return fail(out_message, "the token file %s", files->why);
    }
    return token_lines_read(lines, files->files[0].bytes, files->files[0].size, path, out_message);
}

/* Returns the list that equals `prefixes` and lasts until tokens_close. */
static const struct prefixes *intern_prefixes(struct tokens *tokens, const struct prefixes *prefixes) {
    for (size_t i = 0; i < tokens->list_count; i++) {
        if (prefixes_equal(tokens->lists[i], prefixes)) {
            return tokens->lists[i];
        }
    }
    tokens->lists = memory_grow(tokens->lists, &tokens->list_capacity, tokens->list_count + 1, sizeof(struct prefixes *));
    return tokens->lists[tokens->list_count++] = prefixes_copy(prefixes);
}

static void intern_list(struct tokens *tokens, struct token_list *list) {
    for (size_t i = 0; i < list->count; i++) {
        struct token *token = &list->tokens[i];
        token->interned = token->prefixes != NULL ? intern_prefixes(tokens, token->prefixes) : NULL;
    }
}

/* Replaces the present lines, and takes ownership of the new ones. */
static void install_lines(struct tokens *tokens, struct token_lines *lines) {
    for (size_t i = 0; i < lines->secrets.count; i++) {
        struct token *token = &lines->secrets.tokens[i];
        uint64_t id = tokens_find(tokens, token->text, token->size);
        token->id = id != 0 ? id : ++tokens->last_id;
    }
    intern_list(tokens, &lines->secrets);
    intern_list(tokens, &lines->certificates);
    token_lines_clear(&tokens->lines);
    tokens->lines = *lines;
    tokens->digest = token_digest_compute(lines);
    for (enum token_warning_kind kind = 0; kind < TOKEN_WARNING_KINDS; kind++) {
        tokens->warnings[kind] = token_warning_find(lines, kind);
    }
}

/* -- Opening and reloading -- */

struct tokens *tokens_open(const char *path, struct tokens_message *out_message) {
    struct tokens *tokens = memory_zalloc(sizeof *tokens);
    struct file_watch_files files;
    tokens->path = memory_text(path, strlen(path));
    tokens->watch = file_watch_open(&path, 1);
    file_watch_take(tokens->watch, &files);
    struct token_lines lines = {0};
    bool ok = read_tokens(&lines, &files, path, out_message);
    install_lines(tokens, &lines);
    file_watch_clear(&files);
    if (!ok) {
        tokens_close(tokens);
        return NULL;
    }
    return tokens;
}

void tokens_close(struct tokens *tokens) {
    if (tokens != NULL) {
        file_watch_close(tokens->watch);
        token_lines_clear(&tokens->lines);
        for (size_t i = 0; i < tokens->list_count; i++) {
            prefixes_destroy(tokens->lists[i]);
        }
        free(tokens->lists);
        free(tokens->path);
        free(tokens);
    }
}

struct file_watch *tokens_watch(struct tokens *tokens) {
    return tokens->watch;
}

enum refreshed tokens_refresh(struct tokens *tokens, const struct diagnostics *diagnostics) {
    struct file_watch_files files;
    if (!file_watch_take(tokens->watch, &files)) {
        return REFRESHED_NOTHING;
    }
    struct token_lines lines = {0};
    struct tokens_message message;
    bool ok = read_tokens(&lines, &files, tokens->path, &message);
    file_watch_clear(&files);
    tokens->is_file_invalid = !ok;
    if (!ok) {
        diagnostics_write(diagnostics, DIAGNOSTICS_ERROR, "tokens", "%s; this node keeps its old tokens", message.text);
        token_lines_clear(&lines);
        return REFRESHED_IN_VAIN;
    }
    diagnostics_write(diagnostics, DIAGNOSTICS_INFO, "tokens", "read again from %s: %zu", tokens->path,
                      lines.secrets.count + lines.certificates.count);
    install_lines(tokens, &lines);
    tokens->generation++;
    tokens_log_warnings(tokens, diagnostics);
    return REFRESHED;
}

uint64_t tokens_generation(const struct tokens *tokens) {
    return tokens->generation;
}

bool tokens_is_file_invalid(const struct tokens *tokens) {
    return tokens != NULL && tokens->is_file_invalid;
}

const struct tokens_digest *tokens_get_digest(const struct tokens *tokens) {
    return &tokens->digest;
}

/* -- Warnings -- */

const struct token_warning *tokens_warning(const struct tokens *tokens, enum token_warning_kind kind) {
    return &tokens->warnings[kind];
}

void tokens_log_warnings(const struct tokens *tokens, const struct diagnostics *diagnostics) {
    for (enum token_warning_kind kind = 0; kind < TOKEN_WARNING_KINDS; kind++) {
        if (tokens->warnings[kind].count > 0) {
            char lines[TOKEN_WARNING_TEXT_SIZE];
            token_warning_format_lines(&tokens->warnings[kind], lines);
            diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tokens", "%s, %s: %s; %s", tokens->path, lines,
                              token_warning_problem(kind), token_warning_remedy(kind));
        }
    }
}

/* -- Optional tokens -- */

void tokens_make_optional(struct tokens *tokens) {
    tokens->optional = true;
}

bool tokens_are_optional(const struct tokens *tokens) {
    return tokens->optional;
}

void tokens_count_missing(struct tokens *tokens, const char *method, const char *path, const char *address) {
    tokens->missing++;
    snprintf(tokens->last_missing, sizeof tokens->last_missing, "%s %s from %s", method, path, address);
}

uint64_t tokens_missing(const struct tokens *tokens) {
    return tokens->missing;
}

void tokens_remind(struct tokens *tokens, uint64_t now_ms, const struct diagnostics *diagnostics) {
    if (!tokens->optional || (tokens->reported_ms != 0 && now_ms < tokens->reported_ms + TOKENS_REMIND_MS)) {
        return;
    }
    uint64_t count = tokens->missing - tokens->reported_missing;
    if (tokens->reported_ms == 0) {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tokens",
                          "--tokens-optional: requests without a token have full access");
    } else if (count == 0) {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tokens",
                          "--tokens-optional: in the last minute every request had a token");
    } else {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "tokens",
                          "--tokens-optional: %" PRIu64 " requests in the last minute had no token; the last was %s", count,
                          tokens->last_missing);
    }
    tokens->reported_missing = tokens->missing;
    tokens->reported_ms = now_ms;
}

/* -- Lookups -- */

/* Compares in constant time, so that timing does not reveal how much of a token was right. */
static bool equals_constant_time(const struct token *token, const char padded[TOKENS_TOKEN_MAX], size_t size) {
    unsigned difference = (unsigned)(token->size ^ size);
    for (size_t i = 0; i < TOKENS_TOKEN_MAX; i++) {
        difference |= (unsigned char)token->text[i] ^ (unsigned char)padded[i];
    }
    return difference == 0;
}

uint64_t tokens_find(const struct tokens *tokens, const char *text, size_t size) {
    char padded[TOKENS_TOKEN_MAX] = {0};
    uint64_t id = 0;
    if (size <= TOKENS_TOKEN_MAX) {
        memcpy(padded, text, size);
    }
    for (size_t i = 0; i < tokens->lines.secrets.count; i++) {
        const struct token *token = &tokens->lines.secrets.tokens[i];
        id = equals_constant_time(token, padded, size) ? token->id : id;
    }
    return id;
}

enum tokens_role tokens_role_by_id(const struct tokens *tokens, uint64_t id, char out_name[TOKENS_NAME_MAX + 1]) {
    const struct token *found = NULL;
    for (size_t i = 0; i < tokens->lines.secrets.count; i++) {
        const struct token *token = &tokens->lines.secrets.tokens[i];
        found = token->id == id ? token : found;
    }
    if (out_name != NULL) {
        snprintf(out_name, TOKENS_NAME_MAX + 1, "%s", found != NULL ? found->name : "");
    }
    return found != NULL ? found->role : TOKENS_NO_ROLE;
}

void tokens_format_alias(const struct tokens *tokens, uint64_t id, char out_alias[TOKENS_NAME_MAX + 1]) {
    out_alias[0] = '\0';
    for (size_t i = 0; tokens->warnings[TOKEN_WARNING_MISPLACED].count > 0 && i < tokens->lines.secrets.count; i++) {
        const struct token *token = &tokens->lines.secrets.tokens[i];
        if (token->id == id && token->has_slip) {
            memcpy(out_alias, token->alias, sizeof token->alias);
        }
    }
}

const struct prefixes *tokens_prefixes(const struct tokens *tokens, uint64_t id) {
    for (size_t i = 0; tokens->list_count > 0 && i < tokens->lines.secrets.count; i++) {
        if (tokens->lines.secrets.tokens[i].id == id) {
            return tokens->lines.secrets.tokens[i].interned;
        }
    }
    return NULL;
}

enum tokens_role tokens_role(const struct tokens *tokens, const char *text, size_t size,
                             char out_name[TOKENS_NAME_MAX + 1]) {
    return tokens_role_by_id(tokens, tokens_find(tokens, text, size), out_name);
}

bool tokens_has_certificates(const struct tokens *tokens) {
    return tokens->lines.certificates.count > 0;
}

enum tokens_role tokens_certificate_role(const struct tokens *tokens, const char *name, size_t size) {
    const struct token *token = token_lines_find(&tokens->lines.certificates, (struct json_span){name, size});
    return token != NULL ? token->role : TOKENS_NO_ROLE;
}

const struct prefixes *tokens_certificate_prefixes(const struct tokens *tokens, const char *name) {
    const struct token *token = token_lines_find(&tokens->lines.certificates, json_span_of(name));
    return token != NULL ? token->interned : NULL;
}

const char *tokens_peer(const struct tokens *tokens) {
    for (size_t i = 0; i < tokens->lines.secrets.count; i++) {
        if (tokens->lines.secrets.tokens[i].role == TOKENS_PEER) {
            return tokens->lines.secrets.tokens[i].text;
        }
    }
    return NULL;
}
