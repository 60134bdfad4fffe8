/* Parses .env files: NAME=VALUE, with the comments and quotes that Docker Compose and the dotenv libraries agree on.
 * Variables in values are not expanded. */
#ifndef RAFTCTL_DOTENV_H
#define RAFTCTL_DOTENV_H

#include "api/raftctl/formats/reader.h"

/* Reads the rest of the source. Returns false after an error. */
bool dotenv_read(struct reader *reader);

#endif
