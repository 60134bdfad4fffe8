/* Detects changes to what the watched queries of a service have read (docs/service-protocol.md, "Queries").
 *
 * Each key or prefix that a query has read is a topic. A change from the journal of keys marks the topics that cover it
 * with its number. So a change costs the same among any number of watches, and no other key can pass for it. */
#ifndef RAFTD_READ_SETS_H
#define RAFTD_READ_SETS_H

#include "server/common/account.h"
#include "server/node/streams/key_topics.h"
#include "server/node/node.h"

/* The reads of one run of a query. Zero-initialise before use. */
struct read_set {
    bool is_known; /* Otherwise the query may have read anything. */
    bool has_count;
    raft_index index;          /* The index of the state that was read. */
    uint64_t journal_start;    /* The number of the first change after that index. */
    struct key_topic **topics; /* Owned; each counts as one of its topic's `readers`. */
    size_t count;
    struct charge charge;
};

/* Zero-initialise before use. */
struct read_sets {
    struct key_topics topics;
    uint64_t marked_end; /* The changes before this number have marked their topics. */
    uint64_t lost_end;   /* Changes before this number may have left the journal unseen. */
};

/* Replaces the set with the `reads` that a query has reported for the state at `index`, and charges it to the client. The
 * set stays unknown if the report is empty or invalid, if the journal has overflowed, or if the client has no space. */
void read_set_update(struct node *node, struct read_set *set, struct json_span reads, raft_index index,
                     struct account_client *client);
void read_set_clear(struct read_sets *sets, struct read_set *set);
/* Returns false if no applied entry has changed what the query has read. */
bool read_set_may_have_changed(struct node *node, const struct read_set *set);

#endif
