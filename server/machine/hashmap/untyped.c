#include "server/machine/hashmap/untyped.h"

#include "server/base/text_encoding.h"

enum json_type untyped_classify(struct json_span value) {
    const enum json_type type = json_type(value);
    return type == JSON_FALSE ? JSON_TRUE : type;
}

enum json_type untyped_parse(struct json_span text, struct json_span *out_value) {
    const size_t mark = text_encoding_bom_size(text.data, text.size);
    if (!json_scan(text.data + mark, text.size - mark, out_value, nullptr)) {
        return JSON_STRING;
    }
    /* Every other value has come inside a command, which takes one level. */
    const bool fits = json_scan_part(out_value->data, out_value->data + out_value->size, JSON_FRAME_DEPTH + 1) != nullptr;
    return fits ? untyped_classify(*out_value) : JSON_STRING;
}

/* These texts are results of `apply`, and cannot change. */
#define MISMATCH(held, wanted)                                                                                             \
    "the key holds " held ", but the text is not " wanted "; to change the type, state the new one: Content-Type "         \
    "text/plain or application/json, or raftctl put --text or --json"

const char *untyped_describe_mismatch(enum json_type type) {
    static const char *const errors[] = {[JSON_NULL] = MISMATCH("null", "null"),
                                         [JSON_TRUE] = MISMATCH("a Boolean", "true or false"),
                                         [JSON_NUMBER] = MISMATCH("a number", "a JSON number"),
                                         [JSON_ARRAY] = MISMATCH("an array", "a JSON array"),
                                         [JSON_OBJECT] = MISMATCH("an object", "a JSON object")};
    return errors[type];
}
