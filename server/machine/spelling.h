/* Recognizes the JSON members that a client can only mean as an instruction: those of the built-in state machines, of etcd,
 * Consul and Redis, and misspellings of them. Version 0.2.0 accepted nearly any member, so a name that may also be a note,
 * such as "version" or "session", must stay a note. */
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
    SPELLING_IN_COMPARISON = 2, /* cas and txn. */
    SPELLING_IN_DELETE = 4,     /* Deletes or renews one key, and takes no value. */
    SPELLING_IN_GET = 8,
    SPELLING_IN_LIST = 16,
    SPELLING_IN_CONDITION = 32,
};

enum { SPELLING_NAME_MAX = 40 }; /* A longer name is a note. */

/* Returns the meaning of the member with the decoded name `name` and this value. */
enum spelling_meaning spelling_classify(struct json_span name, struct json_span value, enum spelling_place place);

#endif
