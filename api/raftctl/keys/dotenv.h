/* Parses .env files: NAME=VALUE, with the comments and quotes that Docker Compose and the dotenv libraries agree on.
 * Variables in values are not expanded. A value that one of them reads differently counts as a loss.
 *
 * A name may follow `export`. A comment begins with # or ;. A value in quotes may span several lines. In double quotes,
 * \n, \r, \t, \", \\ and \$ are escapes. In single quotes, \' is one, unless it ends the value. */
#ifndef RAFTCTL_DOTENV_H
#define RAFTCTL_DOTENV_H

#include "api/raftctl/keys/key_file.h"

/* Reads the rest of the source. Returns false after an error. */
bool dotenv_read(struct reader *reader);

#endif
