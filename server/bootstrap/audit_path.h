/* Checks that the audit log would not be appended to a file that the node reads. */
#ifndef RAFTD_AUDIT_PATH_H
#define RAFTD_AUDIT_PATH_H

#include "server/access/audit.h"
#include "server/options/options.h"

/* Returns false if `options->audit_log` is such a file, under any name. The message then names it. */
bool audit_path_check(const struct options *options, struct audit_message *out_message);

#endif
