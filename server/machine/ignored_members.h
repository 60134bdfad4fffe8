/* Lists the members of commands and queries that have no effect, for the response header Raft-Ignored. */
#ifndef RAFTD_MACHINE_IGNORED_MEMBERS_H
#define RAFTD_MACHINE_IGNORED_MEMBERS_H

#include <stddef.h>
#include <stdint.h>

struct operation;

enum { IGNORED_MEMBERS_SIZE = 200 };

/* Must be zero-initialized. */
struct ignored_members {
    /* Distinct names, separated by ", " and terminated by NUL. All bytes but letters, digits and "-._" are percent-encoded.
     * A last "*" stands for the names that are empty or do not fit. */
    char text[IGNORED_MEMBERS_SIZE];
};

/* Adds one name. `mark` precedes it unencoded: "?" for a parameter of the URL, or else "". */
void ignored_members_add_name(struct ignored_members *ignored, const char *mark, const char *bytes, size_t name_size);

/* Adds the members of `operation` that are not in `used`, a set of FORM_MEMBER. */
void ignored_members_add(struct ignored_members *ignored, const struct operation *operation, uint32_t used);

#endif
