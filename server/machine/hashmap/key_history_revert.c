#include "server/machine/hashmap/key_history_revert.h"

#include "server/base/utc_text.h"
#include "server/base/work.h"
#include "server/json/utf8.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/hashmap/key_history_plan.h"
#include "server/machine/hashmap/key_history_snapshot.h"

#include <inttypes.h>

enum {
    LISTED_KEYS_MAX = 100,
    QUOTED_BYTES_MAX = 100 /* Of a key in an error. */
};

/* -- The error -- */

static void say_quoted(struct machine_output why, struct json_span key) {
    const bool is_cut = key.size > QUOTED_BYTES_MAX;
    struct json_writer writer = {};
    json_write_string(&writer, key.data,
                      is_cut ? (size_t)(json_utf8_find_start(key.data + QUOTED_BYTES_MAX) - key.data) : key.size);
    operation_move(why, &writer);
    operation_say(why, is_cut ? "..." : "");
}

static enum machine_verdict refuse_revert(const struct key_history_loss *loss, struct machine_output why) {
    static const char *const causes[] = {[KEY_HISTORY_PURGED] = ", because of a purge of the key ",
                                         [KEY_HISTORY_PREFIX_DELETED] = ", because of a large deletion of the prefix ",
                                         [KEY_HISTORY_GAP] = ", because of many changes of the key "};
    char time[UTC_TEXT_SIZE];
    utc_text(loss->mark.utc_ms + 1, time);
    operation_format(why, "nothing was changed: the history is complete only since index %" PRIu64 " (%s)",
                     loss->mark.index + 1, time);
    if (loss->blocker != nullptr) {
        operation_say(why, causes[loss->blocker->kind]);
        say_quoted(why, key_history_change_key(loss->blocker));
    }
    return MACHINE_REFUSED;
}

/* Rejects a plan that would do more or less than its author has meant. */
static enum machine_verdict check_plan(const struct hashmap *map, const struct key_history_plan *plan,
                                       struct machine_output why) {
    if (plan->is_in_future) {
        char time[UTC_TEXT_SIZE];
        utc_text(map->history->stamp.utc_ms, time);
        operation_format(why, "nothing was changed: that time is in the future; the leader's time is %" PRIu64 " (%s)",
                         map->history->stamp.utc_ms, time);
        return MACHINE_REFUSED;
    }
    struct json_span folder;
    if (key_history_plan_find_excepted_folder(map, plan, &folder)) {
        operation_say(why, "nothing was changed: \"except\" takes whole keys, but has the folder ");
        say_quoted(why, folder);
        return MACHINE_REFUSED;
    }
    return MACHINE_DONE;
}

/* -- The keys in which a revert cannot undo everything -- */

struct skipped {
    const struct key_history_plan *plan;
    struct json_writer *writer;
    size_t next; /* The first change of the plan that is unchecked. */
    uint64_t count;
};

static void add_skipped(struct skipped *skipped, struct json_span key) {
    if (skipped->count == 0) {
        json_write_member_array_begin(skipped->writer, "skipped");
    }
    if (skipped->count++ < LISTED_KEYS_MAX) {
        json_write_string(skipped->writer, key.data, key.size);
    }
}

/* Takes the plan's next change. Adds its key, and returns true, if its previous value includes a later add. */
static bool take_change(struct skipped *skipped) {
    const struct key_history_change *change = skipped->plan->changes[skipped->next++];
    const bool has_later_sum =
        change->sum_age > 0 && change->at.index + 1 >= skipped->plan->unrecorded_from + change->sum_age;
    if (has_later_sum) {
        add_skipped(skipped, key_history_change_key(change));
    }
    return has_later_sum;
}

/* Compares the key of the plan's next change with `key`. The end of the plan comes after all keys. */
static int compare_next(const struct skipped *skipped, struct json_span key) {
    const struct key_history_plan *plan = skipped->plan;
    return skipped->next < plan->count ? json_span_compare(key_history_change_key(plan->changes[skipped->next]), key) : 1;
}

static void check_pair(const struct hashmap *map, struct skipped *skipped, const struct pair *pair) {
    const struct key_history_plan *plan = skipped->plan;
    const struct json_span key = {pair->bytes, pair->key_size};
    const bool has_ttl = hashmap_expires_ms(pair) > 0;
    if ((!has_ttl && !hashmap_is_sum(pair)) || hashmap_modified(&map->now, pair) < plan->unrecorded_from ||
        !key_history_range_has(&plan->range, key)) {
        return;
    }
    while (compare_next(skipped, key) < 0) {
        (void)take_change(skipped);
    }
    if (compare_next(skipped, key) == 0) {
        const bool is_overwritten = !has_ttl || plan->changes[skipped->next]->previous_size > 0;
        if (take_change(skipped) || is_overwritten) {
            return;
        }
    }
    add_skipped(skipped, key);
}

/* Merges the plan with the keys of the range. It visits each of them, as a deletion by prefix does. */
static void write_skipped(const struct hashmap *map, const struct key_history_plan *plan, struct json_writer *writer) {
    const struct json_span start = plan->range.key;
    const uint64_t present = plan->range.is_prefix ? key_walk_count(&map->now.tree, start) : 1;
    struct cow_cursor cursor = cow_cursor_seek(&map->now.tree, start.data, start.size, false);
    struct skipped skipped = {.plan = plan, .writer = writer};
    const struct pair *pair;
    for (uint64_t i = 0; i < present && (pair = cow_cursor_next(&cursor)) != nullptr; i++) {
        check_pair(map, &skipped, pair);
    }
    while (skipped.next < plan->count) {
        (void)take_change(&skipped);
    }
    if (skipped.count > 0) {
        json_write_array_end(writer);
        json_write_member_uint64(writer, "skipped_count", skipped.count);
    }
}

/* -- revert -- */

static void write_result(const struct hashmap *map, const struct key_history_plan *plan, struct machine_output result) {
    struct json_writer writer = {};
    json_write_object_begin(&writer);
    json_write_member_array_begin(&writer, "keys");
    for (size_t i = 0; i < plan->write_count && i < LISTED_KEYS_MAX; i++) {
        json_write_string(&writer, plan->writes[i]->bytes, plan->writes[i]->key_size);
    }
    json_write_array_end(&writer);
    json_write_member_uint64(&writer, "restored", plan->restored);
    json_write_member_uint64(&writer, "deleted", plan->write_count - plan->restored);
    write_skipped(map, plan, &writer);
    if (!plan->is_revertible) {
        json_write_member_bool(&writer, "revertible", false);
    }
    json_write_object_end(&writer);
    operation_move(result, &writer);
}

static void undo_changes(struct hashmap *map, const struct key_history_plan *plan) {
    /* These writes are recorded too, and may push out changes that the plan points to. */
    struct key_history_view *view = key_history_freeze(map->history);
    for (size_t i = 0; i < plan->write_count; i++) {
        const struct key_history_change *change = plan->writes[i];
        const struct json_span previous = key_history_change_previous(change);
        pair_release(previous.size > 0 ? hashmap_put(map, hashmap_pair(map, change->bytes, change->key_size, previous, 0))
                                       : hashmap_take(map, change->bytes, change->key_size));
    }
    key_history_release(view);
}

enum machine_verdict key_history_revert(struct hashmap *map, const struct hashmap_command *command,
                                        struct machine_output result) {
    if (!command->revert.by_time && command->revert.before > map->index) { /* It is probably a time. */
        operation_format(result, "nothing was changed: \"before\" is a log index, and the log ends at %" PRIu64,
                         map->index);
        return MACHINE_REFUSED;
    }
    struct key_history_plan plan;
    const enum machine_verdict verdict =
        key_history_plan_make(map, command, &plan) ? check_plan(map, &plan, result) : refuse_revert(&plan.loss, result);
    if (verdict == MACHINE_DONE) {
        write_result(map, &plan, result);
        if (!command->revert.dry_run) {
            undo_changes(map, &plan);
        }
    }
    key_history_plan_clear(&plan);
    return verdict;
}

uint64_t key_history_measure_revert(const struct hashmap *map, const struct hashmap_command *command) {
    if (command->revert.dry_run) {
        return 0;
    }
    struct key_history_plan plan;
    const uint64_t growth = key_history_plan_make(map, command, &plan) ? plan.growth : 0;
    key_history_plan_clear(&plan);
    return growth;
}

/* -- purge -- */

/* Returns the number of purged changes. */
static uint64_t purge_share(struct key_history_share *share, const struct key_history_range *range) {
    uint64_t count = 0;
    struct key_history_share old = key_history_share_detach(share);
    work_count(0, old.bytes);
    for (const struct key_history_change *change; (change = key_history_share_peek(&old)) != nullptr;) {
        if (key_history_change_has_values(change) && key_history_range_has(range, key_history_change_key(change))) {
            (void)key_history_share_append_stub(share, change, KEY_HISTORY_PURGED);
            key_history_share_pop(&old);
            count++;
        } else {
            key_history_share_move(&old, share);
        }
    }
    return count;
}

enum machine_verdict key_history_purge(struct hashmap *map, const struct hashmap_command *command,
                                       struct machine_output result) {
    struct key_history *history = map->history;
    const struct key_history_range range = {.key = {command->key.bytes, command->key.size},
                                            .is_prefix = command->kind->by_prefix};
    const struct key_history_shares shares = key_history_range_find_shares(&range);
    uint64_t count = 0;
    for (size_t i = shares.first; i < shares.end; i++) {
        history->bytes -= history->shares[i].bytes;
        count += purge_share(&history->shares[i], &range);
        history->bytes += history->shares[i].bytes;
    }
    operation_format(result, "{\"purged\":%" PRIu64 "}", count);
    return MACHINE_DONE;
}
