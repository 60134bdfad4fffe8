/* Preloaded into raftd by tests to simulate a machine with SMALL_MEMORY_BYTES of memory. Nothing enforces that size. */
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>

long sysconf(int name) {
    long (*next)(int);
    *(void **)&next = dlsym(RTLD_NEXT, "sysconf");
    const char *bytes = getenv("SMALL_MEMORY_BYTES");
    return name == _SC_PHYS_PAGES && bytes != NULL ? strtol(bytes, NULL, 10) / next(_SC_PAGESIZE) : next(name);
}
