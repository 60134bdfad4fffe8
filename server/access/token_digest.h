/* The digest by which nodes compare their token files. It covers what a file permits: each token and certificate name, with
 * its role. Names, comments and the order of lines do not count.
 *
 * The digest is a secret: a client that had it could test guesses of a weak token offline. */
#ifndef RAFTD_TOKEN_DIGEST_H
#define RAFTD_TOKEN_DIGEST_H

#include "server/access/token_lines.h"

/* Returns the digest of a parsed token file. */
struct tokens_digest token_digest_compute(const struct token_lines *lines);

#endif
