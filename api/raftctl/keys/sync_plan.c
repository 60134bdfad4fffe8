#include "api/raftctl/keys/sync_plan.h"

#include "server/base/memory.h"
#include "server/json/utf8.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/hashmap/untyped.h"

#include <stdlib.h>

/* -- Entries in a tree -- */

/* The head of a pair: the members of its entry that a sync needs. */
struct stored_entry {
    uint64_t modified;
    uint64_t line;
    bool is_key_text;
    bool is_json;
    bool is_text;
    bool has_ttl;
};

void sync_store_entry(struct cow_tree *keys, const struct entry *entry) {
    const struct stored_entry head = {.modified = entry->modified,
                                      .line = entry->line,
                                      .is_key_text = entry->is_key_text,
                                      .is_json = entry->is_json,
                                      .is_text = entry->is_text,
                                      .has_ttl = entry->ttl_ms > 0};
    pair_release(
        cow_tree_put(keys, pair_create_headed(entry->key.data, entry->key.size, entry->value, &head, sizeof head)));
}

/* Returns the entry of a pair. `ttl_ms` only shows whether it has a TTL. */
static struct entry load_entry(const struct pair *pair) {
    const struct stored_entry *head = pair_head(pair);
    return (struct entry){.key = {pair->bytes, pair->key_size},
                          .value = pair_value(pair),
                          .is_key_text = head->is_key_text,
                          .is_json = head->is_json,
                          .is_text = head->is_text,
                          .ttl_ms = head->has_ttl,
                          .modified = head->modified,
                          .line = head->line};
}

static struct entry omit_value(struct entry entry) {
    return (struct entry){.key = entry.key, .is_key_text = entry.is_key_text};
}

static struct entry find_entry(const struct cow_tree *keys, const struct entry *other) {
    const struct pair *pair = cow_tree_get(keys, other->key.data, other->key.size);
    return pair != nullptr ? load_entry(pair) : omit_value(*other);
}

/* -- Values -- */

static void append_string(struct json_writer *writer, struct json_span text) {
    writer->need_comma = false;
    json_write_string(writer, text.data, text.size);
}

void sync_write_compact(struct json_writer *writer, const struct entry *entry) {
    if (!entry->is_json) {
        if (json_is_utf8(entry->value)) {
            append_string(writer, entry->value);
        } else {
            json_write_bytes(writer, entry->value.data, entry->value.size);
        }
        return;
    }
    struct entry_bytes storage = {};
    const char *end = entry->value.data + entry->value.size;
    for (const char *at = entry->value.data, *next; at < end; at = next) {
        next = *at == '"' ? json_scan_part(at, end, 0) : at + 1;
        if (*at == '"') {
            append_string(writer, entry_decode_string((struct json_span){at, (size_t)(next - at)}, &storage));
        } else if (*at > ' ') {
            json_write_bytes(writer, at, 1);
        }
    }
    free(storage.data);
}

/* Returns true if `write` produces the same bytes for both entries. */
static bool is_written_alike(struct sync_plan *plan, const struct entry *left, const struct entry *right,
                             void (*write)(struct json_writer *writer, const struct entry *entry)) {
    struct json_writer *texts = &plan->texts;
    texts->size = 0;
    write(texts, left);
    const size_t size = texts->size;
    write(texts, right);
    return texts->size == 2 * size && memcmp(texts->data, texts->data + size, size) == 0;
}

static void write_one_line(struct json_writer *writer, const struct entry *entry) {
    writer->need_comma = false;
    json_write_value_one_line(writer, entry->value);
}

/* Ignores the layout, which a stream does not preserve. Unlike json_equal, it distinguishes 1 from 1.0, and one order of
 * members from another, since programs can. The first comparison is several times faster, and suffices for an unchanged
 * file. */
static bool is_same_json(struct sync_plan *plan, const struct entry *left, const struct entry *right) {
    return is_written_alike(plan, left, right, write_one_line) || is_written_alike(plan, left, right, sync_write_compact);
}

static enum json_type classify_value(const struct entry *entry) {
    return entry->is_json ? untyped_classify(entry->value) : JSON_STRING;
}

static bool has_same_value(struct sync_plan *plan, const struct entry *left, const struct entry *right) {
    if (left->value.data == nullptr || right->value.data == nullptr) {
        return left->value.data == right->value.data;
    }
    if (!plan->target->is_etcd && (classify_value(left) != JSON_STRING || classify_value(right) != JSON_STRING)) {
        return left->is_json && right->is_json && is_same_json(plan, left, right);
    }
    return json_span_equal(entry_value_bytes(left, &plan->storage[0]), entry_value_bytes(right, &plan->storage[1]));
}

/* Gives untyped text the type of the value that it replaces. Returns nullptr, or the reason why that is impossible. */
static const char *keep_type(const struct sync_plan *plan, struct sync_change *change) {
    const enum json_type type = classify_value(&change->before);
    struct json_span value;
    if (plan->target->is_etcd || !entry_is_untyped(&change->after) || type == JSON_STRING) {
        return nullptr;
    }
    if (untyped_parse(change->after.value, &value) != type) {
        return untyped_describe_mismatch(type);
    }
    change->after.value = value;
    change->after.is_json = true;
    return nullptr;
}

/* -- The plan -- */

static int64_t measure_entry(struct sync_plan *plan, const struct entry *entry) {
    return entry->value.data != nullptr ? (int64_t)batch_measure_entry(plan->target, entry, &plan->storage[0]) : 0;
}

static void add_change(struct sync_plan *plan, struct sync_change change) {
    plan->changes = memory_grow(plan->changes, &plan->capacity, plan->count + 1, sizeof *plan->changes);
    plan->changes[plan->count++] = change;
    const int64_t growth = measure_entry(plan, &change.after) - measure_entry(plan, &change.before);
    plan->growth += growth;
    plan->has_growing_key = plan->has_growing_key || growth > 0;
}

static void plan_wanted_key(struct sync_plan *plan, struct sync_change change) {
    const struct entry *after = &change.after;
    const char *mismatch = keep_type(plan, &change);
    if (after->ttl_ms > 0) {
        plan->expiring_count++;
    } else if (change.before.ttl_ms > 0) {
        plan->expiring_count++;
        if (!has_same_value(plan, &change.before, after)) {
            input_report_loss(plan->input, after->line, &after->key,
                              "it has a TTL in the cluster, and sync overwrites no such key; delete the entry or the key");
        }
    } else if (mismatch != nullptr) {
        input_report_error(plan->input, after->line, &after->key, mismatch);
    } else if (has_same_value(plan, &change.before, after)) {
        plan->unchanged_count++;
    } else {
        add_change(plan, change);
    }
}

static void plan_extra_key(struct sync_plan *plan, struct entry before, bool prunes) {
    if (before.ttl_ms == 0 && prunes) {
        add_change(plan, (struct sync_change){.before = before, .after = omit_value(before)});
    } else if (before.ttl_ms == 0) {
        plan->extra_count++;
    }
}

void sync_plan_build(struct sync_plan *plan, const struct cow_tree *wanted, const struct cow_tree *present, bool prunes) {
    struct cow_cursor wanted_cursor = cow_cursor_seek(wanted, "", 0, false);
    struct cow_cursor present_cursor = cow_cursor_seek(present, "", 0, false);
    const struct pair *old = cow_cursor_next(&present_cursor);
    for (const struct pair *pair; (pair = cow_cursor_next(&wanted_cursor)) != nullptr;) {
        const struct entry after = load_entry(pair);
        struct entry before = omit_value(after);
        for (int order; old != nullptr && (order = pair_compare(pair->bytes, pair->key_size, old)) >= 0;
             old = cow_cursor_next(&present_cursor)) {
            if (order == 0) {
                before = load_entry(old);
            } else {
                plan_extra_key(plan, load_entry(old), prunes);
            }
        }
        plan_wanted_key(plan, (struct sync_change){.before = before, .after = after});
    }
    for (; old != nullptr; old = cow_cursor_next(&present_cursor)) {
        plan_extra_key(plan, load_entry(old), prunes);
    }
}

void sync_plan_free(struct sync_plan *plan) {
    free(plan->changes);
    free(plan->storage[0].data);
    free(plan->storage[1].data);
    json_writer_discard(&plan->texts);
}

const struct sync_change *sync_plan_find_conflict(const struct sync_plan *plan, const struct cow_tree *now) {
    for (size_t i = 0; i < plan->count; i++) {
        const struct entry found = find_entry(now, &plan->changes[i].before);
        if (found.modified != plan->changes[i].before.modified || found.ttl_ms > 0) {
            return &plan->changes[i];
        }
    }
    return nullptr;
}

bool sync_plan_is_applied(struct sync_plan *plan, const struct cow_tree *now) {
    for (size_t i = 0; i < plan->count; i++) {
        const struct entry found = find_entry(now, &plan->changes[i].after);
        if (!has_same_value(plan, &found, &plan->changes[i].after)) {
            return false;
        }
    }
    return true;
}
