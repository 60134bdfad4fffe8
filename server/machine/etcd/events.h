/* Reads the events for a watch from the history: the changes in a key range, from a given revision on.
 *
 *     {"header":{"revision":"17"},"next":"18","changes":[{"revision":"17","events":[{"kv":{...}}]}]}
 *
 * `next` is the revision at which the watch continues. If the start revision was compacted, the result has only the header
 * and "compact_revision". */
#ifndef RAFTD_MACHINE_ETCD_EVENTS_H
#define RAFTD_MACHINE_ETCD_EVENTS_H

#include "server/machine/etcd/reply.h"
#include "server/machine/etcd/response.h"
#include "server/machine/etcd/store.h"

enum {
    EVENTS_REVISIONS_MAX = 1000,         /* Revisions examined for one result, as in one message of etcd. */
    EVENTS_RESULT_BYTES = 1024 * 1024,   /* A result ends after the revision that exceeds this size. */
    EVENTS_LARGE_BYTES = 4 * 1024 * 1024 /* The usual `large_bytes` of etcd_events_read. */
};

struct etcd_changes {
    int64_t revision;         /* The store's current revision. */
    int64_t compact_revision; /* If not 0, the start revision was compacted, and the members below are zero. */
    int64_t next;             /* The revision at which the watch continues. */
    const struct etcd_revision_events *list;
    size_t count;
    size_t bytes;       /* Approximate size of the keys and values in `list`. */
    bool next_is_large; /* The result ends before a large revision, which is `next`. */
};

/* Returns the events for a watch. They are allocated in `arena` and borrow their keys and values from the store, so they
 * are valid only until the store changes. Stops after one slice of work (server/base/work.h), and before a revision whose
 * events take more than `large_bytes`. The caller reads that one with a cursor. */
struct etcd_changes etcd_events_read(const struct store *store, const struct etcd_watch *watch, size_t large_bytes,
                                     struct etcd_arena *arena);

/* The events of one revision for one watch, which stay readable while the store changes. A cursor shares reference counts
 * with the store, like a listing (listing.h). */
struct etcd_event_cursor;

/* Opens a cursor on the revision `watch->from`, which the watch must be able to read. Keeps no reference to `watch`. */
struct etcd_event_cursor *etcd_event_cursor_open(const struct store *store, const struct etcd_watch *watch);
void etcd_event_cursor_close(struct etcd_event_cursor *cursor);

/* An event that borrows its keys and values from a cursor. `event` points to the other members. */
struct etcd_cursor_event {
    struct etcd_event event;
    struct kv kv;
    struct kv prev_kv;
};

/* Reads the event at or after position `*io_at`, which begins at 0, and advances the position. Returns false at the end. */
bool etcd_event_cursor_next(const struct etcd_event_cursor *cursor, size_t *io_at, struct etcd_cursor_event *out_event);

/* Writes the result of etcd_events_read as a JSON object. Returns NULL, or an error if it is too large. */
const struct etcd_error *etcd_events_write(const struct store *store, const struct etcd_watch *watch,
                                           struct json_writer *writer);

#endif
