#include "server/json/verbatim.h"

#include <string.h>

void verbatim_write(struct json_writer *writer, const char *name, struct json_span value) {
    if (memchr(value.data, '\n', value.size) != nullptr || memchr(value.data, '\r', value.size) != nullptr) {
        json_write_member_string(writer, name, value.data, value.size);
    }
}

bool verbatim_matches(struct json_span text, struct json_span value) {
    if (text.size != value.size) {
        return false;
    }
    for (size_t i = 0; i < text.size; i++) {
        const bool is_break = text.data[i] == '\n' || text.data[i] == '\r';
        if (value.data[i] != (is_break ? ' ' : text.data[i])) {
            return false;
        }
    }
    struct json_span scanned; /* A line break may stand in place of a space inside a string. */
    return json_scan_message(text.data, text.size, &scanned, nullptr);
}
