/* The hash FNV-1a, with 64 bits. Stored IDs and checksums depend on its values. */
#ifndef RAFTD_FNV_H
#define RAFTD_FNV_H

#include <stddef.h>
#include <stdint.h>

#define FNV_BASIS UINT64_C(0xCBF29CE484222325)

/* Returns `hash`, which begins as FNV_BASIS, continued with the bytes. */
static inline uint64_t fnv_add(uint64_t hash, const char *bytes, size_t size) {
    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ (unsigned char)bytes[i]) * UINT64_C(0x100000001B3);
    }
    return hash;
}

#endif
