/* The newest feature level that this program supports. docs/architecture.md has the rules for adding one. */
#ifndef RAFTD_LEVEL_H
#define RAFTD_LEVEL_H

enum { LEVEL_NEWEST = 7 };

#endif
