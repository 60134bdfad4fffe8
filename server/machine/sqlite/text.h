/* Text for the SQLite machine: members and strings of valid JSON, words of SQL, and a text that grows. */
#ifndef SQLITE_TEXT_H
#define SQLITE_TEXT_H

#include "server/json/json.h"

#include <stdbool.h>
#include <stddef.h>

/* Finds the member with that name, which has no escapes; the last duplicate wins. Returns false if there is none, or
 * `object` is not an object. */
bool value_member(struct json_span object, const char *name, struct json_span *out_value);
/* Returns the decoded string as UTF-8 with a NUL, which the caller frees. Returns NULL for an unpaired surrogate. */
char *value_text(struct json_span string, size_t *out_size);

struct text {
    char *bytes; /* Owned; free() it. */
    size_t size;
    size_t capacity;
    bool is_limit; /* The text is an error that reports a limit. */
};
void text_add(struct text *text, const void *bytes, size_t size);
static inline void text_say(struct text *text, const char *words) {
    text_add(text, words, strlen(words));
}
/* Add an error, and return false. */
bool text_fail(struct text *why, const char *words);
bool text_fail_at_limit(struct text *why, const char *words);
void text_format(struct text *text, const char *format, ...) __attribute__((format(printf, 2, 3)));
void text_add_integer(struct text *text, int64_t integer);
/* Appends UTF-8 bytes as a JSON string. */
void text_add_string(struct text *text, const char *bytes, size_t size);

/* Returns true if the first `size` bytes of `word` are in the list, in any case. The list has lowercase words,
 * separated by spaces. */
bool has_word(const char *list, const char *word, size_t size);
/* Returns the SQL after any white space and comments. */
const char *skip_comments(const char *sql);
/* Returns true if the SQL begins with the keyword, in any case and after any comments. */
bool starts_with(const char *sql, const char *keyword);

_Noreturn void stop_process(const char *why);
_Noreturn void stop_without_memory(void);

#endif
