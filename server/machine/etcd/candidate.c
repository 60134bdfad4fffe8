#include "server/machine/etcd/candidate.h"

#include "server/base/memory.h"
#include "server/machine/etcd/listing.h"
#include "server/machine/etcd/response.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void etcd_candidate_format_suffix(int64_t lease, char out_suffix[ETCD_CANDIDATE_SUFFIX_SIZE]) {
    uint64_t magnitude = lease < 0 ? 0 - (uint64_t)lease : (uint64_t)lease;
    (void)snprintf(out_suffix, ETCD_CANDIDATE_SUFFIX_SIZE, "/%s%" PRIx64, lease < 0 ? "-" : "", magnitude);
}

const struct pair *etcd_candidate_find_holder(const struct store *store, const struct key_range *range) {
    return etcd_range_find_oldest(&store->keys, range);
}

bool etcd_candidate_is_removable(const struct store *store, const struct key_range *range, const struct kv *holder) {
    if (holder->version > 1) {
        return false;
    }
    if (holder->create_revision < store->compacted) {
        return true;
    }
    /* A creator that never had to wait sends no such removal. */
    struct cow_tree keys = store_view(store, holder->create_revision, range);
    const struct pair *oldest = etcd_range_find_oldest(&keys, range);
    bool waited = oldest == NULL || key_compare(kv_key(oldest), holder->key) != 0;
    cow_tree_clear(&keys);
    return waited;
}

/* -- Commands for a candidate whose client has disconnected -- */

/* The parts of a transaction that deletes one key if it has a given create revision. */
struct removal {
    struct etcd_compare compare;
    struct etcd_delete deletion;
    struct etcd_operation operation;
};

/* Returns the transaction, which borrows `parts`. */
static struct etcd_txn build_removal(struct json_span key, int64_t created, struct removal *parts) {
    parts->compare = (struct etcd_compare){.target = ETCD_CREATE, .key = key, .create_revision = created};
    parts->deletion = (struct etcd_delete){.key = key};
    parts->operation = (struct etcd_operation){.delete_range = &parts->deletion};
    return (struct etcd_txn){.compare = {.items = &parts->compare, .count = 1},
                             .success = {.items = &parts->operation, .count = 1}};
}

void etcd_candidate_write_lookup(struct json_span key, struct json_writer *writer) {
    struct etcd_range range = {.key = key, .keys_only = true};
    struct etcd_operation operation = {.range = &range};
    etcd_request_write(&(struct etcd_request){.call = ETCD_CALL_TXN, .txn = {.success = {.items = &operation, .count = 1}}},
                       writer);
}

/* Returns the key that a lookup found, or NULL. */
static const struct etcd_key_value *read_lookup(struct json_span result, struct etcd_arena *arena) {
    struct json_span responses;
    struct json_span first;
    struct json_span text;
    struct etcd_range_response range;
    struct etcd_why why;
    if (!json_member(result, "responses", &responses)) {
        return NULL;
    }
    struct json_cursor cursor = json_open(responses);
    bool found = json_next_element(&cursor, &first) && json_member(first, "response_range", &text) &&
                 etcd_message_read(&etcd_range_response_schema, text, &range, arena, &why) && range.kvs.count > 0;
    return found ? range.kvs.items : NULL;
}

void etcd_candidate_write_removal(struct json_span key, int64_t created, bool is_creator, struct json_writer *writer) {
    size_t size = key.size;
    while (size > 1 && key.data[size - 1] != '/') {
        size--;
    }
    char *end = memory_copy(key.data, size);
    end[size - 1] = '/' + 1;
    struct etcd_compare must_stay[] = {
        /* The key is the oldest. */
        {.result = ETCD_GREATER,
         .target = ETCD_CREATE,
         .key = {key.data, size},
         .range_end = {end, size},
         .create_revision = created - 1},
        /* Another call has put the key since its creation. */
        {.result = ETCD_GREATER, .target = ETCD_VERSION, .key = key, .version = 1},
    };
    struct removal parts;
    struct etcd_txn removal = build_removal(key, created, &parts);
    struct etcd_operation operation = {.txn = &removal};
    const struct etcd_request request = {.call = ETCD_CALL_TXN,
                                         .txn = {.compare = {.items = must_stay, .count = is_creator ? 2 : 1},
                                                 .failure = {.items = &operation, .count = 1}}};
    etcd_request_write(&request, writer);
    free(end);
}

bool etcd_candidate_write_withdrawal(struct json_span lookup_result, struct json_writer *writer) {
    struct etcd_arena arena = {0};
    const struct etcd_key_value *own = read_lookup(lookup_result, &arena);
    bool found = own != NULL;
    if (found) {
        etcd_candidate_write_removal(own->key, own->create_revision, false, writer);
    }
    etcd_arena_free(&arena);
    return found;
}
