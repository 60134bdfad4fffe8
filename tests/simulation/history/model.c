#include "model.h"

#include "server/base/min_max.h"

constexpr uint64_t CHANGE_OVERHEAD_BYTES = 40;

/* -- Requests -- */

struct json_span model_get_member(struct json_span object, const char *name) {
    struct json_span member;
    return json_member(object, name, &member) ? member : (struct json_span){};
}

struct json_span model_unquote(struct json_span string) {
    return string.size == 0 ? string : (struct json_span){string.data + 1, string.size - 2};
}

struct model_range model_parse_range(struct json_span request) {
    const struct json_span prefix = model_get_member(request, "prefix");
    return (struct model_range){model_unquote(prefix.size > 0 ? prefix : model_get_member(request, "key")),
                                prefix.size > 0};
}

bool model_range_has(struct model_range range, struct json_span key) {
    key.size = range.is_prefix ? MIN(key.size, range.key.size) : key.size;
    return model_spans_equal(key, range.key);
}

bool model_range_overlaps(struct model_range range, const struct model_change *change) {
    return model_range_has(range, change->key) ||
           (change->kind == MODEL_PREFIX_DELETED && model_range_has((struct model_range){change->key, true}, range.key));
}

bool model_array_has(struct json_span array, struct json_span key) {
    if (array.size == 0) {
        return false;
    }
    struct json_cursor cursor = json_open(array);
    for (struct json_span element; json_next_element(&cursor, &element);) {
        if (model_spans_equal(model_unquote(element), key)) {
            return true;
        }
    }
    return false;
}

/* -- Keys -- */

static bool is_before(struct json_span left, struct json_span right) {
    const int order = memcmp(left.data, right.data, MIN(left.size, right.size));
    return order < 0 || (order == 0 && left.size < right.size);
}

const struct model_key *model_keys_find(const struct model_keys *keys, struct json_span name) {
    for (size_t i = 0; i < keys->count; i++) {
        if (model_spans_equal(keys->list[i].name, name)) {
            return &keys->list[i];
        }
    }
    return nullptr;
}

static void remove_key(struct model_keys *keys, struct json_span name) {
    const struct model_key *key = model_keys_find(keys, name);
    if (key != nullptr) {
        const size_t at = (size_t)(key - keys->list);
        keys->count--;
        memmove(&keys->list[at], &keys->list[at + 1], (keys->count - at) * sizeof *key);
    }
}

static void store_key(struct model_keys *keys, struct model_key key) {
    remove_key(keys, key.name);
    ck_assert_uint_lt(keys->count, MODEL_KEYS_MAX);
    size_t at = keys->count++;
    for (; at > 0 && is_before(key.name, keys->list[at - 1].name); at--) {
        keys->list[at] = keys->list[at - 1];
    }
    keys->list[at] = key;
}

/* Returns the value as the history sees it: a key with a TTL counts as absent. */
static struct json_span get_permanent_value(const struct model_key *key) {
    return key != nullptr && !key->has_ttl ? key->value : (struct json_span){};
}

/* -- Changes -- */

uint64_t model_measure_change(const struct model_change *change) {
    const uint64_t value_bytes = change->is_purged ? 0 : change->previous.size + change->value.size;
    return CHANGE_OVERHEAD_BYTES + change->key.size + change->stamp.by.size + value_bytes;
}

uint64_t history_model_measure_deletion(const struct history_model *model, struct model_range range, size_t by_size) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < model->keys.count; i++) {
        const struct model_key *key = &model->keys.list[i];
        if (model_range_has(range, key->name) && !key->has_ttl) {
            bytes += CHANGE_OVERHEAD_BYTES + key->name.size + by_size + key->value.size;
        }
    }
    return bytes;
}

static void record_change(struct history_model *model, struct model_change change) {
    if (model->began == 0) {
        return;
    }
    change.index = model->index;
    change.stamp = model->stamp;
    model->changes = memory_grow(model->changes, &model->change_capacity, model->change_count + 1, sizeof change);
    model->changes[model->change_count++] = change;
}

/* Writes a key, or deletes it if `value` is empty. */
static void write_key(struct history_model *model, struct json_span name, struct json_span value, bool has_ttl) {
    const struct model_key *old = model_keys_find(&model->keys, name);
    const bool is_sum =
        old != nullptr && old->is_sum && !has_ttl && model_spans_equal(get_permanent_value(old), value) && value.size > 0;
    const struct model_key key = {
        .name = name, .value = value, .has_ttl = has_ttl, .is_sum = is_sum, .written = model->index};
    const struct model_change change = {.kind = has_ttl           ? MODEL_EXPIRES
                                                : value.size == 0 ? MODEL_DELETED
                                                                  : MODEL_WRITTEN,
                                        .key = name,
                                        .previous = get_permanent_value(old),
                                        .value = get_permanent_value(&key),
                                        .sum_index = old != nullptr && old->is_sum && !old->has_ttl ? old->written : 0};
    if (!model_spans_equal(change.previous, change.value)) {
        record_change(model, change);
    }
    if (value.size == 0) {
        remove_key(&model->keys, name);
    } else {
        store_key(&model->keys, key);
    }
}

/* -- Commands -- */

static void delete_range(struct history_model *model, struct model_range range) {
    const bool is_too_large =
        range.is_prefix && history_model_measure_deletion(model, range, model->stamp.by.size) > model->stamp.budget / 2;
    if (is_too_large) {
        record_change(model, (struct model_change){.kind = MODEL_PREFIX_DELETED, .key = range.key});
    }
    for (size_t i = 0; i < model->keys.count;) {
        const struct json_span name = model->keys.list[i].name;
        if (!model_range_has(range, name)) {
            i++;
        } else if (is_too_large) {
            remove_key(&model->keys, name);
        } else {
            write_key(model, name, (struct json_span){}, false);
        }
    }
}

/* Returns false if the deletion names another number of keys than its range has. */
static bool has_expected_count(const struct history_model *model, struct model_range range, struct json_span command) {
    uint64_t count = 0;
    for (size_t i = 0; i < model->keys.count; i++) {
        count += model_range_has(range, model->keys.list[i].name);
    }
    uint64_t expected;
    return !json_member_uint64(command, "count", UINT32_MAX, &expected) || expected == count;
}

/* Returns false if the key holds no number. The clients' amounts are positive. */
static bool add_to_key(struct history_model *model, struct json_span name, struct json_span command) {
    const struct model_key *key = model_keys_find(&model->keys, name);
    uint64_t number = 0;
    uint64_t amount;
    ck_assert(json_member_uint64(command, "by", UINT32_MAX, &amount));
    if (key != nullptr && !json_number_uint64(key->value, UINT64_MAX, &number)) {
        return false;
    }
    char digits[24];
    char *sum = memory_text(digits, (size_t)snprintf(digits, sizeof digits, "%" PRIu64, number + amount));
    model->texts = memory_grow(model->texts, &model->text_capacity, model->text_count + 1, sizeof *model->texts);
    model->texts[model->text_count++] = sum;
    store_key(&model->keys, (struct model_key){.name = name,
                                               .value = json_span_of(sum),
                                               .has_ttl = key != nullptr && key->has_ttl,
                                               .is_sum = true,
                                               .written = model->index});
    return true;
}

/* Applies a command that is no txn. Returns false if it is rejected. */
static bool apply_step(struct history_model *model, struct json_span command) {
    const struct json_span op = model_get_member(command, "op");
    const struct model_range range = model_parse_range(command);
    const struct model_key *key = model_keys_find(&model->keys, range.key);
    const struct json_span current = key != nullptr ? key->value : (struct json_span){};
    const struct json_span value = model_get_member(command, "value");
    if (json_string_is(op, "add")) {
        return add_to_key(model, range.key, command);
    }
    if (json_string_is(op, "delete")) {
        if (has_expected_count(model, range, command)) {
            delete_range(model, range);
        }
    } else if (json_string_is(op, "touch")) {
        if (key != nullptr) {
            const raft_index written = key->written;
            write_key(model, range.key, current, true);
            store_key(&model->keys,
                      (struct model_key){.name = range.key, .value = current, .has_ttl = true, .written = written});
        }
    } else if (json_string_is(op, "cas")) {
        if (model_spans_equal(current, model_get_member(command, "expected"))) {
            write_key(model, range.key, value, false);
        }
    } else { /* put and set. The clients send untyped text only to a key that holds a number. */
        const bool has_ttl = model_get_member(command, "ttl_ms").size > 0 ||
                             (json_member_true(command, "keep_ttl") && key != nullptr && key->has_ttl);
        write_key(model, range.key, json_member_true(command, "untyped") ? model_unquote(value) : value, has_ttl);
    }
    return true;
}

bool history_model_apply(struct history_model *model, struct json_span command) {
    struct json_span steps;
    if (!json_member(command, "then", &steps)) {
        return apply_step(model, command);
    }
    const struct model_keys keys = model->keys;
    const size_t change_count = model->change_count;
    struct json_cursor cursor = json_open(steps);
    for (struct json_span step; json_next_element(&cursor, &step);) {
        if (!apply_step(model, step)) {
            model->keys = keys;
            model->change_count = change_count;
            return false;
        }
    }
    return true;
}

void history_model_expire_key(struct history_model *model, struct json_span name) {
    const struct model_key *key = model_keys_find(&model->keys, name);
    ck_assert_msg(key != nullptr && key->has_ttl, "the key %.*s expires without a TTL", (int)name.size, name.data);
    remove_key(&model->keys, name);
}

/* -- Revert and purge -- */

static bool is_concerned(const struct model_revert *revert, const struct model_change *change) {
    return model_range_overlaps(revert->range, change) &&
           (change->kind == MODEL_PREFIX_DELETED || !model_array_has(revert->except, change->key));
}

static raft_index find_first_index(const struct history_model *model, const struct model_revert *revert,
                                   struct json_span command) {
    uint64_t number;
    if (json_member_uint64(command, "before", UINT64_MAX, &number)) {
        return number;
    }
    ck_assert(json_member_uint64(command, "before_ms", UINT64_MAX, &number));
    for (size_t i = 0; i < model->change_count; i++) {
        if (model->changes[i].stamp.utc_ms >= number && is_concerned(revert, &model->changes[i])) {
            return model->changes[i].index;
        }
    }
    return UINT64_MAX;
}

void history_model_plan_revert(const struct history_model *model, struct json_span command,
                               struct model_revert *out_revert) {
    *out_revert = (struct model_revert){.range = model_parse_range(command), .except = model_get_member(command, "except")};
    out_revert->first = find_first_index(model, out_revert, command);
    out_revert->is_possible = out_revert->first > model->began;
    for (size_t i = model->change_count; i-- > 0 && model->changes[i].index >= out_revert->first;) {
        const struct model_change *change = &model->changes[i];
        if (!is_concerned(out_revert, change)) {
            continue;
        }
        if (change->is_purged || change->kind == MODEL_PREFIX_DELETED) {
            out_revert->is_possible = false;
        } else if (model_spans_equal(change->previous, get_permanent_value(model_keys_find(&model->keys, change->key)))) {
            remove_key(&out_revert->writes, change->key);
        } else {
            store_key(&out_revert->writes, (struct model_key){.name = change->key, .value = change->previous});
        }
    }
}

void history_model_revert(struct history_model *model, const struct model_revert *revert) {
    for (size_t i = 0; i < revert->writes.count; i++) {
        write_key(model, revert->writes.list[i].name, revert->writes.list[i].value, false);
    }
}

void history_model_purge(struct history_model *model, struct model_range range) {
    for (size_t i = 0; i < model->change_count; i++) {
        struct model_change *change = &model->changes[i];
        change->is_purged |= change->kind != MODEL_PREFIX_DELETED && model_range_has(range, change->key);
    }
}

void history_model_free(struct history_model *model) {
    for (size_t i = 0; i < model->text_count; i++) {
        free(model->texts[i]);
    }
    free(model->texts);
    free(model->changes);
}
