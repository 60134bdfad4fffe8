/* CRC-32C (Castagnoli), the checksum of everything that this module writes, and of LevelDB's files. */
#ifndef RAFTD_CRC32C_H
#define RAFTD_CRC32C_H

#include <assert.h>
#include <isa-l/crc.h>
#include <limits.h>
#include <stddef.h>
#include <stdint.h>

/* Returns the checksum `crc` extended by `bytes`, which are at most INT_MAX. The checksum of nothing is 0. */
static inline uint32_t crc32c_extend(uint32_t crc, const void *bytes, size_t size) {
    assert(size <= INT_MAX);
    return ~crc32_iscsi((unsigned char *)bytes, (int)size, ~crc); /* It only reads the bytes. */
}

#endif
