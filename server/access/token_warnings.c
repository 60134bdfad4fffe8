#include "server/access/token_warnings.h"

#include "server/access/token_lines.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

_Static_assert(TOKEN_WARNING_SHORT_BELOW == 16, "the text below names the limit");

static const struct {
    const char *code;
    const char *problem;
    const char *remedy;
} kinds[TOKEN_WARNING_KINDS] = {
    {"short_token", "a token shorter than 16 characters, which can be guessed",
     "replace it with the output of: openssl rand -hex 16"},
    {"token_name_restriction", "a name that looks like a restriction, but restricts nothing",
     "change the name; to limit a token to prefixes, write them in its role: write:app/,read:shared/"},
    {"token_prefix_literal", "a prefix with a wildcard, quote, variable or separator, which is taken literally",
     "write plain prefixes with commas between them: write:app/,read:shared/; if the keys do contain that character, "
     "percent-encode it"},
};

const char *token_warning_code(enum token_warning_kind kind) {
    return kinds[kind].code;
}

const char *token_warning_problem(enum token_warning_kind kind) {
    return kinds[kind].problem;
}

const char *token_warning_remedy(enum token_warning_kind kind) {
    return kinds[kind].remedy;
}

static bool is_word(const char *word, size_t size, const char *wanted) {
    return size == strlen(wanted) && strncasecmp(word, wanted, size) == 0;
}

/* Returns true for an option (prefix=x/, --prefix, read:x), a path (/x, x/) or a pattern (x*). */
static bool looks_like_key_range(const char *word, size_t size) {
    static const char *const labels[] = {"read:", "write:", "prefix:", "key:", "keys:", "path:", "scope:", "--"};
    for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++) {
        if (strncasecmp(word, labels[i], strlen(labels[i])) == 0) {
            return true;
        }
    }
    return memchr(word, '=', size) != NULL || memchr(word, '*', size) != NULL || word[0] == '/' || word[size - 1] == '/';
}

static bool looks_read_only(const char *word, size_t size) {
    return is_word(word, size, "readonly") || is_word(word, size, "read-only") || is_word(word, size, "read_only") ||
           is_word(word, size, "ro") || is_word(word, size, "read");
}

static bool looks_like_restriction(const char *name, enum tokens_role role) {
    static const char blanks[] = " \t";
    for (name += strspn(name, blanks); *name != '\0'; name += strspn(name, blanks)) {
        size_t size = strcspn(name, blanks);
        if (looks_like_key_range(name, size) || (role != TOKENS_READ && looks_read_only(name, size))) {
            return true;
        }
        name += size;
    }
    return false;
}

static void add_line(struct token_warning *warning, unsigned line) {
    if (warning->count < TOKEN_WARNING_LINES_MAX) {
        warning->lines[warning->count] = line;
    }
    warning->count++;
}

static bool is_doubtful(const struct token *token, bool is_certificate, enum token_warning_kind kind) {
    if (kind == TOKEN_WARNING_SHORT) {
        return !is_certificate && token->size < TOKEN_WARNING_SHORT_BELOW;
    }
    if (kind == TOKEN_WARNING_PREFIX) {
        return token->has_doubtful_prefix;
    }
    /* A certificate's name may begin with a URI or a wildcard, which resembles a key range. */
    return looks_like_restriction(is_certificate ? token->text + strcspn(token->text, " \t") : token->name, token->role);
}

struct token_warning token_warning_find(const struct token_lines *lines, enum token_warning_kind kind) {
    struct token_warning warning = {0};
    for (size_t i = 0; i < lines->secrets.count; i++) {
        if (is_doubtful(&lines->secrets.tokens[i], false, kind)) {
            add_line(&warning, lines->secrets.tokens[i].line);
        }
    }
    for (size_t i = 0; i < lines->certificates.count; i++) {
        if (is_doubtful(&lines->certificates.tokens[i], true, kind)) {
            add_line(&warning, lines->certificates.tokens[i].line);
        }
    }
    return warning;
}

void token_warning_format_lines(const struct token_warning *warning, char out_text[TOKEN_WARNING_TEXT_SIZE]) {
    _Static_assert(sizeof "lines" + TOKEN_WARNING_LINES_MAX * sizeof ", 4294967295" < TOKEN_WARNING_TEXT_SIZE, "all fit");
    size_t size = (size_t)snprintf(out_text, TOKEN_WARNING_TEXT_SIZE, "%s", warning->count == 1 ? "line" : "lines");
    for (size_t i = 0; i < warning->count && i < TOKEN_WARNING_LINES_MAX; i++) {
        size +=
            (size_t)snprintf(out_text + size, TOKEN_WARNING_TEXT_SIZE - size, "%s %u", i > 0 ? "," : "", warning->lines[i]);
    }
    if (warning->count > TOKEN_WARNING_LINES_MAX) {
        snprintf(out_text + size, TOKEN_WARNING_TEXT_SIZE - size, " and %zu more",
                 warning->count - TOKEN_WARNING_LINES_MAX);
    }
}
