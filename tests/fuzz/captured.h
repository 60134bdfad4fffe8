/* Collects what raftctl prints. The descriptors stay as they are, so libFuzzer and the sanitizers can still report. */
#ifndef RAFTD_TESTS_FUZZ_CAPTURED_H
#define RAFTD_TESTS_FUZZ_CAPTURED_H

#include <stdio.h>

struct captured {
    FILE **stream;
    FILE *original;
    char *text; /* The caller frees it after captured_end. */
    size_t size;
};

/* `stream` is &stdout or &stderr. */
static inline void captured_begin(struct captured *captured, FILE **stream) {
    *captured = (struct captured){.stream = stream, .original = *stream};
    *stream = open_memstream(&captured->text, &captured->size);
}

static inline void captured_end(struct captured *captured) {
    FILE *memory = *captured->stream;
    *captured->stream = captured->original;
    (void)fclose(memory);
}

#endif
