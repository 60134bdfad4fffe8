/* Matches a member's peer URLs with URLs that spell the same address differently, by a host name or its IP address. The
 * cluster's spelling wins, because IDs and certificates follow from it.
 *
 * Names are resolved only for URLs that differ as text. The functions block during the lookup. */
#ifndef RAFTD_URL_ALIASES_H
#define RAFTD_URL_ALIASES_H

#include "server/options/options.h"

/* Replaces each of the peer URLs in `given` with its alias in the initial cluster, if that has one under the same name. */
void url_aliases_adopt_listed(struct options_member *given);

/* If no member has one of the URLs of `self`, gives it the URLs of the member that has an alias of one. */
void url_aliases_adopt_member(struct members_member *self, const struct members *members);

#endif
