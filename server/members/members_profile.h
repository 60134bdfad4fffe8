/* The optional description of a member: its name, and the URLs beside the one that other nodes call. A configuration has
 * profiles from feature level 3 on. A list of URLs is one text: sorted, and separated by commas. */
#ifndef RAFTD_MEMBERS_PROFILE_H
#define RAFTD_MEMBERS_PROFILE_H

#include "server/json/json.h"

#include <stdbool.h>

enum {
    MEMBERS_NAME_SIZE = 256, /* Bytes of a name, with its NUL. */
    MEMBERS_URLS_SIZE = 384  /* Bytes of a list of URLs, with its NUL. */
};

struct members_profile {
    char name[MEMBERS_NAME_SIZE];        /* Empty if the member has none. */
    char client_urls[MEMBERS_URLS_SIZE]; /* The URLs that the member advertises to clients. */
    char other_urls[MEMBERS_URLS_SIZE];  /* Further peer URLs. They are listed, and never called. */
};

/* Returns false if `name` is empty, too long, not UTF-8, or has a control character. */
bool members_profile_set_name(struct members_profile *profile, struct json_span name);
bool members_profile_equal(const struct members_profile *left, const struct members_profile *right);

/* Writes the fields that are not empty, as members of the current object. */
void members_profile_write(const struct members_profile *profile, struct json_writer *writer);
/* Reads them from a member's object. Returns false if one is invalid. */
bool members_profile_read(struct json_span object, struct members_profile *out_profile);

/* Sets `out_item` to the next item of a text that is separated by commas, and advances `*cursor`. Returns false at the end.
 */
bool members_urls_next(const char **cursor, struct json_span *out_item);
bool members_urls_has(const char *urls, struct json_span url);
/* Inserts `url` unless the list has it. Returns false if it does not fit, is empty, or has a comma or a byte that is not
 * printable ASCII. */
bool members_urls_add(char urls[MEMBERS_URLS_SIZE], struct json_span url);

#endif
