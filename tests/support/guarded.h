/* Input that ends at an unreadable page, so that a read beyond it crashes even without sanitizers. */
#ifndef RAFTD_TESTS_GUARDED_H
#define RAFTD_TESTS_GUARDED_H

#include <check.h>
#include <string.h>
#include <sys/mman.h>

/* Returns a copy that lasts until the next call. */
static inline const char *guarded_copy(const char *bytes, size_t size) {
    constexpr size_t CAPACITY = 64 * 1024; /* A multiple of any page size. */
    static char *pages;
    if (pages == nullptr) {
        pages = mmap(nullptr, 2 * CAPACITY, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        ck_assert(pages != MAP_FAILED && mprotect(pages, CAPACITY, PROT_READ | PROT_WRITE) == 0);
    }
    ck_assert(size <= CAPACITY);
    return memcpy(pages + CAPACITY - size, bytes, size);
}

#endif
