/* Resolves the host names of other nodes in the background, and keeps the last addresses that each name had.
 *
 * getaddrinfo needs 5 s to skip a dead name server, which is longer than most requests may take. So a request uses the
 * cached addresses, however old they are, and only triggers the next lookup. Each name has at most one lookup in progress,
 * on a thread of its own.
 *
 * A lookup can be wrong. So new addresses replace the ones in use only if the member does not respond at those, or after a
 * trial: the member has responded at a new address, while requests still went to the old ones. Followers rarely call each
 * other, and cannot know whether the old addresses work: they take the new ones, and go back if these fail.
 *
 * Only the event loop may call these functions. */
#ifndef RAFTD_RESOLVER_H
#define RAFTD_RESOLVER_H

#include "server/members/members.h"

enum {
    RESOLVER_REFRESH_MS = 1000,     /* Interval between lookups of a name that requests use, or that fails to resolve. */
    RESOLVER_PREFETCH_MS = 5000,    /* Interval between lookups of a name that is only prefetched. */
    RESOLVER_KEPT_MS = 10000,       /* Time after a response in which a lookup alone changes no addresses. */
    RESOLVER_GRACE_MS = 1000,       /* Time after a response in which RESOLVER_FAILED changes nothing. */
    RESOLVER_FALLBACK_MS = 600000,  /* Time for which a name can go back to its earlier addresses. */
    RESOLVER_UNUSED_MS = 600000,    /* Time after which an unused name may be evicted. */
    RESOLVER_SLOW_MS = 1000,        /* Duration from which a lookup is reported as slow. */
    RESOLVER_ADDRESSES_SIZE = 1024, /* Enough for 25 addresses of IPv6, or 64 of IPv4. Further ones are dropped. */
    RESOLVER_PROBLEM_SIZE = 64
};

struct resolver_addresses {
    char list[RESOLVER_ADDRESSES_SIZE]; /* Numeric, separated by commas, in the system's order; empty if none is known. */
    uint64_t hash;                      /* Identifies the set of addresses, regardless of their order. */
    uint32_t scope;                     /* The interface of link-local IPv6 addresses, or 0. */
};

enum resolver_outcome {
    RESOLVER_RESPONDED, /* The intended member has responded. */
    RESOLVER_FAILED,    /* The request has failed, but the member may be there. */
    RESOLVER_ABSENT     /* Another server has responded, or one that rejects the peer token. */
};

struct resolver_lookup;

/* The check of one new address. A set is not checked as a whole, because a part of it may be wrong. */
struct resolver_trial {
    struct resolver_addresses address;
    size_t pending; /* The members whose result is missing; 0 if no trial is in progress. */
    bool has_failed;
    size_t count; /* The trials so far. They take the new addresses in turn. */
};

struct resolver_name {
    struct resolver_name *next;
    char host[MEMBERS_URL_SIZE];
    struct resolver_addresses addresses; /* The addresses that requests use. */
    struct resolver_addresses newest;    /* The result of the last successful lookup. */
    struct resolver_addresses fallback;  /* Earlier addresses at which the member may still be; empty if none. */
    uint64_t responded_ms;               /* The time of the member's last response; 0 after a failure. */
    uint64_t kept_until_ms;              /* No lookup that starts earlier replaces `addresses`. */
    uint64_t fallback_until_ms;          /* A lookup that starts later drops `fallback`. */
    struct resolver_trial trial;         /* The current or last trial. */
    struct resolver_lookup *lookup;      /* The lookup in progress, or NULL. */
    int error;                           /* The result of getaddrinfo in the last completed lookup. */
    uint64_t duration_ms;                /* The duration of the last completed lookup. */
    uint64_t started_ms;                 /* The start of the newest lookup. */
    uint64_t used_ms;
};

struct resolver {
    void *context;
    void (*wake)(void *context);                        /* Called on a lookup's thread when its result is ready. */
    void (*on_change)(void *context, const char *host); /* Called if requests must use other addresses. */
    struct resolver_name *names;                        /* Owned. */
    size_t lookup_count;                                /* The lookups in progress. */
};

/* Frees all names. Does not wait for the lookups in progress, which no longer call `wake`. */
void resolver_clear(struct resolver *resolver);

/* Returns the entry for the host in `url`, and starts a lookup if one is due or no address is known. The entry is valid
 * until another name is added. Returns NULL for an IP address or localhost, which need no lookup. */
const struct resolver_name *resolver_use(struct resolver *resolver, const char *url, uint64_t now_ms);
/* Keeps the addresses ready for a later request. Call it every RESOLVER_REFRESH_MS. */
void resolver_prefetch(struct resolver *resolver, const char *url, uint64_t now_ms);
/* Returns the entry for the host in `url`, or NULL if there is none. */
struct resolver_name *resolver_find(const struct resolver *resolver, const char *url);
/* Stores the results of the lookups that have completed. */
void resolver_collect(struct resolver *resolver);

/* Records the outcome of a message that was sent at `sent_ms` to the addresses with this hash. After a failure, requests
 * use the name's other addresses, if it has any. */
void resolver_record_outcome(struct resolver *resolver, struct resolver_name *name, uint64_t hash,
                             enum resolver_outcome outcome, uint64_t sent_ms, uint64_t now_ms);
/* Begins a trial if the name no longer has all the addresses in use, and none is in progress. Returns true if it has. The
 * caller then checks `trial.address` for each of the `member_count` members with this name. */
bool resolver_begin_trial(struct resolver_name *name, size_t member_count);
/* Records the result for one member. Once all have responded at the address, requests use it. */
void resolver_record_trial(struct resolver *resolver, struct resolver_name *name, bool has_responded, uint64_t now_ms);
/* Records that no address of the name accepted a connection. Drops them if the name has ceased to exist, too: the host has
 * left, and the next owner of its address must not receive the peer token. */
void resolver_note_unreachable(struct resolver_name *name);
/* Returns true if lookups of the name are slow or fail, and writes a phrase such as "took 5 s". */
bool resolver_format_problem(const struct resolver_name *name, uint64_t now_ms, char out_text[RESOLVER_PROBLEM_SIZE]);

#endif
