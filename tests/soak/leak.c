/* Preloaded into raftd to check the soak: leaks some of each resource that the soak samples, as connections are accepted.
 * SOAK_LEAK_FILE names a file that grows, and each start takes CPU time in proportion to its size. */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    CONNECTIONS_PER_LEAK = 10,
    HEAP_BYTES = 512 << 10,
    MAPPING_BYTES = 4096,
    FILE_BYTES = 32 << 10,
    FILE_BYTES_PER_MS = 8 << 10
};

static void *volatile last_block; /* Keeps the compiler from removing the allocation. */

static void *wait_for_ever(void *unused) {
    pause();
    return unused;
}

static const char *get_leak_file(void) {
    const char *path = getenv("SOAK_LEAK_FILE");
    if (path == nullptr) {
        abort();
    }
    return path;
}

static void leak_resources(void) {
    last_block = malloc(HEAP_BYTES);
    memset(last_block, 1, HEAP_BYTES);
    (void)mmap(NULL, MAPPING_BYTES, PROT_READ, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_t thread;
    pthread_create(&thread, NULL, wait_for_ever, NULL);
    int file = open(get_leak_file(), O_WRONLY | O_CREAT | O_APPEND, 0600);
    if (write(file, last_block, FILE_BYTES) != FILE_BYTES) {
        abort();
    }
}

int accept4(int listener, __SOCKADDR_ARG address, socklen_t *size, int flags) {
    static unsigned accepted;
    int (*next)(int, __SOCKADDR_ARG, socklen_t *, int);
    *(void **)&next = dlsym(RTLD_NEXT, "accept4");
    int client = next(listener, address, size, flags);
    if (client >= 0 && ++accepted % CONNECTIONS_PER_LEAK == 0) {
        leak_resources();
    }
    return client;
}

__attribute__((constructor)) static void delay_start(void) {
    struct stat file;
    if (stat(get_leak_file(), &file) == 0) {
        while (clock() < file.st_size * (CLOCKS_PER_SEC / 1000) / FILE_BYTES_PER_MS) {
        }
    }
}
