/* Text as people's editors save it: some put a byte order mark in front, some write two or four bytes for a character. */
#ifndef RAFTD_SAVED_TEXT_H
#define RAFTD_SAVED_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* How many bytes the mark of UTF-8 takes at the beginning; 0: there is none. */
static inline size_t saved_text_mark(const char *bytes, size_t size) {
    return size >= 3 && memcmp(bytes, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;
}

/* What it is written in when that is not UTF-8, by its mark or its first character, which is taken to be ASCII; else NULL.
 */
static inline const char *saved_text_foreign(const char *bytes, size_t size) {
    if (size >= 4 && (memcmp(bytes, "\xFF\xFE\0", 4) == 0 || memcmp(bytes, "\0\0\xFE\xFF", 4) == 0 ||
                      memcmp(bytes, "\0\0", 3) == 0 || memcmp(bytes + 1, "\0\0", 3) == 0)) {
        return "UTF-32";
    }
    bool is_marked = size >= 2 && (memcmp(bytes, "\xFF\xFE", 2) == 0 || memcmp(bytes, "\xFE\xFF", 2) == 0);
    return is_marked || (size >= 2 && (bytes[0] == '\0') != (bytes[1] == '\0')) ? "UTF-16" : NULL;
}

#endif
