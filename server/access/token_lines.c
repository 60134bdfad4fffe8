#include "server/access/token_lines.h"

#include "server/access/token_slips.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/base/text.h"
#include "server/json/utf8.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* -- Lists of prefixes or operations -- */

static bool skip_label(struct json_span *text, const char *label) {
    size_t size = strlen(label);
    if (text->size < size || memcmp(text->data, label, size) != 0) {
        return false;
    }
    *text = (struct json_span){text->data + size, text->size - size};
    return true;
}

static bool begins_with_prefix(struct json_span text) {
    return skip_label(&text, "read:") || skip_label(&text, "write:");
}

static bool begins_with_operation(struct json_span text) {
    return skip_label(&text, "command:") || skip_label(&text, "query:");
}

/* Decodes into `out`, which has space for `text.size` bytes. Returns the reason why the text is invalid, or NULL. */
static const char *decode_prefix(struct json_span text, char *out, size_t *out_size) {
    *out_size = 0;
    for (size_t i = 0; i < text.size; i++) {
        int byte = (unsigned char)text.data[i];
        if (byte <= ' ' || byte == 0x7F) {
            return "a control character in a prefix must be percent-encoded";
        }
        if (byte == '%') {
            if (text.size - i < 3 || text_hex_digit(text.data[i + 1]) < 0 || text_hex_digit(text.data[i + 2]) < 0) {
                return "a percent sign in a prefix must be followed by two hexadecimal digits; %25 is the sign itself";
            }
            byte = 16 * text_hex_digit(text.data[i + 1]) + text_hex_digit(text.data[i + 2]);
            i += 2;
        }
        out[(*out_size)++] = (char)byte;
    }
    return NULL;
}

static const char *parse_prefix(struct json_span item, struct prefixes *prefixes) {
    bool writable = skip_label(&item, "write:");
    if (!writable && !skip_label(&item, "read:")) {
        return "each prefix of a role must begin with read: or write:, as in write:a/,read:b/; a comma in a prefix is %2C; "
               "for a service, list operations instead: command:a,query:b";
    }
    if (item.size == 0) { /* An unset variable in a template must not open all keys. */
        return "a prefix must follow read: or write: without a space; for all keys, use the role read or write";
    }
    char *bytes = memory_alloc(item.size);
    size_t size;
    const char *why = decode_prefix(item, bytes, &size);
    if (why == NULL) {
        prefixes_add(prefixes, (struct json_span){bytes, size}, writable);
    }
    free(bytes);
    return why;
}

/* Returns false if the text has a character that may be meant as a wildcard, a quote, a variable or a separator. */
static bool is_plain_name(struct json_span text) {
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./%";
    for (size_t i = 0; i < text.size; i++) {
        if (memchr(allowed, text.data[i], strlen(allowed)) == NULL) {
            return false;
        }
    }
    return true;
}

static const char *parse_operation(struct json_span item, struct prefixes *operations) {
    bool is_command = skip_label(&item, "command:");
    if (!is_command && !skip_label(&item, "query:")) {
        return "each operation must begin with command: or query:, and follow its comma without a space: command:a,query:b";
    }
    if (item.size == 0) {
        return "the name of an operation must follow command: or query: without a space";
    }
    if (!is_plain_name(item)) {
        return "operations have exact names, without wildcards or quotes, and commas between them; "
               "percent-encode any character of a name other than ASCII letters, digits and _-./";
    }
    char *bytes = memory_alloc(item.size);
    struct json_span name = {bytes, 0};
    bool is_valid =
        decode_prefix(item, bytes, &name.size) == NULL && json_is_utf8(name) && memchr(bytes, '\0', name.size) == NULL;
    if (is_valid) {
        prefixes_add(operations, name, is_command);
    }
    free(bytes);
    return is_valid ? NULL : "percent signs in the name of an operation must encode UTF-8 text, as in %C3%A4";
}

/* Adds one item to the list. Returns the reason why it is invalid, or NULL. */
static const char *parse_item(struct json_span item, struct prefixes *list) {
    if (list->are_operations ? begins_with_prefix(item) : begins_with_operation(item)) {
        return "a role has either prefixes (read:, write:) or operations (command:, query:), not both";
    }
    return list->are_operations ? parse_operation(item, list) : parse_prefix(item, list);
}

struct prefixes *token_prefixes_parse(const char *text, size_t size, const char **out_why) {
    struct prefixes *prefixes = prefixes_create();
    prefixes->are_operations = begins_with_operation((struct json_span){text, size});
    for (size_t begin = 0; begin <= size;) {
        const char *comma = memchr(text + begin, ',', size - begin);
        size_t length = comma != NULL ? (size_t)(comma - text) - begin : size - begin;
        *out_why = parse_item((struct json_span){text + begin, length}, prefixes);
        if (*out_why != NULL) {
            prefixes_destroy(prefixes);
            return NULL;
        }
        begin += length + 1;
    }
    if (prefixes->are_operations) {
        struct prefixes *sorted = prefixes_copy_sorted(prefixes);
        prefixes_destroy(prefixes);
        return sorted;
    }
    return prefixes;
}

/* Returns true if a word that follows a list resembles a part of that list. */
static bool may_continue_list(struct json_span word) {
    (void)skip_label(&word, ",");
    return word.size == 0 || begins_with_prefix(word);
}

/* Returns true if a word resembles operations that a space has cut off from their list. */
static bool resembles_operations(struct json_span word) {
    (void)skip_label(&word, ",");
    return begins_with_operation(word);
}

/* Returns true if a valid list seems to use patterns, quotes, variables or another separator than the comma, all of which
 * are taken literally. Percent-encoded bytes do not count. */
static bool seems_mistyped(const char *text, size_t size) {
    for (size_t i = 0; i < size; i++) {
        struct json_span rest = {text + i + 1, size - i - 1};
        bool precedes_item = begins_with_prefix(rest);
        if (strchr("*?\"'`$;", text[i]) != NULL || (precedes_item && strchr("/|+&", text[i]) != NULL)) {
            return true;
        }
    }
    return false;
}

/* Appends printable ASCII that needs no escapes in JSON. */
static void encode_item(struct json_span bytes, bool is_operation, struct json_writer *writer) {
    for (size_t i = 0; i < bytes.size; i++) {
        unsigned char byte = (unsigned char)bytes.data[i];
        char escape[sizeof "%FF"];
        bool is_plain = is_operation ? is_plain_name((struct json_span){&bytes.data[i], 1}) : byte > ' ' && byte <= '~';
        if (is_plain && strchr("%,\"\\", byte) == NULL) {
            json_write_bytes(writer, &bytes.data[i], 1);
        } else {
            (void)snprintf(escape, sizeof escape, "%%%02X", byte);
            json_write_bytes(writer, escape, strlen(escape));
        }
    }
}

void token_prefixes_write(const struct prefixes *prefixes, struct json_writer *writer) {
    static const char *const labels[2][2] = {{",read:", ",write:"}, {",query:", ",command:"}};
    for (size_t i = 0; i < prefixes->count; i++) {
        const char *label = labels[prefixes->are_operations][prefixes->list[i].writable];
        label += i == 0 ? 1 : 0;
        json_write_bytes(writer, label, strlen(label));
        encode_item(prefixes->list[i].bytes, prefixes->are_operations, writer);
    }
}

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

/* The line that is being parsed. */
struct place {
    const char *path;
    unsigned number;
    struct tokens_message *message;
};

/* Sets the message, which begins with the file and the line. Returns false. */
__attribute__((format(printf, 2, 3))) static bool reject(const struct place *place, const char *format, ...) {
    char reason[TOKENS_MESSAGE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    return fail(place->message, "%s, line %u: %s", place->path, place->number, reason);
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

static void add_to_warning(struct token_warning *warning, unsigned line) {
    if (warning->count++ < TOKEN_WARNING_LINES_MAX) {
        warning->lines[warning->count - 1] = line;
    }
}

/* Returns true if `word`, or a word of the `rest` of its line, seems to join two lines. */
static bool has_joined_line(struct json_span word, struct json_span rest) {
    for (struct json_span next = take_word(&rest); next.size > 0; word = next, next = take_word(&rest)) {
        if (token_slips_joins_lines(word.data, word.size, next.data, next.size)) {
            return true;
        }
    }
    return false;
}

/* Returns true if the word is a token of the file, or has a generated one in it, as in old=TOKEN. */
static bool holds_token(struct json_span word, const struct token_list *secrets) {
    if (!token_slips_is_generated(word.data, word.size)) {
        return token_lines_find(secrets, word) != NULL;
    }
    for (size_t i = 0; i < secrets->count; i++) {
        const struct token *token = &secrets->tokens[i];
        if (memmem(word.data, word.size, token->text, token->size) != NULL &&
            token_slips_is_random(token->text, token->size)) {
            return true;
        }
    }
    return false;
}

/* Overwrites each word of the name that is a token of the file, or stands where a token is due. Any random word does so
 * after a role, or if `token` is not random itself. A generated word also does once a role or a note has begun. Elsewhere
 * such a word is kept, because device IDs have the same form. Returns true if a word was masked or has the form of a
 * generated token. */
static bool mask_secrets(char *name, struct json_span token, const struct token_list *secrets) {
    const bool lacks_token = !token_slips_is_random(token.data, token.size);
    bool follows_role = token_slips_ends_in_role(token.data, token.size);
    bool has_name_ended = follows_role;
    bool has_slip = false;
    struct json_span rest = json_span_of(name);
    for (struct json_span word = take_word(&rest); word.size > 0; word = take_word(&rest)) {
        const bool is_generated = token_slips_is_generated(word.data, word.size);
        const bool is_due = (lacks_token || follows_role) && token_slips_is_random(word.data, word.size);
        follows_role = token_slips_ends_in_role(word.data, word.size);
        has_name_ended = has_name_ended || follows_role || word.data[0] == '#';
        const bool is_secret = is_due || (is_generated && has_name_ended) || holds_token(word, secrets);
        if (is_secret) {
            memset(name + (word.data - name), '*', word.size);
        }
        has_slip = has_slip || is_secret || is_generated;
    }
    return has_slip;
}

static void find_slips(struct token_lines *lines) {
    for (size_t i = 0; i < lines->secrets.count; i++) {
        struct token *token = &lines->secrets.tokens[i];
        const struct json_span text = json_span_of(token->text);
        memcpy(token->alias, token->name, sizeof token->name);
        token->has_slip =
            mask_secrets(token->alias, text, &lines->secrets) || has_joined_line(text, json_span_of(token->name));
    }
    for (size_t i = 0; i < lines->certificates.count; i++) {
        struct token *token = &lines->certificates.tokens[i];
        struct json_span rest = json_span_of(token->text);
        const struct json_span first = take_word(&rest); /* A certificate may well be named by a hash. */
        char copy[sizeof token->text] = "";
        memcpy(copy, rest.data, rest.size);
        token->has_slip = mask_secrets(copy, first, &lines->secrets) || has_joined_line(first, rest);
    }
}

/* -- Lines -- */

static bool is_prefix_list(struct json_span word) {
    return memchr(word.data, ':', word.size) != NULL;
}

/* Parses the prefixes or operations of a line, if its role is such a list, and lowers the role to what they need. */
static bool read_prefixes(struct token *token, struct json_span role, const struct place *place) {
    const char *why;
    if (!is_prefix_list(role)) {
        return true;
    }
    token->prefixes = token_prefixes_parse(role.data, role.size, &why);
    if (token->prefixes == NULL) {
        return reject(place, "%s", why);
    }
    token->has_doubtful_prefix = seems_mistyped(role.data, role.size);
    token->role = prefixes_allow_writes(token->prefixes) ? TOKENS_WRITE : TOKENS_READ;
    return true;
}

static enum tokens_role read_role(struct json_span word) {
    enum tokens_role role = TOKENS_PEER;
    if (is_prefix_list(word)) {
        return TOKENS_WRITE;
    }
    while (role != TOKENS_NO_ROLE && !json_span_is(word, tokens_role_name(role))) {
        role--;
    }
    return role;
}

const struct token *token_lines_find(const struct token_list *list, struct json_span text) {
    for (size_t i = 0; i < list->count; i++) {
        if (list->tokens[i].size == text.size && memcmp(list->tokens[i].text, text.data, text.size) == 0) {
            return &list->tokens[i];
        }
    }
    return NULL;
}

/* Appends a token and returns it. Returns NULL with a message if the list is full or already has it. */
static struct token *add_unique_token(struct token_list *list, const char *noun, struct json_span text,
                                      enum tokens_role role, const struct place *place) {
    if (list->count == TOKENS_MAX) {
        reject(place, "there may be at most %d %ss", TOKENS_MAX, noun);
        return NULL;
    }
    if (token_lines_find(list, text) != NULL) {
        reject(place, "this %s is in the file already, and can have one role only", noun);
        return NULL;
    }
    struct token *token = append_token(list);
    token->role = role;
    token->line = place->number;
    token->size = text.size;
    memcpy(token->text, text.data, text.size);
    return token;
}

/* Rejects `write:a/ read:b/ TOKEN`, whose token would be "read:b/". */
static bool check_not_prefixes(struct json_span text, struct json_span role, const struct place *place) {
    return !begins_with_prefix(role) || !may_continue_list(text) ||
           reject(place, "a list of prefixes has commas and no spaces: write:a/,read:b/");
}

#define OPERATIONS_FORM "a list of operations is the whole role, and has commas and no spaces: command:a,query:b"

/* Rejects a part of a list in the words that follow a list of operations. */
static bool check_after_operations(struct json_span rest, const struct place *place) {
    for (struct json_span word = take_word(&rest); word.size > 0; word = take_word(&rest)) {
        if (may_continue_list(word) || resembles_operations(word)) {
            return reject(place, OPERATIONS_FORM);
        }
    }
    return true;
}

/* Rejects `command:a qeury:b TOKEN` and `command:a b TOKEN`, whose tokens would be easy to guess. */
static bool check_token_of_operations(const struct token *token, const struct place *place) {
    if (strpbrk(token->text, ":,") != NULL) {
        return reject(place, OPERATIONS_FORM "; its token may have no colon or comma");
    }
    if (token->size < TOKEN_WARNING_SHORT_BELOW && strlen(token->name) >= TOKEN_WARNING_SHORT_BELOW) {
        return reject(place, OPERATIONS_FORM "; the next word must be the token, but has fewer than %d characters",
                      TOKEN_WARNING_SHORT_BELOW);
    }
    return check_after_operations(json_span_of(token->name), place);
}

/* Parses the rest of `certificate ROLE NAME`. The name extends to the end of the line. */
static bool read_certificate(struct token_list *list, struct json_span line, const struct place *place) {
    struct json_span role_word = take_word(&line);
    enum tokens_role role = read_role(role_word);
    struct json_span text = trim_blanks(line);
    if (role == TOKENS_NO_ROLE || role == TOKENS_PEER) {
        return reject(place, "\"certificate\" must be followed by a role: read, write or admin");
    }
    if (text.size == 0 || text.size > TOKENS_TOKEN_MAX || memchr(text.data, '\0', text.size) != NULL) {
        return reject(place, "the role must be followed by a name from the certificate, of 1 to %d bytes",
                      TOKENS_TOKEN_MAX);
    }
    if (!check_not_prefixes(text, role_word, place)) {
        return false;
    }
    struct token *token = add_unique_token(list, "certificate", text, role, place);
    if (token == NULL || !read_prefixes(token, role_word, place)) {
        return false;
    }
    return !prefixes_are_operations(token->prefixes) || check_after_operations(text, place);
}

/* Rejects a token that is a word of the grammar: after a slip such as `write certificate shop`, it is easy to guess. */
static bool check_not_keyword(struct json_span token, const struct place *place) {
    if (equals_ignoring_case(token, "certificate")) {
        return reject(place, "\"certificate\" cannot be a token; it comes first: certificate ROLE NAME");
    }
    if (json_span_is(token, "#")) {
        return reject(place, "a comment needs a line of its own; the form is: ROLE TOKEN [NAME]");
    }
    for (enum tokens_role role = TOKENS_READ; role <= TOKENS_PEER; role++) {
        if (equals_ignoring_case(token, tokens_role_name(role))) {
            return reject(place, "a role cannot be a token, and a line has one role: ROLE TOKEN [NAME]");
        }
    }
    return true;
}

/* Parses `ROLE TOKEN [NAME]`. Messages never quote the line: any word may be a secret in the wrong place. */
static bool read_secret(struct token_list *list, struct json_span line, const struct place *place) {
    struct json_span role_word = take_word(&line);
    enum tokens_role role = read_role(role_word);
    struct json_span text = take_word(&line);
    struct json_span name = trim_blanks(line);
    if (role == TOKENS_NO_ROLE) {
        return reject(place, "it must begin with a role: read, write, admin or peer");
    }
    if (text.size == 0 || text.size > TOKENS_TOKEN_MAX || !is_printable(text, '!')) {
        return reject(place, "the role must be followed by a token of 1 to %d visible ASCII characters", TOKENS_TOKEN_MAX);
    }
    if (!check_not_keyword(text, place) || !check_not_prefixes(text, role_word, place)) {
        return false;
    }
    if (name.size > TOKENS_NAME_MAX || !is_printable(name, ' ')) {
        return reject(place, "the token's name may have up to %d ASCII characters", TOKENS_NAME_MAX);
    }
    struct token *token = add_unique_token(list, "token", text, role, place);
    if (token == NULL || !read_prefixes(token, role_word, place)) {
        return false;
    }
    memcpy(token->name, name.data, name.size);
    return !prefixes_are_operations(token->prefixes) || check_token_of_operations(token, place);
}

static bool read_line(struct token_lines *lines, struct json_span line, const struct place *place) {
    struct json_span rest = line;
    struct json_span first = take_word(&rest);
    if (first.data[0] == '#') {
        while (skip_label(&first, "#")) { /* "#write TOKEN" is commented out, not joined. */
        }
        if (has_joined_line(first, rest)) {
            add_to_warning(&lines->joined_comments, place->number);
        }
        return true;
    }
    if (!check_no_lookalikes(line, place)) {
        return false;
    }
    if (json_span_is(first, "certificate")) {
        return read_certificate(&lines->certificates, rest, place);
    }
    return read_secret(&lines->secrets, line, place);
}

static bool has_operations(const struct token_list *list) {
    for (size_t i = 0; i < list->count; i++) {
        if (prefixes_are_operations(list->tokens[i].prefixes)) {
            return true;
        }
    }
    return false;
}

/* Rejects `write query:b TOKEN`, whose token would be "query:b". Versions up to 0.8.0 accept that line, so a file that they
 * can read only gets a warning. */
static bool check_no_stray_operations(const struct token_lines *lines, const char *path, struct tokens_message *message) {
    if (!has_operations(&lines->secrets) && !has_operations(&lines->certificates)) {
        return true;
    }
    for (size_t i = 0; i < lines->secrets.count; i++) {
        const struct token *token = &lines->secrets.tokens[i];
        if (resembles_operations(json_span_of(token->text))) {
            return reject(&(struct place){path, token->line, message}, OPERATIONS_FORM);
        }
    }
    return true;
}

static bool read_lines(struct token_lines *out_lines, const char *bytes, size_t size, const char *path,
                       struct tokens_message *out_message) {
    *out_lines = (struct token_lines){0};
    unsigned number = 1;
    for (size_t begin = 0; begin < size; number++) {
        const char *end = memchr(bytes + begin, '\n', size - begin);
        size_t length = end != NULL ? (size_t)(end - bytes) - begin : size - begin;
        struct json_span line = trim_blanks((struct json_span){bytes + begin, length});
        if (line.size > 0 && !read_line(out_lines, line, &(struct place){path, number, out_message})) {
            return false;
        }
        begin += length + 1;
    }
    if (!check_no_stray_operations(out_lines, path, out_message)) {
        return false;
    }
    find_slips(out_lines);
    return out_lines->secrets.count + out_lines->certificates.count > 0 ||
           fail(out_message, "%s has no token: no client could authenticate", path);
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

/* -- Warnings -- */

_Static_assert(TOKEN_WARNING_SHORT_BELOW == 16, "the text below names the limit");

static const struct {
    const struct finding_kind *finding;
    const char *problem;
    const char *remedy;
} kinds[TOKEN_WARNING_KINDS] = {
    {&finding_short_token, "a token shorter than 16 characters, which can be guessed",
     "replace it with the output of: openssl rand -hex 16"},
    {&finding_token_name_restriction, "a name that looks like a restriction, but restricts nothing",
     "change the name; to limit a token to prefixes, write them in its role: write:app/,read:shared/"},
    {&finding_token_prefix_literal, "a prefix with a wildcard, quote, variable or separator, which is taken literally",
     "write plain prefixes with commas between them: write:app/,read:shared/; if the keys do contain that character, "
     "percent-encode it"},
    {&finding_token_like_operation, "a token or name that looks like a list of operations, but restricts nothing",
     "change it; to limit a token to operations, write them as its role: command:a,query:b"},
    {&finding_token_misplaced, "a name or comment that seems to hold a token",
     "give each token a line of its own, as ROLE TOKEN NAME, without spaces in the role; if the line is right, choose a "
     "plainer name"},
};

const struct finding_kind *token_warning_finding(enum token_warning_kind kind) {
    return kinds[kind].finding;
}

const char *token_warning_problem(enum token_warning_kind kind) {
    return kinds[kind].problem;
}

const char *token_warning_remedy(enum token_warning_kind kind) {
    return kinds[kind].remedy;
}

/* Returns true for an option (prefix=x/, --prefix, read:x), a path (/x, x/) or a pattern (x*). */
static bool resembles_key_range(const char *word, size_t size) {
    static const char *const labels[] = {"read:", "write:", "prefix:", "key:", "keys:", "path:", "scope:", "--"};
    for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++) {
        if (strncasecmp(word, labels[i], strlen(labels[i])) == 0) {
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

static bool resembles_restriction(const char *name, enum tokens_role role) {
    static const char blanks[] = " \t";
    for (name += strspn(name, blanks); *name != '\0'; name += strspn(name, blanks)) {
        size_t size = strcspn(name, blanks);
        if (resembles_key_range(name, size) || (role != TOKENS_READ && means_read_only((struct json_span){name, size}))) {
            return true;
        }
        name += size;
    }
    return false;
}

static bool mentions_operations(struct json_span text) {
    for (struct json_span word = take_word(&text); word.size > 0; word = take_word(&text)) {
        if (resembles_operations(word)) {
            return true;
        }
    }
    return false;
}

static bool is_doubtful(const struct token *token, bool is_certificate, enum token_warning_kind kind) {
    if (kind == TOKEN_WARNING_SHORT) {
        return !is_certificate && token->size < TOKEN_WARNING_SHORT_BELOW;
    }
    if (kind == TOKEN_WARNING_MISPLACED) {
        return token->has_slip;
    }
    if (kind == TOKEN_WARNING_PREFIX) {
        return token->has_doubtful_prefix;
    }
    if (kind == TOKEN_WARNING_OPERATION) {
        return mentions_operations(json_span_of(token->text)) || mentions_operations(json_span_of(token->name));
    }
    /* A certificate's name may begin with a URI or a wildcard, which resembles a key range. */
    return resembles_restriction(is_certificate ? token->text + strcspn(token->text, " \t") : token->name, token->role);
}

struct token_warning token_warning_find(const struct token_lines *lines, enum token_warning_kind kind) {
    struct token_warning warning = kind == TOKEN_WARNING_MISPLACED ? lines->joined_comments : (struct token_warning){0};
    for (size_t i = 0; i < lines->secrets.count + lines->certificates.count; i++) {
        bool is_certificate = i >= lines->secrets.count;
        const struct token *token =
            is_certificate ? &lines->certificates.tokens[i - lines->secrets.count] : &lines->secrets.tokens[i];
        if (is_doubtful(token, is_certificate, kind)) {
            add_to_warning(&warning, token->line);
        }
    }
    return warning;
}

void token_warning_format_lines(const struct token_warning *warning, char out_text[TOKEN_WARNING_TEXT_SIZE]) {
    _Static_assert(sizeof "lines" + TOKEN_WARNING_LINES_MAX * sizeof ", 4294967295" < TOKEN_WARNING_TEXT_SIZE, "all fit");
    snprintf(out_text, TOKEN_WARNING_TEXT_SIZE, "%s", warning->count == 1 ? "line" : "lines");
    for (size_t i = 0; i < warning->count && i < TOKEN_WARNING_LINES_MAX; i++) {
        text_append(out_text, TOKEN_WARNING_TEXT_SIZE, "%s %u", i > 0 ? "," : "", warning->lines[i]);
    }
    if (warning->count > TOKEN_WARNING_LINES_MAX) {
        text_append(out_text, TOKEN_WARNING_TEXT_SIZE, " and %zu more", warning->count - TOKEN_WARNING_LINES_MAX);
    }
}
