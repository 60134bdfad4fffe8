/* Finds the names for the response header Raft-Ignored. It reads only the request, and never the database. */
#ifndef SQLITE_IGNORED_H
#define SQLITE_IGNORED_H

#include <raftd/machine.h>

/* Reports unknown members, pragmas without effect, and calls that return 0 instead of describing an earlier command. */
void ignored_report(const char *request, size_t size, bool is_query, struct machine_output names);

#endif
