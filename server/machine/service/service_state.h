/* The state of a service: the keys of a `hashmap`, which only effects change. None of this runs the author's code.
 *
 * A snapshot has the name "raftdsvc", the version 1 (4 bytes), `changed_index` (8 bytes), and a snapshot of `hashmap`. */
#ifndef RAFTD_MACHINE_SERVICE_STATE_H
#define RAFTD_MACHINE_SERVICE_STATE_H

#include "server/machine/hashmap/hashmap.h"
#include "server/machine/service/effects.h"

struct service_state {
    struct hashmap map;     /* First, so that the functions of `hashmap` accept the state. */
    uint64_t changed_index; /* The last entry that had changes; 0 if there was none. */
};

/* Returns the process's state machine, as the service `name` of up to MACHINE_SERVICE_NAME_SIZE_MAX bytes. Its `query`
 * takes the queries of `hashmap`, and it has no `apply`. `driver` and `operations` (traits.h) are borrowed. `driver` may be
 * NULL if no node runs the state machine. */
const struct machine *service_state_open(const char *name, const struct service_driver *driver,
                                         struct json_span operations);

/* Returns a view of the keys, which later entries do not change. The caller releases it before the state is destroyed. */
struct hashmap_view *service_state_freeze_keys(struct service_state *state);
void service_state_release_keys(struct service_state *state, struct hashmap_view *view);

/* Applies the entry at `index`. Returns false, and changes nothing, unless its effects were computed on this state. */
bool service_state_apply(struct service_state *state, uint64_t index, const struct effects *effects);

#endif
