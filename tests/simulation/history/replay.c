/* Applies the committed log to a state of `hashmap` and to the model, and compares them. */
#include "parts.h"

#include "server/machine/btree/cow_cursor.h"
#include "server/machine/hashmap/key_history_plan.h"
#include "server/machine/key_source.h"
#include "server/sessions/stamp.h"

constexpr uint64_t FULL_LISTING_RARITY = 200;

static enum machine_verdict apply_entry(void *state, const struct raft_entry *entry, struct json_writer *result) {
    return machine_hashmap()->apply(state, entry->id.index, entry->data, entry->size, applier_output(result));
}

static struct json_span get_text(const struct json_writer *writer) {
    return (struct json_span){writer->data, writer->size};
}

static void check_number(struct json_span result, const char *name, uint64_t expected) {
    uint64_t number = 0;
    (void)json_member_uint64(result, name, UINT64_MAX, &number);
    ck_assert_msg(number == expected, "\"%s\" must be %" PRIu64 ": %.*s", name, expected, (int)result.size, result.data);
}

/* -- Revert -- */

static void check_reverted_keys(const struct model_revert *revert, struct json_span result) {
    size_t restored = 0;
    struct json_span element;
    struct json_cursor cursor = json_open(model_get_member(result, "keys"));
    for (size_t i = 0; i < revert->writes.count; i++) {
        const struct model_key *key = &revert->writes.list[i];
        ck_assert_msg(json_next_element(&cursor, &element) && model_spans_equal(model_unquote(element), key->name),
                      "a revert lacks the key %.*s: %.*s", (int)key->name.size, key->name.data, (int)result.size,
                      result.data);
        restored += key->value.size > 0 ? 1 : 0;
    }
    ck_assert_msg(!json_next_element(&cursor, &element), "a revert has too many keys: %.*s", (int)result.size, result.data);
    check_number(result, "restored", restored);
    check_number(result, "deleted", revert->writes.count - restored);
}

/* Returns the key's first change from an index on, or nullptr. */
static const struct model_change *find_change_since(const struct history_model *model, struct json_span key,
                                                    raft_index first) {
    const struct model_change *found = nullptr;
    for (size_t i = model->change_count; i-- > 0 && model->changes[i].index >= first;) {
        found = model_spans_equal(model->changes[i].key, key) ? &model->changes[i] : found;
    }
    return found;
}

/* Returns true if the key has a write that the revert does not undo. With `is_sure` unset, also if the history cannot rule
 * that out. */
static bool is_skipped(const struct history_model *model, const struct model_revert *revert, struct json_span name,
                       bool is_by_time, bool is_sure) {
    if (!model_range_has(revert->range, name) || model_array_has(revert->except, name)) {
        return false;
    }
    const struct model_change *change = find_change_since(model, name, revert->first);
    if (change != nullptr && change->sum_index > 0 && (change->sum_index >= revert->first || (is_by_time && !is_sure))) {
        return true;
    }
    const struct model_key *key = model_keys_find(&model->keys, name);
    if (key == nullptr || model_keys_find(&revert->writes, name) != nullptr) {
        return false;
    }
    const bool is_newer = key->written >= revert->first;
    return is_sure ? is_newer && (key->has_ttl || (key->is_sum && change == nullptr))
                   : key->has_ttl || is_newer || is_by_time;
}

static void check_named(const struct history_model *model, const struct model_revert *revert, struct json_span name,
                        struct json_span result) {
    ck_assert_msg(!is_skipped(model, revert, name, false, true) ||
                      model_array_has(model_get_member(result, "skipped"), name),
                  "the revert at %" PRIu64 " must name %.*s as skipped: %.*s", model->index, (int)name.size, name.data,
                  (int)result.size, result.data);
}

/* Checks that a revert names each key with an unrecorded write that it leaves, and only keys that may have one. */
static void check_skipped_keys(const struct history_model *model, const struct model_revert *revert,
                               struct json_span command, struct json_span result) {
    for (size_t i = 0; i < model->keys.count; i++) {
        check_named(model, revert, model->keys.list[i].name, result);
    }
    for (size_t i = 0; i < revert->writes.count; i++) {
        check_named(model, revert, revert->writes.list[i].name, result);
    }
    const bool is_by_time = model_get_member(command, "before_ms").size > 0;
    size_t count = 0;
    struct json_cursor cursor = json_open_optional(model_get_member(result, "skipped"));
    for (struct json_span element; json_next_element(&cursor, &element); count++) {
        ck_assert_msg(is_skipped(model, revert, model_unquote(element), is_by_time, false),
                      "the revert at %" PRIu64 " must not name %.*s as skipped: %.*s", model->index, (int)element.size,
                      element.data, (int)result.size, result.data);
    }
    check_number(result, "skipped_count", count);
}

static enum machine_verdict apply_revert(struct history_sim *history, void *state, const struct raft_entry *entry,
                                         struct json_writer *result) {
    const struct json_span command = {entry->data, entry->size};
    struct model_revert revert;
    history_model_plan_revert(&history->model, command, &revert);
    const struct listing listing = history_queries_check_listing(history, state, revert.range);
    uint64_t before_ms = UINT64_MAX;
    (void)json_member_uint64(command, "before_ms", UINT64_MAX, &before_ms);
    /* An index beyond the entry's own was that of an entry which a new leader has overwritten. */
    const bool is_in_log = before_ms != UINT64_MAX || revert.first <= entry->id.index;
    const bool is_in_future =
        revert.first == UINT64_MAX && before_ms > history->model.stamp.utc_ms + KEY_HISTORY_CLOCK_SKEW_MS;
    const bool is_covered = is_in_log && !is_in_future && revert.first >= listing.since && before_ms >= listing.since_ms;
    const enum machine_verdict verdict = apply_entry(state, entry, result);
    if (verdict == MACHINE_REFUSED) {
        ck_assert_msg(!is_covered, "the revert at %" PRIu64 " is rejected without a cause: %.*s", entry->id.index,
                      (int)result->size, result->data);
        return verdict;
    }
    /* The keys of "except" may be the only reason for `since`. */
    ck_assert_msg(revert.is_possible && (is_covered || revert.except.size > 0),
                  "the revert at %" PRIu64 " reaches back further than the history", entry->id.index);
    check_reverted_keys(&revert, get_text(result));
    check_skipped_keys(&history->model, &revert, command, get_text(result));
    if (!json_member_true(command, "dry_run")) {
        history_model_revert(&history->model, &revert);
    }
    return verdict;
}

/* -- Purge -- */

/* Checks that a snapshot has no string that only the purged changes had. The clients write each string once. */
static void check_erased(const struct history_model *model, void *state, struct model_range range) {
    struct json_writer snapshot = history_digests_write_snapshot(state);
    for (size_t i = 0; i < model->change_count; i++) {
        const struct model_change *change = &model->changes[i];
        const struct json_span value = change->previous;
        if (change->is_purged || change->is_dropped || value.size == 0 || json_type(value) != JSON_STRING ||
            !model_range_has(range, change->key)) {
            continue;
        }
        const struct model_key *key = model_keys_find(&model->keys, change->key);
        ck_assert_msg((key != nullptr && model_spans_equal(key->value, value)) ||
                          memmem(snapshot.data, snapshot.size, value.data, value.size) == nullptr,
                      "the value %.*s outlasts the purge at %" PRIu64, (int)value.size, value.data, model->index);
    }
    json_writer_discard(&snapshot);
}

static enum machine_verdict apply_purge(struct history_sim *history, void *state, const struct raft_entry *entry,
                                        struct json_writer *result) {
    const struct model_range range = model_parse_range((struct json_span){entry->data, entry->size});
    const struct listing before = history_queries_check_listing(history, state, range);
    const uint64_t other_bytes = hashmap_traits.key_history_bytes(state) - before.bytes;
    ck_assert_int_eq(apply_entry(state, entry, result), MACHINE_DONE);
    check_number(get_text(result), "purged", before.purgeable);
    check_erased(&history->model, state, range);
    history_model_purge(&history->model, range);
    const struct listing after = history_queries_check_listing(history, state, range);
    ck_assert_uint_eq(hashmap_traits.key_history_bytes(state), other_bytes + after.bytes);
    return MACHINE_DONE;
}

/* -- Entries -- */

/* Checks the size of the history, given the size that it has without an eviction. */
static void check_size(struct history_sim *history, const void *state, uint64_t wanted_bytes) {
    const uint64_t bytes = hashmap_traits.key_history_bytes(state);
    const uint64_t budget = history->model.stamp.budget;
    ck_assert_msg(wanted_bytes > budget ? bytes <= budget : bytes == wanted_bytes,
                  "after %" PRIu64 ", the history has %" PRIu64 " of %" PRIu64 " bytes, with a budget of %" PRIu64,
                  history->model.index, bytes, wanted_bytes, budget);
    if (wanted_bytes > budget) {
        history->evicted = history->model.index;
    }
}

void history_sim_attribute(struct history_sim *history, void *state, const struct raft_entry *entry) {
    struct history_model *model = &history->model;
    const struct json_span stamp = stamp_of_entry(entry);
    model->index = entry->id.index;
    if (model->began == 0) {
        ck_assert_msg(stamp.size == 0, "command %" PRIu64 " has a stamp ahead of its level", entry->id.index);
        return;
    }
    if (stamp.size > 0) {
        model->stamp.by = model_unquote(model_get_member(stamp, "by"));
        ck_assert(json_member_uint64(stamp, "utc_ms", UINT64_MAX, &model->stamp.utc_ms));
        ck_assert(json_member_uint64(stamp, "history_bytes", UINT64_MAX, &model->stamp.budget));
        const uint64_t bytes = hashmap_traits.key_history_bytes(state);
        hashmap_traits.attribute(state, &(struct machine_attribution){.by = model->stamp.by,
                                                                      .history_bytes = model->stamp.budget,
                                                                      .utc_ms = model->stamp.utc_ms});
        check_size(history, state, bytes);
    }
    history_stamps_check(history, entry);
}

static enum machine_verdict apply_write(struct history_sim *history, void *state, const struct raft_entry *entry,
                                        struct json_writer *result) {
    const enum machine_verdict verdict = apply_entry(state, entry, result);
    ck_assert(history_model_apply(&history->model, (struct json_span){entry->data, entry->size}) ==
              (verdict == MACHINE_DONE));
    return verdict;
}

enum machine_verdict history_sim_apply(struct history_sim *history, void *state, const struct raft_entry *entry,
                                       struct json_writer *result) {
    const struct history_model *model = &history->model;
    const struct json_span op = model_get_member((struct json_span){entry->data, entry->size}, "op");
    enum machine_verdict verdict;
    if (json_string_is(op, "purge")) {
        verdict = apply_purge(history, state, entry, result);
    } else {
        const size_t first_change = model->change_count;
        uint64_t bytes = hashmap_traits.key_history_bytes(state);
        verdict = (json_string_is(op, "revert") ? apply_revert : apply_write)(history, state, entry, result);
        for (size_t i = first_change; i < model->change_count; i++) {
            bytes += model_measure_change(&model->changes[i]);
        }
        check_size(history, state, bytes);
    }
    history_clients_check_result(history, entry->id.index,
                                 verdict == MACHINE_DONE ? get_text(result) : (struct json_span){});
    return verdict;
}

void history_sim_raise(struct history_sim *history, uint32_t level, raft_index index) {
    if (level >= MACHINE_LEVEL_HISTORY && history->model.began == 0) {
        history->model.began = index;
    }
}

void history_sim_expire(struct history_sim *history, struct json_span result) {
    struct json_cursor cursor = json_open(model_get_member(result, "expired"));
    for (struct json_span key; json_next_element(&cursor, &key);) {
        history_model_expire_key(&history->model, model_unquote(key));
    }
}

static void check_keys(const struct history_model *model, const void *state) {
    const struct key_source *source = hashmap_traits.key_source;
    ck_assert_msg(cow_tree_count(source->tree(state)) == model->keys.count,
                  "the state after %" PRIu64 " has other keys than the model", model->index);
    struct cow_cursor cursor = cow_cursor_seek(source->tree(state), "", 0, false);
    for (size_t i = 0; i < model->keys.count; i++) {
        const struct model_key *key = &model->keys.list[i];
        const struct key_entry found = source->decode(state, cow_cursor_next(&cursor));
        ck_assert_msg(model_spans_equal(found.key, key->name) && model_spans_equal(found.value, key->value) &&
                          (found.ttl_ms > 0) == key->has_ttl,
                      "the key %.*s differs from the model after %" PRIu64, (int)key->name.size, key->name.data,
                      model->index);
    }
}

void history_sim_check(struct history_sim *history, void *state, raft_index index) {
    history->model.index = index;
    check_keys(&history->model, state);
    history_digests_check(history, state, index);
    history_clients_check_queries(history, state, index);
    if (history->model.began != 0 &&
        (index == history->simulation->truth->committed || history_sim_pick(history, FULL_LISTING_RARITY) == 0)) {
        const struct listing all =
            history_queries_check_listing(history, state, (struct model_range){json_span_of(""), true});
        ck_assert_uint_le(all.bytes, hashmap_traits.key_history_bytes(state));
    }
}
