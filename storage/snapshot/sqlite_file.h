/* Works on an ordinary SQLite database file without SQLite, which neither raftd nor raftctl links. */
#ifndef RAFTD_SQLITE_FILE_H
#define RAFTD_SQLITE_FILE_H

#include <stdbool.h>

/* Returns true if `path` is a regular file that begins like an SQLite database. */
bool sqlite_file_is_database(const char *path);
/* Returns "-wal" or "-journal" if the file with that suffix has pages that SQLite would apply to `path`, or else NULL. */
const char *sqlite_file_find_journal(const char *path);
/* Overwrites the deleted rows on the free pages of a database with zeros. Returns false and sets errno on failure. */
bool sqlite_file_clear_free_pages(int descriptor);

#endif
