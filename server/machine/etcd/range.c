#include "server/machine/etcd/range.h"

#include "server/machine/btree/key_walk.h"

static const struct etcd_error *write_pairs(struct etcd_listing *listing, bool keys_only, struct json_writer *writer) {
    const struct pair *pair = etcd_listing_next(listing);
    if (pair == NULL) {
        return NULL;
    }
    json_write_name(writer, "kvs");
    json_write_array_begin(writer);
    for (; pair != NULL; pair = etcd_listing_next(listing)) {
        reply_kv(writer, pair, keys_only);
        if (writer->size > REPLY_BYTES_MAX) {
            return &etcd_error_too_large;
        }
    }
    json_write_array_end(writer);
    return NULL;
}

const struct etcd_error *etcd_listing_write(struct etcd_listing *listing, const struct etcd_listing_head *head,
                                            bool keys_only, struct json_writer *writer) {
    json_write_object_begin(writer);
    reply_header(writer, head->revision);
    const struct etcd_error *error = write_pairs(listing, keys_only, writer);
    if (error == NULL) {
        reply_true(writer, "more", head->more);
        reply_int64(writer, "count", head->count);
        json_write_object_end(writer);
    }
    return error;
}

const struct etcd_error *etcd_range_write(const struct store *store, const struct etcd_range *request,
                                          struct json_writer *writer) {
    struct etcd_listing *listing;
    struct etcd_listing_head head;
    const struct etcd_error *error = etcd_listing_open(store, request, &listing, &head);
    if (error == NULL) {
        error = etcd_listing_write(listing, &head, request->keys_only, writer);
        etcd_listing_close(listing);
    }
    return error;
}

/* -- Keys and folders -- */

enum { BROWSE_LIMIT_DEFAULT = 100 /* Keys and folders per page if the request has no limit. */ };

static void write_entry(const struct key_walk *walk, int64_t longest, struct json_writer *writer) {
    struct kv kv = kv_of(walk->pair);
    json_write_object_begin(writer);
    if (walk->folder_size > 0) {
        reply_bytes(writer, "folder", key_walk_name(walk));
        reply_int64(writer, "count", (int64_t)walk->count);
    } else {
        reply_bytes(writer, "key", kv.key);
        reply_int64(writer, "mod_revision", kv.mod_revision);
        if (longest > 0 && kv.value.size > (uint64_t)longest) {
            reply_int64(writer, "bytes", (int64_t)kv.value.size);
        } else {
            reply_bytes(writer, "value", kv.value);
        }
        reply_int64(writer, "lease", kv.lease);
    }
    json_write_object_end(writer);
}

void etcd_browse_write(const struct store *store, const struct etcd_browse *request, struct json_writer *writer) {
    struct key_query query = {
        .prefix = request->prefix,
        .after = request->after,
        .separator = request->folders,
        .contains = request->contains,
    };
    int64_t limit = request->limit > 0 ? request->limit : BROWSE_LIMIT_DEFAULT;
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    json_write_name(writer, "entries");
    json_write_array_begin(writer);
    struct key_walk walk = key_walk_open(&store->keys, &query);
    enum key_walk_state state = key_walk_next(&walk);
    struct json_span last = {0};
    for (int64_t shown = 0; state == KEY_WALK_FOUND; state = key_walk_next(&walk)) {
        if (shown++ == limit || writer->size > REPLY_BYTES_MAX) {
            break;
        }
        last = key_walk_name(&walk);
        write_entry(&walk, request->longest, writer);
    }
    json_write_array_end(writer);
    reply_true(writer, "more", state != KEY_WALK_ENDED);
    if (state != KEY_WALK_ENDED) {
        reply_bytes(writer, "after", state == KEY_WALK_PAUSED ? key_walk_name(&walk) : last);
    }
    reply_int64(writer, "count", (int64_t)key_walk_count(&store->keys, request->prefix));
    json_write_object_end(writer);
}
