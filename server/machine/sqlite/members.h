/* The members of a request. */
#ifndef SQLITE_MEMBERS_H
#define SQLITE_MEMBERS_H

#include "text.h"

/* The members of a request, or of a statement in a batch. A missing one has the size 0. */
struct members {
    struct json_span object;
    struct json_span sql;
    struct json_span args;
    struct json_span batch;
    struct json_span script;
    size_t count; /* Includes unknown and repeated members. */
};

/* Finds all members in one pass, by the rules of value_member. */
struct members members_find(struct json_span object);
/* Returns true if the request has a script, and neither sql nor a batch. Earlier releases ignored it beside these. */
bool members_is_script(const struct members *members);
/* Returns false, with the reason in `why`, if there is a member other than `kind`, its arguments, or a comment.
 * `kind` is "sql", "batch" or "script", and must be present. `apply` does not call this, because old logs have such
 * members. */
[[nodiscard]] bool members_check(const struct members *members, const char *kind, struct text *why);

#endif
