/* Helpers for text. One that is given by its size need not end with a NUL. */
#ifndef RAFTD_BASE_TEXT_H
#define RAFTD_BASE_TEXT_H

#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

static inline bool text_equals(const char *text, size_t size, const char *wanted) {
    return size == strlen(wanted) && memcmp(text, wanted, size) == 0;
}

/* Returns true if all bytes are printable ASCII, and none is a space. */
static inline bool text_is_visible(const char *text, size_t size) {
    for (size_t i = 0; i < size; i++) {
        if (text[i] <= ' ' || text[i] >= 0x7F) {
            return false;
        }
    }
    return true;
}

/* Returns the value of a hexadecimal digit, or -1. */
static inline int text_hex_digit(char byte) {
    if (byte >= '0' && byte <= '9') {
        return byte - '0';
    }
    char lower = (char)(byte | 0x20);
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/* Returns the size of a text that was cut at `size`, without the UTF-8 character that the cut went through. */
static inline size_t text_without_partial_character(const char *text, size_t size) {
    for (size_t back = 1; back <= 3 && back <= size; back++) {
        unsigned char byte = (unsigned char)text[size - back];
        if ((byte & 0xC0) != 0x80) {
            size_t needed = byte >= 0xF0 ? 4 : byte >= 0xE0 ? 3 : byte >= 0xC0 ? 2 : 1;
            return needed > back ? size - back : size;
        }
    }
    return size;
}

/* Replaces each lone surrogate that json_string_decode has left with U+FFFD, because cJSON rejects its escape. Returns true
 * if there was one. */
static inline bool text_replace_surrogates(char *text) {
    bool has_surrogate = false;
    for (char *at = text; (at = strchr(at, '\xed')) != NULL; at++) {
        if ((unsigned char)at[1] >= 0xA0 && at[2] != '\0') {
            memcpy(at, (const char[]){'\xef', '\xbf', '\xbd'}, 3);
            has_surrogate = true;
        }
    }
    return has_surrogate;
}

/* Appends to the string in a buffer of `capacity` bytes, as far as it fits. Returns true if all of it fitted. */
__attribute__((format(printf, 3, 4))) static inline bool text_append(char *text, size_t capacity, const char *format, ...) {
    size_t size = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    int added = vsnprintf(text + size, capacity - size, format, arguments);
    va_end(arguments);
    return added >= 0 && (size_t)added < capacity - size;
}

#endif
