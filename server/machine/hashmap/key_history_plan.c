#include "server/machine/hashmap/key_history_plan.h"

#include "server/base/memory.h"
#include "server/base/work.h"
#include "server/machine/hashmap/key_history_budget.h"

#include <stdlib.h>
#include <string.h>

static int compare_keys(const void *left, const void *right) {
    return json_span_compare(*(const struct json_span *)left, *(const struct json_span *)right);
}

static void read_except(struct json_span array, struct key_history_plan *plan) {
    char *at = plan->except_bytes = memory_alloc(array.size);
    size_t count = 0;
    struct json_cursor cursor = json_open_optional(array);
    for (struct json_span element; json_next_element(&cursor, &element); count++) {
        plan->except[count] = (struct json_span){at, json_string_decode(element, at)};
        at += plan->except[count].size;
    }
    qsort(plan->except, count, sizeof *plan->except, compare_keys);
    plan->range.except = plan->except;
    plan->range.except_count = count;
}

/* Returns the index of the range's first change at or after a time, or UINT64_MAX. */
static uint64_t find_first_index(const struct key_history *history, const struct key_history_range *range,
                                 uint64_t utc_ms) {
    uint64_t index = UINT64_MAX;
    struct key_history_walk walk = key_history_walk_open(history, range);
    for (const struct key_history_block *block; (block = key_history_walk_next_block(&walk)) != nullptr;) {
        if (block->newest.utc_ms < utc_ms) {
            continue;
        }
        for (const struct key_history_change *change; (change = key_history_walk_next_change(&walk)) != nullptr;) {
            index = change->at.utc_ms >= utc_ms ? MIN(index, change->at.index) : index;
        }
    }
    return index;
}

/* Adds the range's changes from the index `first` on. Returns the index of its last earlier change, but at least `floor`.
 */
static uint64_t collect_changes(const struct key_history *history, uint64_t first, uint64_t floor,
                                struct key_history_plan *plan) {
    uint64_t last_kept = floor;
    struct key_history_walk walk = key_history_walk_open(history, &plan->range);
    for (const struct key_history_block *block; (block = key_history_walk_next_block(&walk)) != nullptr;) {
        if (block->newest.index <= last_kept) {
            continue;
        }
        for (const struct key_history_change *change; (change = key_history_walk_next_change(&walk)) != nullptr;) {
            if (change->at.index < first) {
                last_kept = MAX(last_kept, change->at.index);
                continue;
            }
            plan->changes = memory_grow(plan->changes, &plan->capacity, plan->count + 1, sizeof *plan->changes);
            plan->changes[plan->count++] = change;
        }
    }
    return last_kept;
}

static int compare_changes(const void *left, const void *right) {
    const struct key_history_change *left_change = *(const struct key_history_change *const *)left;
    const struct key_history_change *right_change = *(const struct key_history_change *const *)right;
    const int order = json_span_compare(key_history_change_key(left_change), key_history_change_key(right_change));
    return order != 0 ? order : (left_change->serial > right_change->serial) - (left_change->serial < right_change->serial);
}

static void keep_first_changes(struct key_history_plan *plan) {
    if (plan->count == 0) {
        return;
    }
    qsort(plan->changes, plan->count, sizeof *plan->changes, compare_changes);
    work_count(plan->count, 0);
    size_t kept = 1;
    for (size_t i = 1; i < plan->count; i++) {
        if (!json_span_equal(key_history_change_key(plan->changes[i]), key_history_change_key(plan->changes[kept - 1]))) {
            plan->changes[kept++] = plan->changes[i];
        }
    }
    plan->count = kept;
}

static void find_writes(const struct hashmap *map, struct key_history_plan *plan) {
    uint64_t added = 0;
    uint64_t removed = 0;
    uint64_t share_bytes[KEY_HISTORY_SHARES] = {};
    plan->writes = memory_alloc(plan->count * sizeof *plan->writes);
    for (size_t i = 0; i < plan->count; i++) {
        const struct key_history_change *change = plan->changes[i];
        const struct pair *pair = cow_tree_get(&map->now.tree, change->bytes, change->key_size);
        const struct json_span present = hashmap_permanent_value(pair);
        if (json_span_equal(present, key_history_change_previous(change))) {
            continue;
        }
        plan->writes[plan->write_count++] = change;
        if (change->previous_size > 0) {
            plan->restored++;
            added += hashmap_key_bytes(change->key_size, change->previous_size);
        }
        removed += pair != nullptr ? hashmap_key_bytes(pair->key_size, pair->value_size) : 0;
        share_bytes[key_history_find_place(key_history_change_key(change)).share] +=
            sizeof *change + change->key_size + map->history->stamp.author_size + present.size + change->previous_size;
    }
    plan->growth = added > removed ? added - removed : 0;
    plan->is_revertible = key_history_budget_keeps(map->history, share_bytes);
}

bool key_history_plan_make(const struct hashmap *map, const struct hashmap_command *command,
                           struct key_history_plan *out_plan) {
    const struct key_history *history = map->history;
    const struct hashmap_revert *revert = &command->revert;
    *out_plan = (struct key_history_plan){
        .range = {.key = {command->key.bytes, command->key.size}, .is_prefix = command->kind->by_prefix}};
    read_except(revert->except, out_plan);
    const uint64_t first = revert->by_time ? find_first_index(history, &out_plan->range, revert->before) : revert->before;
    out_plan->is_in_future = first == UINT64_MAX && revert->before > history->stamp.utc_ms + KEY_HISTORY_CLOCK_SKEW_MS;
    out_plan->loss = key_history_find_loss(history, &out_plan->range);
    const struct key_history_mark lost = out_plan->loss.mark;
    if (first <= lost.index || (revert->by_time && revert->before <= lost.utc_ms)) {
        return false;
    }
    out_plan->unrecorded_from = collect_changes(history, first, revert->by_time ? lost.index : first - 1, out_plan) + 1;
    keep_first_changes(out_plan);
    find_writes(map, out_plan);
    return true;
}

/* Returns 0 if the change's key is in the folder, whose name may lack its slash. */
static int compare_folder(const void *left, const void *right) {
    const struct json_span folder = *(const struct json_span *)left;
    const struct json_span key = key_history_change_key(*(const struct key_history_change *const *)right);
    const int order = json_span_compare(folder, (struct json_span){key.data, MIN(key.size, folder.size)});
    if (order != 0 || (folder.size > 0 && folder.data[folder.size - 1] == '/')) {
        return order;
    }
    return key.size > folder.size ? '/' - (unsigned char)key.data[folder.size] : 1;
}

/* Removes the sorted names that the range's history has as keys, and returns how many remain. It reads the history once. */
static size_t remove_former_keys(const struct key_history *history, const struct key_history_range *range,
                                 struct json_span *names, size_t count) {
    const struct key_history_range whole = {.key = range->key, .is_prefix = range->is_prefix};
    struct key_history_walk walk = key_history_walk_open(history, &whole);
    while (count > 0 && key_history_walk_next_block(&walk) != nullptr) {
        for (const struct key_history_change *change; (change = key_history_walk_next_change(&walk)) != nullptr;) {
            const struct json_span key = key_history_change_key(change);
            struct json_span *name = bsearch(&key, names, count, sizeof *names, compare_keys);
            if (name != nullptr && change->kind != KEY_HISTORY_PREFIX_DELETED) {
                count--;
                memmove(name, name + 1, (size_t)(names + count - name) * sizeof *name);
            }
        }
    }
    return count;
}

bool key_history_plan_find_excepted_folder(const struct hashmap *map, const struct key_history_plan *plan,
                                           struct json_span *out_folder) {
    struct json_span folders[HASHMAP_EXCEPT_KEYS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < plan->range.except_count; i++) {
        const struct json_span name = plan->except[i];
        const bool is_repeated = i > 0 && json_span_equal(name, plan->except[i - 1]);
        if (!is_repeated &&
            bsearch(&name, plan->writes, plan->write_count, sizeof *plan->writes, compare_folder) != nullptr &&
            cow_tree_get(&map->now.tree, name.data, name.size) == nullptr) {
            folders[count++] = name;
        }
    }
    if (remove_former_keys(map->history, &plan->range, folders, count) == 0) {
        return false;
    }
    *out_folder = folders[0];
    return true;
}

void key_history_plan_clear(struct key_history_plan *plan) {
    free(plan->except_bytes);
    free(plan->changes);
    free(plan->writes);
}
