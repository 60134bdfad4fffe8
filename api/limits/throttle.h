/* Flow control for writes: makes large requests wait in line, so that a burst does not overflow the node's queue.
 *
 * Each lane lets a share of --max-queued-bytes be in progress, and admits the other requests in order as responses go out.
 * A medium request is received completely, and then waits. A large one waits after its first bytes, and the transport reads
 * no more of it until it is admitted. Small requests never wait.
 *
 *     NONE -> [WAITING] -> ARRIVING -> [SLOW] -> [WAITING] -> RUNNING        or, from WAITING: REJECTED
 *
 * A request that arrives slowly gives up its share until it is complete. So the lane depends only on the node, and no
 * client can block it. If the node does not keep up, the waiting requests are rejected. */
#ifndef RAFTD_API_HTTP_THROTTLE_H
#define RAFTD_API_HTTP_THROTTLE_H

#include "server/common/account.h"
#include "server/node/node.h"

enum {
    THROTTLE_SMALL_BYTES = 4096,        /* Size up to which a request is small. */
    THROTTLE_MEDIUM_BYTES = 128 * 1024, /* Size up to which a request is medium. */
    THROTTLE_FIRST_BYTES = 64 * 1024,   /* Bytes of a large request that arrive before it takes its place in line. */
    THROTTLE_QUEUE_PART = 12,           /* Each lane's capacity is --max-queued-bytes divided by this. */
    THROTTLE_STEP_BYTES = 16 * 1024,    /* A request is slow unless this many bytes arrive in each THROTTLE_STEP_MS. */
    THROTTLE_STEP_MS = 50,
    THROTTLE_STALL_MS = 3000, /* Time without an admission after which a lane rejects its waiting requests. */
    THROTTLE_WAIT_MS = 20000, /* Longest wait of a request. */
    THROTTLE_REJECT_MS = 1000 /* Time in which no new request waits, after one has waited THROTTLE_WAIT_MS in vain. */
};

enum throttle_state {
    THROTTLE_NONE,
    THROTTLE_WAITING,
    THROTTLE_ARRIVING, /* Admitted, and still being received. */
    THROTTLE_SLOW,     /* Still being received, without a share of the lane. */
    THROTTLE_RUNNING,  /* Admitted and complete. */
    THROTTLE_REJECTED
};

/* A request's place in the throttle. The caller zeroes it, and sets the first three members. */
struct throttle_entry {
    /* Called when the entry has stopped WAITING, but not after throttle_leave. */
    void (*on_decided)(struct throttle_entry *entry);
    void *context;
    uint64_t timeout_ms; /* Longest wait that the client accepts; 0: any. */
    enum throttle_state state;
    bool complete; /* The whole request has arrived. */
    struct throttle_lane *lane;
    struct throttle_entry *previous;
    struct throttle_entry *next;
    size_t size;        /* Size of the whole request. */
    size_t received;    /* Bytes that had arrived at `since_ms`. */
    uint64_t since_ms;  /* Start of the wait, or of the current step of the arrival. */
    uint64_t waited_ms; /* Duration of the last wait that ended with admission. */
};

struct throttle_queue {
    struct throttle_entry *first;
    struct throttle_entry *last;
};

struct throttle_lane {
    size_t used; /* Shares of the entries that are ARRIVING or RUNNING, in bytes. */
    struct throttle_queue waiting;
    struct throttle_queue arriving; /* In the order of `since_ms`. */
    uint64_t moved_ms;              /* When the line last moved or began. */
    uint64_t sweep_ms;              /* No waiting entry times out before this. */
    uint64_t reject_until_ms;       /* Until then, requests are rejected instead of joining the line. */
    bool stalled;                   /* The same, until a request is admitted. */
};

struct throttle {
    const struct node *node;
    const struct account *account; /* Pays for the requests that are arriving or waiting. */
    size_t capacity;               /* Bytes of each lane. */
    bool draining;                 /* The node is stopping, so only its queue limits the requests. */
    struct throttle_lane medium;
    struct throttle_lane large;
};

/* Returns true if a large request would be rejected now, so that it need not be read. */
bool throttle_rejects(const struct throttle *throttle, size_t size, uint64_t now_ms);
/* Reports that `received` of the request's `size` bytes have arrived. Returns the new state. The caller reads no more while
 * it is WAITING. */
enum throttle_state throttle_receive(struct throttle *throttle, struct throttle_entry *entry, size_t received, size_t size,
                                     uint64_t now_ms);
/* Reports that the request is complete. Returns the new state: NONE or RUNNING if the caller may handle the request. */
enum throttle_state throttle_complete(struct throttle *throttle, struct throttle_entry *entry, size_t size,
                                      uint64_t now_ms);
/* Gives up the entry's share or place, in any state. Call it when the request has its response, or is cancelled. */
void throttle_leave(struct throttle *throttle, struct throttle_entry *entry);

/* Returns the capacity for the buffer of a request of which `needed` of `size` bytes have arrived. It grows in large steps,
 * because growing copies the bytes, but not ahead of a request that `waits`, or may still have to. */
size_t throttle_buffer_size(bool waits, size_t needed, size_t size);

/* Admits and rejects waiting requests. Call it after each turn of the node. */
void throttle_run(struct throttle *throttle, uint64_t now_ms);
/* Returns the time until throttle_run has work to do, unless the node does something before; UINT64_MAX: never. */
uint64_t throttle_timeout_ms(const struct throttle *throttle, uint64_t now_ms);

#endif
