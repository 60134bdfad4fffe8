/* Writes a message to standard error just before the process terminates. If the reader is stalled, the message is dropped,
 * so that the process still terminates. */
#ifndef RAFTD_FATAL_MESSAGE_H
#define RAFTD_FATAL_MESSAGE_H

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { FATAL_MESSAGE_MAX = 2048, FATAL_MESSAGE_TIMEOUT_MS = 1000 };

/* Writes `line` unformatted. Safe in a signal handler. */
static inline void fatal_message_write(const char *line) {
    struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&out, 1, FATAL_MESSAGE_TIMEOUT_MS) == 1 && (out.revents & POLLOUT) != 0) {
        ssize_t ignored = write(STDERR_FILENO, line, strlen(line));
        (void)ignored;
    }
}

static inline void fatal_message_print(const char *format, ...) __attribute__((format(printf, 1, 2)));
static inline void fatal_message_print(const char *format, ...) {
    char line[FATAL_MESSAGE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    fatal_message_write(line);
}

#endif
