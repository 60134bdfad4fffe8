/* Which watches does a revision concern? An index of watched ranges: a write costs what watches it, not what watches other
 * keys.
 *
 * How a watch uses it. It asks the machine for events until it has caught up: the answer's `next` is above its revision.
 * Then it waits here, and asks nothing. Whenever the node has applied something, its API calls `etcd_interests_update` and
 * then `etcd_interests_next` until that is NULL. Each watch that comes out waits no longer: it asks the machine again, from
 * the revision told, and may come back when it has caught up.
 *
 *     etcd_interests_update(&waiting, state);
 *     while ((interest = etcd_interests_next(&waiting)) != NULL) {
 *         ask(interest->owner, interest->from);
 *     }
 *
 * While a watch waits, nothing up to `etcd_interest_revision` is still to come for it: that is what a message about its
 * progress says. Where changes were forgotten before anybody looked, or the state is another one, all watches come out: the
 * machine then tells each what it missed, or that it was compacted.
 *
 * Memory: all of it is the callers'. Keys in `range` are borrowed while it waits. */
#ifndef RAFTD_MACHINE_ETCD_INTEREST_H
#define RAFTD_MACHINE_ETCD_INTEREST_H

#include "server/machine/etcd/key_range.h"

#include <stdint.h>

/* Zero-initialise to begin; fill in the first two. */
struct etcd_interest {
    struct key_range range; /* As key_range_of says. */
    void *owner;
    int64_t from; /* The first revision that may concern it. */

    /* The index's own. One that waits stands in a tree, in the order of where ranges begin, with the heavier ones above;
     * one that comes out stands in a list. */
    enum { ETCD_INTEREST_IDLE, ETCD_INTEREST_WAITS, ETCD_INTEREST_COMES_OUT } place;
    uint32_t weight;
    struct etcd_interest *left; /* In the list: the one before. */
    struct etcd_interest *right;
    const struct etcd_interest *farthest; /* Of this one and all below it, the one whose range ends last. */
};

/* Zero-initialise to begin. */
struct etcd_interests {
    struct etcd_interest *root;
    struct etcd_interest *out;
    uint32_t seed;
    int64_t revision; /* So far it has looked. */
};

/* `state` is the machine's; `from` is the `next` of the answer with which the watch caught up. It must not wait already. */
void etcd_interests_add(struct etcd_interests *all, const void *state, struct etcd_interest *interest, int64_t from);
/* One that does not wait is fine. */
void etcd_interests_remove(struct etcd_interests *all, struct etcd_interest *interest);

/* Looks at what was changed since it looked last. */
void etcd_interests_update(struct etcd_interests *all, const void *state);
/* Takes out the next one that is concerned; NULL: none. */
struct etcd_interest *etcd_interests_next(struct etcd_interests *all);

/* Up to there nothing is still to come for it. Of one that waits or comes out. */
int64_t etcd_interest_revision(const struct etcd_interests *all, const struct etcd_interest *interest);

#endif
