/* The size of the state of `etcd`, and how much a command would add to it: `size` and `growth` in machine.h. limits.c also
 * implements the functions for `etcd` in server/machine/registry.h. */
#ifndef RAFTD_MACHINE_ETCD_LIMITS_H
#define RAFTD_MACHINE_ETCD_LIMITS_H

#include <stddef.h>
#include <stdint.h>

/* Returns the size of the keys and leases, without the history. */
uint64_t etcd_size(const void *state);
/* Returns the size of the pairs or the lease that the command may create. As in etcd, every put counts, in whichever
 * branch: one that replaces a key moves the old pair into the history. */
uint64_t etcd_growth(const void *state, const char *command, size_t size);

#endif
