#include "server/machine/hashmap/key_history_share.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

/* A new block has an eighth of the share's size, within these bounds. A larger change gets a block of its own. */
enum { BLOCK_DIVISOR = 8, BLOCK_BYTES_MIN = 256, BLOCK_BYTES_MAX = 16 * 1024 };

void key_history_block_release(struct key_history_block *block) {
    if (--block->references == 0) {
        free(block->bytes);
        free(block);
    }
}

/* Frees the rest of a block that a large change did not fit into. Mixed sizes would otherwise double the memory. */
static void shrink_block(struct key_history_block *block) {
    if (block->references == 1 && block->capacity - block->end > block->capacity / BLOCK_DIVISOR) {
        block->bytes = memory_realloc(block->bytes, block->end);
        block->capacity = block->end;
    }
}

static void link_block(struct key_history_share *share, struct key_history_block *block) {
    if (share->newest == nullptr) {
        share->slot_bytes = memory_zalloc(KEY_HISTORY_SLOTS * sizeof *share->slot_bytes);
        share->oldest = block;
    } else {
        shrink_block(share->newest);
        share->newest->next = block;
    }
    block->next = nullptr;
    block->previous = share->newest;
    share->newest = block;
}

/* Returns the oldest block with the share's reference. */
static struct key_history_block *unlink_block(struct key_history_share *share) {
    struct key_history_block *block = share->oldest;
    share->oldest = block->next;
    if (share->oldest == nullptr) {
        free(share->slot_bytes);
        *share = (struct key_history_share){.lost = share->lost};
    } else {
        share->oldest->previous = nullptr;
    }
    return block;
}

static void count_change(struct key_history_share *share, const struct key_history_change *change) {
    share->bytes += key_history_change_size(change);
    share->slot_bytes[change->slot] += key_history_change_size(change);
}

static void discount_change(struct key_history_share *share, const struct key_history_change *change) {
    share->bytes -= key_history_change_size(change);
    share->slot_bytes[change->slot] -= key_history_change_size(change);
}

struct key_history_change *key_history_share_append(struct key_history_share *share,
                                                    const struct key_history_change *head) {
    const size_t size = key_history_change_size(head);
    struct key_history_block *block = share->newest;
    if (block == nullptr || block->capacity - block->end < size) {
        const size_t usual = (size_t)MIN(MAX(share->bytes / BLOCK_DIVISOR, BLOCK_BYTES_MIN), BLOCK_BYTES_MAX);
        const size_t capacity = MAX(size, usual);
        block = memory_alloc(sizeof *block);
        *block = (struct key_history_block){
            .references = 1, .capacity = capacity, .bytes = memory_alloc(capacity), .first_serial = head->serial};
        link_block(share, block);
    }
    struct key_history_change *change = memcpy(block->bytes + block->end, head, sizeof *head);
    block->end += size;
    block->last_serial = head->serial;
    key_history_mark_raise(&block->newest, head->at);
    block->has_stub |= !key_history_change_has_values(head);
    key_history_block_prefetch(block, block->end);
    count_change(share, head);
    return change;
}

struct key_history_change *key_history_share_append_stub(struct key_history_share *share,
                                                         const struct key_history_change *change,
                                                         enum key_history_kind kind) {
    struct key_history_change head = *change;
    head.kind = kind;
    head.previous_size = 0;
    head.value_size = 0;
    head.sum_age = 0;
    struct key_history_change *stub = key_history_share_append(share, &head);
    memcpy(stub->bytes, change->bytes, key_history_change_size(stub) - sizeof *stub);
    return stub;
}

const struct key_history_change *key_history_share_peek(const struct key_history_share *share) {
    return share->oldest != nullptr ? (const void *)(share->oldest->bytes + share->oldest->begin) : nullptr;
}

void key_history_share_pop(struct key_history_share *share) {
    const struct key_history_change *change = key_history_share_peek(share);
    struct key_history_block *block = share->oldest;
    key_history_block_prefetch(block, block->begin);
    discount_change(share, change);
    block->begin += key_history_change_size(change);
    if (block->begin == block->end) {
        key_history_block_release(unlink_block(share));
    }
}

struct key_history_share key_history_share_detach(struct key_history_share *share) {
    const struct key_history_share changes = *share;
    *share = (struct key_history_share){.lost = changes.lost};
    return changes;
}

void key_history_share_move(struct key_history_share *from, struct key_history_share *to) {
    const struct key_history_change *change = key_history_share_peek(from);
    const size_t size = key_history_change_size(change);
    if (size > BLOCK_BYTES_MAX) { /* It has a block of its own. */
        discount_change(from, change);
        link_block(to, unlink_block(from));
        count_change(to, change);
    } else {
        memcpy(key_history_share_append(to, change)->bytes, change->bytes, size - sizeof *change);
        key_history_share_pop(from);
    }
}

void key_history_share_clear(struct key_history_share *share) {
    while (share->oldest != nullptr) {
        key_history_block_release(unlink_block(share));
    }
}
