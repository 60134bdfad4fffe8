/* The limits that turn a client away (docs/limits.md). api/metrics/limit_hits.h records when that happens. */
#ifndef RAFTD_API_LIMIT_TABLE_H
#define RAFTD_API_LIMIT_TABLE_H

#include "server/common/problem.h"

enum limit_kind {
    LIMIT_OF_CLIENT, /* One client can cause a hit, so the node may be healthy. */
    LIMIT_OF_NODE,   /* The node is at its capacity, and turns away clients that did nothing wrong. */
    LIMIT_OF_SPACE   /* The doctor measures the space itself, and has a finding of its own for it. */
};

struct limit_row {
    const char *name;   /* Stable, for programs. */
    const char *option; /* The options that change the limit; empty if it is fixed. */
    enum limit_kind kind;
    const char *effect; /* A clause about one hit. */
    const char *advice; /* An imperative, which names the options. */
};

const struct limit_row *limit_row_of(enum limit limit);
/* Returns the limit with this name, or LIMIT_COUNT if there is none. */
enum limit limit_find_by_name(const char *name);

/* Returns the limit that an error reports, or LIMIT_COUNT if it reports none. State machines and other nodes report their
 * limits only as text. `code` is PROBLEM_NONE for an error of etcd's API. */
enum limit limit_find_by_error(enum problem_code code, const char *text);

#endif
