/* Compares `hashmap` at level 1 with a naive model, under random commands: TTLs, conditions, transactions, expiry entries
 * at any time, and occasional restarts from a snapshot. */

#include "tests/support/check_main.h"
#include "tests/support/short_form.h"
#include "tests/unit/server/machine/driver.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum { KEYS = 40, VALUES = 5, STEPS = 4000, TEXT_SIZE = 4000 };

struct model_key {
    int value; /* -1 if the key does not exist. */
    uint64_t modified;
    uint64_t expires_ms; /* 0: never. */
};

struct model {
    struct model_key keys[KEYS];
    uint64_t index;
    uint64_t time_ms;
};

/* A buffer to which text is appended. */
struct text {
    char bytes[TEXT_SIZE];
    size_t size;
};

static void append_text(struct text *text, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void append_text(struct text *text, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(text->bytes + text->size, sizeof text->bytes - text->size, format, arguments);
    va_end(arguments);
    ck_assert(size >= 0 && (size_t)size < sizeof text->bytes - text->size);
    text->size += (size_t)size;
}

/* -- Conditions: generated, and evaluated on the model -- */

static bool draw_condition(const struct model_key *key, uint64_t *seed, struct text *command) {
    int value = (int)(draw(seed) % VALUES);
    uint64_t modified = draw(seed) % 2 == 0 ? key->modified : draw(seed) % 100;
    switch (draw(seed) % 3) {
    case 0:
        append_text(command, "\"equals\":%d", value);
        return key->value == value;
    case 1:
        append_text(command, "\"absent\":true");
        return key->value == -1;
    default:
        append_text(command, "\"modified\":%" PRIu64, modified);
        return key->value != -1 && key->modified == modified;
    }
}

/* -- Commands: each function writes a command and its expected result, and updates the model -- */

static void store_in_model(struct model *model, struct model_key *key, int value, uint64_t ttl_ms) {
    *key = (struct model_key){value, model->index, ttl_ms > 0 ? model->time_ms + ttl_ms : 0};
}

static void draw_put(struct model *model, unsigned number, uint64_t *seed, struct text *command,
                     struct text *expected_result) {
    struct model_key *key = &model->keys[number];
    int value = (int)(draw(seed) % VALUES);
    append_text(command, "{\"op\":\"put\",\"key\":\"%u\",\"value\":%d}", number, value);
    append_text(expected_result, key->value == -1 ? "{}" : "{\"previous\":%d}", key->value);
    store_in_model(model, key, value, 0);
}

static void draw_set(struct model *model, unsigned number, uint64_t *seed, struct text *command,
                     struct text *expected_result) {
    struct model_key *key = &model->keys[number];
    int value = (int)(draw(seed) % VALUES);
    uint64_t ttl_ms = draw(seed) % 3 == 0 ? 0 : 1 + draw(seed) % 50;
    bool holds = true;
    append_text(command, "{\"op\":\"set\",\"key\":\"%u\",\"value\":%d", number, value);
    if (ttl_ms > 0) {
        append_text(command, ",\"ttl_ms\":%" PRIu64, ttl_ms);
    }
    if (draw(seed) % 2 == 0) {
        append_text(command, ",\"if\":{");
        holds = draw_condition(key, seed, command);
        append_text(command, "}");
    }
    append_text(command, "}");
    if (holds) {
        append_text(expected_result, "{\"done\":true}");
        store_in_model(model, key, value, ttl_ms);
    } else if (key->value == -1) {
        append_text(expected_result, "{\"done\":false}");
    } else {
        append_text(expected_result, "{\"done\":false,\"current\":%d,\"modified\":%" PRIu64 "}", key->value, key->modified);
    }
}

static void draw_touch(struct model *model, unsigned number, uint64_t *seed, struct text *command,
                       struct text *expected_result) {
    struct model_key *key = &model->keys[number];
    uint64_t ttl_ms = 1 + draw(seed) % 50;
    append_text(command, "{\"op\":\"touch\",\"key\":\"%u\",\"ttl_ms\":%" PRIu64 "}", number, ttl_ms);
    append_text(expected_result, "{\"found\":%s}", key->value == -1 ? "false" : "true");
    if (key->value != -1) {
        key->expires_ms = model->time_ms + ttl_ms;
    }
}

static void draw_delete(struct model *model, unsigned number, uint64_t *seed, struct text *command,
                        struct text *expected_result) {
    struct model_key *key = &model->keys[number];
    (void)seed;
    append_text(command, "{\"op\":\"delete\",\"key\":\"%u\"}", number);
    append_text(expected_result, key->value == -1 ? "{\"deleted\":false}" : "{\"deleted\":true,\"previous\":%d}",
                key->value);
    *key = (struct model_key){.value = -1};
}

static void draw_single(struct model *model, uint64_t *seed, struct text *command, struct text *expected_result) {
    static void (*const kinds[])(struct model *, unsigned, uint64_t *, struct text *,
                                 struct text *) = {draw_put, draw_set, draw_set, draw_touch, draw_delete};
    kinds[draw(seed) % 5](model, (unsigned)(draw(seed) % KEYS), seed, command, expected_result);
}

/* The branch that must not run deletes a key, so running it by mistake would show. */
static void draw_txn(struct model *model, uint64_t *seed, struct text *command, struct text *expected_result) {
    bool holds = true;
    append_text(command, "{\"op\":\"txn\",\"if\":[");
    for (uint64_t i = draw(seed) % 3; i > 0; i--) {
        unsigned number = (unsigned)(draw(seed) % KEYS);
        append_text(command, "{\"key\":\"%u\",", number);
        holds = draw_condition(&model->keys[number], seed, command) && holds;
        append_text(command, i == 1 ? "}" : "},");
    }
    append_text(command, "],\"%s\":[{\"op\":\"delete\",\"key\":\"1\"}],\"%s\":[", holds ? "else" : "then",
                holds ? "then" : "else");
    append_text(expected_result, "{\"succeeded\":%s,\"results\":[", holds ? "true" : "false");
    for (uint64_t i = draw(seed) % 5; i > 0; i--) {
        draw_single(model, seed, command, expected_result);
        append_text(command, i == 1 ? "" : ",");
        append_text(expected_result, i == 1 ? "" : ",");
    }
    append_text(command, "]}");
    append_text(expected_result, "]}");
}

/* -- Time -- */

static struct model_key *next_due(struct model *model) {
    struct model_key *first = NULL;
    for (unsigned i = 0; i < KEYS; i++) {
        struct model_key *key = &model->keys[i];
        if (key->value != -1 && key->expires_ms > 0 && (first == NULL || key->expires_ms < first->expires_ms)) {
            first = key;
        }
    }
    return first;
}

static void expire_keys(struct driver *map, struct model *model) {
    for (struct model_key *key; (key = next_due(model)) != NULL && key->expires_ms <= model->time_ms;) {
        *key = (struct model_key){.value = -1};
    }
    driver_expire(map);
    model->index = map->index;
}

/* -- Comparing -- */

/* Compares the result of a get for each key with the model, ignoring the current time. */
static void assert_keys_match(struct driver *map, const struct model *model, const struct model *before) {
    for (unsigned i = 0; i < KEYS; i++) {
        const struct model_key *key = &model->keys[i];
        struct text query = {.size = 0}, expected = {.size = 0};
        append_text(&query, "{\"op\":\"get\",\"key\":\"%u\",\"meta\":true}", i);
        if (key->value == -1) {
            append_text(&expected, "{\"found\":false");
        } else {
            append_text(&expected, "{\"found\":true,\"value\":%d,\"modified\":%" PRIu64, key->value, key->modified);
        }
        if (key->value != -1 && key->expires_ms > 0) {
            append_text(&expected, ",\"expires_ms\":%" PRIu64, key->expires_ms);
        }
        append_text(&expected, ",\"now_ms\":%" PRIu64 "}", model->time_ms);
        ck_assert_str_eq(driver_query(map, query.bytes), expected.bytes);
        const struct model_key *old = &before->keys[i];
        if (key->value != old->value || key->modified != old->modified || key->expires_ms != old->expires_ms) {
            ck_assert(map->machine->may_have_changed(map->state, query.bytes, query.size, before->index));
        }
    }
    const struct model_key *first = next_due((struct model *)(uintptr_t)model);
    ck_assert_uint_eq(map->machine->due(map->state), first == NULL ? UINT64_MAX : first->expires_ms);
}

/* Replaces the state with one restored from its own snapshot. */
static void restart_from_snapshot(struct driver *map) {
    struct bytes snapshot = driver_snapshot(map);
    map->machine->destroy(map->state);
    map->state = map->machine->create();
    ck_assert(driver_restore(map, snapshot.data, snapshot.size, SIZE_MAX));
    bytes_free(&snapshot);
}

START_TEST(random_commands_agree_with_a_naive_map) {
    struct driver map = driver_create(machine_hashmap());
    struct model model = {.time_ms = 0};
    uint64_t seed = 1000 + (uint64_t)_i;
    for (unsigned i = 0; i < KEYS; i++) {
        model.keys[i].value = -1;
    }
    driver_raise(&map);
    for (int step = 0; step < STEPS; step++) {
        struct model before = model;
        before.index = map.index;
        model.time_ms += draw(&seed) % 4;
        driver_advance(&map, model.time_ms);
        uint64_t kind = draw(&seed) % 20;
        if (kind < 4) {
            expire_keys(&map, &model);
        } else {
            struct text command = {.size = 0}, expected_result = {.size = 0};
            model.index = map.index + 1;
            (kind < 8 ? draw_txn : draw_single)(&model, &seed, &command, &expected_result);
            ck_assert_msg(strcmp(driver_apply(&map, command.bytes), expected_result.bytes) == 0, "%s\n%s\n%s",
                          command.bytes, map.result.data, expected_result.bytes);
        }
        if (kind == 19) {
            restart_from_snapshot(&map);
        }
        assert_keys_match(&map, &model, &before);
    }
    driver_destroy(&map);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, random_commands_agree_with_a_naive_map, 0, is_short_form() ? 2 : 8);
}

CHECK_MAIN(add_tests)
