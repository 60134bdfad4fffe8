#include "server/machine/etcd/codec/base64.h"

#include "server/json/vector.h"
#include "server/json/write.h"

#include <assert.h>

enum { NO_LETTER = 127, GROUP = 4 /* Letters that encode three bytes. */ };

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* The value of each letter, plus one; 0 for a byte that is not in the alphabet. */
static const unsigned char values[256] = {
    ['A'] = 1,  ['B'] = 2,  ['C'] = 3,  ['D'] = 4,  ['E'] = 5,  ['F'] = 6,  ['G'] = 7,  ['H'] = 8,  ['I'] = 9,  ['J'] = 10,
    ['K'] = 11, ['L'] = 12, ['M'] = 13, ['N'] = 14, ['O'] = 15, ['P'] = 16, ['Q'] = 17, ['R'] = 18, ['S'] = 19, ['T'] = 20,
    ['U'] = 21, ['V'] = 22, ['W'] = 23, ['X'] = 24, ['Y'] = 25, ['Z'] = 26, ['a'] = 27, ['b'] = 28, ['c'] = 29, ['d'] = 30,
    ['e'] = 31, ['f'] = 32, ['g'] = 33, ['h'] = 34, ['i'] = 35, ['j'] = 36, ['k'] = 37, ['l'] = 38, ['m'] = 39, ['n'] = 40,
    ['o'] = 41, ['p'] = 42, ['q'] = 43, ['r'] = 44, ['s'] = 45, ['t'] = 46, ['u'] = 47, ['v'] = 48, ['w'] = 49, ['x'] = 50,
    ['y'] = 51, ['z'] = 52, ['0'] = 53, ['1'] = 54, ['2'] = 55, ['3'] = 56, ['4'] = 57, ['5'] = 58, ['6'] = 59, ['7'] = 60,
    ['8'] = 61, ['9'] = 62, ['+'] = 63, ['/'] = 64};

static unsigned value_of(char letter) {
    return (values[(unsigned char)letter] - 1U) & 127;
}

static size_t skip_breaks(struct json_span text, size_t at) {
    while (at < text.size && (text.data[at] == '\n' || text.data[at] == '\r')) {
        at++;
    }
    return at;
}

/* Checks the padding that starts at `at`, after `letters` letters of a group. Returns true if the padding is complete and
 * ends the text. */
static bool is_padding(struct json_span text, size_t at, size_t letters, size_t *out_error_offset) {
    *out_error_offset = at;
    if (text.data[at] != '=' || letters < 2) {
        return false;
    }
    at++;
    if (letters == 2) { /* A second '=' must follow. */
        at = skip_breaks(text, at);
        if (at == text.size || text.data[at] != '=') {
            *out_error_offset = at == text.size ? at : at - 1;
            return false;
        }
        at++;
    }
    *out_error_offset = skip_breaks(text, at);
    return *out_error_offset == text.size;
}

/* Decodes the leading groups of four plain letters, usually all groups but the last. Returns their number. */
static size_t decode_groups(struct json_span text, char *out) {
    size_t count = VECTOR_ENABLED && text.size >= VECTOR_BASE64_MIN ? vector_decode_base64(text.data, text.size, out) : 0;
    out += count * 3;
    for (; (count + 1) * GROUP <= text.size; count++) {
        const char *at = text.data + count * GROUP;
        unsigned first = value_of(at[0]);
        unsigned second = value_of(at[1]);
        unsigned third = value_of(at[2]);
        unsigned fourth = value_of(at[3]);
        if (((first | second | third | fourth) & 64) != 0) {
            break;
        }
        out[0] = (char)(first << 2 | second >> 4);
        out[1] = (char)(second << 4 | third >> 2);
        out[2] = (char)(third << 6 | fourth);
        out += 3;
    }
    return count;
}

bool base64_decode(struct json_span text, char *out, size_t *out_size, size_t *out_error_offset) {
    size_t groups = decode_groups(text, out);
    size_t size = groups * 3;
    size_t at = groups * GROUP;
    for (;;) {
        uint32_t group = 0;
        size_t letters = 0;
        for (; letters < GROUP; letters++) {
            at = skip_breaks(text, at);
            if (at == text.size) {
                break;
            }
            unsigned value = value_of(text.data[at]);
            if (value == NO_LETTER) {
                break;
            }
            group = group << 6 | value;
            at++;
        }
        if (letters == 0 && at == text.size) {
            *out_size = size;
            return true;
        }
        if (letters < GROUP) {
            if (at == text.size) { /* The group is truncated: report its start. */
                *out_error_offset = at - letters;
                return false;
            }
            if (!is_padding(text, at, letters, out_error_offset)) {
                return false;
            }
            group <<= 6 * (GROUP - letters);
        }
        for (size_t i = 0; i + 1 < letters; i++) {
            out[size++] = (char)(group >> (16 - 8 * i));
        }
        if (letters < GROUP) {
            *out_size = size;
            return true;
        }
    }
}

void base64_write(struct json_writer *writer, struct json_span bytes) {
    const unsigned char *from = (const unsigned char *)bytes.data;
    size_t size = (bytes.size + 2) / 3 * GROUP + 2;
    json_write_comma(writer);
    char *at = json_write_room(writer, size);
    *at++ = '"';
    size_t groups =
        VECTOR_ENABLED && bytes.size >= VECTOR_BASE64_MIN ? vector_encode_base64(bytes.data, bytes.size, at) : 0;
    at += groups * GROUP;
    size_t i = groups * 3;
    for (; i + 3 <= bytes.size; i += 3) {
        uint32_t group = (uint32_t)from[i] << 16 | (uint32_t)from[i + 1] << 8 | from[i + 2];
        *at++ = alphabet[group >> 18];
        *at++ = alphabet[group >> 12 & 63];
        *at++ = alphabet[group >> 6 & 63];
        *at++ = alphabet[group & 63];
    }
    if (i < bytes.size) {
        bool two = i + 2 == bytes.size;
        uint32_t group = (uint32_t)from[i] << 16 | (two ? (uint32_t)from[i + 1] << 8 : 0);
        *at++ = alphabet[group >> 18];
        *at++ = alphabet[group >> 12 & 63];
        *at++ = two ? alphabet[group >> 6 & 63] : '=';
        *at++ = '=';
    }
    *at++ = '"';
    assert(at == writer->data + writer->size + size);
    writer->size += size;
}
