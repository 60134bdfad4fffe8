/* Scans, decodes and escapes strings in blocks of 64 bytes.
 *
 * The handling of backslashes follows Langdale and Lemire, "Parsing Gigabytes of JSON per Second" (2019). The check of
 * UTF-8 follows Keiser and Lemire, "Validating UTF-8 In Less Than One Instruction Per Byte" (2021). */
#include "server/json/vector.h"

#include "server/json/escape.h"
#include "server/json/utf8.h"
#include "server/json/vector_block.h"

#include <stdckdint.h>

#if defined(VECTOR_TARGET)

/* -- UTF-8 --------------------------------------------------------------------------------------------------------------
 */

/* Errors in a pair of adjacent bytes. Each table lists those that one nibble allows; a pair has those that all three list.
 */
enum {
    TRUNCATED = 1 << 0,  /* C0..FF, then no continuation byte. */
    STRAY = 1 << 1,      /* 00..7F, then a continuation byte. */
    OVERLONG_2 = 1 << 2, /* C0..C1, then 80..BF. */
    OVERLONG_3 = 1 << 3, /* E0, then 80..9F. */
    SURROGATE = 1 << 4,  /* ED, then A0..BF. */
    F_THEN_8 = 1 << 5,   /* F0 (overlong) or F5..FF (too large), then 80..8F. */
    TOO_LARGE = 1 << 6,  /* F4..FF, then 90..BF. */
    CONTINUED = 1 << 7,  /* Two continuation bytes: required in a character of three or four bytes, an error elsewhere. */
    ANY_LOW = TRUNCATED | STRAY | CONTINUED,
    FROM_F5 = ANY_LOW | F_THEN_8 | TOO_LARGE,
    ANY_CONTINUATION = STRAY | OVERLONG_2 | CONTINUED
};

/* clang-format off */
static const uint8_t errors_by_first_high[16] = {
    STRAY, STRAY, STRAY, STRAY, STRAY, STRAY, STRAY, STRAY,
    CONTINUED, CONTINUED, CONTINUED, CONTINUED,
    TRUNCATED | OVERLONG_2, TRUNCATED, TRUNCATED | OVERLONG_3 | SURROGATE, TRUNCATED | F_THEN_8 | TOO_LARGE};
static const uint8_t errors_by_first_low[16] = {
    ANY_LOW | OVERLONG_2 | OVERLONG_3 | F_THEN_8, ANY_LOW | OVERLONG_2, ANY_LOW, ANY_LOW,
    ANY_LOW | TOO_LARGE, FROM_F5, FROM_F5, FROM_F5,
    FROM_F5, FROM_F5, FROM_F5, FROM_F5,
    FROM_F5, FROM_F5 | SURROGATE, FROM_F5, FROM_F5};
static const uint8_t errors_by_second_high[16] = {
    TRUNCATED, TRUNCATED, TRUNCATED, TRUNCATED, TRUNCATED, TRUNCATED, TRUNCATED, TRUNCATED,
    ANY_CONTINUATION | OVERLONG_3 | F_THEN_8, ANY_CONTINUATION | OVERLONG_3 | TOO_LARGE,
    ANY_CONTINUATION | SURROGATE | TOO_LARGE, ANY_CONTINUATION | SURROGATE | TOO_LARGE,
    TRUNCATED, TRUNCATED, TRUNCATED, TRUNCATED};
/* clang-format on */

/* Returns the mask of the bytes that cannot follow the bytes before them. `previous` is the end of the previous block. */
VECTOR_INLINE uint64_t find_utf8_errors(bytes_t previous, struct block block) {
    FOR_EACH_PART(i) {
        bytes_t second = block.parts[i];
        bytes_t first = BYTES_BEFORE(previous, second, 1);
        bytes_t errors = bytes_lookup(errors_by_first_high, first >> 4) & bytes_lookup(errors_by_first_low, first & 15) &
                         bytes_lookup(errors_by_second_high, second >> 4);
        bytes_t is_third = bytes_subtract(BYTES_BEFORE(previous, second, 2), 0xe0 - CONTINUED);
        bytes_t is_fourth = bytes_subtract(BYTES_BEFORE(previous, second, 3), 0xf0 - CONTINUED);
        block.parts[i] = errors ^ ((is_third | is_fourth) & (uint8_t)CONTINUED);
        previous = second;
    }
    return ~block_find(block, 0);
}

/* Returns true if the block that ends at `end` may end inside of a character. */
static inline bool ends_outside_ascii(const char *end) {
    return (unsigned char)end[-1] >= 0x80;
}

VECTOR_TARGET const char *vector_skip_utf8(const char *at, const char *end) {
    const char *begin = at;
    bytes_t previous = {0};
    bool unfinished = false;
    for (; end - at >= VECTOR_BLOCK; at += VECTOR_BLOCK) {
        struct block block = block_load(at);
        if (unfinished || block_has_high_bit(block)) {
            if (find_utf8_errors(previous, block) != 0) {
                break;
            }
            unfinished = ends_outside_ascii(at + VECTOR_BLOCK);
        }
        previous = block.parts[BLOCK_PARTS - 1];
    }
    return at == begin ? at : json_utf8_find_start(at - 1);
}

/* -- Scanning -----------------------------------------------------------------------------------------------------------
 */

/* Returns the mask of the bytes that follow an odd number of backslashes. `*io_carry` is 1 if the first byte of the block
 * does; it is updated for the next block. */
static inline uint64_t find_escaped(uint64_t backslashes, uint64_t *io_carry) {
    const uint64_t even = UINT64_C(0x5555555555555555);
    backslashes &= ~*io_carry;
    uint64_t followers = backslashes << 1 | *io_carry;
    /* Adding its first bit clears a run. That leaves the runs that start at an even position, in which the odd bytes are
     * escaped, and sets the bit after each other run. */
    uint64_t even_runs = 0;
    *io_carry = ckd_add(&even_runs, backslashes, backslashes & ~followers & ~even);
    return (even ^ even_runs << 1) & followers;
}

/* Classes of bytes. A byte is in those that both of its nibbles list. */
enum {
    LETTER_2 = 1 << 0, /* " / */
    LETTER_5 = 1 << 1, /* \ */
    LETTER_6 = 1 << 2, /* b f n */
    LETTER_7 = 1 << 3, /* r t u */
    DIGIT = 1 << 4,
    A_TO_F = 1 << 5,
    ESCAPE_LETTER = LETTER_2 | LETTER_5 | LETTER_6 | LETTER_7,
    HEX = DIGIT | A_TO_F
};

static const uint8_t classes_by_high[16] = {
    [2] = LETTER_2, [3] = DIGIT, [4] = A_TO_F, [5] = LETTER_5, [6] = LETTER_6 | A_TO_F, [7] = LETTER_7};
/* clang-format off */
static const uint8_t classes_by_low[16] = {
    DIGIT, HEX, HEX | LETTER_2 | LETTER_6 | LETTER_7, HEX,
    HEX | LETTER_7, HEX | LETTER_7, HEX | LETTER_6, DIGIT,
    DIGIT, DIGIT, 0, 0,
    LETTER_5, 0, LETTER_6, LETTER_2};
/* clang-format on */

/* Escapes at the end of a block. */
struct escapes {
    uint64_t letter_carry; /* 1 if the next block starts with the letter of an escape. */
    uint64_t digit_carry;  /* Mask of the bytes of the next block that are digits of an escape. */
    uint64_t inside;       /* Mask of the letters and digits of escapes in this block. */
};

/* Returns the mask of the letters and digits of escapes that are invalid, and updates `escapes`. */
VECTOR_INLINE uint64_t find_escape_errors(struct block block, struct escapes *escapes) {
    struct block classes;
    FOR_EACH_PART(i) {
        bytes_t bytes = block.parts[i];
        classes.parts[i] = bytes_lookup(classes_by_high, bytes >> 4) & bytes_lookup(classes_by_low, bytes & 15);
    }
    uint64_t letters = find_escaped(block_find(block, '\\'), &escapes->letter_carry);
    uint64_t errors = letters & ~block_find_bits(classes, ESCAPE_LETTER);
    uint64_t numbers = letters & block_find(block, 'u');
    escapes->inside = letters;
    if ((numbers | escapes->digit_carry) != 0) {
        uint64_t digits = escapes->digit_carry | numbers << 1 | numbers << 2 | numbers << 3 | numbers << 4;
        escapes->digit_carry = numbers >> 63 | numbers >> 62 | numbers >> 61 | numbers >> 60;
        escapes->inside |= digits;
        errors |= digits & ~block_find_bits(classes, HEX);
    }
    return errors;
}

/* Marks the bytes that a string can contain only as escapes: quotes, backslashes and control characters. */
VECTOR_INLINE struct block mark_special(struct block block) {
    FOR_EACH_PART(i) {
        bytes_t bytes = block.parts[i];
        block.parts[i] = (bytes_t)((bytes == '"') | (bytes == '\\') | (bytes_subtract(bytes, 0x1f) == 0));
    }
    return block;
}

/* Returns true if the block has only ASCII characters that need no escape. */
VECTOR_INLINE bool is_plain(struct block block) {
    struct block special = mark_special(block);
    FOR_EACH_PART(i) {
        block.parts[i] |= special.parts[i];
    }
    return !block_has_high_bit(block);
}

/* Implements vector_scan_string for any text. */
VECTOR_TARGET static const char *scan_text(const char *at, const char *end) {
    const char *begin = at;
    struct escapes escapes = {0};
    uint64_t inside = 0; /* `escapes.inside` of the last valid block. */
    bytes_t previous = {0};
    bool unfinished = false;
    for (; end - at >= VECTOR_BLOCK; at += VECTOR_BLOCK) {
        struct block block = block_load(at);
        uint64_t errors = find_escape_errors(block, &escapes) | ~block_find_bits(block, 0xe0) /* Control characters. */;
        if (unfinished || block_has_high_bit(block)) {
            errors |= find_utf8_errors(previous, block);
            unfinished = ends_outside_ascii(at + VECTOR_BLOCK);
        }
        uint64_t stops = errors | (block_find(block, '"') & ~escapes.inside);
        if (stops != 0) {
            int first = __builtin_ctzll(stops);
            if ((errors >> first & 1) == 0) {
                return at + first;
            }
            break;
        }
        inside = escapes.inside;
        previous = block.parts[BLOCK_PARTS - 1];
    }
    /* The last character or escape of the valid blocks may be incomplete. */
    return at == begin ? at : json_utf8_find_start(at - 1 - __builtin_clzll(~inside));
}

VECTOR_TARGET const char *vector_scan_string(const char *at, const char *end) {
    /* Base64 and most identifiers are plain up to their closing quote. */
    for (; end - at >= VECTOR_BLOCK; at += VECTOR_BLOCK) {
        struct block block = block_load(at);
        if (!is_plain(block)) {
            const char *first = at + __builtin_ctzll(block_mask(mark_special(block)) | block_find_bits(block, 0x80));
            return *first == '"' ? first : scan_text(first, end);
        }
    }
    return at;
}

VECTOR_TARGET const char *vector_skip_string(const char *at, const char *end) {
    uint64_t carry = 0;
    for (; end - at >= VECTOR_BLOCK; at += VECTOR_BLOCK) {
        struct block block = block_load(at);
        uint64_t quotes = block_find(block, '"') & ~find_escaped(block_find(block, '\\'), &carry);
        if (quotes != 0) {
            return at + __builtin_ctzll(quotes);
        }
    }
    return at - carry;
}

/* -- Copying ------------------------------------------------------------------------------------------------------------
 * The text between two escapes is copied as a whole block, whatever its length. Later output overwrites the excess. */

VECTOR_TARGET const char *vector_decode_string(const char *at, const char *end, char **io_out) {
    char *out = *io_out;
    while (end - at >= VECTOR_COPY_MIN) {
        const char *block = at;
        uint64_t carry = 0;
        uint64_t backslashes = block_find(block_load(block), '\\');
        for (uint64_t mask = backslashes & ~find_escaped(backslashes, &carry); mask != 0; mask &= mask - 1) {
            const char *escape = block + __builtin_ctzll(mask);
            if (escape >= at) { /* Otherwise it is the second of two surrogates. */
                block_copy(out, at);
                out += escape - at;
                size_t size = 0;
                at = json_decode_escape(escape, end, out, &size);
                out += size;
            }
        }
        if (at < block + VECTOR_BLOCK) {
            block_copy(out, at);
            out += block + VECTOR_BLOCK - at;
            at = block + VECTOR_BLOCK;
        }
    }
    *io_out = out;
    return at;
}

VECTOR_TARGET const char *vector_escape_string(const char *at, const char *end, char **io_out, const char *out_end) {
    char *out = *io_out;
    while (end - at >= VECTOR_COPY_MIN && out_end - out >= VECTOR_ESCAPE_SPACE) {
        const char *block = at;
        for (uint64_t mask = block_mask(mark_special(block_load(block))); mask != 0; mask &= mask - 1) {
            const char *special = block + __builtin_ctzll(mask);
            block_copy(out, at);
            out = json_encode_escape(*special, out + (special - at));
            at = special + 1;
        }
        block_copy(out, at);
        out += block + VECTOR_BLOCK - at;
        at = block + VECTOR_BLOCK;
    }
    *io_out = out;
    return at;
}

#endif
