/* A lock in the cluster: a key of `hashmap` that expires unless its holder renews it.
 *
 * The key is the lock's name. Its value identifies the holder, and is unique for each run. The index of the key's last
 * change is the fencing token: every later holder has a higher one, and a renewal does not change it.
 *
 * The holder measures the TTL on the local clock, from before it sent the renewal. The cluster measures it from when the
 * renewal was applied, which is later. The local clock keeps running while the machine is suspended. */
#ifndef RAFTCTL_LEASE_H
#define RAFTCTL_LEASE_H

#include "api/client/raftclient.h"

#include <stdint.h>

struct lease {
    char *key;       /* Owned. The lock's name, as JSON. */
    char *holder;    /* Owned. The value that identifies this process, as JSON. */
    uint32_t ttl_ms; /* The TTL that each renewal sets. */
    uint64_t token;  /* The fencing token. Set by lease_acquire. */
    char *other;     /* Owned. The value of the other holder at the last check; NULL if there was none. */
};

enum lease_result {
    LEASE_HELD,
    LEASE_TAKEN,   /* Another client holds the lock, or none does. */
    LEASE_NO_LOCK, /* The key exists, but has no expiry. */
    LEASE_FAILED   /* It is unknown whether the lock is held. The client's response has the reason. */
};

void lease_create(struct lease *lease, const char *name, uint32_t ttl_ms);
void lease_discard(struct lease *lease);

/* Returns the time on the clock that measures leases. */
uint64_t lease_now_ms(void);

/* Acquires the lock if it is free, or detects that this process already holds it. With LEASE_HELD, sets `token`. The caller
 * must then still renew the lock: a retry only repeats the first attempt's response, so most of the TTL may have passed. */
enum lease_result lease_acquire(struct lease *lease, struct raftclient *client,
                                const struct raftclient_answer **out_response);
/* Returns true if the lock is free now, or if the query fails. */
bool lease_is_free(const struct lease *lease, struct raftclient *client);
/* Blocks until the lock is free, raftclient_stop is called, or the watch fails. Returns true if the lock was seen free. */
bool lease_await(const struct lease *lease, struct raftclient *client);
/* Renews the lock. With LEASE_HELD, it is held for `ttl_ms` from the start of the call. */
enum lease_result lease_renew(const struct lease *lease, struct raftclient *client,
                              const struct raftclient_answer **out_response);
/* Releases the lock, unless another client holds it by now. Needs no token, so it also works after an interrupted
 * lease_acquire. Returns LEASE_HELD if the lock was still held, and is now released. */
enum lease_result lease_release(const struct lease *lease, struct raftclient *client);

#endif
