/* A condition on one key of a built-in state machine, for which a write can wait (server/node/waiter.h). It only delays the
 * write: `apply` still decides by the command's own condition. */
#ifndef RAFTD_MACHINE_KEY_CONDITION_H
#define RAFTD_MACHINE_KEY_CONDITION_H

#include "server/json/json.h"
#include "server/machine/key_source.h"

constexpr size_t KEY_CONDITION_VALUE_BYTES_MAX = 4096; /* The leader keeps a copy for each waiter. */

enum key_condition_kind {
    KEY_CONDITION_ABSENT,
    KEY_CONDITION_PRESENT,
    KEY_CONDITION_MODIFIED,
    KEY_CONDITION_NOT_MODIFIED,
    KEY_CONDITION_EQUALS,
    KEY_CONDITION_KINDS
};

struct key_condition {
    struct json_span key; /* Any bytes. */
    enum key_condition_kind kind;
    uint64_t modified;      /* For MODIFIED and NOT_MODIFIED; as in struct key_entry. */
    struct json_span value; /* For EQUALS: scanned JSON. Only a state machine whose values are JSON may get this kind. */
};

/* `entry` is nullptr if the key does not exist. */
static inline bool key_condition_holds(const struct key_condition *condition, const struct key_entry *entry) {
    if (entry == nullptr) {
        return condition->kind == KEY_CONDITION_ABSENT || condition->kind == KEY_CONDITION_NOT_MODIFIED;
    }
    switch (condition->kind) {
    case KEY_CONDITION_PRESENT:
        return true;
    case KEY_CONDITION_MODIFIED:
        return entry->modified == condition->modified;
    case KEY_CONDITION_NOT_MODIFIED:
        return entry->modified != condition->modified;
    case KEY_CONDITION_EQUALS:
        return json_equal(condition->value, entry->value);
    default:
        return false;
    }
}

#endif
