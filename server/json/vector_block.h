/* Operations on a block of 64 bytes, in AVX2 and in NEON. They hide the instruction set from vector_string.c.
 *
 * A comparison yields a block whose bytes are 0xff or 0. block_mask turns that into a mask with bit N for byte N. */
#ifndef RAFTD_JSON_VECTOR_BLOCK_H
#define RAFTD_JSON_VECTOR_BLOCK_H

#include "server/json/vector.h"

#include <stdint.h>

#define VECTOR_INLINE VECTOR_TARGET __attribute__((always_inline)) static inline

#if defined(VECTOR_AVX2)
#include <immintrin.h>

/* One register. The compiler provides the operators of C for each byte. */
typedef uint8_t bytes_t __attribute__((vector_size(32)));
#elif defined(VECTOR_NEON)
#include <arm_neon.h>

typedef uint8x16_t bytes_t;
#endif

#if defined(VECTOR_TARGET)
enum { BLOCK_PARTS = VECTOR_BLOCK / sizeof(bytes_t) };

struct block {
    bytes_t parts[BLOCK_PARTS];
};

/* Unrolled, so that a block stays in registers. */
#define FOR_EACH_PART(i) _Pragma("GCC unroll 4") for (size_t i = 0; (i) < BLOCK_PARTS; (i)++)
#endif

#if defined(VECTOR_AVX2)
/* The bytes that lie `count` positions before those of `current`. `count` must be a constant. */
#define BYTES_BEFORE(previous, current, count)                                                                             \
    ((bytes_t)_mm256_alignr_epi8((__m256i)(current),                                                                       \
                                 _mm256_permute2x128_si256((__m256i)(previous), (__m256i)(current), 0x21), 16 - (count)))

VECTOR_INLINE bytes_t bytes_load(const char *at) {
    return (bytes_t)_mm256_loadu_si256((const void *)at);
}

VECTOR_INLINE void bytes_store(char *at, bytes_t bytes) {
    _mm256_storeu_si256((void *)at, (__m256i)bytes);
}

/* Returns table[index] for each index, which must be below 16. */
VECTOR_INLINE bytes_t bytes_lookup(const uint8_t table[16], bytes_t indexes) {
    return (bytes_t)_mm256_shuffle_epi8(_mm256_broadcastsi128_si256(_mm_loadu_si128((const void *)table)),
                                        (__m256i)indexes);
}

/* Subtracts from each byte, stopping at 0. */
VECTOR_INLINE bytes_t bytes_subtract(bytes_t bytes, uint8_t amount) {
    return (bytes_t)_mm256_subs_epu8((__m256i)bytes, _mm256_set1_epi8((char)amount));
}

/* Returns true if any byte has its highest bit set. */
VECTOR_INLINE bool bytes_have_high_bit(bytes_t bytes) {
    return _mm256_movemask_epi8((__m256i)bytes) != 0;
}

VECTOR_INLINE uint64_t block_mask(struct block compared) {
    uint64_t low = (uint32_t)_mm256_movemask_epi8((__m256i)compared.parts[0]);
    uint64_t high = (uint32_t)_mm256_movemask_epi8((__m256i)compared.parts[1]);
    return low | high << 32;
}
#elif defined(VECTOR_NEON)
#define BYTES_BEFORE(previous, current, count) vextq_u8(previous, current, 16 - (count))

VECTOR_INLINE bytes_t bytes_load(const char *at) {
    return vld1q_u8((const uint8_t *)at);
}

VECTOR_INLINE void bytes_store(char *at, bytes_t bytes) {
    vst1q_u8((uint8_t *)at, bytes);
}

VECTOR_INLINE bytes_t bytes_lookup(const uint8_t table[16], bytes_t indexes) {
    return vqtbl1q_u8(vld1q_u8(table), indexes);
}

VECTOR_INLINE bytes_t bytes_subtract(bytes_t bytes, uint8_t amount) {
    return vqsubq_u8(bytes, vdupq_n_u8(amount));
}

VECTOR_INLINE bool bytes_have_high_bit(bytes_t bytes) {
    return vmaxvq_u8(bytes) >= 0x80;
}

/* NEON has no instruction for this: each byte keeps its own bit, and three pairwise additions merge eight bytes into one.
 */
VECTOR_INLINE uint64_t block_mask(struct block compared) {
    const bytes_t bits = {1, 2, 4, 8, 16, 32, 64, 128, 1, 2, 4, 8, 16, 32, 64, 128};
    bytes_t low = vpaddq_u8(compared.parts[0] & bits, compared.parts[1] & bits);
    bytes_t high = vpaddq_u8(compared.parts[2] & bits, compared.parts[3] & bits);
    bytes_t sums = vpaddq_u8(low, high);
    return vgetq_lane_u64(vreinterpretq_u64_u8(vpaddq_u8(sums, sums)), 0);
}
#endif

#if defined(VECTOR_TARGET)
VECTOR_INLINE struct block block_load(const char *at) {
    struct block block;
    FOR_EACH_PART(i) {
        block.parts[i] = bytes_load(at + i * sizeof(bytes_t));
    }
    return block;
}

VECTOR_INLINE void block_copy(char *to, const char *from) {
    FOR_EACH_PART(i) {
        bytes_store(to + i * sizeof(bytes_t), bytes_load(from + i * sizeof(bytes_t)));
    }
}

/* Returns the mask of the bytes that equal `byte`. */
VECTOR_INLINE uint64_t block_find(struct block block, uint8_t byte) {
    FOR_EACH_PART(i) {
        block.parts[i] = (bytes_t)(block.parts[i] == byte);
    }
    return block_mask(block);
}

/* Returns the mask of the bytes that have any of `bits` set. */
VECTOR_INLINE uint64_t block_find_bits(struct block block, uint8_t bits) {
    FOR_EACH_PART(i) {
        block.parts[i] = (bytes_t)((block.parts[i] & bits) == 0);
    }
    return ~block_mask(block);
}

/* Returns true if any byte has its highest bit set. */
VECTOR_INLINE bool block_has_high_bit(struct block block) {
    bytes_t merged = {0};
    FOR_EACH_PART(i) {
        merged |= block.parts[i];
    }
    return bytes_have_high_bit(merged);
}
#endif

#endif
