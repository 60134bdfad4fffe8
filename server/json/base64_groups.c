#include "server/json/base64_groups.h"

#include "server/json/vector.h"

const char base64_alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

const unsigned char base64_values[256] = {
    ['A'] = 1,  ['B'] = 2,  ['C'] = 3,  ['D'] = 4,  ['E'] = 5,  ['F'] = 6,  ['G'] = 7,  ['H'] = 8,  ['I'] = 9,  ['J'] = 10,
    ['K'] = 11, ['L'] = 12, ['M'] = 13, ['N'] = 14, ['O'] = 15, ['P'] = 16, ['Q'] = 17, ['R'] = 18, ['S'] = 19, ['T'] = 20,
    ['U'] = 21, ['V'] = 22, ['W'] = 23, ['X'] = 24, ['Y'] = 25, ['Z'] = 26, ['a'] = 27, ['b'] = 28, ['c'] = 29, ['d'] = 30,
    ['e'] = 31, ['f'] = 32, ['g'] = 33, ['h'] = 34, ['i'] = 35, ['j'] = 36, ['k'] = 37, ['l'] = 38, ['m'] = 39, ['n'] = 40,
    ['o'] = 41, ['p'] = 42, ['q'] = 43, ['r'] = 44, ['s'] = 45, ['t'] = 46, ['u'] = 47, ['v'] = 48, ['w'] = 49, ['x'] = 50,
    ['y'] = 51, ['z'] = 52, ['0'] = 53, ['1'] = 54, ['2'] = 55, ['3'] = 56, ['4'] = 57, ['5'] = 58, ['6'] = 59, ['7'] = 60,
    ['8'] = 61, ['9'] = 62, ['+'] = 63, ['/'] = 64};

size_t base64_encode_groups(struct json_span bytes, char *out) {
    size_t count =
        VECTOR_ENABLED && bytes.size >= VECTOR_BASE64_MIN ? vector_encode_base64(bytes.data, bytes.size, out) : 0;
    for (; (count + 1) * 3 <= bytes.size; count++) {
        const unsigned char *from = (const unsigned char *)bytes.data + count * 3;
        uint32_t group = (uint32_t)from[0] << 16 | (uint32_t)from[1] << 8 | from[2];
        char *to = out + count * 4;
        to[0] = base64_alphabet[group >> 18];
        to[1] = base64_alphabet[group >> 12 & 63];
        to[2] = base64_alphabet[group >> 6 & 63];
        to[3] = base64_alphabet[group & 63];
    }
    return count;
}

size_t base64_decode_groups(struct json_span text, char *out) {
    size_t count = VECTOR_ENABLED && text.size >= VECTOR_BASE64_MIN ? vector_decode_base64(text.data, text.size, out) : 0;
    for (; (count + 1) * 4 <= text.size; count++) {
        const char *from = text.data + count * 4;
        unsigned first = base64_decode_letter(from[0]);
        unsigned second = base64_decode_letter(from[1]);
        unsigned third = base64_decode_letter(from[2]);
        unsigned fourth = base64_decode_letter(from[3]);
        if (((first | second | third | fourth) & 64) != 0) {
            break;
        }
        if (out != NULL) {
            char *to = out + count * 3;
            to[0] = (char)(first << 2 | second >> 4);
            to[1] = (char)(second << 4 | third >> 2);
            to[2] = (char)(third << 6 | fourth);
        }
    }
    return count;
}
