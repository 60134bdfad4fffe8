/* Executes the commands of `hashmap` except txn, and expires keys. */
#include "server/machine/hashmap/hashmap.h"

#include "server/base/memory.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/hashmap/key_history_revert.h"
#include "server/machine/hashmap/untyped.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

static const struct pair *find_pair(const struct hashmap *map, const struct operation_text *key) {
    return cow_tree_get(&map->now.tree, key->bytes, key->size);
}

/* Stores the command's value. Returns the replaced pair, like hashmap_put. */
static struct pair *store_value(struct hashmap *map, const struct hashmap_command *command) {
    return hashmap_put(map, hashmap_pair(map, command->key.bytes, command->key.size, command->value, command->ttl_ms));
}

static bool is_equal(struct hashmap *map, struct json_span expected, const struct pair *pair) {
    map->read_bytes += pair->value_size;
    return json_equal(expected, pair_value(pair));
}

static bool has_version(const struct hashmap_condition *condition, uint64_t modified) {
    if (condition->modified_any.data == NULL) {
        return modified == condition->modified;
    }
    uint64_t listed;
    struct json_cursor cursor = json_open(condition->modified_any);
    for (struct json_span element; json_next_element(&cursor, &element);) {
        if (json_number_uint64(element, UINT64_MAX, &listed) && listed == modified) {
            return true;
        }
    }
    return false;
}

static bool is_spared(const struct hashmap *map, bool unless_ttl, const struct pair *current) {
    return unless_ttl && map->strict && current != nullptr && hashmap_expires_ms(current) > 0;
}

bool hashmap_holds(struct hashmap *map, const struct hashmap_condition *condition, const struct pair *current) {
    if (is_spared(map, condition->unless_ttl, current)) {
        return false;
    }
    if (condition->absent.data != NULL && (current == NULL) != (json_type(condition->absent) == JSON_TRUE)) {
        return false;
    }
    if (condition->has_modified && (current == NULL || !has_version(condition, hashmap_modified(&map->now, current)))) {
        return false;
    }
    return condition->equals.data == NULL || (current != NULL && is_equal(map, condition->equals, current));
}

static void put_value(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    struct pair *previous = store_value(map, command);
    if (previous == NULL) {
        operation_say(result, "{}");
        return;
    }
    operation_write_last(result, "{\"previous\":", pair_value(previous));
    pair_release(previous);
}

static void compare_and_swap(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    const struct pair *current = find_pair(map, &command->key);
    bool expects_absent = command->expected.data == NULL;
    bool as_expected = current == NULL ? expects_absent : !expects_absent && is_equal(map, command->expected, current);
    if (as_expected) {
        pair_release(store_value(map, command));
        operation_say(result, "{\"swapped\":true}");
    } else if (current == NULL) {
        operation_say(result, "{\"swapped\":false}");
    } else {
        operation_write_last(result, "{\"swapped\":false,\"current\":", pair_value(current));
    }
}

static void remove_key(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    struct pair *previous = hashmap_take(map, command->key.bytes, command->key.size);
    if (previous == NULL) {
        operation_say(result, "{\"deleted\":false}");
        return;
    }
    operation_say(result, "{\"deleted\":true");
    if (!command->quiet || !map->now.extended) {
        operation_say(result, ",\"previous\":");
        operation_say_value(result, pair_value(previous));
    }
    operation_say(result, "}");
    pair_release(previous);
}

static void remove_prefix(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    const struct json_span prefix = {command->key.bytes, command->key.size};
    uint64_t expected;
    if (map->strict && command->count.size > 0 && json_number_uint64(command->count, UINT64_MAX, &expected) &&
        expected != key_walk_count(&map->now.tree, prefix)) {
        operation_say(result, "{\"deleted\":0,\"done\":false}");
        return;
    }
    uint64_t count = hashmap_take_prefix(map, prefix);
    operation_format(result, "{\"deleted\":%" PRIu64 "}", count);
}

/* Decodes the command's text and parses it like untyped_parse. The caller frees `*out_text`, which has the value. */
static enum json_type parse_text(const struct hashmap_command *command, char **out_text, struct json_span *out_value) {
    *out_text = memory_alloc(command->value.size);
    return untyped_parse((struct json_span){*out_text, json_string_decode(command->value, *out_text)}, out_value);
}

static const char *check_type(struct hashmap *map, struct hashmap_command *command) {
    cow_tree_find_place(&map->now.tree, command->key.bytes, command->key.size, &command->place);
    const bool is_untyped = command->untyped && map->strict && json_type(command->value) == JSON_STRING;
    const struct pair *current = is_untyped ? command->place.pair : nullptr;
    const enum json_type type = current != nullptr ? untyped_classify(pair_value(current)) : JSON_STRING;
    command->untyped = type != JSON_STRING;
    if (!command->untyped || is_spared(map, command->unless_ttl, current)) {
        return nullptr;
    }
    char *text;
    struct json_span value;
    const bool fits = parse_text(command, &text, &value) == type;
    free(text);
    return fits ? nullptr : untyped_describe_mismatch(type);
}

/* Stores the value of a set that check_type has accepted. */
static void store_typed(struct hashmap *map, const struct hashmap_command *command) {
    char *text = nullptr;
    struct json_span value = command->value;
    if (command->untyped) {
        (void)parse_text(command, &text, &value);
    }
    const struct pair *current = command->place.pair;
    const uint64_t kept_ms = command->keep_ttl && map->strict && current != nullptr ? hashmap_expires_ms(current) : 0;
    struct pair *pair = kept_ms > 0 ? hashmap_pair_of(command->key.bytes, command->key.size, value, map->index, kept_ms)
                                    : hashmap_pair(map, command->key.bytes, command->key.size, value, command->ttl_ms);
    pair_release(hashmap_put_at(map, &command->place, pair));
    free(text);
}

static void set_value(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    const struct pair *current = command->place.pair;
    if (is_spared(map, command->unless_ttl, current)) {
        operation_say(result, "{\"done\":false}");
    } else if (hashmap_holds(map, &command->condition, current)) {
        store_typed(map, command);
        operation_say(result, "{\"done\":true}");
    } else if (current == NULL) {
        operation_say(result, "{\"done\":false}");
    } else {
        operation_say(result, "{\"done\":false,\"current\":");
        operation_say_value(result, pair_value(current));
        operation_format(result, ",\"modified\":%" PRIu64 "}", hashmap_modified(&map->now, current));
    }
}

/* Gives a key a new expiry time. Creates a new pair, because a frozen view may share the old one. */
static void touch_key(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    const struct pair *current = find_pair(map, &command->key);
    if (current == NULL) {
        operation_say(result, "{\"found\":false}");
        return;
    }
    map->read_bytes += current->value_size;
    pair_release(
        hashmap_put(map, hashmap_pair_of(current->bytes, current->key_size, pair_value(current),
                                         hashmap_modified(&map->now, current), map->now.time_ms + command->ttl_ms)));
    operation_say(result, "{\"found\":true}");
}

/* -- The command add. A counter is an ordinary key whose value is a whole number. -- */

struct sum {
    const struct pair *current; /* Borrowed from the map; NULL if the key does not exist. */
    size_t size;                /* 0 after a failure. */
    char text[HASHMAP_COUNTER_SIZE_MAX + 1];
};

bool hashmap_read_counter(struct json_span value, int64_t *out_number) {
    size_t sign = value.size > 0 && value.data[0] == '-' ? 1 : 0;
    uint64_t magnitude;
    if (value.size > HASHMAP_COUNTER_SIZE_MAX ||
        !json_number_uint64((struct json_span){value.data + sign, value.size - sign}, (uint64_t)INT64_MAX + sign,
                            &magnitude)) {
        return false;
    }
    *out_number = sign > 0 && magnitude > 0 ? -(int64_t)(magnitude - 1) - 1 : (int64_t)magnitude;
    return true;
}

/* Adds the command's amount to the key's value, or to 0. Returns the reason why that is impossible, or NULL. */
static const char *compute_sum(const struct hashmap *map, const struct hashmap_command *command, struct sum *out_sum) {
    int64_t number = 0;
    *out_sum = (struct sum){.current = find_pair(map, &command->key)};
    if (out_sum->current != NULL && !hashmap_read_counter(pair_value(out_sum->current), &number)) {
        return json_type(pair_value(out_sum->current)) == JSON_STRING
                   ? "add needs a whole number, but the key holds a string; PUT /v1/kv stores a number only with "
                     "Content-Type: application/json"
                   : "add needs a key that is absent, or holds a whole number of 64 bits written in digits alone";
    }
    if (ckd_add(&number, number, command->by)) {
        return "the sum would leave the range from -9223372036854775808 to 9223372036854775807";
    }
    out_sum->size = (size_t)snprintf(out_sum->text, sizeof out_sum->text, "%" PRId64, number);
    return NULL;
}

static const char *check_sum(struct hashmap *map, struct hashmap_command *command) {
    struct sum sum;
    return compute_sum(map, command, &sum);
}

size_t hashmap_measure_sum(const struct hashmap *map, const struct hashmap_command *command) {
    struct sum sum;
    (void)compute_sum(map, command, &sum);
    return sum.size;
}

/* A counter keeps its expiry time, so that it can count the events of a fixed period. */
static void add_to_counter(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    struct sum sum;
    (void)compute_sum(map, command, &sum);
    const struct json_span value = {sum.text, sum.size};
    uint64_t expires_ms = sum.current != NULL ? hashmap_expires_ms(sum.current) : 0;
    if (expires_ms == 0 && command->ttl_ms > 0) {
        expires_ms = map->now.time_ms + command->ttl_ms;
    }
    /* The history records that a permanent counter gets a TTL: its value would otherwise vanish without a trace. */
    const uint64_t modified = map->history != nullptr && expires_ms == 0 ? map->index | HASHMAP_SUM_BIT : map->index;
    pair_release(hashmap_put(map, hashmap_pair_of(command->key.bytes, command->key.size, value, modified, expires_ms)));
    operation_write_last(result, "{\"value\":", value);
}

/* -- The table -- */

#define KEYED    (FORM_MEMBER(OP) | FORM_MEMBER(KEY))
#define PREFIXED (FORM_MEMBER(OP) | FORM_MEMBER(PREFIX) | FORM_MEMBER(ALL))

#define SET_EXAMPLE "{\"op\":\"set\",\"key\":\"k\",\"value\":2,\"ttl_ms\":60000,\"if\":{\"equals\":1}}"

#define REVERT_MEMBERS (FORM_MEMBER(BEFORE) | FORM_MEMBER(BEFORE_MS) | FORM_MEMBER(DRY_RUN) | FORM_MEMBER(EXCEPT))
#define REVERT_USAGE                                                                                                       \
    "It takes \"key\" or \"prefix\", \"before\" or \"before_ms\", \"dry_run\" and \"except\": "                            \
    "{\"op\":\"revert\",\"prefix\":\"p/\",\"before\":7,\"dry_run\":true}"
#define PURGE_USAGE "It takes only \"key\" or \"prefix\": {\"op\":\"purge\",\"key\":\"k\"}"

/* A released row never changes its level or its effect: nodes of that release would apply the command differently. A new
 * command gets the next feature level, and a new member takes effect from that level on. The first row that matches a
 * command applies. */
const struct hashmap_kind hashmap_kinds[] = {
    {.form = {.name = "put",
              .members = KEYED | FORM_MEMBER(VALUE),
              .usage = "It takes \"key\" and \"value\". For a TTL or a condition, use " SET_EXAMPLE},
     .level = 0,
     .required = FORM_MEMBER(VALUE),
     .run = put_value},
    {.form = {.name = "cas",
              .members = KEYED | FORM_MEMBER(VALUE) | FORM_MEMBER(EXPECTED),
              .usage = "It takes \"key\", \"value\" and \"expected\". For a TTL or another condition, use " SET_EXAMPLE},
     .level = 0,
     .required = FORM_MEMBER(VALUE),
     .run = compare_and_swap},
    {.form = {.name = "delete",
              .members = PREFIXED | FORM_MEMBER(QUIET) | FORM_MEMBER(COUNT),
              .usage = "It deletes all keys with the prefix: {\"op\":\"delete\",\"prefix\":\"p\"}. For a condition, use "
                       "{\"op\":\"txn\",\"if\":[{\"key\":\"k\",\"equals\":1}],\"then\":[...]}"},
     .level = MACHINE_LEVEL_EVENTS,
     .by_prefix = true,
     .run = remove_prefix},
    {.form = {.name = "delete",
              .members = KEYED | FORM_MEMBER(QUIET),
              .usage =
                  "It takes \"key\" and \"quiet\", or \"prefix\". For a condition, use "
                  "{\"op\":\"txn\",\"if\":[{\"key\":\"k\",\"equals\":1}],\"then\":[{\"op\":\"delete\",\"key\":\"k\"}]}"},
     .level = 0,
     .run = remove_key},
    {.form = {.name = "set",
              .members = KEYED | FORM_MEMBER(VALUE) | FORM_MEMBER(TTL) | FORM_MEMBER(IF) | FORM_MEMBER(UNTYPED) |
                         FORM_MEMBER(UNLESS_TTL) | FORM_MEMBER(KEEP_TTL),
              .usage = "Use {\"op\":\"set\",\"key\":\"k\",\"value\":1,\"ttl_ms\":60000,\"if\":{\"absent\":true}}; "
                       "\"if\" takes \"equals\", \"absent\" and \"modified\""},
     .level = 1,
     .required = FORM_MEMBER(VALUE),
     .find_obstacle = check_type,
     .run = set_value},
    {.form =
         {.name = "touch",
          .members = KEYED | FORM_MEMBER(TTL),
          .usage =
              "It takes \"key\" and \"ttl_ms\". For a condition, use {\"op\":\"txn\",\"if\":[{\"key\":\"k\",\"equals\":1}],"
              "\"then\":[{\"op\":\"touch\",\"key\":\"k\",\"ttl_ms\":60000}]}"},
     .level = 1,
     .required = FORM_MEMBER(TTL),
     .run = touch_key},
    {.form = {.name = "txn",
              .members = FORM_MEMBER(OP) | FORM_MEMBER(IF) | FORM_MEMBER(THEN) | FORM_MEMBER(ELSE),
              .usage = "Use {\"op\":\"txn\",\"if\":[{\"key\":\"k\",\"equals\":1}],"
                       "\"then\":[{\"op\":\"set\",\"key\":\"k\",\"value\":2,\"ttl_ms\":60000}],\"else\":[]}"},
     .level = 1},
    {.form =
         {.name = "add",
          .members = KEYED | FORM_MEMBER(BY) | FORM_MEMBER(TTL),
          .usage =
              "It takes \"key\", \"by\" and \"ttl_ms\". For a condition, use "
              "{\"op\":\"txn\",\"if\":[{\"key\":\"k\",\"equals\":1}],\"then\":[{\"op\":\"add\",\"key\":\"k\",\"by\":1}]}"},
     .level = MACHINE_LEVEL_EVENTS,
     .required = FORM_MEMBER(BY),
     .find_obstacle = check_sum,
     .run = add_to_counter},
    {.form = {.name = "revert", .members = PREFIXED | REVERT_MEMBERS, .usage = REVERT_USAGE},
     .level = MACHINE_LEVEL_HISTORY,
     .by_prefix = true,
     .run_alone = key_history_revert},
    {.form = {.name = "revert", .members = KEYED | REVERT_MEMBERS, .usage = REVERT_USAGE},
     .level = MACHINE_LEVEL_HISTORY,
     .run_alone = key_history_revert},
    {.form = {.name = "purge", .members = PREFIXED, .usage = PURGE_USAGE},
     .level = MACHINE_LEVEL_HISTORY,
     .by_prefix = true,
     .run_alone = key_history_purge},
    {.form = {.name = "purge", .members = KEYED, .usage = PURGE_USAGE},
     .level = MACHINE_LEVEL_HISTORY,
     .run_alone = key_history_purge},
    {.form = {.name = NULL}},
};

void hashmap_run(struct hashmap *map, const struct hashmap_command *command, struct machine_output result) {
    command->kind->run(map, command, result);
}

void hashmap_expire(struct hashmap *map, struct machine_output result) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_array_begin(&writer, "expired");
    for (int expired = 0; expired < HASHMAP_EXPIRE_KEYS_MAX && map->dues.count > 0; expired++) {
        const struct hashmap_expiry_item *first = &map->dues.heap[0];
        if (first->expires_ms > map->now.time_ms) {
            break;
        }
        struct pair *pair = hashmap_take(map, first->pair->bytes, first->pair->key_size);
        json_write_string(&writer, pair->bytes, pair->key_size);
        pair_release(pair);
    }
    json_write_array_end(&writer);
    json_write_object_end(&writer);
    operation_say_value(result, (struct json_span){.data = writer.data, .size = writer.size});
    json_writer_discard(&writer);
}
