/* What a process says on standard error before it ends at once. Whoever reads that may stand still: then it ends without a
 * word, instead of never. */
#ifndef RAFTD_LAST_WORDS_H
#define RAFTD_LAST_WORDS_H

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { LAST_WORDS_MAX = 2048, LAST_WORDS_PATIENCE_MS = 1000 };

/* Safe in a signal handler. */
static inline void last_words_text(const char *line) {
    struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&out, 1, LAST_WORDS_PATIENCE_MS) == 1 && (out.revents & POLLOUT) != 0) {
        ssize_t ignored = write(STDERR_FILENO, line, strlen(line));
        (void)ignored;
    }
}

static inline void last_words(const char *format, ...) __attribute__((format(printf, 1, 2)));
static inline void last_words(const char *format, ...) {
    char line[LAST_WORDS_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    last_words_text(line);
}

#endif
