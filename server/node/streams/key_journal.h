/* The keys of the latest changes on this node, in log order and without values. The journal has a fixed size, and drops its
 * oldest changes. Changes are numbered consecutively; the numbers are local to this process. */
#ifndef RAFTD_KEY_JOURNAL_H
#define RAFTD_KEY_JOURNAL_H

#include "server/machine/key_source.h"
#include "server/raft/raft.h"

enum { KEY_JOURNAL_CHANGES = 128 * 1024, KEY_JOURNAL_KEY_BYTES = 4 * 1024 * 1024 };

struct key_journal_change {
    raft_index index;
    uint64_t modified;
    uint32_t key_at; /* The offset in the ring of keys. It keeps counting when the ring wraps. */
    uint16_t key_size;
    bool is_deletion;
};

struct key_journal {
    struct key_journal_change *changes; /* Owned; a ring of `capacity` changes. Allocated on first use. */
    char *keys;                         /* Owned; a ring of KEY_JOURNAL_KEY_BYTES, in which no key wraps. */
    uint32_t capacity;                  /* A power of two. */
    uint32_t key_end;                   /* The offset of the next key. */
    uint64_t first;                     /* The number of the oldest change. */
    uint64_t end;                       /* The number of the next change. */
    raft_index horizon;                 /* The journal has all changes after this index. */
};

void key_journal_append(struct key_journal *journal, raft_index index, const struct key_change *change);
/* Returns the number of the first change after `index`, or `end` if there is none. */
uint64_t key_journal_find(const struct key_journal *journal, raft_index index);

/* Returns a change from `first` to before `end`. It and its key are borrowed until the next append. */
static inline const struct key_journal_change *key_journal_at(const struct key_journal *journal, uint64_t number) {
    return &journal->changes[number & (journal->capacity - 1)];
}

static inline struct json_span key_journal_key(const struct key_journal *journal, const struct key_journal_change *change) {
    return (struct json_span){journal->keys + change->key_at % KEY_JOURNAL_KEY_BYTES, change->key_size};
}

#endif
