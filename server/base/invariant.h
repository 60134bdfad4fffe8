/* Named assertions for the functions that check a whole structure. Those may walk lists, so only tests call them. */
#ifndef RAFTD_BASE_INVARIANT_H
#define RAFTD_BASE_INVARIANT_H

#include <assert.h>

/* Aborts unless `condition` holds. The message begins with `name`, a string literal. */
#define INVARIANT(name, condition) assert(name && (condition))

#endif
