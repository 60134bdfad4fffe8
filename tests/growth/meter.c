/* Preloaded into raftd to count its work and its heap, independently of its own counters.
 *
 * The figures are in the file GROWTH_METER, which the test maps too. GROWTH_MEMORY is the node's memory in bytes: raftd
 * reads it as the limit of its container, and an allocation beyond it fails. */
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>

/* One unit of work is a basic block. A call into the C library counts as several, and more for its bytes. */
enum { CALL_WORK = 8, ALLOCATION_WORK = 20, BYTES_PER_UNIT = 16 };

/* The test resets the maximums. */
struct figures {
    _Atomic int64_t work;      /* Work of all finished turns of the event loop. */
    _Atomic int64_t turn_work; /* Most work of one turn. */
    _Atomic int64_t turn_ns;   /* Most processor time of one turn. It is only shown, to calibrate the work. */
    _Atomic int64_t heap;      /* Allocated bytes, except LevelDB's. */
    _Atomic int64_t peak_heap; /* Most allocated bytes. */
};

static struct figures early_figures; /* Counts the allocations of libraries that start before this one. */
static struct figures *figures = &early_figures;
static int64_t heap_max = INT64_MAX;
static _Thread_local __attribute__((tls_model("initial-exec"))) uint64_t work;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the names belong to glibc and the compiler. */
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *block, size_t size);
void *__libc_memalign(size_t alignment, size_t size);
void __libc_free(void *block);
size_t malloc_usable_size(void *block);

/* Called in each basic block of a build with -fsanitize-coverage=trace-pc. */
void __sanitizer_cov_trace_pc(void) {
    work++;
}

/* C++'s operators new and delete, which only LevelDB uses. Its buffers come and go, and belong to no client. */
void *_Znwm(size_t size) {
    return __libc_malloc(size);
}

void _ZdlPv(void *block) {
    __libc_free(block);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Declares `next`, the definition that `name` overrides. */
#define FIND_NEXT(name)                                                                                                    \
    static __typeof__(name) *next;                                                                                         \
    if (next == NULL) {                                                                                                    \
        *(void **)&next = dlsym(RTLD_NEXT, #name);                                                                         \
    }

__attribute__((constructor)) static void map_figures(void) {
    const char *path = getenv("GROWTH_METER");
    const char *memory = getenv("GROWTH_MEMORY");
    if (path == NULL || memory == NULL) {
        return;
    }
    struct figures *mapped = mmap(NULL, sizeof *mapped, PROT_READ | PROT_WRITE, MAP_SHARED, open(path, O_RDWR), 0);
    if (mapped == MAP_FAILED) {
        abort();
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* An interrupted test leaves no node behind. */
    mapped->heap = figures->heap;
    figures = mapped;
    heap_max = strtoll(memory, NULL, 10);
}

static void raise_maximum(_Atomic int64_t *maximum, int64_t value) {
    if (value > *maximum) {
        *maximum = value;
    }
}

/* Adds the block to the heap, less the bytes that it replaces. Returns the block, or NULL if the heap is too large. */
static void *count_block(void *block, size_t replaced) {
    int64_t growth = (int64_t)malloc_usable_size(block) - (int64_t)replaced;
    int64_t heap = atomic_fetch_add(&figures->heap, growth) + growth;
    raise_maximum(&figures->peak_heap, heap);
    work += ALLOCATION_WORK;
    return heap <= heap_max ? block : NULL;
}

void *malloc(size_t size) {
    return count_block(__libc_malloc(size), 0);
}

void *calloc(size_t count, size_t size) {
    return count_block(__libc_calloc(count, size), 0);
}

void *aligned_alloc(size_t alignment, size_t size) {
    return count_block(__libc_memalign(alignment, size), 0);
}

void *realloc(void *block, size_t size) {
    size_t replaced = malloc_usable_size(block);
    return count_block(__libc_realloc(block, size), replaced);
}

void free(void *block) {
    count_block(NULL, malloc_usable_size(block));
    __libc_free(block);
}

int memcmp(const void *left, const void *right, size_t size) {
    FIND_NEXT(memcmp)
    work += CALL_WORK + size / BYTES_PER_UNIT;
    return next(left, right, size);
}

void *memmove(void *to, const void *from, size_t size) {
    FIND_NEXT(memmove)
    work += CALL_WORK + size / BYTES_PER_UNIT;
    return next(to, from, size);
}

void *memcpy(void *to, const void *from, size_t size) {
    FIND_NEXT(memcpy)
    work += CALL_WORK + size / BYTES_PER_UNIT;
    return next(to, from, size);
}

/* The event loop waits here between two turns. */
int curl_multi_poll(void *multi, void *descriptors, unsigned count, int timeout_ms, int *ready) {
    FIND_NEXT(curl_multi_poll)
    figures->work += (int64_t)work;
    raise_maximum(&figures->turn_work, (int64_t)work);
    work = 1; /* The test sees each turn. */

    static int64_t previous_ns;
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    int64_t used_ns = used.tv_sec * 1000000000 + used.tv_nsec;
    raise_maximum(&figures->turn_ns, used_ns - previous_ns);
    previous_ns = used_ns;
    return next(multi, descriptors, count, timeout_ms, ready);
}

FILE *fopen(const char *path, const char *mode) {
    FIND_NEXT(fopen)
    char *memory = getenv("GROWTH_MEMORY");
    bool is_limit = strstr(path, "/memory.max") != NULL || strstr(path, "/memory.limit_in_bytes") != NULL;
    return is_limit && memory != NULL ? fmemopen(memory, strlen(memory), "r") : next(path, mode);
}
