/* Vector instructions for long strings: AVX2 on x86-64 if the processor has it, and NEON on arm64.
 *
 * The scalar code defines every result, including the offsets of errors. A function here only advances over a prefix that
 * it can handle in whole blocks, and returns the position at which the scalar code continues. None reads outside of the
 * range that it is given. Call them only if VECTOR_ENABLED is true. */
#ifndef RAFTD_JSON_VECTOR_H
#define RAFTD_JSON_VECTOR_H

#include <stdbool.h>
#include <stddef.h>

/* True if the processor has the instructions. Set before main. Tests clear it to run the scalar code alone. */
extern bool vector_enabled;

#if defined(__x86_64__)
#define VECTOR_AVX2
#define VECTOR_TARGET  __attribute__((target("avx2,bmi")))
#define VECTOR_ENABLED vector_enabled
#elif defined(__AARCH64EL__) && defined(__ARM_NEON)
#define VECTOR_NEON
#define VECTOR_TARGET
#define VECTOR_ENABLED vector_enabled
#else
#define VECTOR_ENABLED false
#endif

enum {
    VECTOR_BASE64_MIN = 32,                /* Shorter input is not worth a call. */
    VECTOR_BLOCK = 64,                     /* Bytes in one step: one for each bit of a mask. */
    VECTOR_COPY_MIN = 2 * VECTOR_BLOCK,    /* Input that a copying step needs: it reads up to a block ahead. */
    VECTOR_ESCAPE_SPACE = 7 * VECTOR_BLOCK /* Output space that a step of vector_escape_string needs. */
};

/* Skips valid characters and escapes of a string, starting at the first byte of one. Returns the position of the closing
 * quote, or that of a character or escape shortly before an error or `end`. */
const char *vector_scan_string(const char *at, const char *end);

/* Same as vector_scan_string for a string that is known to be valid. May return a position inside of a character or of the
 * digits of an escape. */
const char *vector_skip_string(const char *at, const char *end);

/* Skips valid UTF-8. Returns the position of a character shortly before an error or `end`. */
const char *vector_skip_utf8(const char *at, const char *end);

/* Decodes the inside of a valid string to `*io_out`, which must have space for `end - at` bytes, and advances it. */
const char *vector_decode_string(const char *at, const char *end, char **io_out);

/* Copies bytes to `*io_out` and advances it, escaping quotes, backslashes and control characters. Does not check UTF-8, and
 * may stop inside of a character. Stops early if less than VECTOR_ESCAPE_SPACE bytes are left before `out_end`. */
const char *vector_escape_string(const char *at, const char *end, char **io_out, const char *out_end);

/* Encodes leading groups of three bytes as base64, in the standard alphabet. Returns their number. */
size_t vector_encode_base64(const char *bytes, size_t size, char *out);

/* Decodes leading groups of four letters, and stops before a block with any other byte. Returns their number. Writes
 * exactly three bytes for each. `out` may be `text`, or NULL to only validate. */
size_t vector_decode_base64(const char *text, size_t size, char *out);

#endif
