#include "server/machine/library_level.h"

#include "server/base/level.h"

#include <string.h>

/* raftd 0.5.0 reached this level with any library. Only that library replays such a log correctly, so it must open it. */
enum { UNCHECKED_LEVEL_MAX = MACHINE_LEVEL_SQL };

static const struct machine *sqlite_machine; /* NULL unless sqlite.so is loaded. */
static uint32_t sqlite_level;

/* Returns the level of an sqlite.so from before 0.6.0. Each of those levels added a function to its table. */
static uint32_t infer_level(const struct machine *machine) {
    if (machine->raise != NULL) {
        return MACHINE_LEVEL_SQL;
    }
    return machine->stamp != NULL ? MACHINE_LEVEL_STAMPS : MACHINE_LEVEL_EVENTS;
}

void library_level_record(const struct machine *machine, const uint32_t *exported) {
    if (strcmp(machine->name, "sqlite-2") == 0) {
        sqlite_machine = machine;
        sqlite_level = exported != NULL ? *exported : infer_level(machine);
    }
}

uint32_t library_level_newest(const struct machine *machine) {
    return machine == sqlite_machine && sqlite_level < LEVEL_NEWEST ? sqlite_level : LEVEL_NEWEST;
}

bool library_level_can_open(const struct machine *machine, uint32_t level) {
    return level <= UNCHECKED_LEVEL_MAX || level <= library_level_newest(machine);
}
