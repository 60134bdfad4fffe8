#include "server/machine/etcd/candidate.h"

#include "server/machine/etcd/listing.h"
#include "server/machine/etcd/response.h"

#include <inttypes.h>
#include <stdio.h>

void etcd_candidate_format_suffix(int64_t lease, char out_suffix[ETCD_CANDIDATE_SUFFIX_SIZE]) {
    uint64_t magnitude = lease < 0 ? 0 - (uint64_t)lease : (uint64_t)lease;
    (void)snprintf(out_suffix, ETCD_CANDIDATE_SUFFIX_SIZE, "/%s%" PRIx64, lease < 0 ? "-" : "", magnitude);
}

const struct pair *etcd_candidate_find_holder(const struct store *store, const struct key_range *range) {
    struct cow_cursor cursor = cow_cursor_seek(&store->keys, range->begin.data, range->begin.size, false);
    const struct pair *first = NULL;
    const struct pair *pair;
    while ((pair = etcd_range_next(&cursor, range)) != NULL) {
        if (first == NULL || kv_of(pair).create_revision < kv_of(first).create_revision) {
            first = pair;
        }
    }
    return first;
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

void etcd_candidate_write_removal(struct json_span key, int64_t created, struct json_writer *writer) {
    struct removal parts;
    etcd_request_write(&(struct etcd_request){.call = ETCD_CALL_TXN, .txn = build_removal(key, created, &parts)}, writer);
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

static void write_withdrawal(const struct etcd_key_value *own, struct etcd_arena *arena, struct json_writer *writer) {
    size_t size = own->key.size;
    while (size > 1 && own->key.data[size - 1] != '/') {
        size--;
    }
    char *end = etcd_arena_alloc(arena, size);
    memcpy(end, own->key.data, size);
    end[size - 1] = '/' + 1;
    struct etcd_compare is_oldest = {.result = ETCD_GREATER,
                                     .target = ETCD_CREATE,
                                     .key = {own->key.data, size},
                                     .range_end = {end, size},
                                     .create_revision = own->create_revision - 1};
    struct removal parts;
    struct etcd_txn removal = build_removal(own->key, own->create_revision, &parts);
    struct etcd_operation operation = {.txn = &removal};
    const struct etcd_request request = {
        .call = ETCD_CALL_TXN,
        .txn = {.compare = {.items = &is_oldest, .count = 1}, .failure = {.items = &operation, .count = 1}}};
    etcd_request_write(&request, writer);
}

bool etcd_candidate_write_withdrawal(struct json_span lookup_result, struct json_writer *writer) {
    struct etcd_arena arena = {0};
    const struct etcd_key_value *own = read_lookup(lookup_result, &arena);
    bool found = own != NULL;
    if (found) {
        write_withdrawal(own, &arena, writer);
    }
    etcd_arena_free(&arena);
    return found;
}
