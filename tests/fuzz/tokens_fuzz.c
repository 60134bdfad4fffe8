/* Any bytes as a token file. A rejected file has a message that names a line or the lack of tokens. In a valid line, a
 * role with a colon is never left without its prefixes, and each list survives a round trip through its text.
 * Form feeds separate the versions of the file that a node sees. The first part is also tried as the node's ledger. */
#include "server/access/token_lines.h"
#include "server/base/memory.h"
#include "server/revocation/ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool truth, const char *what) {
    if (!truth) {
        (void)fprintf(stderr, "tokens_fuzz: %s\n", what);
        abort();
    }
}

/* Returns true if the role on this line of the file has a colon. `word` is the role's position, from 0. */
static bool role_has_colon(const char *file, size_t size, unsigned line, unsigned word) {
    size_t at = 0;
    for (; line > 1; at++) {
        line -= file[at] == '\n' ? 1 : 0;
    }
    bool found = false;
    for (unsigned i = 0; i <= word; i++) {
        while (file[at] == ' ' || file[at] == '\t' || file[at] == '\r') {
            at++;
        }
        for (found = false; at < size && file[at] != ' ' && file[at] != '\t' && file[at] != '\r'; at++) {
            found = found || file[at] == ':';
        }
    }
    return found;
}

static void check_prefixes(const struct token *token) {
    const struct prefixes *prefixes = token->prefixes;
    const struct machine_keys all = {.extent = MACHINE_PREFIX, .key = ""};
    require(prefixes->count > 0 && !prefixes_cover(prefixes, &all), "a list is empty, or covers all keys");
    require(token->role == (prefixes_allow_writes(prefixes) ? TOKENS_WRITE : TOKENS_READ), "a list has the wrong role");
    const struct prefix *first = &prefixes->list[0];
    require(!prefixes->are_operations || prefixes_allow_operation(prefixes, first->bytes, !first->writable),
            "an operation is lost");
    require((prefixes_find(prefixes, first->bytes, false) == NULL) == prefixes->are_operations, "an operation is a prefix");
    struct json_writer text = {0};
    const char *why;
    token_prefixes_write(prefixes, &text);
    struct prefixes *again = token_prefixes_parse(text.data, text.size, &why);
    require(again != NULL && prefixes_equal(again, prefixes), "a list changes on a round trip");
    prefixes_destroy(again);
    json_writer_discard(&text);
}

static void check_list(const struct token_list *list, const char *file, size_t size, unsigned role_word) {
    for (size_t i = 0; i < list->count; i++) {
        const struct token *token = &list->tokens[i];
        require(token->size > 0 && token->size <= TOKENS_TOKEN_MAX && token->role != TOKENS_NO_ROLE,
                "a line is incomplete");
        require((token->prefixes != NULL) == role_has_colon(file, size, token->line, role_word), "a limit is lost");
        if (token->prefixes != NULL) {
            check_prefixes(token);
        }
    }
}

static void check_ledger_text(const struct ledger *ledger) {
    struct ledger again = {};
    struct json_writer text = {};
    ledger_write(ledger, &text);
    require(ledger_read(&again, (struct json_span){text.data, text.size}), "a ledger cannot be read again");
    require(again.count == ledger->count &&
                (again.count == 0 || memcmp(again.records, ledger->records, again.count * sizeof *again.records) == 0),
            "a ledger changes on a round trip");
    ledger_clear(&again);
    json_writer_discard(&text);
}

/* Reads the input as the file `raftd-tokens`, with the checksum that no mutation would find. */
static void read_ledger(struct ledger *ledger, struct json_span input) {
    const struct token_hash checksum = token_hash_compute(input.data, input.size);
    char digits[TOKEN_HASH_DIGITS + 1];
    token_hash_format(&checksum, digits);
    digits[TOKEN_HASH_DIGITS] = '\n';
    struct json_writer text = {};
    json_write_bytes(&text, input.data, input.size);
    json_write_bytes(&text, "sha256 ", strlen("sha256 "));
    json_write_bytes(&text, digits, sizeof digits);
    require(!ledger_read(ledger, (struct json_span){text.data, text.size - 1}), "a truncated ledger is accepted");
    (void)ledger_read(ledger, (struct json_span){text.data, text.size});
    json_writer_discard(&text);
    check_ledger_text(ledger);
}

static void update_ledger(struct ledger *ledger, const struct token_lines *lines) {
    (void)ledger_update(ledger, lines);
    check_ledger_text(ledger);
    require(!ledger_update(ledger, lines), "the same file changes a ledger again");
    size_t present = 0;
    for (size_t i = 0; i < ledger->count; i++) {
        present += ledger_is_in_file(&ledger->records[i]);
    }
    require(present == 2 * token_lines_count(lines), "a ledger has other lines than its file");
}

static void check_file(struct ledger *ledger, const char *data, size_t size) {
    char *file = memory_copy(data, size);
    struct token_lines lines;
    struct tokens_message message = {""};
    if (!token_lines_read(&lines, file, size, "file", &message)) {
        require(strstr(message.text, ", line ") != NULL || strstr(message.text, "has no token") != NULL ||
                    strstr(message.text, "zero byte") != NULL,
                "no reason");
    }
    check_list(&lines.secrets, file, size, 0);
    check_list(&lines.certificates, file, size, 1);
    if (token_lines_count(&lines) > 0) {
        update_ledger(ledger, &lines);
    }
    token_lines_clear(&lines);
    free(file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct ledger ledger = {};
    for (size_t at = 0, length; at <= size; at += length + 1) {
        const uint8_t *end = at < size ? memchr(data + at, '\f', size - at) : nullptr;
        length = end != nullptr ? (size_t)(end - data) - at : size - at;
        const char *part = length > 0 ? (const char *)data + at : "";
        if (at == 0) {
            read_ledger(&ledger, (struct json_span){part, length});
        }
        check_file(&ledger, part, length);
    }
    ledger_clear(&ledger);
    return 0;
}
