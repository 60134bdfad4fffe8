/* Stands in for the sqlite.so of another release: it has the state machine of the library TEST_SQLITE, but reports the
 * feature level TEST_SQLITE_LEVEL. */
#include <dlfcn.h>
#include <stdint.h>
#include <stdlib.h>

struct machine;

uint32_t raftd_sqlite_level;

[[gnu::constructor]] static void read_level(void) {
    const char *level = getenv("TEST_SQLITE_LEVEL");
    raftd_sqlite_level = level != nullptr ? (uint32_t)strtoul(level, nullptr, 10) : 0;
}

const struct machine *raftd_machine(void) {
    const struct machine *(*get_machine)(void);
    *(void **)&get_machine = dlsym(dlopen(getenv("TEST_SQLITE"), RTLD_NOW), "raftd_machine");
    return get_machine();
}
