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

struct key_source;
extern const struct key_source hashmap_key_source;
extern const struct key_source etcd_key_source;
/* Returns the access to the state machine's keys (key_source.h), or NULL if it has none. */
const struct key_source *machine_key_source(const struct machine *machine);

/* The implementations of the functions below for `etcd` (limits.c and scope.c in server/machine/etcd). */
struct json_span etcd_skip_scope(struct json_span command);
enum machine_verdict etcd_check_operations(struct json_span request, uint32_t limit, struct machine_output why);
uint64_t etcd_history_bytes(const void *state);
bool etcd_write_compaction(const void *state, uint64_t keep_bytes, struct json_writer *writer);

/* Calls machine->query. Aborts if that changes the revision of a built-in state machine: the change is not in the log, so
 * the state would differ from that of the other nodes. */
enum machine_verdict machine_query(const struct machine *machine, const void *state, struct json_span query,
                                   struct machine_output result);

/* Returns the bytes of a command that a retry must repeat. They exclude the prefixes that a node adds for a limited token
 * (etcd/scope.h), which may change between two attempts. */
struct json_span machine_skip_scope(const struct machine *machine, struct json_span command);

struct ignored_members;
/* Adds the members of a command or query that have no effect. Only `hashmap` and `register` report any. */
void machine_list_ignored(const char *machine_name, struct json_span request, struct ignored_members *ignored);

/* -- Limits that only `etcd` has. For other state machines these functions do nothing. -- */

enum {
    MACHINE_TXN_OPERATIONS_DEFAULT = 128, /* etcd's default, and the limit of `apply` below MACHINE_LEVEL_EVENTS. */
    MACHINE_TXN_OPERATIONS_MAX = 100000   /* The limit of `apply` from that level on, and so of --max-txn-ops. */
};

/* Rejects a command or query with more than `limit` operations. A `limit` of 0 means the default. */
enum machine_verdict machine_check_operations(const struct machine *machine, struct json_span request, uint32_t limit,
                                              struct machine_output why);
/* Returns the size of the history, which `size` does not include. */
uint64_t machine_history_bytes(const struct machine *machine, const void *state);
/* Writes a command that reduces the history to `keep_bytes`, as far as that is possible. Returns false, and writes nothing,
 * if no command would reduce it. */
bool machine_write_compaction(const struct machine *machine, const void *state, uint64_t keep_bytes,
                              struct json_writer *writer);

/* The shipped machine of that name; NULL when there is none. */
const struct machine *machine_by_name(const char *name);

/* The level (machine.h) that every raftd knows which has this machine: its members need not be asked for that. */
uint32_t machine_founding_level(const struct machine *machine);

enum { MACHINE_NAME_SIZE_MAX = 64 }; /* Bytes of a name: letters, digits, '.', '_' and '-'; at least one. */
bool machine_name_valid(const char *name);

#endif
