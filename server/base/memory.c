#include "server/base/memory.h"

#include "server/base/fatal_message.h"

#include <stdckdint.h>
#include <stdlib.h>

static void *checked(void *memory, size_t size) {
    if (memory == NULL) {
        fatal_message_print("raftd: out of memory (%zu bytes asked for)\n", size);
        abort();
    }
    return memory;
}

void *memory_alloc(size_t size) {
    return checked(malloc(size == 0 ? 1 : size), size);
}

void *memory_zalloc(size_t size) {
    return checked(calloc(1, size == 0 ? 1 : size), size);
}

void *memory_realloc(void *old, size_t size) {
    return checked(realloc(old, size == 0 ? 1 : size), size);
}

void *memory_copy(const void *bytes, size_t size) {
    void *copy = memory_alloc(size);
    memory_put(copy, bytes, size);
    return copy;
}

char *memory_text(const char *bytes, size_t size) {
    char *text = memory_alloc(size + 1);
    memory_put(text, bytes, size);
    text[size] = '\0';
    return text;
}

void *memory_grow(void *array, size_t *capacity, size_t needed, size_t element_size) {
    if (needed <= *capacity) {
        return array;
    }
    size_t grown = *capacity == 0 ? 8 : *capacity;
    while (grown < needed) {
        if (ckd_mul(&grown, grown, 2)) {
            checked(nullptr, needed);
        }
    }
    size_t size;
    if (ckd_mul(&size, grown, element_size)) {
        checked(nullptr, needed);
    }
    *capacity = grown;
    return memory_realloc(array, size);
}

bool memory_rest_is_zero(const void *given, size_t known, size_t size) {
    const char *bytes = given;
    for (size_t i = known; i < size; i++) {
        if (bytes[i] != 0) {
            return false;
        }
    }
    return true;
}
