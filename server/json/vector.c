/* Detects the vector instructions. */
#include "server/json/vector.h"

#if defined(VECTOR_AVX2)
#include <cpuid.h>

bool vector_enabled;

/* __builtin_cpu_supports would make the static client library depend on libgcc.a, which not every language links. */
__attribute__((constructor)) static void detect_avx2(void) {
    enum { SAVES_SSE_AND_AVX = 6 /* Bits of XCR0: the kernel preserves these registers. */ };
    unsigned eax = 0;
    unsigned ebx = 0;
    unsigned ecx = 0;
    unsigned edx = 0;
    __cpuid(1, eax, ebx, ecx, edx);
    if ((ecx & (bit_OSXSAVE | bit_AVX)) == (bit_OSXSAVE | bit_AVX)) {
        unsigned saved = 0;
        __asm__ volatile("xgetbv" : "=a"(saved), "=d"(edx) : "c"(0));
        vector_enabled = (saved & SAVES_SSE_AND_AVX) == SAVES_SSE_AND_AVX &&
                         __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) != 0 &&
                         (ebx & (bit_AVX2 | bit_BMI)) == (bit_AVX2 | bit_BMI);
    }
}
#elif defined(VECTOR_NEON)
bool vector_enabled = true; /* Every arm64 processor has NEON. */
#else
bool vector_enabled;
#endif
