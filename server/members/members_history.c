#include "server/members/members_history.h"

#include "server/base/memory.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

void members_history_init(struct members_history *history) {
    *history = (struct members_history){0};
    history->list = memory_grow(NULL, &history->capacity, 1, sizeof *history->list);
    history->list[0] = (struct members_history_at){0};
    history->count = 1;
}

void members_history_clear(struct members_history *history) {
    free(history->list);
    *history = (struct members_history){0};
}

bool members_history_read(const struct raft_entry *entry, struct members *out_members) {
    assert(entry->type == RAFT_CONFIGURATION);
    struct json_span value;
    return json_scan(entry->data, entry->size, &value, NULL) && members_read(value, out_members);
}

bool members_history_append(struct members_history *history, const struct raft_entry *entry) {
    assert(entry->id.index > members_history_current(history)->index);
    struct members members;
    if (!members_history_read(entry, &members)) {
        return false;
    }
    history->list = memory_grow(history->list, &history->capacity, history->count + 1, sizeof *history->list);
    history->list[history->count++] = (struct members_history_at){entry->id.index, members, entry->id.term};
    return true;
}

void members_history_truncate(struct members_history *history, raft_index index) {
    assert(index > 0);
    while (members_history_current(history)->index >= index) {
        assert(history->count > 1);
        history->count--;
    }
}

/* Returns the number of configurations at or before `index`; at least 1. */
static size_t count_until(const struct members_history *history, raft_index index) {
    size_t count = 1;
    while (count < history->count && history->list[count].index <= index) {
        count++;
    }
    return count;
}

static void drop_first(struct members_history *history, size_t count) {
    history->count -= count;
    memmove(history->list, history->list + count, history->count * sizeof *history->list);
}

void members_history_reset(struct members_history *history, raft_index through, raft_index index,
                           const struct members *members) {
    assert(index <= through);
    drop_first(history, count_until(history, through) - 1);
    history->list[0] = (struct members_history_at){index, *members, 0};
}

void members_history_compact(struct members_history *history, raft_index index) {
    drop_first(history, count_until(history, index) - 1);
}

const struct members_history_at *members_history_as_of(const struct members_history *history, raft_index index) {
    return &history->list[count_until(history, index) - 1];
}

const struct members_history_at *members_history_current(const struct members_history *history) {
    return &history->list[history->count - 1];
}

bool members_history_is_committed(const struct members_history *history, const struct raft *raft) {
    const struct members_history_at *current = members_history_current(history);
    if (current->index > raft_commit_index(raft)) {
        return false;
    }
    raft_term now = raft_term_at(raft, current->index); /* 0: compacted. */
    return current->term == 0 || now == 0 || now == current->term;
}

const struct members_member *members_history_find(const struct members_history *history, raft_node_id id) {
    for (size_t i = history->count; i > 0; i--) {
        const struct members_member *member = members_find(&history->list[i - 1].members, id);
        if (member != NULL) {
            return member;
        }
    }
    return NULL;
}

static const struct members_member *find_incarnation(const struct members_history_at *at, raft_node_id id,
                                                     const char *incarnation) {
    const struct members_member *member = members_find(&at->members, id);
    return member != NULL && strcmp(member->incarnation, incarnation) == 0 ? member : NULL;
}

const struct members_member *members_history_self(const struct members_history *history, raft_node_id id,
                                                  const char *incarnation) {
    return find_incarnation(members_history_current(history), id, incarnation);
}

bool members_history_was_member(const struct members_history *history, raft_node_id id, const char *incarnation,
                                raft_index through) {
    for (size_t i = 0; i < history->count && history->list[i].index <= through; i++) {
        const struct members_member *member = find_incarnation(&history->list[i], id, incarnation);
        if (member != NULL && !member->joining) {
            return true;
        }
    }
    return false;
}

bool members_history_has_added(const struct members_history *history, raft_node_id id, const char *incarnation,
                               raft_index through) {
    for (size_t i = 0; i < history->count && history->list[i].index <= through; i++) {
        const struct members_history_at *at = &history->list[i];
        if (find_incarnation(at, id, incarnation) != NULL || members_was_removed(&at->members, id, incarnation)) {
            return true;
        }
    }
    return false;
}
