/* Long texts for the limits of services. */
#ifndef RAFTD_TESTS_SERVICE_TEXTS_H
#define RAFTD_TESTS_SERVICE_TEXTS_H

#include "server/json/json.h"

/* Returns the pattern with `count` letters for each `*`, and `count` nested arrays for each `@`. The text is valid until
 * the next call. */
static inline const char *expand_text(const char *pattern, size_t count) {
    static struct json_writer text;
    text.size = 0;
    for (; *pattern != '\0'; pattern++) {
        const size_t size = *pattern == '*' ? count : *pattern == '@' ? 2 * count : 1;
        for (size_t i = 0; i < size; i++) {
            const char *bracket = i < count ? "[" : "]";
            json_write_bytes(&text, *pattern == '*' ? "x" : *pattern == '@' ? bracket : pattern, 1);
        }
    }
    json_write_bytes(&text, "", 1);
    return text.data;
}

#endif
