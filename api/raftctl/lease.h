/* A lock in the cluster: a key of `hashmap` that expires unless its holder renews it.
 *
 * Model. The key is the lock's name, its value tells who holds it and is different each time. What the key's last change
 * was is the fencing token: whoever takes the lock later has a higher one, and a renewal does not change it.
 *
 * Until when it is held counts by a clock of this machine, from before the renewal was sent: the cluster counts from when
 * it was applied, which is later. The clock also counts while the machine sleeps. */
#ifndef RAFTCTL_LEASE_H
#define RAFTCTL_LEASE_H

#include "api/client/raftclient.h"

#include <stdint.h>

struct lease {
    char *key;       /* Owned: the name as JSON, */
    char *holder;    /* and the value. */
    uint32_t ttl_ms; /* That each renewal gives it. */
    uint64_t token;
    char *other; /* Owned: the value of whoever else was last seen to have it; NULL: nobody. */
};

enum lease_end {
    LEASE_HELD,
    LEASE_TAKEN,   /* Somebody else has it, or nobody. */
    LEASE_NO_LOCK, /* The key is there, and does not expire. */
    LEASE_FAILED   /* Whether it is held is not known: the client's answer says why. */
};

void lease_create(struct lease *lease, const char *name, uint32_t ttl_ms);
void lease_discard(struct lease *lease);

/* By the clock that leases live by. */
uint64_t lease_now_ms(void);

/* Takes the lock if it is free, or finds out that this one has it already. With LEASE_HELD `token` is told, and the lock
 * has still to be renewed: a command that was sent again is answered as the first one was, and that may be long ago. */
enum lease_end lease_take(struct lease *lease, struct raftclient *client, const struct raftclient_answer **out_answer);
/* Whether a lock that is not free is free now; in doubt it is. */
bool lease_is_free(const struct lease *lease, struct raftclient *client);
/* Waits until it is free, or until raftclient_stop, or until the client cannot find out. True: it was free just now. */
bool lease_await(const struct lease *lease, struct raftclient *client);
/* The lock is held for `ttl_ms` from the call on. */
enum lease_end lease_renew(const struct lease *lease, struct raftclient *client,
                           const struct raftclient_answer **out_answer);
/* Gives it back, unless it is another's by now; also one that is only being taken. */
enum lease_end lease_release(const struct lease *lease, struct raftclient *client);

#endif
