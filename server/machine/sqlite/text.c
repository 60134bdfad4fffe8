#include "text.h"

#include "server/base/memory.h"
#include "server/json/span.h"
#include "server/json/utf8.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

void stop_process(const char *why) {
    (void)fprintf(stderr, "sqlite: %s\n", why);
    abort();
}

void stop_without_memory(void) {
    stop_process("out of memory");
}

/* -- Reading -- */

bool value_member(struct json_span object, const char *name, struct json_span *out_value) {
    if (json_type(object) != JSON_OBJECT) {
        return false;
    }
    bool found = false;
    struct json_cursor cursor = json_open(object);
    for (struct json_span each_name, each; json_next_member(&cursor, &each_name, &each);) {
        /* Unlike json_member, does not decode the name: old logs rely on that. */
        if (json_span_is(json_string_inside(each_name), name)) {
            *out_value = each;
            found = true;
        }
    }
    return found;
}

char *value_text(struct json_span string, size_t *out_size) {
    char *text = memory_zalloc(string.size);
    *out_size = json_string_decode(string, text);
    text[*out_size] = '\0';
    if (!json_is_utf8((struct json_span){text, *out_size})) {
        free(text);
        return NULL;
    }
    return text;
}

bool has_word(const char *list, const char *word, size_t size) {
    if (size == 0) {
        return false;
    }
    const int first = tolower((unsigned char)word[0]);
    for (const char *at = strchr(list, first); at != NULL && *at != '\0'; at = strchr(at + 1, first)) {
        if ((at == list || at[-1] == ' ') && strcspn(at, " ") == size && strncasecmp(at, word, size) == 0) {
            return true;
        }
    }
    return false;
}

const char *skip_comments(const char *sql) {
    for (;;) {
        sql += strspn(sql, " \t\r\n\f");
        const char *end_mark = strncmp(sql, "--", 2) == 0 ? "\n" : "*/";
        const char *end = strncmp(sql, "--", 2) == 0 || strncmp(sql, "/*", 2) == 0 ? strstr(sql + 2, end_mark) : NULL;
        if (end == NULL) {
            return sql;
        }
        sql = end + strlen(end_mark);
    }
}

bool starts_with(const char *sql, const char *keyword) {
    return strncasecmp(skip_comments(sql), keyword, strlen(keyword)) == 0;
}

/* -- Writing -- */

void text_add(struct text *text, const void *bytes, size_t size) {
    if (size > text->capacity - text->size) {
        text->capacity = 2 * text->capacity + size + 256;
        text->bytes = memory_realloc(text->bytes, text->capacity);
    }
    if (size > 0) {
        memcpy(text->bytes + text->size, bytes, size);
        text->size += size;
    }
}

bool text_fail(struct text *why, const char *words) {
    text_say(why, words);
    return false;
}

bool text_fail_at_limit(struct text *why, const char *words) {
    why->is_limit = true;
    return text_fail(why, words);
}

void text_format(struct text *text, const char *format, ...) {
    char words[400];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(words, sizeof words, format, arguments);
    va_end(arguments);
    text_add(text, words, size < (int)sizeof words ? (size_t)size : sizeof words - 1);
}

void text_add_integer(struct text *text, int64_t integer) {
    char digits[sizeof "-9223372036854775808"];
    char *const end = digits + sizeof digits, *at = end;
    uint64_t rest = integer < 0 ? -(uint64_t)integer : (uint64_t)integer;
    do {
        *--at = (char)('0' + (rest % 10));
        rest /= 10;
    } while (rest > 0);
    if (integer < 0) {
        *--at = '-';
    }
    text_add(text, at, (size_t)(end - at));
}

void text_add_string(struct text *text, const char *bytes, size_t size) {
    size_t plain = 0;
    text_say(text, "\"");
    for (size_t i = 0; i < size; i++) {
        unsigned char byte = (unsigned char)bytes[i];
        if (byte >= 0x20 && byte != '"' && byte != '\\') {
            continue;
        }
        text_add(text, bytes + plain, i - plain);
        plain = i + 1;
        if (byte >= 0x20) {
            text_format(text, "\\%c", byte);
        } else {
            text_format(text, "\\u%04x", byte);
        }
    }
    text_add(text, bytes + plain, size - plain);
    text_say(text, "\"");
}
