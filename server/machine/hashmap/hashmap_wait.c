/* Finds the condition for which a command of `hashmap` can wait. */
#include "server/machine/hashmap/hashmap.h"

#include "server/machine/key_condition.h"

/* Returns false unless the condition has exactly one test. */
static bool convert_condition(const struct hashmap_condition *condition, struct key_condition *out_condition) {
    const bool has_absent = condition->absent.data != nullptr;
    const bool has_equals = condition->equals.data != nullptr;
    if (has_absent + has_equals + condition->has_modified != 1 || condition->modified_any.data != nullptr ||
        condition->unless_ttl) {
        return false;
    }
    if (has_absent) {
        out_condition->kind = json_type(condition->absent) == JSON_TRUE ? KEY_CONDITION_ABSENT : KEY_CONDITION_PRESENT;
    } else if (has_equals) {
        out_condition->kind = KEY_CONDITION_EQUALS;
        out_condition->value = condition->equals;
    } else {
        out_condition->kind = KEY_CONDITION_MODIFIED;
        out_condition->modified = condition->modified;
    }
    return true;
}

/* Returns false unless the txn has one condition, and does nothing if that fails. */
static bool read_txn(const struct hashmap_command *command, struct operation_text *out_key,
                     struct key_condition *out_condition) {
    struct json_cursor conditions = json_open_optional(command->conditions);
    struct json_cursor otherwise = json_open_optional(command->otherwise);
    struct json_span first;
    struct json_span other;
    if (!json_next_element(&conditions, &first) || json_next_element(&conditions, &other) ||
        json_next_element(&otherwise, &other)) {
        return false;
    }
    struct hashmap_condition condition;
    hashmap_read_condition(first, &condition, out_key);
    return convert_condition(&condition, out_condition);
}

static bool read_command(const struct hashmap_command *command, struct operation_text *out_key,
                         struct key_condition *out_condition) {
    if (hashmap_is_txn(command->kind)) {
        return read_txn(command, out_key, out_condition);
    }
    *out_key = command->key;
    if ((command->kind->form.members & FORM_MEMBER(EXPECTED)) != 0) {
        out_condition->kind = command->expected.data != nullptr ? KEY_CONDITION_EQUALS : KEY_CONDITION_ABSENT;
        out_condition->value = command->expected;
        return true;
    }
    return !command->unless_ttl && convert_condition(&command->condition, out_condition);
}

bool hashmap_find_condition(struct json_span text, struct operation_text *out_key, struct key_condition *out_condition) {
    struct hashmap_command command = {};
    *out_condition = (struct key_condition){};
    if (hashmap_read(text.data, text.size, &command, operation_nowhere()) == MACHINE_REFUSED ||
        !read_command(&command, out_key, out_condition)) {
        return false;
    }
    out_condition->key = (struct json_span){out_key->bytes, out_key->size};
    return true;
}
