/* Guards against closed standard streams. If a process starts with one closed, the next file that it opens gets that
 * descriptor, and messages for the user would be written into the file. */
#ifndef RAFTD_STANDARD_STREAMS_H
#define RAFTD_STANDARD_STREAMS_H

#include <fcntl.h>
#include <unistd.h>

/* Opens /dev/null for each closed stream. It is opened in the opposite direction, so using the stream still fails. */
static inline void standard_streams_fill(void) {
    for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; stream++) {
        if (fcntl(stream, F_GETFD) < 0) {
            (void)!open("/dev/null", stream == STDIN_FILENO ? O_WRONLY : O_RDONLY); /* Gets the lowest free descriptor. */
        }
    }
}

#endif
