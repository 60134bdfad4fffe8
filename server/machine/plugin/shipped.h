/* Finds a state machine that ships with raftd as a library, so that raftd itself does not depend on what the library needs.
 */
#ifndef RAFTD_MACHINE_SHIPPED_H
#define RAFTD_MACHINE_SHIPPED_H

#include "server/machine/plugin/machine_library.h"

/* Like machine_library_open, for the library NAME.so. Searches the folders of the running program's build or installation,
 * and then the usual prefixes, which matter if the node is embedded in another program. */
const struct machine *machine_shipped_open(const char *name, struct machine_library_message *out_message);

#endif
