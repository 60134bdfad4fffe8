/* Chooses between the system's SQLite and the copy in the tarball, lib/raftd/sqlite/libsqlite3.so.0.
 *
 * A database may need the SQLite that it last ran with, so the copy serves only if the system's is missing or older. No
 * search path has the copy's directory. */
#ifndef RAFTD_MACHINE_BUNDLED_SQLITE_H
#define RAFTD_MACHINE_BUNDLED_SQLITE_H

/* Loads the copy if `machine_path` names a sqlite.so that needs it. Call it before loading that state machine: the
 * dynamic linker then takes the copy for libsqlite3.so.0. */
void bundled_sqlite_load(const char *machine_path);

/* Returns the copy's version if it was loaded, or else NULL. */
const char *bundled_sqlite_get_version(void);

#endif
