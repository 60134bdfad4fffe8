#include "server/access/token_lines.h"

#include "server/access/token_prefixes.h"
#include "server/base/fail.h"
#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Zeroes a secret, so that it does not remain in freed memory. */
static void wipe_secret(void *bytes, size_t size) {
    if (size > 0) {
        explicit_bzero(bytes, size);
    }
}

static void clear_list(struct token_list *list) {
    wipe_secret(list->tokens, list->capacity * sizeof *list->tokens);
    free(list->tokens);
    *list = (struct token_list){0};
}

/* Appends a token. Does not use memory_grow, which would leave secrets in the block that it frees. */
static struct token *append_token(struct token_list *list) {
    if (list->count == list->capacity) {
        size_t capacity = list->capacity == 0 ? 8 : 2 * list->capacity;
        struct token_list grown = {memory_zalloc(capacity * sizeof *grown.tokens), list->count, capacity};
        if (list->count > 0) {
            memcpy(grown.tokens, list->tokens, list->count * sizeof *grown.tokens);
        }
        clear_list(list);
        *list = grown;
    }
    return &list->tokens[list->count++];
}

struct word {
    const char *text;
    size_t size;
};

static bool is_blank(char byte) {
    return byte == ' ' || byte == '\t' || byte == '\r';
}

/* Removes the first word from `line` and returns it. */
static struct word take_word(struct word *line) {
    size_t begin = 0;
    while (begin < line->size && is_blank(line->text[begin])) {
        begin++;
    }
    size_t end = begin;
    while (end < line->size && !is_blank(line->text[end])) {
        end++;
    }
    struct word word = {line->text + begin, end - begin};
    *line = (struct word){line->text + end, line->size - end};
    return word;
}

static struct word trim_blanks(struct word word) {
    while (word.size > 0 && is_blank(word.text[0])) {
        word = (struct word){word.text + 1, word.size - 1};
    }
    while (word.size > 0 && is_blank(word.text[word.size - 1])) {
        word.size--;
    }
    return word;
}

static bool equals_text(struct word word, const char *text) {
    return strlen(text) == word.size && memcmp(text, word.text, word.size) == 0;
}

static bool equals_ignoring_case(struct word word, const char *text) {
    return strlen(text) == word.size && strncasecmp(text, word.text, word.size) == 0;
}

static bool is_printable(struct word word, char lowest) {
    for (size_t i = 0; i < word.size; i++) {
        if (word.text[i] < lowest || word.text[i] > '~') {
            return false;
        }
    }
    return true;
}

/* -- Characters that an editor shows as a space, or not at all -- */

static const char *find_lookalike(struct word text) {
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
        if (length <= text.size && memcmp(text.text, lookalikes[i].bytes, length) == 0) {
            return lookalikes[i].name;
        }
    }
    return NULL;
}

/* Returns the size in bytes of the first UTF-8 character of `text`. */
static size_t character_size(struct word text) {
    size_t size = 1;
    while ((unsigned char)text.text[0] >= 0xC0 && size < text.size && ((unsigned char)text.text[size] & 0xC0) == 0x80) {
        size++;
    }
    return size;
}

static bool check_no_lookalikes(struct word line, const char *path, unsigned number, struct tokens_message *out_message) {
    for (unsigned column = 1; line.size > 0; column++) {
        const char *name = find_lookalike(line);
        if (name != NULL) {
            return fail(out_message, "%s, line %u: character %u is %s; only ordinary spaces and tabs may separate words",
                        path, number, column, name);
        }
        size_t size = character_size(line);
        line = (struct word){line.text + size, line.size - size};
    }
    return true;
}

/* -- Lines -- */

static bool is_prefix_list(struct word word) {
    return memchr(word.text, ':', word.size) != NULL;
}

/* Parses the prefixes of a line, if its role is such a list, and lowers the role to what they need. */
static bool read_prefixes(struct token *token, struct word role, const char *path, struct tokens_message *out_message) {
    const char *why;
    if (!is_prefix_list(role)) {
        return true;
    }
    token->prefixes = token_prefixes_parse(role.text, role.size, &why);
    if (token->prefixes == NULL) {
        return fail(out_message, "%s, line %u: %s", path, token->line, why);
    }
    token->has_doubtful_prefix = token_prefixes_look_mistyped(role.text, role.size);
    token->role = prefixes_allow_writes(token->prefixes) ? TOKENS_WRITE : TOKENS_READ;
    return true;
}

static enum tokens_role read_role(struct word word) {
    enum tokens_role role = TOKENS_PEER;
    if (is_prefix_list(word)) {
        return TOKENS_WRITE;
    }
    while (role != TOKENS_NO_ROLE && !equals_text(word, tokens_role_name(role))) {
        role--;
    }
    return role;
}

static struct token *find_token(const struct token_list *list, struct word text) {
    for (size_t i = 0; i < list->count; i++) {
        if (list->tokens[i].size == text.size && memcmp(list->tokens[i].text, text.text, text.size) == 0) {
            return &list->tokens[i];
        }
    }
    return NULL;
}

/* Appends a token and returns it. Returns NULL with a message if the list is full or already has it. */
static struct token *add_unique_token(struct token_list *list, const char *noun, struct word text, enum tokens_role role,
                                      const char *path, unsigned number, struct tokens_message *out_message) {
    if (list->count == TOKENS_MAX) {
        fail(out_message, "%s, line %u: there may be at most %d %ss", path, number, TOKENS_MAX, noun);
        return NULL;
    }
    if (find_token(list, text) != NULL) {
        fail(out_message, "%s, line %u: this %s is in the file already, and can have one role only", path, number, noun);
        return NULL;
    }
    struct token *token = append_token(list);
    token->role = role;
    token->line = number;
    token->size = text.size;
    memcpy(token->text, text.text, text.size);
    return token;
}

/* Rejects `write:a/ read:b/ TOKEN`, whose token would be "read:b/". */
static bool check_not_prefixes(struct word text, struct word role, const char *path, unsigned number,
                               struct tokens_message *out_message) {
    return !is_prefix_list(role) || !token_prefixes_may_continue(text.text, text.size) ||
           fail(out_message, "%s, line %u: a list of prefixes has commas and no spaces: write:a/,read:b/", path, number);
}

/* Parses the rest of `certificate ROLE NAME`. The name extends to the end of the line. */
static bool read_certificate(struct token_list *list, struct word line, const char *path, unsigned number,
                             struct tokens_message *out_message) {
    struct word role_word = take_word(&line);
    enum tokens_role role = read_role(role_word);
    struct word text = trim_blanks(line);
    if (role == TOKENS_NO_ROLE || role == TOKENS_PEER) {
        return fail(out_message, "%s, line %u: \"certificate\" must be followed by a role: read, write or admin", path,
                    number);
    }
    if (text.size == 0 || text.size > TOKENS_TOKEN_MAX || memchr(text.text, '\0', text.size) != NULL) {
        return fail(out_message, "%s, line %u: the role must be followed by a name from the certificate, of 1 to %d bytes",
                    path, number, TOKENS_TOKEN_MAX);
    }
    if (!check_not_prefixes(text, role_word, path, number, out_message)) {
        return false;
    }
    struct token *token = add_unique_token(list, "certificate", text, role, path, number, out_message);
    return token != NULL && read_prefixes(token, role_word, path, out_message);
}

/* Rejects a token that is a word of the grammar: after a slip such as `write certificate shop`, it is easy to guess. */
static bool check_not_keyword(struct word token, const char *path, unsigned number, struct tokens_message *out_message) {
    if (equals_ignoring_case(token, "certificate")) {
        return fail(out_message, "%s, line %u: \"certificate\" cannot be a token; it comes first: certificate ROLE NAME",
                    path, number);
    }
    if (equals_text(token, "#")) {
        return fail(out_message, "%s, line %u: a comment needs a line of its own; the form is: ROLE TOKEN [NAME]", path,
                    number);
    }
    for (enum tokens_role role = TOKENS_READ; role <= TOKENS_PEER; role++) {
        if (equals_ignoring_case(token, tokens_role_name(role))) {
            return fail(out_message, "%s, line %u: a role cannot be a token, and a line has one role: ROLE TOKEN [NAME]",
                        path, number);
        }
    }
    return true;
}

/* Parses `ROLE TOKEN [NAME]`. Messages never quote the line: any word may be a secret in the wrong place. */
static bool read_secret(struct token_list *list, struct word line, const char *path, unsigned number,
                        struct tokens_message *out_message) {
    struct word role_word = take_word(&line);
    enum tokens_role role = read_role(role_word);
    struct word text = take_word(&line);
    struct word name = trim_blanks(line);
    if (role == TOKENS_NO_ROLE) {
        return fail(out_message, "%s, line %u: it must begin with a role: read, write, admin or peer", path, number);
    }
    if (text.size == 0 || text.size > TOKENS_TOKEN_MAX || !is_printable(text, '!')) {
        return fail(out_message, "%s, line %u: the role must be followed by a token of 1 to %d visible ASCII characters",
                    path, number, TOKENS_TOKEN_MAX);
    }
    if (!check_not_keyword(text, path, number, out_message) ||
        !check_not_prefixes(text, role_word, path, number, out_message)) {
        return false;
    }
    if (name.size > TOKENS_NAME_MAX || !is_printable(name, ' ')) {
        return fail(out_message, "%s, line %u: the token's name may have up to %d ASCII characters", path, number,
                    TOKENS_NAME_MAX);
    }
    struct token *token = add_unique_token(list, "token", text, role, path, number, out_message);
    if (token != NULL) {
        memcpy(token->name, name.text, name.size);
    }
    return token != NULL && read_prefixes(token, role_word, path, out_message);
}

static bool read_line(struct token_lines *lines, struct word line, const char *path, unsigned number,
                      struct tokens_message *out_message) {
    struct word rest = line;
    if (!check_no_lookalikes(line, path, number, out_message)) {
        return false;
    }
    if (equals_text(take_word(&rest), "certificate")) {
        return read_certificate(&lines->certificates, rest, path, number, out_message);
    }
    return read_secret(&lines->secrets, line, path, number, out_message);
}

bool token_lines_read(struct token_lines *out_lines, const char *bytes, size_t size, const char *path,
                      struct tokens_message *out_message) {
    *out_lines = (struct token_lines){0};
    unsigned number = 1;
    for (size_t begin = 0; begin < size; number++) {
        const char *end = memchr(bytes + begin, '\n', size - begin);
        size_t length = end != NULL ? (size_t)(end - bytes) - begin : size - begin;
        struct word line = trim_blanks((struct word){bytes + begin, length});
        if (line.size > 0 && line.text[0] != '#' && !read_line(out_lines, line, path, number, out_message)) {
            return false;
        }
        begin += length + 1;
    }
    return out_lines->secrets.count + out_lines->certificates.count > 0 ||
           fail(out_message, "%s has no token: no client could authenticate", path);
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
