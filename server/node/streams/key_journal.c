#include "server/node/streams/key_journal.h"

#include "server/base/memory.h"

#include <string.h>

_Static_assert((KEY_JOURNAL_KEY_BYTES & (KEY_JOURNAL_KEY_BYTES - 1)) == 0, "offsets must stay valid when they overflow");

/* Returns true if the next change, whose key ends at `key_end`, would overwrite the oldest change or its key. */
static bool is_full(const struct key_journal *journal, uint32_t key_end) {
    uint64_t count = journal->end - journal->first;
    return count == journal->capacity ||
           (count > 0 && key_end - key_journal_at(journal, journal->first)->key_at > KEY_JOURNAL_KEY_BYTES);
}

void key_journal_append(struct key_journal *journal, raft_index index, const struct key_change *change) {
    if (journal->changes == NULL) {
        journal->changes = memory_alloc(journal->capacity * sizeof *journal->changes);
        journal->keys = memory_alloc(KEY_JOURNAL_KEY_BYTES);
    }
    uint16_t key_size = (uint16_t)change->key.size;
    uint32_t space = KEY_JOURNAL_KEY_BYTES - journal->key_end % KEY_JOURNAL_KEY_BYTES;
    uint32_t key_at = journal->key_end + (key_size > space ? space : 0);
    journal->key_end = key_at + key_size;
    while (is_full(journal, journal->key_end)) {
        journal->horizon = key_journal_at(journal, journal->first++)->index;
    }
    memcpy(journal->keys + key_at % KEY_JOURNAL_KEY_BYTES, change->key.data, key_size);
    journal->changes[journal->end++ & (journal->capacity - 1)] = (struct key_journal_change){
        .index = index,
        .modified = change->modified,
        .key_at = key_at,
        .key_size = key_size,
        .is_deletion = change->kind == KEY_CHANGE_DELETE,
    };
}

uint64_t key_journal_find(const struct key_journal *journal, raft_index index) {
    uint64_t low = journal->first;
    uint64_t high = journal->end;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (key_journal_at(journal, middle)->index <= index) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}
