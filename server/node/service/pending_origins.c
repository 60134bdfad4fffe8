#include "server/node/service/pending_origins.h"

#include "server/base/memory.h"
#include "server/base/table.h"

struct pending_origin {
    uint64_t id; /* See origin_identify. A collision only delays a command. */
    raft_index index;
    struct pending_origin *previous;
    struct pending_origin *next;
};

bool pending_origins_add(struct pending_origins *pending, const struct origin *origin, raft_index index) {
    const uint64_t id = origin_identify(origin);
    if (id == 0) {
        return true;
    }
    if (table_find(&pending->table, &id, table_by_id) != NULL) {
        return false;
    }
    struct pending_origin *item = memory_alloc(sizeof *item);
    *item = (struct pending_origin){.id = id, .index = index, .previous = pending->last};
    *(pending->last != NULL ? &pending->last->next : &pending->first) = item;
    pending->last = item;
    table_add(&pending->table, item, table_by_id);
    return true;
}

static void remove_item(struct pending_origins *pending, struct pending_origin *item) {
    *(item == pending->first ? &pending->first : &item->previous->next) = item->next;
    *(item == pending->last ? &pending->last : &item->next->previous) = item->previous;
    table_remove(&pending->table, item, table_by_id);
    free(item);
}

void pending_origins_trim(struct pending_origins *pending, raft_index applied, raft_index last) {
    while (pending->first != NULL && pending->first->index <= applied) {
        remove_item(pending, pending->first);
    }
    while (pending->last != NULL && pending->last->index > last) {
        remove_item(pending, pending->last);
    }
}

raft_index pending_origins_get_last_index(const struct pending_origins *pending) {
    return pending->last != NULL ? pending->last->index : 0;
}
