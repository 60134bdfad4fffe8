#include "server/machine/service/effects.h"

#include "server/base/min_max.h"
#include "server/machine/hashmap/hashmap.h"

/* -- The format -- */

static bool is_named(struct json_span name, const char *text) {
    return json_string_may_be(name, text) && json_string_is(name, text);
}

static bool is_absent_or(struct json_span member, enum json_type type) {
    return member.size == 0 || json_type(member) == type;
}

bool effects_parse(struct json_span object, struct effects *out_effects) {
    *out_effects = (struct effects){0};
    if (object.size == 0 || json_type(object) != JSON_OBJECT) {
        return false;
    }
    struct json_span name;
    struct json_span value;
    for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &value);) {
        if (is_named(name, "command")) {
            out_effects->command = value;
        } else if (is_named(name, "base")) {
            out_effects->has_base = json_number_uint64(value, UINT64_MAX, &out_effects->base);
        } else if (is_named(name, "result")) {
            out_effects->result = value;
        } else if (is_named(name, "put")) {
            out_effects->puts = value;
        } else if (is_named(name, "delete")) {
            out_effects->deletes = value;
        } else if (is_named(name, "expire")) {
            out_effects->expiries = value;
        } else if (is_named(name, "schedule")) {
            out_effects->schedules = value;
        } else if (is_named(name, "timer")) {
            out_effects->timer = value;
        } else if (is_named(name, "refused")) {
            out_effects->refused = value;
        } else if (is_named(name, "refusal")) {
            out_effects->refusal = value;
        } else if (is_named(name, "invalid")) {
            out_effects->is_invalid = json_type(value) == JSON_TRUE;
        }
    }
    return is_absent_or(out_effects->refused, JSON_STRING) && is_absent_or(out_effects->refusal, JSON_OBJECT) &&
           is_absent_or(out_effects->deletes, JSON_ARRAY) && is_absent_or(out_effects->puts, JSON_OBJECT) &&
           is_absent_or(out_effects->expiries, JSON_OBJECT) && is_absent_or(out_effects->schedules, JSON_OBJECT);
}

static void write_optional(struct json_writer *writer, const char *name, struct json_span value) {
    if (value.size > 0) {
        json_write_member_value(writer, name, value);
    }
}

void effects_write(const struct effects *effects, struct json_writer *writer) {
    json_write_object_begin(writer);
    write_optional(writer, "command", effects->command);
    if (effects->has_base) {
        json_write_member_uint64(writer, "base", effects->base);
    }
    write_optional(writer, "timer", effects->timer);
    write_optional(writer, "result", effects->result);
    write_optional(writer, "refused", effects->refused);
    write_optional(writer, "refusal", effects->refusal);
    write_optional(writer, "delete", effects->deletes);
    write_optional(writer, "put", effects->puts);
    write_optional(writer, "expire", effects->expiries);
    write_optional(writer, "schedule", effects->schedules);
    json_write_object_end(writer);
}

struct json_span effects_find_command(struct json_span data) {
    if (json_type(data) != JSON_OBJECT) {
        return (struct json_span){0};
    }
    /* The command is the first member, so each watch of the log skips the changes. */
    struct json_cursor cursor = json_open(data);
    struct json_span name;
    struct json_span value;
    return json_next_member(&cursor, &name, &value) && json_string_is(name, "command") ? value : (struct json_span){0};
}

bool effects_decode_key(struct json_span literal, struct operation_text *out_key) {
    if (json_type(literal) != JSON_STRING || literal.size > sizeof out_key->bytes) {
        return false;
    }
    out_key->size = json_string_decode(literal, out_key->bytes);
    return out_key->size <= PAIR_KEY_SIZE_MAX;
}

static bool has_handler_changes(const struct effects *effects) {
    return effects->deletes.size + effects->puts.size + effects->expiries.size + effects->schedules.size > 0;
}

bool effects_has_changes(const struct effects *effects) {
    return effects->timer.size > 0 || has_handler_changes(effects);
}

/* -- Validation -- */

/* A message may have a few more levels than a snapshot or a response allows for a value. */
static bool is_too_deep(struct json_span value) {
    struct json_span scanned;
    return value.size > 2 * (size_t)JSON_DEPTH_MAX && !json_scan(value.data, value.size, &scanned, NULL);
}

/* Computes the expiry time of a pair, where 0 means never. Returns false if `ttl` is invalid. */
static bool find_expiry(struct json_span ttl, uint64_t time_ms, uint64_t *out_expires_ms) {
    uint64_t ttl_ms;
    const bool is_number = json_number_uint64(ttl, EFFECTS_TTL_MS_MAX, &ttl_ms);
    *out_expires_ms = is_number ? MAX(time_ms + ttl_ms, 1) : 0;
    return is_number || json_type(ttl) == JSON_NULL;
}

static const char *check_changes(const struct effects *effects) {
    static const char invalid_key[] = "a key that is not a string of at most 4096 bytes";
    struct operation_text key;
    struct json_span name;
    struct json_span value;
    uint64_t expires_ms;
    for (struct json_cursor cursor = json_open_optional(effects->deletes); json_next_element(&cursor, &name);) {
        if (!effects_decode_key(name, &key)) {
            return invalid_key;
        }
    }
    for (struct json_cursor cursor = json_open_optional(effects->puts); json_next_member(&cursor, &name, &value);) {
        if (!effects_decode_key(name, &key)) {
            return invalid_key;
        }
        if (is_too_deep(value)) {
            return "a value of more than 512 levels";
        }
    }
    for (struct json_cursor cursor = json_open_optional(effects->expiries); json_next_member(&cursor, &name, &value);) {
        if (!find_expiry(value, 0, &expires_ms)) {
            return "an expiry that is neither null nor a whole number from 0 to 10^15";
        }
    }
    for (struct json_cursor cursor = json_open_optional(effects->schedules); json_next_member(&cursor, &name, &value);) {
        uint64_t at_ms;
        if (!json_number_uint64(value, EFFECTS_AT_MS_MAX, &at_ms)) {
            return "a timer whose time is not a whole number from 0 to 10^15";
        }
    }
    return NULL;
}

const char *effects_check(const struct effects *effects) {
    if ((effects->result.size > 0) == (effects->refused.size > 0)) {
        return "an outcome that does not have either \"result\" or \"refused\"";
    }
    if (effects->refused.size > 0 && has_handler_changes(effects)) {
        return "a refusal that has changes";
    }
    if (is_too_deep(effects->result) || is_too_deep(effects->refusal)) {
        return "an outcome of more than 512 levels";
    }
    return check_changes(effects);
}

/* -- Changes -- */

static const struct pair *find_pair(const struct effects_target *target, struct json_span literal) {
    struct operation_text key;
    return effects_decode_key(literal, &key) ? target->get(target->context, (struct json_span){key.bytes, key.size}) : NULL;
}

static void apply_put(const struct effects_target *target, uint64_t index, struct json_span name, struct json_span value) {
    struct operation_text key;
    if (effects_decode_key(name, &key) && !is_too_deep(value)) {
        const struct pair *previous = target->get(target->context, (struct json_span){key.bytes, key.size});
        const uint64_t expires_ms = previous != NULL ? hashmap_raw_expiry(previous) : 0;
        target->put(target->context, previous, hashmap_pair_of(key.bytes, key.size, value, index, expires_ms));
    }
}

static void apply_delete(const struct effects_target *target, struct json_span name) {
    const struct pair *previous = find_pair(target, name);
    if (previous != NULL) {
        target->remove(target->context, previous);
    }
}

/* Replaces the expiry or timer of a key, if the key exists. */
static void apply_time(const struct effects_target *target, uint64_t index, struct json_span name, uint64_t expires_ms) {
    const struct pair *previous = find_pair(target, name);
    if (previous != NULL) {
        target->put(target->context, previous,
                    hashmap_pair_of(previous->bytes, previous->key_size, pair_value(previous), index, expires_ms));
    }
}

void effects_apply(const struct effects *effects, uint64_t index, uint64_t time_ms, const struct effects_target *target) {
    struct json_span name;
    struct json_span value;
    if (effects->timer.size > 0) {
        apply_delete(target, effects->timer);
    }
    for (struct json_cursor cursor = json_open_optional(effects->deletes); json_next_element(&cursor, &name);) {
        apply_delete(target, name);
    }
    for (struct json_cursor cursor = json_open_optional(effects->puts); json_next_member(&cursor, &name, &value);) {
        apply_put(target, index, name, value);
    }
    for (struct json_cursor cursor = json_open_optional(effects->expiries); json_next_member(&cursor, &name, &value);) {
        uint64_t expires_ms;
        if (find_expiry(value, time_ms, &expires_ms)) {
            apply_time(target, index, name, expires_ms);
        }
    }
    for (struct json_cursor cursor = json_open_optional(effects->schedules); json_next_member(&cursor, &name, &value);) {
        uint64_t at_ms;
        if (json_number_uint64(value, EFFECTS_AT_MS_MAX, &at_ms)) {
            apply_time(target, index, name, at_ms | HASHMAP_TIMER_BIT);
        }
    }
}
