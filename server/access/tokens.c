#include "server/access/tokens.h"

#include "server/access/token_digest.h"
#include "server/access/token_lines.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/json/word.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A node may apply a withdrawal before the others do. They reject the token until then. */
constexpr uint64_t WITHDRAWAL_DELAY_MS = 3000;

struct tokens {
    char *path;               /* Owned. */
    struct file_watch *watch; /* Owned; nullptr: there is no file. */
    struct token_hash polled; /* Of the bytes or the error that the last poll has read. */
    struct token_hash loaded; /* Of those that are in effect. */
    struct token_lines lines; /* Owned. */
    struct tokens_digest digest;
    const struct token *sent; /* The peer token that this node sends, in `lines`; nullptr: none. */
    /* Owned; each list of prefixes that the file ever had, so that open requests need not count references. */
    struct prefixes **lists;
    size_t list_count;
    size_t list_capacity;
    bool is_file_invalid;
    bool is_unusable;
    uint64_t generation;
    bool optional;
    uint64_t missing;          /* Number of requests without a token. */
    uint64_t reported_missing; /* Value of `missing` at the last reminder. */
    uint64_t reported_ms;      /* Time of the last reminder; 0: none yet. */
    char last_missing[160];
};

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

/* Returns the first peer token that is not held back at `now_ms`, or nullptr. */
static const struct token *find_peer(const struct tokens *tokens, uint64_t now_ms) {
    for (size_t i = 0; i < tokens->lines.secrets.count; i++) {
        const struct token *token = &tokens->lines.secrets.tokens[i];
        if (token->role == TOKENS_PEER && token->held_until_ms <= now_ms) {
            return token;
        }
    }
    return nullptr;
}

/* Replaces the present lines, and takes ownership of the new ones. */
static void install_lines(struct tokens *tokens, struct token_lines *lines) {
    if (tokens->is_file_invalid) { /* The mistake may be in the peer line, and must not cut the node off. */
        token_lines_inherit_peers(lines, &tokens->lines);
    }
    intern_list(tokens, &lines->secrets);
    intern_list(tokens, &lines->certificates);
    token_lines_clear(&tokens->lines);
    tokens->lines = *lines;
    tokens->digest = tokens->is_unusable ? (struct tokens_digest){} : token_digest_compute(lines);
    tokens->sent = find_peer(tokens, UINT64_MAX);
    tokens->generation++;
}

static void make_unusable(struct tokens *tokens) {
    tokens->is_file_invalid = true;
    tokens->is_unusable = true;
    install_lines(tokens, &(struct token_lines){});
}

/* -- Opening and reloading -- */

struct tokens *tokens_create(const char *path) {
    struct tokens *tokens = memory_zalloc(sizeof *tokens);
    tokens->path = memory_text(path, strlen(path));
    tokens->is_unusable = true;
    return tokens;
}

bool tokens_load(struct tokens *tokens, const char *bytes, size_t size, struct tokens_message *out_message) {
    struct token_lines lines;
    tokens->is_file_invalid = !token_lines_read(&lines, bytes, size, tokens->path, out_message);
    tokens->is_unusable = token_lines_count(&lines) == 0;
    install_lines(tokens, &lines);
    return !tokens->is_file_invalid;
}

static struct token_hash hash_files(const struct file_watch_files *files) {
    return files->why[0] != '\0' ? token_hash_compute(files->why, strlen(files->why))
                                 : token_hash_compute(files->files[0].bytes, files->files[0].size);
}

static bool load_files(struct tokens *tokens, const struct file_watch_files *files, struct tokens_message *out_message) {
    tokens->loaded = tokens->polled;
    if (files->why[0] != '\0') {
        make_unusable(tokens);
        return fail(out_message, "the token file %s", files->why);
    }
    return tokens_load(tokens, files->files[0].bytes, files->files[0].size, out_message);
}

struct tokens *tokens_open(const char *path, struct tokens_message *out_message) {
    struct tokens *tokens = tokens_create(path);
    struct file_watch_files files;
    tokens->watch = file_watch_open(&path, 1);
    file_watch_take(tokens->watch, &files);
    tokens->polled = hash_files(&files);
    const bool ok = load_files(tokens, &files, out_message);
    file_watch_clear(&files);
    if (!ok) {
        tokens_close(tokens);
        return NULL;
    }
    tokens->generation = 0;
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

/* Returns true if the file is to be loaded. An editor may have written only a part of it so far. */
static bool has_settled(struct tokens *tokens, const struct file_watch_files *files) {
    const struct token_hash previous = tokens->polled;
    tokens->polled = hash_files(files);
    const bool is_repeated = token_hash_equals(&tokens->polled, &previous);
    const bool is_loaded = token_hash_equals(&tokens->polled, &tokens->loaded);
    const bool is_unreadable = files->why[0] != '\0';
    /* An error, such as a lack of descriptors, may pass without a change of the file. */
    if (is_unreadable || !(is_repeated || is_loaded)) {
        file_watch_read_again(tokens->watch);
    }
    return is_loaded ? !is_unreadable : is_repeated;
}

static void log_error(const struct tokens *tokens, const char *error, const struct diagnostics *diagnostics) {
    const size_t count = tokens->lines.invalid_count;
    if (tokens->is_unusable) {
        diagnostics_write(diagnostics, DIAGNOSTICS_ERROR, "tokens",
                          "%s; this node rejects all clients until that is corrected", error);
    } else {
        diagnostics_write(diagnostics, DIAGNOSTICS_ERROR, "tokens", "%s; %zu invalid %s nothing, and the others count",
                          error, count, count == 1 ? "line grants" : "lines grant");
    }
}

enum refreshed tokens_refresh(struct tokens *tokens, const struct diagnostics *diagnostics) {
    struct file_watch_files files;
    if (!file_watch_take(tokens->watch, &files)) {
        return REFRESHED_NOTHING;
    }
    struct tokens_message message;
    const bool is_settled = has_settled(tokens, &files);
    const bool ok = is_settled && load_files(tokens, &files, &message);
    file_watch_clear(&files);
    if (!is_settled) {
        return REFRESHED_NOTHING;
    }
    if (!ok) {
        log_error(tokens, message.text, diagnostics);
        return REFRESHED_IN_VAIN;
    }
    diagnostics_write(diagnostics, DIAGNOSTICS_INFO, "tokens", "read again from %s: %zu", tokens->path,
                      token_lines_count(&tokens->lines));
    return REFRESHED;
}

uint64_t tokens_generation(const struct tokens *tokens) {
    return tokens->generation;
}

bool tokens_is_file_invalid(const struct tokens *tokens) {
    return tokens != NULL && tokens->is_file_invalid;
}

const char *tokens_unusable(const struct tokens *tokens) {
    return tokens != nullptr && tokens->is_unusable ? "this node cannot load its token file; its log has the reason"
                                                    : nullptr;
}

const struct tokens_digest *tokens_get_digest(const struct tokens *tokens) {
    return &tokens->digest;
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

/* The time depends only on `size`, so that it does not reveal how much of a token was right. */
static bool equals_constant_time(const struct token *token, const char padded[TOKENS_TOKEN_MAX], size_t size) {
    static_assert(TOKENS_TOKEN_MAX % sizeof(uint64_t) == 0);
    uint64_t difference = token->size ^ size;
    for (size_t at = 0; at < size; at += sizeof difference) {
        difference |= json_word_load(token->text + at) ^ json_word_load(padded + at);
    }
    return difference == 0;
}

const struct token_lines *tokens_get_lines(const struct tokens *tokens) {
    return &tokens->lines;
}

const struct token *tokens_find_secret(const struct tokens *tokens, const char *text, size_t size) {
    if (size > TOKENS_TOKEN_MAX) {
        return nullptr;
    }
    char padded[TOKENS_TOKEN_MAX] = {0};
    memcpy(padded, text, size);
    const struct token *found = nullptr;
    for (size_t i = 0; i < tokens->lines.secrets.count; i++) {
        const struct token *token = &tokens->lines.secrets.tokens[i];
        found = equals_constant_time(token, padded, size) ? token : found;
    }
    return found;
}

const struct token *tokens_find_certificate(const struct tokens *tokens, const char *name, size_t size) {
    return token_lines_find(&tokens->lines.certificates, (struct json_span){name, size});
}

const struct token *tokens_find_hash(const struct tokens *tokens, const struct token_hash *hash) {
    for (size_t i = 0; i < token_lines_count(&tokens->lines); i++) {
        const struct token *token = token_lines_get(&tokens->lines, i);
        if (token_hash_equals(&token->hash, hash)) {
            return token;
        }
    }
    return nullptr;
}

bool tokens_has_certificates(const struct tokens *tokens) {
    return tokens->lines.certificates.count > 0;
}

enum tokens_role tokens_certificate_role(const struct tokens *tokens, const char *name, size_t size) {
    const struct token *token = tokens_find_certificate(tokens, name, size);
    return token != NULL ? token->role : TOKENS_NO_ROLE;
}

/* -- Peer tokens -- */

void tokens_follow_revocations(struct tokens *tokens, const struct tokens_revocations *revocations, uint64_t now_ms) {
    const struct token *unrevoked = nullptr;
    struct token_list *secrets = &tokens->lines.secrets;
    for (size_t i = 0; i < secrets->count; i++) {
        struct token *token = &secrets->tokens[i];
        token->is_shut_out =
            token->role == TOKENS_PEER && (revocations->is_revoked(revocations->context, &token->hash) ||
                                           revocations->is_revoked(revocations->context, &token->line_hash));
        if (token->is_shut_out) {
            token->held_until_ms = now_ms + WITHDRAWAL_DELAY_MS;
        } else if (token->role == TOKENS_PEER && unrevoked == nullptr) {
            unrevoked = token;
        }
    }
    for (size_t i = 0; i < secrets->count && (unrevoked == nullptr || !revocations->is_current); i++) {
        secrets->tokens[i].is_shut_out = false;
    }
    const struct token *settled = find_peer(tokens, now_ms);
    tokens->sent = settled != nullptr ? settled : unrevoked != nullptr ? unrevoked : find_peer(tokens, UINT64_MAX);
}

const char *tokens_peer(const struct tokens *tokens) {
    return tokens->sent != nullptr ? tokens->sent->text : NULL;
}
