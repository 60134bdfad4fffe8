#include "server/access/token_file.h"

#include "server/access/token_lines.h"
#include "server/base/error_text.h"
#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/base/text_encoding.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool read_text(const char *path, char *out_text, size_t *out_size, struct tokens_message *out_message) {
    char why[ERROR_TEXT_SIZE];
    FILE *file = fopen(path, "re");
    *out_size = file != NULL ? fread(out_text, 1, FILE_WATCH_BYTES_MAX, file) : 0;
    const bool is_read =
        (file != NULL && !ferror(file)) || fail(out_message, "%s cannot be read: %s", path, error_text(errno, why));
    if (file != NULL) {
        fclose(file);
    }
    return is_read && (*out_size > 0 || fail(out_message, "%s is empty", path)) &&
           (memchr(out_text, '\0', *out_size) == nullptr ||
            fail(out_message, "%s has a zero byte; save it as UTF-8", path));
}

static const char *find_reader(const struct token_list *secrets) {
    const struct token *found = NULL;
    for (size_t i = 0; i < secrets->count; i++) {
        const struct token *token = &secrets->tokens[i];
        if (token->prefixes == NULL && tokens_allow(token->role, TOKENS_READ) &&
            (found == NULL || token->role < found->role)) {
            found = token;
        }
    }
    return found != NULL ? found->text : "";
}

enum token_file_result token_file_read(const char *path, bool may_be_of_node, char *out_token, size_t size,
                                       struct tokens_message *out_message) {
    char *text = memory_zalloc(FILE_WATCH_BYTES_MAX + 1);
    size_t text_size;
    enum token_file_result result =
        read_text(path, text, &text_size, out_message) ? TOKEN_FILE_READ : TOKEN_FILE_UNREADABLE;
    const size_t bom_size = text_encoding_bom_size(text, text_size);
    const char *word = text + bom_size + strspn(text + bom_size, " \t");
    const size_t length = strcspn(word, " \t\r\n");
    snprintf(out_token, size, "%.*s", (int)(memchr(word, ':', length) != NULL ? strcspn(word, "\r\n") : length), word);
    if (result == TOKEN_FILE_READ && may_be_of_node && word[length + strspn(word + length, " \t\r\n")] != '\0') {
        struct token_lines lines = {0};
        if (token_lines_read(&lines, text + bom_size, text_size - bom_size, path, out_message)) {
            snprintf(out_token, size, "%s", find_reader(&lines.secrets));
        } else {
            result = TOKEN_FILE_INVALID;
        }
        token_lines_clear(&lines);
    }
    explicit_bzero(text, text_size);
    free(text);
    return result;
}
