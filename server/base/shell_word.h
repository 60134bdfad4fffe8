/* Quotes a string as one word of a command that a user pastes into a shell. */
#ifndef RAFTD_SHELL_WORD_H
#define RAFTD_SHELL_WORD_H

#include <assert.h>
#include <stddef.h>
#include <string.h>

/* Buffer size for quoting a string of this many characters. */
#define SHELL_WORD_SIZE(characters) (4 * (characters) + 3)

/* Writes `text` in single quotes, inside which only the quote itself is special. */
static inline void shell_word_quoted(const char *text, char *out, size_t size) {
    assert(size >= SHELL_WORD_SIZE(strlen(text)));
    *out++ = '\'';
    for (; *text != '\0'; text++) {
        if (*text == '\'') {
            memcpy(out, "'\\'", 3);
            out += 3;
        }
        *out++ = *text;
    }
    memcpy(out, "'", 2);
}

/* Writes `text`, quoted only if it is empty or has a character that is special to a shell. */
static inline void shell_word(const char *text, char *out, size_t size) {
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_./:@%+=,-";
    if (text[0] == '\0' || text[strspn(text, plain)] != '\0') {
        shell_word_quoted(text, out, size);
        return;
    }
    assert(size > strlen(text));
    memcpy(out, text, strlen(text) + 1);
}

#endif
