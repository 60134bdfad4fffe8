/* The machines that ship, and what any machine may be called. */
#ifndef RAFTD_MACHINE_REGISTRY_H
#define RAFTD_MACHINE_REGISTRY_H

#include "server/json/json.h"
#include "server/machine/machine.h"

const struct machine *machine_hashmap(void);
const struct machine *machine_register(void);
const struct machine *machine_etcd(void);

/* Each returns a number that increases whenever a key or value of the state changes. */
uint64_t hashmap_revision(const void *state);
uint64_t register_revision(const void *state);
uint64_t etcd_revision(const void *state);

/* Calls machine->query. Aborts if that changes the revision of a built-in state machine: the change is not in the log, so
 * the state would differ from that of the other nodes. */
enum machine_verdict machine_query(const struct machine *machine, const void *state, struct json_span query,
                                   struct machine_output result);

/* The shipped machine of that name; NULL when there is none. */
const struct machine *machine_by_name(const char *name);

/* The level (machine.h) that every raftd knows which has this machine: its members need not be asked for that. */
uint32_t machine_founding_level(const struct machine *machine);

enum { MACHINE_NAME_SIZE_MAX = 64 }; /* Bytes of a name: letters, digits, '.', '_' and '-'; at least one. */
bool machine_name_valid(const char *name);

#endif
