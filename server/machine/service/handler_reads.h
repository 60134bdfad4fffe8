/* Serves the reads of a running handler: `get` and `scan` in docs/service-protocol.md. */
#ifndef RAFTD_MACHINE_HANDLER_READS_H
#define RAFTD_MACHINE_HANDLER_READS_H

#include "server/machine/service/draft.h"

/* Each writes the request "continue". It returns false if the program's argument is invalid. */
bool handler_reads_get(const struct draft *draft, struct json_span keys, struct json_writer *writer);
bool handler_reads_scan(const struct draft *draft, struct json_span range, struct json_writer *writer);

#endif
