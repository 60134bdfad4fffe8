/* Base64 in blocks.
 *
 * The AVX2 code follows Mula and Lemire, "Faster Base64 Encoding and Decoding Using AVX2 Instructions" (2018). */
#include "server/json/vector.h"

#include "server/json/vector_block.h"

#if defined(VECTOR_TARGET)

/* Classes of the high nibble of a byte, by the low nibbles that make a letter. */
enum { ROW_2 = 1, ROW_3 = 2, ROW_4_6 = 4, ROW_5_7 = 8, NO_ROW = 16, ROWS_3_5_7 = ROW_3 | ROW_5_7 };

/* clang-format off */
static const uint8_t row_by_high[16] = {
    NO_ROW, NO_ROW, ROW_2, ROW_3, ROW_4_6, ROW_5_7, ROW_4_6, ROW_5_7,
    NO_ROW, NO_ROW, NO_ROW, NO_ROW, NO_ROW, NO_ROW, NO_ROW, NO_ROW};
static const uint8_t valid_rows_by_low[16] = {
    ROWS_3_5_7, ROWS_3_5_7 | ROW_4_6, ROWS_3_5_7 | ROW_4_6, ROWS_3_5_7 | ROW_4_6,
    ROWS_3_5_7 | ROW_4_6, ROWS_3_5_7 | ROW_4_6, ROWS_3_5_7 | ROW_4_6, ROWS_3_5_7 | ROW_4_6,
    ROWS_3_5_7 | ROW_4_6, ROWS_3_5_7 | ROW_4_6, ROW_5_7 | ROW_4_6, ROW_2 | ROW_4_6,
    ROW_4_6, ROW_4_6, ROW_4_6, ROW_2 | ROW_4_6};
/* clang-format on */

/* Returns 0xff for each byte that is no letter of the alphabet. */
VECTOR_INLINE bytes_t mark_invalid(bytes_t letters) {
    return (bytes_t)((bytes_lookup(row_by_high, letters >> 4) & bytes_lookup(valid_rows_by_low, letters & 15)) == 0);
}

/* Returns the six bits that each letter stands for. */
VECTOR_INLINE bytes_t decode_letters(bytes_t letters) {
    /* By the high nibble. '/' shares that with '+', so it moves to index 1. */
    static const uint8_t offsets[16] = {
        0, 63 - '/', 62 - '+', 52 - '0', (uint8_t)(0 - 'A'), (uint8_t)(0 - 'A'), (uint8_t)(26 - 'a'), (uint8_t)(26 - 'a')};
    return letters + bytes_lookup(offsets, (letters >> 4) + (bytes_t)(letters == '/'));
}

/* Returns the letter for each value below 64. */
VECTOR_INLINE bytes_t encode_letters(bytes_t values) {
    /* Index 0 is for the values 0 to 25, 1 for 26 to 51, and 2 to 13 for 52 to 63. */
    enum { DIGIT = (uint8_t)('0' - 52), PLUS = (uint8_t)('+' - 62), SLASH = (uint8_t)('/' - 63) };
    static const uint8_t offsets[16] = {'A',   'a' - 26, DIGIT, DIGIT, DIGIT, DIGIT, DIGIT,
                                        DIGIT, DIGIT,    DIGIT, DIGIT, DIGIT, PLUS,  SLASH};
    typedef int8_t signed_t __attribute__((vector_size(sizeof(bytes_t)))); /* AVX2 compares only signed bytes. */
    return values + bytes_lookup(offsets, bytes_subtract(values, 51) - (bytes_t)((signed_t)values > 25));
}

#endif

#if defined(VECTOR_AVX2)

enum { STEP = 8 /* Groups. */ };

VECTOR_TARGET size_t vector_encode_base64(const char *bytes, size_t size, char *out) {
    /* Spreads the bytes a, b, c of each group over two 16-bit numbers: ab and bc. */
    const __m256i spread = _mm256_broadcastsi128_si256(_mm_setr_epi8(1, 0, 2, 1, 4, 3, 5, 4, 7, 6, 8, 7, 10, 9, 11, 10));
    size_t count = 0;
#pragma GCC unroll 4
    for (size_t left = size < 4 ? 0 : (size - 4) / 3 / STEP; left > 0;
         left--, count += STEP) { /* Each half loads 16 bytes, and uses 12. */
        const char *at = bytes + count * 3;
        __m256i pairs = _mm256_shuffle_epi8(_mm256_loadu2_m128i((const void *)(at + 12), (const void *)at), spread);
        /* The multiplications shift the two numbers by different amounts. */
        __m256i even = _mm256_mulhi_epu16(pairs & _mm256_set1_epi32(0x0fc0fc00), _mm256_set1_epi32(0x04000040));
        __m256i odd = _mm256_mullo_epi16(pairs & _mm256_set1_epi32(0x003f03f0), _mm256_set1_epi32(0x01000010));
        bytes_store(out + count * 4, encode_letters((bytes_t)(even | odd)));
    }
    return count;
}

VECTOR_TARGET size_t vector_decode_base64(const char *text, size_t size, char *out) {
    const __m256i gather =
        _mm256_broadcastsi128_si256(_mm_setr_epi8(2, 1, 0, 6, 5, 4, 10, 9, 8, 14, 13, 12, -1, -1, -1, -1));
    size_t count = 0;
#pragma GCC unroll 4
    for (size_t left = size / 4 / STEP; left > 0; left--, count += STEP) {
        bytes_t letters = bytes_load(text + count * 4);
        if (bytes_have_high_bit(mark_invalid(letters))) {
            break;
        }
        if (out != NULL) {
            /* Merges four values of 6 bits into two of 12, and these into one of 24. */
            __m256i pairs = _mm256_maddubs_epi16((__m256i)decode_letters(letters), _mm256_set1_epi16(0x0140));
            __m256i groups = _mm256_shuffle_epi8(_mm256_madd_epi16(pairs, _mm256_set1_epi32(0x00011000)), gather);
            __m256i packed = _mm256_permutevar8x32_epi32(groups, _mm256_setr_epi32(0, 1, 2, 4, 5, 6, 3, 7));
            _mm_storeu_si128((void *)(out + count * 3), _mm256_castsi256_si128(packed));
            _mm_storel_epi64((void *)(out + count * 3 + 16), _mm256_extracti128_si256(packed, 1));
        }
    }
    return count;
}

#elif defined(VECTOR_NEON)

enum { STEP = 16 /* Groups. The interleaving loads and stores keep byte N of all groups in register N. */ };

size_t vector_encode_base64(const char *bytes, size_t size, char *out) {
    size_t count = 0;
    for (; (count + STEP) * 3 <= size; count += STEP) {
        uint8x16x3_t in = vld3q_u8((const uint8_t *)bytes + count * 3);
        uint8x16x4_t letters = {{encode_letters(in.val[0] >> 2), encode_letters((in.val[0] << 4 | in.val[1] >> 4) & 63),
                                 encode_letters((in.val[1] << 2 | in.val[2] >> 6) & 63), encode_letters(in.val[2] & 63)}};
        vst4q_u8((uint8_t *)out + count * 4, letters);
    }
    return count;
}

size_t vector_decode_base64(const char *text, size_t size, char *out) {
    size_t count = 0;
    for (; (count + STEP) * 4 <= size; count += STEP) {
        uint8x16x4_t in = vld4q_u8((const uint8_t *)text + count * 4);
        if (bytes_have_high_bit(mark_invalid(in.val[0]) | mark_invalid(in.val[1]) | mark_invalid(in.val[2]) |
                                mark_invalid(in.val[3]))) {
            break;
        }
        if (out != NULL) {
            bytes_t second = decode_letters(in.val[1]);
            bytes_t third = decode_letters(in.val[2]);
            uint8x16x3_t bytes = {{decode_letters(in.val[0]) << 2 | second >> 4, second << 4 | third >> 2,
                                   third << 6 | decode_letters(in.val[3])}};
            vst3q_u8((uint8_t *)out + count * 3, bytes);
        }
    }
    return count;
}

#endif
