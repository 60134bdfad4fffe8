/* Finds settings that are accepted, but cannot have the intended effect. They do not prevent a start, because earlier
 * versions started with them. Each function appends to `options->warnings`. */
#ifndef RAFTD_OPTIONS_WARNINGS_H
#define RAFTD_OPTIONS_WARNINGS_H

#include "server/options/options_table.h"

/* Checks the value that `options` has for `option`. `name` is the flag or variable that has set it. */
void options_check_value(struct options *options, const struct option *option, const char *name);
/* Checks a line NAME=value of the environment, after all options are read. The value may be a secret, so no warning
 * contains it. */
void options_check_variable(struct options *options, const char *line);

#endif
