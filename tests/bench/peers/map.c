#include "tests/bench/peers/node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SLOTS = 4096 }; /* The load has 1,000 keys. */

static struct put slots[SLOTS];
static const struct raft *node;

/* Returns the slot that holds the key, or the free slot for it. */
static struct put *slot_of(const char *key) {
    uint32_t hash = 0;
    for (int i = 0; i < KEY_BYTES; i++)
        hash = hash * 31 + (unsigned char)key[i];
    for (int tried = 0; tried < SLOTS; tried++) {
        struct put *slot = &slots[(hash + (uint32_t)tried) % SLOTS];
        if (slot->key[0] == '\0' || memcmp(slot->key, key, KEY_BYTES) == 0)
            return slot;
    }
    fprintf(stderr, "libraft-map: it holds no more than %d keys\n", SLOTS);
    exit(1);
}

static int apply(struct raft_fsm *fsm, const struct raft_buffer *command, void **result) {
    (void)fsm;
    *result = NULL;
    struct put *slot = slot_of(command->base);
    struct put previous = *slot;
    memcpy(slot, command->base, command->len);
    clients_applied(node->last_applied + 1, node->current_term, &previous);
    return 0;
}

static int snapshot(struct raft_fsm *fsm, struct raft_buffer *parts[], unsigned *count) {
    (void)fsm;
    *count = 1;
    *parts = raft_malloc(sizeof **parts);
    void *copy = raft_malloc(sizeof slots);
    if (!*parts || !copy)
        return RAFT_NOMEM;
    memcpy(copy, slots, sizeof slots);
    **parts = (struct raft_buffer){.base = copy, .len = sizeof slots};
    return 0;
}

static int restore(struct raft_fsm *fsm, struct raft_buffer *whole) {
    (void)fsm;
    if (whole->len != sizeof slots)
        return RAFT_MALFORMED;
    memcpy(slots, whole->base, sizeof slots);
    raft_free(whole->base);
    return 0;
}

void map_init(struct raft_fsm *fsm, const struct raft *raft) {
    node = raft;
    *fsm = (struct raft_fsm){.version = 1, .apply = apply, .snapshot = snapshot, .restore = restore};
}
