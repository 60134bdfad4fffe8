#include "server/common/heap.h"

#include "server/base/min_max.h"
#include "server/base/now.h"

#include <fcntl.h>
#include <limits.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static int statm_fd = -1;                 /* /proc/self/statm. It stays open, because clients may use up the descriptors. */
static uint64_t short_bytes = UINT64_MAX; /* Memory is short above this usage. */

/* Returns the resident memory without mapped files, whose pages the system can reclaim. Returns 0 if it is unknown. */
static uint64_t measure_usage(void) {
    char text[128] = "";
    char *at = text;
    if (statm_fd < 0 || pread(statm_fd, text, sizeof text - 1, 0) <= 0) {
        return 0;
    }
    (void)strtoull(at, &at, 10);
    uint64_t resident = strtoull(at, &at, 10);
    return (resident - strtoull(at, &at, 10)) * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* The reserve covers the program's code, the kernel's buffers, and the allocations between two checks. */
static void set_limit(uint64_t limit_bytes) {
    const uint64_t reserve_bytes = (UINT64_C(16) << 20) + (limit_bytes / 16);
    short_bytes = limit_bytes > 2 * reserve_bytes ? limit_bytes - reserve_bytes : limit_bytes / 2;
    statm_fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
}

bool heap_is_short(void) {
    return measure_usage() > short_bytes;
}

#if defined(__GLIBC__)
enum {
    TRIM_THRESHOLD_BYTES = 128 << 20,
    TOP_PAD_BYTES = 512 << 10,
    MMAP_THRESHOLD_BYTES = 32 << 20, /* The largest value that malloc accepts. */
    FAST_BYTES_MAX = 24,             /* Holds most names and values of header fields, but no key with its version. */
    MMAPS_MAX = 65536,               /* malloc's default. */
    EXPECTED_BYTES_MIN = 8 << 20,    /* Below this, huge pages save little time. */
    EXPECTED_BYTES_MAX = 1 << 30,    /* Memory beyond this uses normal pages. */
    HUGE_PAGE_BYTES = 2 << 20,
    TRIM_TRIGGER_BYTES = 128 << 10,
    CHECK_MS = 20,          /* The least time between two checks of the usage. */
    CHECK_COST_FACTOR = 20, /* The next check also waits this many times as long as the trim took. */
    GROWTH_DIVISOR = 32,    /* A trim is repeated only after the usage has grown by this fraction. */
    KERNEL_DIVISOR = 48,    /* Sockets and page tables take this part of the limit, and are not in the usage. */
    TRIM_DIVISOR = 16,      /* Under a small limit, 1/16 of it may stay free at the top of the heap. */
    MMAP_DIVISOR = 512      /* Under a small limit, a block of 1/512 of it returns to the system when freed. */
};

static bool owns_heap; /* Also false if another malloc replaces the C library's, as in sanitized builds. */
static bool is_expecting;
static uint64_t usable_bytes; /* The limit, less the part of the kernel; 0: unknown. */
static int trim_bytes = TRIM_THRESHOLD_BYTES;
static uint64_t next_trim_ms;               /* When heap_rest trims next. */
static uint64_t next_check_ms;              /* When heap_rest checks the usage next. */
static uint64_t lowest_bytes;               /* The lowest usage since heap_rest last trimmed the whole heap. */
static uint64_t crowded_bytes = UINT64_MAX; /* Above this usage, heap_rest trims the whole heap. */

void heap_own(void) {
    /* One arena for the reactor, which allocates nearly everything, and one for all other threads. More arenas would only
     * prevent the reuse of memory. */
    owns_heap = mallopt(M_ARENA_MAX, 2) == 1;
    /* Batches, long lists and imports allocate and free tens of megabytes. The process keeps that memory, because faulting
     * it in again takes ten times longer than the work done with it. heap_rest releases what stays unused. The blocks in
     * fast bins are all merged at once, which would stall the node after a large deletion. So keys must not fit in them. */
    mallopt(M_TRIM_THRESHOLD, trim_bytes);
    mallopt(M_TOP_PAD, TOP_PAD_BYTES);
    mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES);
    mallopt(M_MXFAST, FAST_BYTES_MAX);
}

void heap_fit(uint64_t limit_bytes) {
    set_limit(limit_bytes);
    crowded_bytes = short_bytes;
    usable_bytes = owns_heap && limit_bytes < INT64_MAX ? limit_bytes - (limit_bytes / KERNEL_DIVISOR) : 0;
    if (owns_heap && limit_bytes / TRIM_DIVISOR < TRIM_THRESHOLD_BYTES) {
        /* Another thread loads a leader's snapshot. With two arenas, the reactor could not reuse the memory of these keys
         * when it replaces them. */
        mallopt(M_ARENA_MAX, 1);
        crowded_bytes = limit_bytes / 8 * 5; /* Large blocks are mapped, and cannot use what is free in the heap. */
        trim_bytes = (int)(limit_bytes / TRIM_DIVISOR);
        mallopt(M_TRIM_THRESHOLD, trim_bytes);
        mallopt(M_MMAP_THRESHOLD, (int)(limit_bytes / MMAP_DIVISOR));
    }
}

int64_t heap_free_bytes(void) {
    return usable_bytes != 0 ? (int64_t)usable_bytes - (int64_t)measure_usage() : INT64_MAX;
}

void heap_expect(size_t bytes) {
    if (!owns_heap || bytes < EXPECTED_BYTES_MIN) {
        return;
    }
    bytes = MIN(bytes, EXPECTED_BYTES_MAX);
    is_expecting = true;
    mallopt(M_TRIM_THRESHOLD, INT_MAX);
    mallopt(M_MMAP_MAX, 0); /* Allocate from the top of the heap, where the block returns when freed. */
    char *block = malloc(bytes);
    mallopt(M_MMAP_MAX, MMAPS_MAX);
    if (block != NULL) {
        size_t before = HUGE_PAGE_BYTES - (uintptr_t)block % HUGE_PAGE_BYTES;
        madvise(block + before, (bytes - before) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES, MADV_HUGEPAGE);
    }
    free(block);
}

void heap_settle(void) {
    if (is_expecting) {
        is_expecting = false;
        mallopt(M_TRIM_THRESHOLD, trim_bytes);
        malloc_trim(TOP_PAD_BYTES);
    }
}

void heap_trim(void) {
    if (owns_heap) {
        malloc_trim(TOP_PAD_BYTES);
    }
}

static void trim_if_crowded(uint64_t now_ms) {
    next_check_ms = now_ms + CHECK_MS;
    uint64_t usage = measure_usage();
    lowest_bytes = MIN(usage, lowest_bytes);
    if (usage > crowded_bytes && usage - lowest_bytes > crowded_bytes / GROWTH_DIVISOR) {
        uint64_t begun_us = now_us(CLOCK_THREAD_CPUTIME_ID);
        heap_trim();
        lowest_bytes = measure_usage();
        next_check_ms += (now_us(CLOCK_THREAD_CPUTIME_ID) - begun_us) * CHECK_COST_FACTOR / 1000;
    }
}

void heap_rest(uint64_t now_ms) {
    if (owns_heap && now_ms >= next_check_ms) {
        trim_if_crowded(now_ms);
    }
    if (!owns_heap || now_ms < next_trim_ms) {
        return;
    }
    next_trim_ms = now_ms + HEAP_REST_MS;
    /* malloc_trim would visit every free block between those of the state, which can take a second. Freeing a large block
     * trims only the top of the heap. */
    mallopt(M_TRIM_THRESHOLD, TOP_PAD_BYTES);
    char *volatile block = malloc(TRIM_TRIGGER_BYTES);
    free(block);
    mallopt(M_TRIM_THRESHOLD, trim_bytes);
}
#else /* Other C libraries have no such settings. */
void heap_own(void) {}

void heap_fit(uint64_t limit_bytes) {
    set_limit(limit_bytes);
}

int64_t heap_free_bytes(void) {
    return INT64_MAX;
}

void heap_trim(void) {}

void heap_expect(size_t bytes) {
    (void)bytes;
}

void heap_settle(void) {}

void heap_rest(uint64_t now_ms) {
    (void)now_ms;
}
#endif
