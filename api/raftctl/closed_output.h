/* Output that nobody reads any more, as when `head` has enough or somebody leaves the pager. */
#ifndef RAFTCTL_UNREAD_H
#define RAFTCTL_UNREAD_H

#include <stdbool.h>

/* Whether that is so, and not something else wrong with standard output. */
bool unread_is(void);
/* For a command that may have nothing to write for long: it ends as soon as that is so, by SIGPIPE. */
void unread_ends(void);

#endif
