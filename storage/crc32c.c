#include "storage/crc32c.h"

#include "storage/bytes.h"

#include <pthread.h>
#include <stdbool.h>
#include <string.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__)
#include <sys/auxv.h>
#endif

/* Entry i of table k is the remainder of the byte i with k bytes of zero behind it, by the reflected polynomial: eight
 * bytes at once need no waiting for each other. */
enum { SLICES = 8 };
static const uint32_t polynomial = 0x82f63b78;
static uint32_t remainders[SLICES][256];
static pthread_once_t tables_made = PTHREAD_ONCE_INIT;

static void make_tables(void) {
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t remainder = i;
        for (unsigned bit = 0; bit < 8; bit++) {
            remainder = remainder >> 1 ^ ((remainder & 1) != 0 ? polynomial : 0);
        }
        remainders[0][i] = remainder;
    }
    for (size_t k = 1; k < SLICES; k++) {
        for (size_t i = 0; i < 256; i++) {
            uint32_t before = remainders[k - 1][i];
            remainders[k][i] = remainders[0][before & 0xff] ^ (before >> 8);
        }
    }
}

/* Eight bytes at `at`. */
static uint32_t slice(uint32_t crc, const uint8_t *at) {
    uint32_t low = crc ^ bytes_get_u32_little(at);
    return remainders[7][low & 0xff] ^ remainders[6][low >> 8 & 0xff] ^ remainders[5][low >> 16 & 0xff] ^
           remainders[4][low >> 24] ^ remainders[3][at[4]] ^ remainders[2][at[5]] ^ remainders[1][at[6]] ^
           remainders[0][at[7]];
}

uint32_t crc32c_extend_by_table(uint32_t crc, const void *bytes, size_t size) {
    const uint8_t *at = bytes;
    pthread_once(&tables_made, make_tables);
    crc = ~crc;
    for (; size >= SLICES; at += SLICES, size -= SLICES) {
        crc = slice(crc, at);
    }
    for (; size > 0; at++, size--) {
        crc = remainders[0][(crc ^ *at) & 0xff] ^ (crc >> 8);
    }
    return ~crc;
}

/* Both processors have instructions for this polynomial: of eight bytes at once, and of one. */
#if defined(__x86_64__)
#define WITH_INSTRUCTIONS __attribute__((target("sse4.2")))

static bool has_instructions(void) {
    return __builtin_cpu_supports("sse4.2");
}

WITH_INSTRUCTIONS static uint64_t extend_by_8(uint64_t crc, uint64_t word) {
    return _mm_crc32_u64(crc, word);
}

WITH_INSTRUCTIONS static uint32_t extend_by_1(uint32_t crc, uint8_t byte) {
    return _mm_crc32_u8(crc, byte);
}
#elif defined(__aarch64__)
#define WITH_INSTRUCTIONS

static bool has_instructions(void) {
    return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}

/* By hand: not every compiler declares them unless all processors that it compiles for have them. */
static uint64_t extend_by_8(uint64_t crc, uint64_t word) {
    __asm__(".arch_extension crc\n\tcrc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(word));
    return crc;
}

static uint32_t extend_by_1(uint32_t crc, uint8_t byte) {
    __asm__(".arch_extension crc\n\tcrc32cb %w0, %w0, %w1" : "+r"(crc) : "r"(byte));
    return crc;
}
#endif

#if defined(WITH_INSTRUCTIONS)
/* The instruction has a latency of three cycles, but can start in every cycle. Long input is therefore processed as three
 * independent streams of STREAM bytes. The checksum is linear, so the results can be combined afterwards. */
enum { STREAM = 256, STREAMS_SIZE = 3 * STREAM };

/* Entry i of table k is the remainder that `i << 8 * k` becomes after STREAM zero bytes. */
static uint32_t shifted[4][256];
static pthread_once_t shift_tables_made = PTHREAD_ONCE_INIT;

WITH_INSTRUCTIONS static void make_shift_tables(void) {
    for (unsigned k = 0; k < 4; k++) {
        for (uint32_t i = 0; i < 256; i++) {
            uint64_t remainder = i << 8 * k;
            for (size_t at = 0; at < STREAM; at += sizeof(uint64_t)) {
                remainder = extend_by_8(remainder, 0);
            }
            shifted[k][i] = (uint32_t)remainder;
        }
    }
}

static uint64_t shift_by_stream(uint64_t crc) {
    return shifted[0][crc & 0xff] ^ shifted[1][crc >> 8 & 0xff] ^ shifted[2][crc >> 16 & 0xff] ^ shifted[3][crc >> 24];
}

static uint64_t load_word(const uint8_t *at) {
    uint64_t word;
    memcpy(&word, at, sizeof word);
    return word;
}

/* Returns the remainder `crc` extended by STREAMS_SIZE bytes. */
WITH_INSTRUCTIONS static uint64_t extend_by_streams(uint64_t crc, const uint8_t *at) {
    uint64_t second = 0;
    uint64_t third = 0;
#pragma GCC unroll 4
    for (size_t i = 0; i < STREAM; i += sizeof(uint64_t)) {
        crc = extend_by_8(crc, load_word(at + i));
        second = extend_by_8(second, load_word(at + STREAM + i));
        third = extend_by_8(third, load_word(at + STREAM + STREAM + i));
    }
    return shift_by_stream(shift_by_stream(crc) ^ second) ^ third;
}

WITH_INSTRUCTIONS static uint32_t extend_by_instruction(uint32_t crc, const void *bytes, size_t size) {
    const uint8_t *at = bytes;
    uint64_t wide = ~crc; /* Its upper half stays zero. */
    if (size >= STREAMS_SIZE) {
        pthread_once(&shift_tables_made, make_shift_tables);
        for (; size >= STREAMS_SIZE; at += STREAMS_SIZE, size -= STREAMS_SIZE) {
            wide = extend_by_streams(wide, at);
        }
    }
    for (; size >= sizeof(uint64_t); at += sizeof(uint64_t), size -= sizeof(uint64_t)) {
        wide = extend_by_8(wide, load_word(at));
    }
    crc = (uint32_t)wide;
    for (; size > 0; at++, size--) {
        crc = extend_by_1(crc, *at);
    }
    return ~crc;
}
#endif

uint32_t crc32c_extend(uint32_t crc, const void *bytes, size_t size) {
#if defined(WITH_INSTRUCTIONS)
    if (has_instructions()) {
        return extend_by_instruction(crc, bytes, size);
    }
#endif
    return crc32c_extend_by_table(crc, bytes, size);
}
