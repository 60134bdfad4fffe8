/* Those who watch: every committed command, in order, as this node applies it.
 *
 *     new --- first index judged ---> open <--- no room, resume ---> paused
 *
 * Each has a position of its own and takes entries from the cache, or from the disk when it is behind the cache. Nothing is
 * kept for those who are slow: whoever has no room pauses, and the entries are looked up again when it has. */
#ifndef RAFTD_WATCHES_H
#define RAFTD_WATCHES_H

#include "server/node/node.h"

enum {
    WATCHES_READ_BYTES = 64 * 1024, /* Asked of the disk at once; a larger entry comes alone. */
    WATCHES_READS_MAX = 4           /* On their way from the disk, for all together: others wait for it as well. */
};

enum watches_state {
    WATCHES_NEW,
    WATCHES_OPEN,
    WATCHES_PAUSED, /* Its reader has no room. */
    WATCHES_GONE    /* Cancelled or ended; leaves the list when the disk has nothing more for it. */
};

struct watches_watch {
    uint64_t ticket;
    enum watches_state state;
    raft_index next;   /* The index it is at: all before have been handed out. 0: new, and from the next one on. */
    uint64_t mark;     /* New and from the next one on: what is committed now is old (reads_catch_up). */
    uint64_t token;    /* The disk is reading for it; 0: it is not. */
    raft_index served; /* A watch from "now" begins after this index, even if it is not applied yet. */
    uint64_t begun_ms;
    size_t awaited_bytes; /* The size of the entry that waits for memory; 0: none. */
    struct node_watcher watcher;
};

struct watches {
    struct watches_watch *list; /* Owned; in the order of the tickets. */
    size_t count;
    size_t capacity;
    size_t gone;        /* The number of watches in the list that are gone. */
    size_t settled;     /* This many first watches need nothing while `applied` and `first` are current. */
    raft_index applied; /* The applied index in the last turn. */
    raft_index first;   /* The first index of the log in the last turn. */
    size_t reads;       /* On their way from the disk. */
    size_t turn;        /* Rotates the first watch, so that all get a share of the disk's reads. */
};

void watches_clear(struct watches *watches);
bool watches_cancel(struct watches *watches, uint64_t ticket);
/* Hands out what is applied, to everybody who has room. Free while nobody watches. */
void watches_turn(struct node *node);
/* The disk has read entries. False: not for here. */
bool watches_loaded(struct node *node, uint64_t token, const struct raft_entry *entries, size_t count);

void watches_check_invariants(const struct watches *watches);

#endif
