/* Classifies the name of a JSON member by what the client probably means. It recognizes the member names of the built-in
 * state machines, those of etcd, Consul and Redis, and misspellings of them. */
#ifndef RAFTD_MACHINE_SPELLING_H
#define RAFTD_MACHINE_SPELLING_H

#include "server/json/json.h"

enum spelling_meaning {
    SPELLING_NOTE, /* The client's own member, which requests nothing. */
    SPELLING_CONDITION,
    SPELLING_TTL,
    SPELLING_RANGE,
    SPELLING_OTHER, /* Another member of a built-in command or query. */
};

/* The kind of object that has the member. Some words depend on it: "from" is a note in a write, and a range in a list. */
enum spelling_place {
    SPELLING_IN_WRITE = 1,
    SPELLING_IN_LOOKUP = 2, /* Reads or deletes one key. */
    SPELLING_IN_LIST = 4,
    SPELLING_IN_CONDITION = 8,
};

enum { SPELLING_NAME_MAX = 40 }; /* A longer name is a note. */

/* Returns the meaning of the member with the decoded name `name` and a value of that type. */
enum spelling_meaning spelling_classify(struct json_span name, enum json_type type, enum spelling_place place);

#endif
