/* The newest feature level that the loaded state machine supports.
 *
 * Levels change the rules of sqlite.so, which may be older than raftd. An older library would apply commands by its own
 * rules, and its successor would replay them by others. Every other state machine supports all levels. */
#ifndef RAFTD_LIBRARY_LEVEL_H
#define RAFTD_LIBRARY_LEVEL_H

#include "server/machine/machine.h"

/* The uint32_t that sqlite.so exports. It is outside the table, because an older raftd rejects a longer table. */
#define LIBRARY_LEVEL_SYMBOL "raftd_sqlite_level"
#define LIBRARY_LEVEL_CURE   "install the sqlite.so of this version of raftd"

/* Records the level of a library that was just loaded. `exported` is its LIBRARY_LEVEL_SYMBOL, or NULL. */
void library_level_record(const struct machine *machine, const uint32_t *exported);
/* Returns the newest level that both raftd and the state machine support. */
uint32_t library_level_newest(const struct machine *machine);
/* Returns true if the state machine may open stored data of this level. */
bool library_level_can_open(const struct machine *machine, uint32_t level);

#endif
