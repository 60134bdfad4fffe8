#include "server/access/token_lines.h"

#include "server/access/token_slips.h"
#include "server/base/fail.h"
#include "server/base/memory.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* -- Tokens and words -- */

/* Zeroes the secrets, so that they do not remain in freed memory. */
static void clear_list(struct token_list *list) {
    if (list->capacity > 0) {
        explicit_bzero(list->tokens, list->capacity * sizeof *list->tokens);
    }
    free(list->tokens);
    *list = (struct token_list){0};
}

/* Appends a token. Does not use memory_grow, which would leave secrets in the block that it frees. */
static struct token *append_token(struct token_list *list) {
    if (list->count == list->capacity) {
        size_t capacity = list->capacity == 0 ? 8 : 2 * list->capacity;
        struct token_list grown = {memory_zalloc(capacity * sizeof *grown.tokens), list->count, capacity};
        memory_put(grown.tokens, list->tokens, list->count * sizeof *grown.tokens);
        clear_list(list);
        *list = grown;
    }
    return &list->tokens[list->count++];
}

static bool is_blank(char byte) {
    return byte == ' ' || byte == '\t' || byte == '\r';
}

/* Removes the first word from `line` and returns it. */
static struct json_span take_word(struct json_span *line) {
    size_t begin = 0;
    while (begin < line->size && is_blank(line->data[begin])) {
        begin++;
    }
    size_t end = begin;
    while (end < line->size && !is_blank(line->data[end])) {
        end++;
    }
    struct json_span word = {line->data + begin, end - begin};
    *line = (struct json_span){line->data + end, line->size - end};
    return word;
}

static struct json_span trim_blanks(struct json_span word) {
    while (word.size > 0 && is_blank(word.data[0])) {
        word = (struct json_span){word.data + 1, word.size - 1};
    }
    while (word.size > 0 && is_blank(word.data[word.size - 1])) {
        word.size--;
    }
    return word;
}

static bool equals_ignoring_case(struct json_span word, const char *text) {
    return strlen(text) == word.size && strncasecmp(text, word.data, word.size) == 0;
}

static bool is_printable(struct json_span word, char lowest) {
    for (size_t i = 0; i < word.size; i++) {
        if (word.data[i] < lowest || word.data[i] > '~') {
            return false;
        }
    }
    return true;
}

static bool has_any_byte(struct json_span word, const char *bytes) {
    while (*bytes != '\0' && memchr(word.data, *bytes, word.size) == nullptr) {
        bytes++;
    }
    return *bytes != '\0';
}

/* The line that is being parsed. */
struct place {
    const char *path;
    unsigned number;
    struct token_lines *lines;
    struct tokens_message *message;
};

/* Counts an invalid line. The message names the first one, and begins with the file and the line. Returns false. */
[[gnu::format(printf, 2, 3)]] static bool reject(const struct place *place, const char *format, ...) {
    char reason[TOKENS_MESSAGE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    return place->lines->invalid_count++ == 0 &&
           fail(place->message, "%s, line %u: %s", place->path, place->number, reason);
}

/* -- Characters that an editor shows as a space, or not at all -- */

static const char *find_lookalike(struct json_span text) {
    static const struct {
        const char *bytes;
        const char *name;
    } lookalikes[] = {
        {"\xC2\xA0", "a no-break space"},
        {"\xE2\x80\xAF", "a narrow no-break space"},
        {"\xE3\x80\x80", "an ideographic space"},
        {"\xE2\x80\x8B", "a zero-width space"},
        {"\xE2\x81\xA0", "an invisible word joiner"},
        {"\xEF\xBB\xBF", "a byte order mark"},
        {"\xC2\xAD", "an invisible soft hyphen"},
        {"\xA0", "a no-break space in Latin-1"},
    };
    for (size_t i = 0; i < sizeof lookalikes / sizeof lookalikes[0]; i++) {
        size_t length = strlen(lookalikes[i].bytes);
        if (length <= text.size && memcmp(text.data, lookalikes[i].bytes, length) == 0) {
            return lookalikes[i].name;
        }
    }
    return NULL;
}

/* Returns the size in bytes of the first UTF-8 character of `text`. */
static size_t character_size(struct json_span text) {
    size_t size = 1;
    while ((unsigned char)text.data[0] >= 0xC0 && size < text.size && ((unsigned char)text.data[size] & 0xC0) == 0x80) {
        size++;
    }
    return size;
}

static bool check_no_lookalikes(struct json_span line, const struct place *place) {
    for (unsigned column = 1; line.size > 0; column++) {
        const char *name = find_lookalike(line);
        if (name != NULL) {
            return reject(place, "character %u is %s; only ordinary spaces and tabs may separate words", column, name);
        }
        size_t size = character_size(line);
        line = (struct json_span){line.data + size, line.size - size};
    }
    return true;
}

/* -- Tokens in the wrong place -- */

#define ONE_LINE_EACH "give each token a line of its own, as ROLE TOKEN NAME, without spaces in the role"

/* Returns true if `word`, or a word of the `rest` of its line, seems to join two lines. */
static bool has_joined_line(struct json_span word, struct json_span rest) {
    for (struct json_span next = take_word(&rest); next.size > 0; word = next, next = take_word(&rest)) {
        if (token_slips_joins_lines(word.data, word.size, next.data, next.size)) {
            return true;
        }
    }
    return false;
}

/* Returns true if a word of the name stands where a token is due, or has the form of a generated token. Any random word
 * stands there after a role, or if `token` is not random itself. */
static bool seems_to_hold_token(struct json_span name, struct json_span token) {
    const bool lacks_token = !token_slips_is_random(token.data, token.size);
    struct json_span previous = token;
    struct json_span rest = name;
    for (struct json_span word = take_word(&rest); word.size > 0; previous = word, word = take_word(&rest)) {
        const bool is_due = lacks_token || token_slips_ends_in_role(previous.data, previous.size);
        if (token_slips_is_generated(word.data, word.size) || (is_due && token_slips_is_random(word.data, word.size))) {
            return true;
        }
    }
    return has_joined_line(token, name);
}

static bool is_named_by_token(const struct token *token, const struct token_list *secrets) {
    struct json_span rest = json_span_of(token->name);
    for (struct json_span word = take_word(&rest); word.size > 0; word = take_word(&rest)) {
        if (token_lines_find(secrets, word) != nullptr) {
            return true;
        }
    }
    return false;
}

/* Rejects each line whose name would put a token of the file into the audit log. */
static void drop_lines_named_by_tokens(struct place place) {
    struct token_list *secrets = &place.lines->secrets;
    struct token_list kept = {};
    for (size_t i = 0; i < secrets->count; i++) {
        struct token *token = &secrets->tokens[i];
        if (is_named_by_token(token, secrets)) {
            place.number = token->line;
            reject(&place, "the name holds a token of this file; " ONE_LINE_EACH);
            prefixes_destroy(token->prefixes);
        } else {
            *append_token(&kept) = *token;
        }
    }
    clear_list(secrets);
    *secrets = kept;
}

/* -- Names -- */

/* Returns true for an option (prefix=x/, --prefix, read:x), a path (/x, x/) or a pattern (x*). */
static bool resembles_key_range(const char *word, size_t size) {
    static const char *const labels[] = {"read:", "write:", "prefix:", "key:", "keys:", "path:", "scope:", "--"};
    for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++) {
        if (size >= strlen(labels[i]) && strncasecmp(word, labels[i], strlen(labels[i])) == 0) {
            return true;
        }
    }
    return memchr(word, '=', size) != NULL || memchr(word, '*', size) != NULL || word[0] == '/' || word[size - 1] == '/';
}

static bool means_read_only(struct json_span word) {
    return equals_ignoring_case(word, "readonly") || equals_ignoring_case(word, "read-only") ||
           equals_ignoring_case(word, "read_only") || equals_ignoring_case(word, "ro") ||
           equals_ignoring_case(word, "read");
}

static bool resembles_limit(struct json_span name, enum tokens_role role) {
    for (struct json_span word = take_word(&name); word.size > 0; word = take_word(&name)) {
        if (resembles_key_range(word.data, word.size) || token_role_resembles_list(word) ||
            (role > TOKENS_READ && means_read_only(word))) {
            return true;
        }
    }
    return false;
}

#define NAME_LIMITS_NOTHING                                                                                                \
    "but a name limits nothing; change it, or write the limit as the role: read, or write:a/,read:b/"

const char *token_name_check(const char *text, size_t size, enum tokens_role role) {
    static_assert(TOKENS_NAME_MAX == 64, "the text below names the limit");
    const struct json_span name = {text, size};
    if (size > TOKENS_NAME_MAX || !is_printable(name, ' ')) {
        return "the token's name may have up to 64 ASCII characters";
    }
    for (enum tokens_role other = TOKENS_METRICS; other <= TOKENS_PEER; other++) {
        if (other != role && equals_ignoring_case(name, tokens_role_name(other))) {
            return "the name is another role, " NAME_LIMITS_NOTHING;
        }
    }
    return resembles_limit(name, role) ? "the name looks like a limit, " NAME_LIMITS_NOTHING : nullptr;
}

/* -- Lines -- */

const struct token *token_lines_find(const struct token_list *list, struct json_span text) {
    for (size_t i = 0; i < list->count; i++) {
        if (list->tokens[i].size == text.size && memcmp(list->tokens[i].text, text.data, text.size) == 0) {
            return &list->tokens[i];
        }
    }
    return NULL;
}

static struct token_hash hash_text(const char *text) {
    return token_hash_compute(text, strlen(text));
}

static struct token_hash hash_role(const struct token *token) {
    if (token->prefixes == nullptr) {
        return hash_text(tokens_role_name(token->role));
    }
    struct prefixes *sorted = prefixes_copy_sorted(token->prefixes);
    struct json_writer writer = {};
    token_prefixes_write(sorted, &writer);
    const struct token_hash hash = token_hash_compute(writer.data, writer.size);
    json_writer_discard(&writer);
    prefixes_destroy(sorted);
    return hash;
}

/* Revocations store these hashes, so they must never change. */
static void compute_hashes(struct token *token, bool is_certificate) {
    const struct token_hash parts[] = {hash_text(is_certificate ? "certificate" : "token"), hash_role(token),
                                       hash_text(token->text)};
    token->line_hash = token_hash_compute(parts, sizeof parts);
    token->hash = parts[2];
    if (is_certificate) { /* No token has a space. */
        char tagged[sizeof "certificate " + TOKENS_TOKEN_MAX];
        snprintf(tagged, sizeof tagged, "certificate %s", token->text);
        token->hash = hash_text(tagged);
    }
}

/* The words of a line, after its role was parsed. */
struct words {
    bool is_certificate;
    enum tokens_role role;
    struct prefixes *prefixes; /* Owned, until add_token takes it. */
    struct json_span text;
    struct json_span name;
};

static void add_token(struct words *words, const struct place *place) {
    struct token_list *list = words->is_certificate ? &place->lines->certificates : &place->lines->secrets;
    const char *noun = words->is_certificate ? "certificate" : "token";
    if (list->count == TOKENS_MAX) {
        reject(place, "there may be at most %d %ss", TOKENS_MAX, noun);
        return;
    }
    if (token_lines_find(list, words->text) != nullptr) {
        reject(place, "this %s is in the file already, and can have one role only", noun);
        return;
    }
    struct token *token = append_token(list);
    token->role = words->role;
    token->prefixes = words->prefixes;
    words->prefixes = nullptr;
    token->line = place->number;
    token->size = words->text.size;
    memory_put(token->text, words->text.data, words->text.size);
    memory_put(token->name, words->name.data, words->name.size);
    compute_hashes(token, words->is_certificate);
}

#define LIST_FORM "a list is the whole role, and has commas and no spaces: write:a/,read:b/ or command:a,query:b"

/* Checks the rest of `certificate ROLE NAME`. The name extends to the end of the line. */
static bool check_certificate(const struct words *words, const struct place *place) {
    const struct json_span text = words->text;
    struct json_span rest = text;
    /* The first word may well be a hash, a URI or a wildcard. */
    const struct json_span first = take_word(&rest);
    if (words->role == TOKENS_PEER) {
        return reject(place, "a certificate cannot have the role peer");
    }
    if (text.size == 0 || text.size > TOKENS_TOKEN_MAX || memchr(text.data, '\0', text.size) != nullptr) {
        return reject(place, "the role must be followed by a name from the certificate, of 1 to %d bytes",
                      TOKENS_TOKEN_MAX);
    }
    if (token_role_resembles_list(first)) {
        return reject(place, LIST_FORM);
    }
    if (resembles_limit(rest, words->role)) {
        return reject(place, "the name ends in a limit, " NAME_LIMITS_NOTHING);
    }
    return !seems_to_hold_token(rest, first) || reject(place, "the name seems to hold a token; " ONE_LINE_EACH);
}

/* Rejects what a slip leaves in the place of a token: a name after an empty variable, a placeholder, a part of the role. */
static bool check_token(const struct words *words, const struct place *place) {
    const struct json_span text = words->text;
    if (equals_ignoring_case(text, "certificate")) {
        return reject(place, "\"certificate\" cannot be a token; it comes first: certificate ROLE NAME");
    }
    if (token_role_resembles_list(text)) {
        return reject(place, LIST_FORM);
    }
    if (text.size < TOKENS_TOKEN_MIN || text.size > TOKENS_TOKEN_MAX || !is_printable(text, '!')) {
        return reject(place,
                      "the role must be followed by a token of %d to %d visible ASCII characters; make one with: openssl "
                      "rand -hex 16",
                      TOKENS_TOKEN_MIN, TOKENS_TOKEN_MAX);
    }
    if (has_any_byte(text, "${}<>\"'")) {
        return reject(place, "a token may have none of ${}<>\"', which mark a variable, a placeholder or a quote; make one "
                             "with: openssl rand -hex 16");
    }
    return !prefixes_are_operations(words->prefixes) || !has_any_byte(text, ":,") ||
           reject(place, LIST_FORM "; the token of a list of operations may have no colon or comma");
}

/* Checks the rest of `ROLE TOKEN [NAME]`. Messages never quote the line: any word may be a secret in the wrong place. */
static bool check_secret(const struct words *words, const struct place *place) {
    if (!check_token(words, place)) {
        return false;
    }
    if (seems_to_hold_token(words->name, words->text)) {
        return reject(place,
                      "the name seems to hold a token; " ONE_LINE_EACH "; if the line is right, choose a plainer name");
    }
    const char *why = token_name_check(words->name.data, words->name.size, words->role);
    return why == nullptr || reject(place, "%s", why);
}

static void read_comment(struct json_span line, const struct place *place) {
    while (line.size > 0 && line.data[0] == '#') { /* "#write TOKEN" is commented out, not joined. */
        line = (struct json_span){line.data + 1, line.size - 1};
    }
    const struct json_span first = take_word(&line);
    if (has_joined_line(first, line)) {
        reject(place, "another line seems to be joined to this comment; " ONE_LINE_EACH);
    }
}

static void read_line(struct json_span line, const struct place *place) {
    if (!check_no_lookalikes(line, place)) {
        return;
    }
    struct json_span role = take_word(&line);
    struct words words = {.is_certificate = json_span_is(role, "certificate")};
    if (words.is_certificate) {
        role = take_word(&line);
        words.text = trim_blanks(line);
    } else {
        words.text = take_word(&line);
        words.name = trim_blanks(line);
    }
    const char *why = token_role_parse(role.data, role.size, &words.role, &words.prefixes);
    if (why != nullptr) {
        reject(place, "%s", why);
    } else if (words.is_certificate ? check_certificate(&words, place) : check_secret(&words, place)) {
        add_token(&words, place);
    }
    prefixes_destroy(words.prefixes);
}

static bool read_lines(struct token_lines *out_lines, const char *bytes, size_t size, const char *path,
                       struct tokens_message *out_message) {
    *out_lines = (struct token_lines){};
    struct place place = {.path = path, .number = 1, .lines = out_lines, .message = out_message};
    for (size_t begin = 0; begin < size; place.number++) {
        const char *end = memchr(bytes + begin, '\n', size - begin);
        size_t length = end != NULL ? (size_t)(end - bytes) - begin : size - begin;
        struct json_span line = trim_blanks((struct json_span){bytes + begin, length});
        if (line.size > 0 && line.data[0] == '#') {
            read_comment(line, &place);
        } else if (line.size > 0) {
            read_line(line, &place);
        }
        begin += length + 1;
    }
    drop_lines_named_by_tokens(place);
    return out_lines->invalid_count == 0 &&
           (token_lines_count(out_lines) > 0 || fail(out_message, "%s has no token: no client could authenticate", path));
}

bool token_lines_read(struct token_lines *out_lines, const char *bytes, size_t size, const char *path,
                      struct tokens_message *out_message) {
    const bool is_valid = read_lines(out_lines, bytes, size, path, out_message);
    if (!is_valid && size > 0 && memchr(bytes, '\0', size) != nullptr) {
        return fail(out_message, "%s has a zero byte; save it as UTF-8", path);
    }
    if (!is_valid && size > 0 && memchr(bytes, '\n', size) == NULL && memchr(bytes, '\r', size - 1) != NULL) {
        return fail(out_message, "%s, line 1: CR alone does not end a line; save the file with LF or CRLF", path);
    }
    return is_valid;
}

static void destroy_prefixes(const struct token_list *list) {
    for (size_t i = 0; i < list->count; i++) {
        prefixes_destroy(list->tokens[i].prefixes);
    }
}

void token_lines_clear(struct token_lines *lines) {
    destroy_prefixes(&lines->secrets);
    destroy_prefixes(&lines->certificates);
    clear_list(&lines->secrets);
    clear_list(&lines->certificates);
}

void token_lines_inherit_peers(struct token_lines *lines, const struct token_lines *previous) {
    for (size_t i = 0; i < lines->secrets.count; i++) {
        if (lines->secrets.tokens[i].role == TOKENS_PEER) {
            return;
        }
    }
    for (size_t i = 0; i < previous->secrets.count; i++) {
        const struct token *token = &previous->secrets.tokens[i];
        if (token->role == TOKENS_PEER && token_lines_find(&lines->secrets, json_span_of(token->text)) == nullptr) {
            struct token *copy = append_token(&lines->secrets);
            *copy = *token;
            copy->is_inherited = true;
        }
    }
}
