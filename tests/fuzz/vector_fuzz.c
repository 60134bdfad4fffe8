/* Any bytes, through every function that has vector code: as the inside of a JSON string, as text to escape, as base64, and
 * as bytes to encode. The results must equal those of the scalar code.
 *
 * The scalar code takes over wherever the vector code stops, which would hide a valid block that is rejected. So valid
 * input must also be consumed almost to its end. tests/vector runs the same checks on generated input. */
#include "server/base/memory.h"
#include "server/json/base64.h"
#include "server/json/base64_groups.h"
#include "server/json/span.h"
#include "server/json/utf8.h"
#include "server/json/vector.h"

#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SCALAR_REST_MAX = VECTOR_BLOCK + 6 /* Less than a block, and the escape or character before it. */ };

static void require(bool condition, const char *message) {
    if (!condition) {
        fprintf(stderr, "vector_fuzz: %s\n", message);
        abort();
    }
}

static void record_number(struct json_writer *results, size_t number) {
    json_write_bytes(results, (const char *)&number, sizeof number);
}

static void record_bytes(struct json_writer *results, const char *bytes, size_t size) {
    record_number(results, size);
    json_write_bytes(results, bytes, size);
}

static void record_string(struct json_writer *results, struct json_span text) {
    struct json_span value = {0};
    size_t offset = 0;
    bool valid = json_scan(text.data, text.size, &value, &offset);
    record_number(results, valid ? SIZE_MAX : offset);
    if (!valid || json_type(value) != JSON_STRING) {
        return;
    }
    const char *end = value.data + value.size;
    require(json_skip_scalar(value.data, text.data + text.size) == end, "a string is skipped to another end");
    require(!VECTOR_ENABLED || end - vector_scan_string(value.data + 1, end) <= SCALAR_REST_MAX, "a scan stops early");
    char *decoded = memory_alloc(value.size);
    record_bytes(results, decoded, json_string_decode(value, decoded));
    free(decoded);
}

static void record_text(struct json_writer *results, struct json_span text) {
    bool valid = json_is_utf8(text);
    record_number(results, valid);
    const char *end = text.data + text.size;
    require(!VECTOR_ENABLED || !valid || end - vector_skip_utf8(text.data, end) <= SCALAR_REST_MAX, "UTF-8 is rejected");
    struct json_writer writer = {0};
    json_write_string(&writer, text.data, text.size);
    if (valid) {
        json_write_utf8(&writer, text);
    }
    record_bytes(results, writer.data, writer.size);
    json_writer_discard(&writer);
}

static void record_base64(struct json_writer *results, struct json_span text) {
    char *bytes = memory_alloc(text.size);
    size_t size = 0;
    size_t offset = 0;
    bool valid = base64_decode(text, bytes, &size, &offset);
    record_number(results, valid ? SIZE_MAX : offset);
    record_bytes(results, bytes, valid ? size : 0);
    require(base64_decode_groups(text, NULL) == base64_decode_groups(text, bytes), "validating and decoding disagree");
    free(bytes);

    struct json_writer writer = {0};
    base64_write(&writer, text);
    record_bytes(results, writer.data, writer.size);
    const struct json_span letters = json_string_inside((struct json_span){writer.data, writer.size});
    require(!VECTOR_ENABLED || letters.size - 4 * vector_decode_base64(letters.data, letters.size, NULL) <= VECTOR_BLOCK,
            "base64 is rejected");
    char *in_place = writer.data + 1;
    require(base64_decode(letters, in_place, &size, &offset) && size == text.size && memcmp(in_place, text.data, size) == 0,
            "base64 does not survive a round trip");
    json_writer_discard(&writer);
}

static struct json_writer compute_results(struct json_span input) {
    struct json_writer results = {0};
    record_string(&results, input);
    record_text(&results, input);
    record_base64(&results, input);
    return results;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct json_span input = {(const char *)data, size};
    const bool detected = vector_enabled;
    vector_enabled = false;
    struct json_writer expected = compute_results(input);
    vector_enabled = detected;
    struct json_writer actual = compute_results(input);
    require(actual.size == expected.size && memcmp(actual.data, expected.data, actual.size) == 0,
            "the vector code and the scalar code disagree");
    json_writer_discard(&expected);
    json_writer_discard(&actual);
    return 0;
}
