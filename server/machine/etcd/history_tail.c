#include "server/machine/etcd/history_tail.h"

static struct pair *retain_if_set(struct pair *pair) {
    return pair != NULL ? pair_retain(pair) : NULL;
}

void history_tail_extend(struct history_tail *tail, const struct history *history, int64_t begin, int64_t end) {
    struct history *changes = &tail->changes;
    size_t stop = history_find(history, end);
    if (stop - history_find(history, begin) > HISTORY_TAIL_CHANGES_MAX) {
        begin = history_at(history, stop - HISTORY_TAIL_CHANGES_MAX - 1)->revision + 1;
    }
    if (tail->end != begin) {
        history_clear(changes);
        tail->begin = begin;
    }
    tail->end = end;
    for (size_t at = history_find(history, begin); at < stop; at++) {
        const struct etcd_change *change = history_at(history, at);
        history_add(changes, (struct etcd_change){.revision = change->revision,
                                                  .pair = retain_if_set(change->pair),
                                                  .previous = retain_if_set(change->previous)});
        while (changes->count > HISTORY_TAIL_CHANGES_MAX || changes->bytes > HISTORY_TAIL_BYTES_MAX) {
            tail->begin = history_at(changes, 0)->revision + 1; /* Readers skip the rest of that revision. */
            history_drop_oldest(changes, 1);
        }
    }
}
