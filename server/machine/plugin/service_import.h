/* Converts the snapshot of a `Machine` of the libraries for Python and JavaScript into the state of a service.
 *
 * The snapshot has these chunks (exec_stored.h), or is an array of them. TEXT is a string with a value's JSON, and a
 * deadline is a cluster time in milliseconds.
 *
 *     Python       {"values":{KEY:TEXT,...}}, and later {"deadlines":{KEY:"DIGITS",...}}
 *     JavaScript   {"format":"raftd-client/machine 1","entries":[[KEY,TEXT,DEADLINE or null],...]} */
#ifndef RAFTD_MACHINE_SERVICE_IMPORT_H
#define RAFTD_MACHINE_SERVICE_IMPORT_H

#include "server/machine/machine.h"

/* Like `restore` of machine.h, for an empty struct service_state. Its `changed_index` becomes each key's last change. */
bool service_import_read(void *state, struct machine_input snapshot, struct machine_output why);

#endif
