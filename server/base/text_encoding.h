/* Detects how an editor has saved a text: some add a byte order mark, and some write UTF-16 or UTF-32. */
#ifndef RAFTD_TEXT_ENCODING_H
#define RAFTD_TEXT_ENCODING_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* Returns the size of the UTF-8 byte order mark at the start of `bytes`, or 0 if there is none. */
static inline size_t text_encoding_bom_size(const char *bytes, size_t size) {
    return size >= 3 && memcmp(bytes, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;
}

/* Returns "UTF-16" or "UTF-32" if the text has that encoding, or else NULL. Decides by the byte order mark, or by the first
 * character, which it assumes to be ASCII. */
static inline const char *text_encoding_detect_wide(const char *bytes, size_t size) {
    if (size >= 4 && (memcmp(bytes, "\xFF\xFE\0", 4) == 0 || memcmp(bytes, "\0\0\xFE\xFF", 4) == 0 ||
                      memcmp(bytes, "\0\0", 3) == 0 || memcmp(bytes + 1, "\0\0", 3) == 0)) {
        return "UTF-32";
    }
    bool is_marked = size >= 2 && (memcmp(bytes, "\xFF\xFE", 2) == 0 || memcmp(bytes, "\xFE\xFF", 2) == 0);
    return is_marked || (size >= 2 && (bytes[0] == '\0') != (bytes[1] == '\0')) ? "UTF-16" : NULL;
}

#endif
