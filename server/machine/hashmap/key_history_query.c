#include "server/machine/hashmap/key_history_query.h"

#include "server/base/memory.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/hashmap/key_history_budget.h"
#include "server/machine/hashmap/key_history_walk.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

bool key_history_read_range(const struct operation *query, struct operation_text *out_key, bool *out_is_prefix,
                            struct machine_output why) {
    *out_is_prefix = operation_is_set(query, OPERATION_PREFIX);
    if (*out_is_prefix == operation_is_set(query, OPERATION_KEY)) {
        operation_say(why, "this query needs either \"key\" or \"prefix\"");
        return false;
    }
    return operation_text(query, *out_is_prefix ? OPERATION_PREFIX : OPERATION_KEY, out_key, why);
}

/* -- history -- */

enum { AFTER_SIZE = sizeof "18446744073709551615" };

struct page {
    uint64_t limit;
    uint64_t after;      /* The page has only lower serials. */
    uint64_t serial_min; /* The page is full without lower serials. */
    /* Newest first. There are more than `limit` if another page follows. */
    const struct key_history_change **changes;
    size_t count;
    size_t capacity;
    struct key_history_mark lost;
};

static enum machine_verdict read_page(const struct operation *query, struct page *out_page, struct machine_output why) {
    *out_page = (struct page){.after = UINT64_MAX};
    const struct json_span after = query->members[OPERATION_AFTER];
    if (operation_is_set(query, OPERATION_AFTER) &&
        (json_type(after) != JSON_STRING || !json_number_uint64(json_string_inside(after), UINT64_MAX, &out_page->after))) {
        return operation_refuse(why, "\"after\" of a history must be the \"after\" of the previous page");
    }
    return hashmap_read_limit(query, &out_page->limit, why);
}

static int compare_newest_first(const void *left, const void *right) {
    const uint64_t left_serial = (*(const struct key_history_change *const *)left)->serial;
    const uint64_t right_serial = (*(const struct key_history_change *const *)right)->serial;
    return (left_serial < right_serial) - (left_serial > right_serial);
}

/* Sorts the page, and drops the changes that it does not need. */
static void trim_page(struct page *page) {
    if (page->count > 0) {
        qsort(page->changes, page->count, sizeof *page->changes, compare_newest_first);
    }
    if (page->count > page->limit) {
        page->count = (size_t)page->limit + 1;
        page->serial_min = page->changes[page->limit]->serial;
    }
}

static void fill_page(struct page *page, const struct key_history *history, const struct key_history_range *range) {
    struct key_history_walk walk = key_history_walk_open(history, range);
    for (const struct key_history_block *block; (block = key_history_walk_next_block(&walk)) != nullptr;) {
        if (block->first_serial >= page->after || block->last_serial < page->serial_min) {
            continue;
        }
        for (const struct key_history_change *change; (change = key_history_walk_next_change(&walk)) != nullptr;) {
            if (change->serial < page->after && change->serial >= page->serial_min) {
                page->changes = memory_grow(page->changes, &page->capacity, page->count + 1, sizeof *page->changes);
                page->changes[page->count++] = change;
            }
        }
        if (page->count > 2 * page->limit) {
            trim_page(page);
        }
    }
    trim_page(page);
    page->lost = key_history_find_loss(history, range).mark;
}

static void write_change(const struct key_history_change *change, struct json_writer *writer) {
    static const char *const flags[] = {[KEY_HISTORY_DELETED] = "deleted",
                                        [KEY_HISTORY_EXPIRES] = "expires",
                                        [KEY_HISTORY_PURGED] = "purged",
                                        [KEY_HISTORY_PREFIX_DELETED] = "deleted"};
    json_write_object_begin(writer);
    json_write_member_string(writer, change->kind == KEY_HISTORY_PREFIX_DELETED ? "prefix" : "key", change->bytes,
                             change->key_size);
    json_write_member_uint64(writer, "index", change->at.index);
    json_write_member_uint64(writer, "utc_ms", change->at.utc_ms);
    if (change->author_size > 0) {
        json_write_member_string(writer, "by", key_history_change_author(change).data, change->author_size);
    }
    if (change->previous_size > 0) {
        json_write_member_value(writer, "previous", key_history_change_previous(change));
    }
    if (change->kind == KEY_HISTORY_WRITTEN) {
        json_write_member_value(writer, "value", key_history_change_value(change));
    } else {
        json_write_member_bool(writer, flags[change->kind], true);
    }
    json_write_object_end(writer);
}

static void write_page(const struct key_history *history, const struct page *page, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_array_begin(writer, "entries");
    size_t shown = 0;
    while (shown < MIN(page->count, page->limit) && writer->size < HASHMAP_LIST_BYTES_MAX) {
        write_change(page->changes[shown++], writer);
    }
    json_write_array_end(writer);
    json_write_member_bool(writer, "more", shown < page->count);
    if (shown > 0 && shown < page->count) {
        char after[AFTER_SIZE];
        (void)snprintf(after, sizeof after, "%" PRIu64, page->changes[shown - 1]->serial);
        json_write_member_text(writer, "after", after);
    }
    json_write_member_uint64(writer, "since", page->lost.index + 1);
    if (history->stamp.utc_ms > 0) {
        json_write_member_uint64(writer, "since_ms", page->lost.utc_ms + 1);
    }
    json_write_object_end(writer);
}

enum machine_verdict key_history_query(const struct hashmap *map, const struct operation *query,
                                       struct machine_output result) {
    struct operation_text key;
    struct key_history_range range = {};
    struct page page;
    if (!key_history_read_range(query, &key, &range.is_prefix, result) ||
        read_page(query, &page, result) == MACHINE_REFUSED) {
        return MACHINE_REFUSED;
    }
    if (map->history == nullptr) {
        return operation_refuse(result, HASHMAP_HAS_NO_HISTORY);
    }
    range.key = (struct json_span){key.bytes, key.size};
    fill_page(&page, map->history, &range);
    struct json_writer writer = {};
    write_page(map->history, &page, &writer);
    operation_move(result, &writer);
    free(page.changes);
    return MACHINE_DONE;
}

/* -- revertible -- */

enum machine_verdict key_history_query_revertible(const struct hashmap *map, const struct operation *query,
                                                  struct machine_output result) {
    struct operation_text key;
    bool is_prefix;
    if (!key_history_read_range(query, &key, &is_prefix, result)) {
        return MACHINE_REFUSED;
    }
    const struct cow_tree *tree = &map->now.tree;
    const struct json_span start = {key.bytes, key.size};
    const uint64_t count = is_prefix ? key_walk_count(tree, start) : cow_tree_get(tree, key.bytes, key.size) != nullptr;
    uint64_t share_bytes[KEY_HISTORY_SHARES] = {};
    /* A query has no author, so it assumes the longest name. */
    struct hashmap_deletion deletion = {
        .tree = tree, .start = start, .count = count, .author_size = MACHINE_AUTHOR_SIZE_MAX, .share_bytes = share_bytes};
    if (map->history != nullptr && hashmap_measure_deletion(map->history, &deletion) &&
        key_history_budget_keeps(map->history, share_bytes)) {
        operation_format(result, "{\"revertible\":true,\"expiring\":%" PRIu64 "}", deletion.expiring);
    } else {
        operation_say(result, "{\"revertible\":false}");
    }
    return MACHINE_DONE;
}
