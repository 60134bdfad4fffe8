/* Drives a `hashmap` that has a history. */
#ifndef RAFTD_TESTS_MACHINE_KEY_HISTORY_H
#define RAFTD_TESTS_MACHINE_KEY_HISTORY_H

#include "server/machine/hashmap/hashmap.h"
#include "server/machine/hashmap/key_history.h"
#include "tests/unit/server/machine/driver.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define SET(key, value)      "{\"op\":\"set\",\"key\":\"" key "\",\"value\":" value "}"
#define LEASE(key, value)    SET(key, value ",\"ttl_ms\":1000")
#define TOUCH(key)           "{\"op\":\"touch\",\"key\":\"" key "\",\"ttl_ms\":1000}"
#define ADD(key)             "{\"op\":\"add\",\"key\":\"" key "\",\"by\":1}"
#define TXN(commands)        "{\"op\":\"txn\",\"then\":[" commands "]}"
#define KEY(key)             "\"key\":\"" key "\""
#define PREFIX(prefix)       "\"prefix\":\"" prefix "\""
#define ALL_KEYS             PREFIX("") ",\"all\":true"
#define DELETE(range)        "{\"op\":\"delete\"," range "}"
#define HISTORY(range)       "{\"op\":\"history\"," range "}"
#define REVERTIBLE(range)    "{\"op\":\"revertible\"," range "}"
#define REVERT(range, since) "{\"op\":\"revert\"," range "," since "}"
#define PURGE(range)         "{\"op\":\"purge\"," range "}"
#define LIST                 "{\"op\":\"list\",\"limit\":1000}"

enum { LARGE_BUDGET = 1 << 20 };

static inline void stamp(struct driver *map, const char *author, uint64_t utc_ms, uint64_t budget) {
    hashmap_traits.attribute(
        map->state, &(struct machine_attribution){.by = json_span_of(author), .history_bytes = budget, .utc_ms = utc_ms});
}

/* The first command has the index 2, the author "ann" and the time 1000. */
static inline struct driver create_map(uint64_t budget) {
    struct driver map = driver_create(machine_hashmap());
    map.machine->raise(map.state, MACHINE_LEVEL_HISTORY, ++map.index);
    stamp(&map, "ann", 1000, budget);
    return map;
}

/* Returns a text that lasts until the next call. */
[[gnu::format(printf, 1, 2)]] static inline const char *format(const char *pattern, ...) {
    static char text[128 * 1024];
    va_list arguments;
    va_start(arguments, pattern);
    ck_assert(vsnprintf(text, sizeof text, pattern, arguments) < (int)sizeof text);
    va_end(arguments);
    return text;
}

static inline void check_has(const char *text, const char *part) {
    ck_assert_msg(strstr(text, part) != nullptr, "%.600s lacks %s", text, part);
}

static inline uint64_t read_number(const char *object, const char *name) {
    uint64_t number;
    ck_assert_msg(json_member_uint64(json_span_of(object), name, UINT64_MAX, &number), "%.600s lacks %s", object, name);
    return number;
}

static inline size_t count_parts(const char *text, const char *part) {
    size_t count = 0;
    for (; (text = strstr(text, part)) != nullptr; text++) {
        count++;
    }
    return count;
}

/* Requires that the state rejects a valid command and stays as it is. Returns the error. */
static inline const char *apply_rejected(struct driver *map, const char *command) {
    struct bytes before = driver_snapshot(map);
    map->result.size = 0;
    ck_assert_int_eq(map->machine->check(command, strlen(command), operation_nowhere()), MACHINE_DONE);
    ck_assert_int_eq(map->machine->apply(map->state, ++map->index, command, strlen(command), bytes_output(&map->result)),
                     MACHINE_REFUSED);
    struct bytes after = driver_snapshot(map);
    ck_assert(bytes_equal(&before, &after));
    bytes_free(&before);
    bytes_free(&after);
    return map->result.data;
}

#endif
