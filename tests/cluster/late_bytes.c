/* Preloaded into raftd by tests to make a race certain: a peek at a socket shows only the first HTTP header, as if the
 * following bytes arrived between the peek and the next read. */
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <string.h>
#include <sys/socket.h>

ssize_t recv(int descriptor, void *bytes, size_t capacity, int flags) {
    static const char blank_line[] = "\r\n\r\n";
    ssize_t (*next)(int, void *, size_t, int);
    *(void **)&next = dlsym(RTLD_NEXT, "recv");
    ssize_t size = next(descriptor, bytes, capacity, flags);
    const char *end =
        size > 0 && (flags & MSG_PEEK) != 0 ? memmem(bytes, (size_t)size, blank_line, strlen(blank_line)) : NULL;
    return end != NULL ? end + strlen(blank_line) - (const char *)bytes : size;
}
