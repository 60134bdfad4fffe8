#include "server/json/utf8.h"

#include "server/json/vector.h"
#include "server/json/word.h"

bool json_is_utf8(struct json_span text) {
    const char *bytes = text.data;
    size_t size = text.size;
    size_t at = VECTOR_ENABLED && size >= VECTOR_BLOCK ? (size_t)(vector_skip_utf8(bytes, bytes + size) - bytes) : 0;
    while (at < size) {
        if (size - at >= sizeof(uint64_t) && (json_word_load(bytes + at) & JSON_WORD_HIGHS) == 0) {
            at += sizeof(uint64_t);
        } else if ((unsigned char)bytes[at] < 0x80) {
            at++;
        } else {
            struct json_utf8 sequence = json_utf8_look(bytes + at, bytes + size);
            if (sequence.needed == 0 || sequence.good != sequence.needed) {
                return false;
            }
            at += sequence.needed;
        }
    }
    return true;
}
