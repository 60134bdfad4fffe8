/* Two functions of glibc 2.36, which Debian's static libcrypt and libstdc++ call. Only the tarball links this file. */
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

void arc4random_buf(void *buffer, size_t size) {
    for (size_t filled = 0; filled < size;) {
        const ssize_t count = getrandom((char *)buffer + filled, size - filled, 0);
        if (count < 0 && errno != EINTR) {
            abort(); /* The interface cannot report an error. */
        }
        filled += count > 0 ? (size_t)count : 0;
    }
}

uint32_t arc4random(void) {
    uint32_t value;
    arc4random_buf(&value, sizeof value);
    return value;
}
