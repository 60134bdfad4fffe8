/* Text is UTF-8, before which some editors put a byte order mark. */
#ifndef RAFTD_TEXT_ENCODING_H
#define RAFTD_TEXT_ENCODING_H

#include <stddef.h>
#include <string.h>

/* Returns the size of the UTF-8 byte order mark at the start of `bytes`, or 0 if there is none. */
static inline size_t text_encoding_bom_size(const char *bytes, size_t size) {
    return size >= 3 && memcmp(bytes, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;
}

#endif
