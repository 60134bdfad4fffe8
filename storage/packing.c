#include "storage/packing.h"

#include "server/base/memory.h"
#include "server/json/base64_groups.h"
#include "storage/bytes.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum {
    SEGMENT_HEAD = 8, /* The number of groups, and the size of the literal bytes. */
    GROUP_LETTERS = 4,
    GROUP_BYTES = 3
};

/* Writes a segment's head and its literal bytes, around the groups that are already in place. Returns its size. */
static size_t finish_segment(char *segment, size_t groups, const char *literal, size_t literal_size) {
    bytes_put_u32(segment, (uint32_t)groups);
    bytes_put_u32(segment + 4, (uint32_t)literal_size);
    memcpy(segment + SEGMENT_HEAD + groups * GROUP_BYTES, literal, literal_size);
    return SEGMENT_HEAD + groups * GROUP_BYTES + literal_size;
}

/* Returns the position after the next quote that PACKING_RUN_MIN letters follow, or `end`. Only the start of a JSON string
 * is tried, because only there do the groups line up with the encoded bytes, which Snappy may then compress. */
static const char *find_run(const char *at, const char *end) {
    while ((at = memchr(at, '"', (size_t)(end - at))) != NULL && end - ++at >= PACKING_RUN_MIN) {
        const char *later = memrchr(at, '"', PACKING_RUN_MIN);
        if (later != NULL) { /* No run fits before it. Text has many quotes, and trying each would be slow. */
            at = later;
            continue;
        }
        const struct json_span text = {.data = at, .size = PACKING_RUN_MIN};
        if (base64_decode_groups(text, NULL) == PACKING_RUN_MIN / GROUP_LETTERS) {
            return at;
        }
    }
    return end;
}

size_t packing_pack(const char *bytes, size_t size, char *out) {
    assert(size <= UINT32_MAX);
    const char *end = bytes + size;
    const char *run = find_run(bytes, end);
    if (run == end) {
        return 0;
    }
    /* Each run saves more than two heads take, so the output fits. */
    size_t packed = finish_segment(out, 0, bytes, (size_t)(run - bytes));
    while (run < end) {
        const struct json_span text = {.data = run, .size = (size_t)(end - run)};
        size_t groups = base64_decode_groups(text, out + packed + SEGMENT_HEAD);
        const char *literal = run + groups * GROUP_LETTERS;
        run = find_run(literal, end);
        packed += finish_segment(out + packed, groups, literal, (size_t)(run - literal));
    }
    return packed;
}

char *packing_unpack(const char *packed, size_t size, size_t *out_size) {
    char *bytes = memory_alloc(size / GROUP_BYTES * GROUP_LETTERS + GROUP_LETTERS);
    char *out = bytes;
    while (size >= SEGMENT_HEAD) {
        uint64_t group_bytes = (uint64_t)bytes_get_u32(packed) * GROUP_BYTES;
        size_t literal_size = bytes_get_u32(packed + 4);
        if (group_bytes + literal_size > size - SEGMENT_HEAD) {
            break;
        }
        const struct json_span groups = {.data = packed + SEGMENT_HEAD, .size = (size_t)group_bytes};
        out += base64_encode_groups(groups, out) * GROUP_LETTERS;
        memcpy(out, groups.data + groups.size, literal_size);
        out += literal_size;
        packed += SEGMENT_HEAD + groups.size + literal_size;
        size -= SEGMENT_HEAD + groups.size + literal_size;
    }
    if (size != 0) {
        free(bytes);
        return NULL;
    }
    *out_size = (size_t)(out - bytes);
    return bytes;
}
