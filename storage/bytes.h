/* Numbers as bytes. What this room writes is big-endian, so that keys sort by number; LevelDB's own files are
 * little-endian. */
#ifndef RAFTD_BYTES_H
#define RAFTD_BYTES_H

#include <endian.h>
#include <stdint.h>
#include <string.h>

static inline void bytes_put_u16(void *to, uint16_t value) {
    memcpy(to, &(uint16_t){htobe16(value)}, sizeof value);
}

static inline void bytes_put_u32(void *to, uint32_t value) {
    memcpy(to, &(uint32_t){htobe32(value)}, sizeof value);
}

static inline void bytes_put_u64(void *to, uint64_t value) {
    memcpy(to, &(uint64_t){htobe64(value)}, sizeof value);
}

static inline uint16_t bytes_get_u16(const void *from) {
    uint16_t value;
    memcpy(&value, from, sizeof value);
    return be16toh(value);
}

static inline uint32_t bytes_get_u32(const void *from) {
    uint32_t value;
    memcpy(&value, from, sizeof value);
    return be32toh(value);
}

static inline uint64_t bytes_get_u64(const void *from) {
    uint64_t value;
    memcpy(&value, from, sizeof value);
    return be64toh(value);
}

static inline void bytes_put_u32_little(void *to, uint32_t value) {
    memcpy(to, &(uint32_t){htole32(value)}, sizeof value);
}

static inline uint32_t bytes_get_u32_little(const void *from) {
    uint32_t value;
    memcpy(&value, from, sizeof value);
    return le32toh(value);
}

#endif
