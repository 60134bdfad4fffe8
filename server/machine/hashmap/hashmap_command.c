/* Commands of `hashmap`: read the same way before they enter the log and when they are applied. */
#include "server/machine/hashmap/hashmap.h"

#include "server/base/memory.h"
#include "server/machine/hashmap/key_history_walk.h"

#include <stdlib.h>

/* Returns the row of a command, or NULL. A "key" wins over a "prefix", which earlier versions ignored in their logs. */
static const struct hashmap_kind *find_kind(const struct hashmap_kind *kinds, const struct operation *operation) {
    bool by_prefix = operation_is_set(operation, OPERATION_PREFIX) && !operation_is_set(operation, OPERATION_KEY);
    for (const struct hashmap_kind *kind = kinds; kind->form.name != NULL; kind++) {
        if ((by_prefix || !kind->by_prefix) && operation_is(operation, kind->form.name)) {
            return kind;
        }
    }
    return NULL;
}

/* -- Members -- */

static bool is_true(const struct operation *operation, enum operation_member member) {
    return operation_has(operation, member) && json_type(operation->members[member]) == JSON_TRUE;
}

static bool is_flag(const struct operation *operation, enum operation_member member) {
    return !operation_is_set(operation, member) || is_true(operation, member) ||
           json_type(operation->members[member]) == JSON_FALSE;
}

static enum machine_verdict read_ttl(const struct operation *operation, bool needed, uint64_t *out_ttl_ms,
                                     struct machine_output why) {
    _Static_assert(HASHMAP_TTL_MS_MAX == 3153600000000, "the sentence below names the limit");
    struct json_span ttl = operation->members[OPERATION_TTL];
    *out_ttl_ms = 0;
    if (ttl.data == NULL && !needed) {
        return MACHINE_DONE;
    }
    if (ttl.data == NULL || json_type(ttl) != JSON_NUMBER || !json_number_uint64(ttl, HASHMAP_TTL_MS_MAX, out_ttl_ms) ||
        *out_ttl_ms == 0) {
        operation_set_cause(why, (struct cause){.limit = LIMIT_TTL});
        return operation_refuse(
            why, "\"ttl_ms\" must be a whole number of milliseconds from 1 to 3153600000000, written in digits alone");
    }
    return MACHINE_DONE;
}

static bool is_index_array(struct json_span value) {
    if (value.data == NULL || json_type(value) != JSON_ARRAY) {
        return false;
    }
    uint64_t index;
    size_t count = 0;
    struct json_cursor cursor = json_open(value);
    for (struct json_span element; json_next_element(&cursor, &element); count++) {
        if (!json_number_uint64(element, UINT64_MAX, &index)) {
            return false;
        }
    }
    return count > 0;
}

static enum machine_verdict read_condition(const struct operation *operation, bool in_txn,
                                           struct hashmap_condition *out_condition, struct machine_output why) {
    struct json_span absent = operation->members[OPERATION_ABSENT];
    struct json_span modified = operation->members[OPERATION_MODIFIED];
    *out_condition = (struct hashmap_condition){.equals = operation->members[OPERATION_EQUALS],
                                                .absent = absent,
                                                .has_modified = modified.data != NULL,
                                                .unless_ttl = in_txn && is_true(operation, OPERATION_UNLESS_TTL)};
    if (out_condition->equals.data == NULL && absent.data == NULL && modified.data == NULL) {
        return operation_refuse(why, "a condition must have \"equals\", \"absent\" or \"modified\"");
    }
    if (absent.data != NULL && json_type(absent) != JSON_TRUE && json_type(absent) != JSON_FALSE) {
        return operation_refuse(why, "\"absent\" must be true or false");
    }
    if (in_txn && is_index_array(modified)) {
        out_condition->modified_any = modified;
    } else if (modified.data != NULL && (json_type(modified) != JSON_NUMBER ||
                                         !json_number_uint64(modified, UINT64_MAX, &out_condition->modified))) {
        return operation_refuse(why, "\"modified\" must be a log index, written in digits alone");
    }
    return MACHINE_DONE;
}

/* Parses the condition of a set, which is a nested object. */
static enum machine_verdict read_if(const struct operation *operation, struct hashmap_condition *out_condition,
                                    struct machine_output why) {
    struct json_span text = operation->members[OPERATION_IF];
    struct operation condition;
    *out_condition = (struct hashmap_condition){0};
    if (text.data == NULL) {
        return MACHINE_DONE;
    }
    if (!operation_read(text.data, text.size, &condition)) {
        return operation_refuse(why, "\"if\" of a set must be an object like {\"absent\":true}");
    }
    return read_condition(&condition, false, out_condition, why);
}

static bool is_key_array(struct json_span array) {
    if (json_type(array) != JSON_ARRAY) {
        return false;
    }
    size_t count = 0;
    struct json_cursor cursor = json_open(array);
    for (struct json_span element; json_next_element(&cursor, &element);) {
        if (json_type(element) != JSON_STRING || ++count > HASHMAP_EXCEPT_KEYS_MAX) {
            return false;
        }
    }
    return true;
}

static enum machine_verdict read_revert(const struct operation *operation, struct hashmap_revert *out_revert,
                                        struct machine_output why) {
    static_assert(HASHMAP_EXCEPT_KEYS_MAX == 100, "the sentence below names the limit");
    const bool by_time = operation_is_set(operation, OPERATION_BEFORE_MS);
    *out_revert = (struct hashmap_revert){.by_time = by_time, .dry_run = is_true(operation, OPERATION_DRY_RUN)};
    if (by_time == operation_is_set(operation, OPERATION_BEFORE) ||
        !json_number_uint64(operation->members[by_time ? OPERATION_BEFORE_MS : OPERATION_BEFORE], INT64_MAX,
                            &out_revert->before)) {
        return operation_refuse(why,
                                "revert needs either \"before\", a log index, or \"before_ms\", milliseconds since 1970, "
                                "written in digits alone");
    }
    if (operation_has(operation, OPERATION_DRY_RUN) && !out_revert->dry_run &&
        json_type(operation->members[OPERATION_DRY_RUN]) != JSON_FALSE) { /* Unlike in is_flag, null must not write. */
        return operation_refuse(why, "\"dry_run\" must be true or false");
    }
    if (!operation_is_set(operation, OPERATION_EXCEPT)) {
        return MACHINE_DONE;
    }
    out_revert->except = operation->members[OPERATION_EXCEPT];
    return is_key_array(out_revert->except) ? MACHINE_DONE
                                            : operation_refuse(why, "\"except\" must be an array of at most 100 keys");
}

static enum machine_verdict read_members(const struct operation *operation, struct hashmap_command *out_command,
                                         struct machine_output why) {
    const struct hashmap_kind *kind = out_command->kind;
    if (!operation_text(operation, kind->by_prefix ? OPERATION_PREFIX : OPERATION_KEY, &out_command->key, why)) {
        return MACHINE_REFUSED;
    }
    if (hashmap_is_revert(kind)) {
        return read_revert(operation, &out_command->revert, why);
    }
    if ((kind->required & FORM_MEMBER(BY)) != 0 &&
        !(operation_has(operation, OPERATION_BY) &&
          hashmap_read_counter(operation->members[OPERATION_BY], &out_command->by))) {
        return operation_refuse(why, "\"by\" must be a whole number of 64 bits, written in digits alone: "
                                     "{\"op\":\"add\",\"key\":\"k\",\"by\":-1}");
    }
    if ((kind->required & FORM_MEMBER(VALUE)) != 0 && !operation_has(operation, OPERATION_VALUE)) {
        return operation_refuse(why, operation_is(operation, "set")
                                         ? "\"value\" is missing: set needs one (it may be null)"
                                         : "\"value\" is missing: put and cas need one (it may be null)");
    }
    out_command->value = operation->members[OPERATION_VALUE];
    out_command->expected = operation->members[OPERATION_EXPECTED];
    out_command->count = operation->members[OPERATION_COUNT];
    out_command->quiet = is_true(operation, OPERATION_QUIET);
    out_command->untyped = is_true(operation, OPERATION_UNTYPED);
    out_command->unless_ttl = is_true(operation, OPERATION_UNLESS_TTL);
    out_command->keep_ttl = is_true(operation, OPERATION_KEEP_TTL);
    out_command->ttl_ms = 0;
    if ((kind->form.members & FORM_MEMBER(TTL)) != 0 &&
        read_ttl(operation, (kind->required & FORM_MEMBER(TTL)) != 0, &out_command->ttl_ms, why) == MACHINE_REFUSED) {
        return MACHINE_REFUSED;
    }
    return (kind->form.members & FORM_MEMBER(IF)) != 0 ? read_if(operation, &out_command->condition, why) : MACHINE_DONE;
}

static enum machine_verdict read_kind(const char *text, size_t size, struct operation *out_operation,
                                      struct hashmap_command *out_command, struct machine_output why) {
    if (!operation_read(text, size, out_operation)) {
        return operation_refuse(why, "a command must be an object like {\"op\":\"put\",\"key\":\"k\",\"value\":1}");
    }
    out_command->kind = find_kind(hashmap_kinds, out_operation);
    if (out_command->kind == NULL) { /* The text is a result of `apply`, so it lists no later command. */
        return operation_refuse(why,
                                "\"op\" of a command must be \"put\", \"cas\", \"delete\", \"set\", \"touch\" or \"txn\"");
    }
    return MACHINE_DONE;
}

/* -- Transactions -- */

static enum machine_verdict validate_condition(struct json_span element, struct machine_output why) {
    struct operation operation;
    struct operation_text key;
    struct hashmap_condition ignored;
    if (!operation_read(element.data, element.size, &operation)) {
        return operation_refuse(why, "a condition must be an object like {\"key\":\"k\",\"absent\":true}");
    }
    return operation_text(&operation, OPERATION_KEY, &key, why) ? read_condition(&operation, true, &ignored, why)
                                                                : MACHINE_REFUSED;
}

/* Validates one command of a txn. A txn must not contain another one: each would nest the values in its result two levels
 * deeper, and a value may already have the greatest depth that nodes accept from each other. */
static enum machine_verdict validate_command(struct json_span element, struct machine_output why) {
    struct hashmap_command ignored;
    struct operation operation;
    if (read_kind(element.data, element.size, &operation, &ignored, why) == MACHINE_REFUSED) {
        return MACHINE_REFUSED;
    }
    if (ignored.kind->run_alone != nullptr) {
        return operation_refuse(why, "a txn cannot hold revert or purge");
    }
    return hashmap_is_txn(ignored.kind) ? operation_refuse(why, "a txn cannot hold another one")
                                        : read_members(&operation, &ignored, why);
}

/* Validates each element of the array, if the array is present. */
static enum machine_verdict validate_elements(struct json_span array, const char *member,
                                              enum machine_verdict (*look)(struct json_span, struct machine_output),
                                              struct machine_output why) {
    if (array.data == NULL) {
        return MACHINE_DONE;
    }
    if (json_type(array) != JSON_ARRAY) {
        operation_format(why, "\"%s\" of a txn must be an array", member);
        return MACHINE_REFUSED;
    }
    struct json_cursor cursor = json_open(array);
    size_t number = 1;
    for (struct json_span element; json_next_element(&cursor, &element); number++) {
        if (look(element, operation_nowhere()) == MACHINE_REFUSED) { /* The element's number precedes its error. */
            operation_format(why, "number %zu of \"%s\": ", number, member);
            return look(element, why);
        }
    }
    return MACHINE_DONE;
}

static enum machine_verdict read_txn(const struct operation *operation, struct hashmap_command *out_command,
                                     struct machine_output why) {
    out_command->conditions = operation->members[OPERATION_IF];
    out_command->then = operation->members[OPERATION_THEN];
    out_command->otherwise = operation->members[OPERATION_ELSE];
    if (out_command->then.data == NULL && out_command->otherwise.data == NULL) {
        return operation_refuse(why, "a txn must have \"then\" or \"else\": an array of commands");
    }
    if (validate_elements(out_command->conditions, "if", validate_condition, why) == MACHINE_REFUSED ||
        validate_elements(out_command->then, "then", validate_command, why) == MACHINE_REFUSED) {
        return MACHINE_REFUSED;
    }
    return validate_elements(out_command->otherwise, "else", validate_command, why);
}

/* -- Commands -- */

static enum machine_verdict read_arguments(const struct operation *operation, struct hashmap_command *out_command,
                                           struct machine_output why) {
    return hashmap_is_txn(out_command->kind) ? read_txn(operation, out_command, why)
                                             : read_members(operation, out_command, why);
}

enum machine_verdict hashmap_read(const char *text, size_t size, struct hashmap_command *out_command,
                                  struct machine_output why) {
    struct operation operation;
    return read_kind(text, size, &operation, out_command, why) == MACHINE_DONE
               ? read_arguments(&operation, out_command, why)
               : MACHINE_REFUSED;
}

void hashmap_read_condition(struct json_span element, struct hashmap_condition *out_condition,
                            struct operation_text *out_key) {
    const struct machine_output nowhere = operation_nowhere();
    struct operation operation;
    operation_read(element.data, element.size, &operation);
    operation_text(&operation, OPERATION_KEY, out_key, nowhere);
    read_condition(&operation, true, out_condition, nowhere);
}

/* -- Before the log: members that would be ignored. What is malformed passes here, and read_arguments rejects it. -- */

#define CONDITION_MEMBERS (FORM_MEMBER(EQUALS) | FORM_MEMBER(ABSENT) | FORM_MEMBER(MODIFIED))

static enum machine_verdict check_set_condition(const struct operation *set, struct machine_output why) {
    static const struct form form = {
        .name = "\"if\" of a set",
        .members = CONDITION_MEMBERS,
        .usage =
            "It takes \"equals\", \"absent\" and \"modified\", for the key of the set: "
            "{\"op\":\"set\",\"key\":\"k\",\"value\":2,\"ttl_ms\":60000,\"if\":{\"equals\":1}}. For other keys, use txn"};
    struct json_span text = set->members[OPERATION_IF];
    struct operation condition;
    if (text.data == NULL || !operation_read(text.data, text.size, &condition)) {
        return MACHINE_DONE;
    }
    struct form allowed = form;
    if (operation_has(&condition, OPERATION_KEY) && operation_has(set, OPERATION_KEY) &&
        json_equal(condition.members[OPERATION_KEY], set->members[OPERATION_KEY])) {
        allowed.members |= FORM_MEMBER(KEY); /* The condition holds for the key that it names. */
    }
    return form_check(&allowed, &condition, why);
}

static enum machine_verdict check_txn_condition(struct json_span element, struct machine_output why) {
    static const struct form form = {
        .name = "a condition",
        .members = FORM_MEMBER(KEY) | CONDITION_MEMBERS | FORM_MEMBER(UNLESS_TTL),
        .usage = "It takes one \"key\", and \"equals\", \"absent\" or \"modified\": {\"key\":\"k\",\"equals\":1}"};
    struct operation condition;
    if (!operation_read(element.data, element.size, &condition)) {
        return MACHINE_DONE;
    }
    return is_flag(&condition, OPERATION_UNLESS_TTL)
               ? form_check(&form, &condition, why)
               : operation_refuse(why, "\"unless_ttl\" of a condition must be true or false");
}

#define DELETE_FORMS "{\"op\":\"delete\",\"key\":\"k\"} or {\"op\":\"delete\",\"prefix\":\"p\"}"

/* Returns the error for a delete that leaves doubt about its keys or its result, or nullptr. */
static const char *check_deletion(const struct operation *deletion) {
    if (!is_flag(deletion, OPERATION_QUIET) || !is_flag(deletion, OPERATION_ALL)) {
        return "\"quiet\" and \"all\" of a delete must be true or false";
    }
    uint64_t count;
    if (operation_is_set(deletion, OPERATION_COUNT) &&
        !json_number_uint64(deletion->members[OPERATION_COUNT], UINT64_MAX, &count)) {
        return "\"count\" of a delete must be a number of keys, written in digits alone";
    }
    if (!operation_has(deletion, OPERATION_PREFIX)) {
        return nullptr;
    }
    const bool has_key = operation_is_set(deletion, OPERATION_KEY);
    if (has_key == operation_is_set(deletion, OPERATION_PREFIX)) {
        return has_key ? "delete takes \"key\" or \"prefix\", not both. Use " DELETE_FORMS
                       : "delete needs a string in \"key\" or \"prefix\". Use " DELETE_FORMS;
    }
    return json_string_is(deletion->members[OPERATION_PREFIX], "") && !is_true(deletion, OPERATION_ALL)
               ? "an empty prefix deletes all keys; to confirm that, use {\"op\":\"delete\",\"prefix\":\"\",\"all\":true}"
               : nullptr;
}

/* Returns the error for flags of a set that would have no effect, or nullptr. */
static const char *check_set_flags(const struct operation *set) {
    if (!is_flag(set, OPERATION_UNTYPED) || !is_flag(set, OPERATION_UNLESS_TTL) || !is_flag(set, OPERATION_KEEP_TTL)) {
        return "\"untyped\", \"unless_ttl\" and \"keep_ttl\" of a set must be true or false";
    }
    const bool is_typed = operation_has(set, OPERATION_VALUE) && json_type(set->members[OPERATION_VALUE]) != JSON_STRING;
    return is_true(set, OPERATION_UNTYPED) && is_typed ? "\"untyped\" needs a string as \"value\"" : nullptr;
}

/* Checks a command that is not a txn. */
static enum machine_verdict check_single(const struct hashmap_kind *kind, const struct operation *operation,
                                         struct machine_output why) {
    const char *error = operation_is(operation, "delete")                  ? check_deletion(operation)
                        : (kind->form.members & FORM_MEMBER(UNTYPED)) != 0 ? check_set_flags(operation)
                                                                           : nullptr;
    if (error != NULL) {
        return operation_refuse(why, error);
    }
    if (form_check(&kind->form, operation, why) == MACHINE_REFUSED) {
        return MACHINE_REFUSED;
    }
    return (kind->form.members & FORM_MEMBER(IF)) != 0 ? check_set_condition(operation, why) : MACHINE_DONE;
}

/* Returns true if each key of a revert's "except" is in its range. */
static bool includes_exceptions(const struct hashmap_command *revert) {
    const struct key_history_range range = {.key = {revert->key.bytes, revert->key.size},
                                            .is_prefix = revert->kind->by_prefix};
    char *key = memory_alloc(revert->revert.except.size);
    bool is_included = true;
    struct json_cursor cursor = json_open_optional(revert->revert.except);
    for (struct json_span element; is_included && json_next_element(&cursor, &element);) {
        is_included = key_history_range_has(&range, (struct json_span){key, json_string_decode(element, key)});
    }
    free(key);
    return is_included;
}

/* Rejects a revert or a purge that would reach more keys than its author has probably meant. */
static enum machine_verdict check_range(const struct operation *operation, const struct hashmap_command *command,
                                        struct machine_output why) {
    if (!is_flag(operation, OPERATION_ALL)) {
        return operation_refuse(why, "\"all\" must be true or false");
    }
    if (command->kind->by_prefix && command->key.size == 0 && !is_true(operation, OPERATION_ALL)) {
        operation_format(why, "an empty prefix makes %s apply to all keys; to confirm that, add \"all\":true",
                         command->kind->form.name);
        return MACHINE_REFUSED;
    }
    if (hashmap_is_revert(command->kind) && !includes_exceptions(command)) {
        return operation_refuse(why,
                                "a key in \"except\" is none of the keys to revert; give the whole key, with its prefix");
    }
    return MACHINE_DONE;
}

/* These errors of `check` teach the recommended commands. Those of read_kind are results of `apply`, and cannot change. */
static const char not_an_object[] = "a command must be an object like {\"op\":\"set\",\"key\":\"k\",\"value\":1}";
static const char unknown_op[] =
    "\"op\" of a command must be \"set\", \"delete\", \"touch\", \"add\", \"txn\", \"revert\" or \"purge\"; the older \"put\" and \"cas\" work too";

static enum machine_verdict check_txn_command(struct json_span element, struct machine_output why) {
    struct operation operation;
    if (!operation_read(element.data, element.size, &operation)) {
        return operation_refuse(why, not_an_object);
    }
    const struct hashmap_kind *kind = find_kind(hashmap_kinds, &operation);
    if (kind == NULL) {
        return operation_refuse(why, unknown_op);
    }
    return hashmap_is_txn(kind) ? MACHINE_DONE : check_single(kind, &operation, why);
}

static enum machine_verdict check_txn(const struct hashmap_kind *kind, const struct operation *txn,
                                      struct machine_output why) {
    if (form_check(&kind->form, txn, why) == MACHINE_REFUSED ||
        validate_elements(txn->members[OPERATION_IF], "if", check_txn_condition, why) == MACHINE_REFUSED ||
        validate_elements(txn->members[OPERATION_THEN], "then", check_txn_command, why) == MACHINE_REFUSED) {
        return MACHINE_REFUSED;
    }
    return validate_elements(txn->members[OPERATION_ELSE], "else", check_txn_command, why);
}

/* Rejects more than hashmap_read: a command in a log must mean the same to all versions. A misspelled member is reported
 * before a missing one, because it is usually the cause. */
enum machine_verdict hashmap_check(const char *command, size_t size, struct machine_output why) {
    struct operation operation;
    struct hashmap_command parsed;
    if (read_kind(command, size, &operation, &parsed, operation_nowhere()) == MACHINE_REFUSED) {
        return operation_read(command, size, &operation)
                   ? operation_refuse(why, hashmap_find_query(&operation) != NULL ? OPERATION_IS_QUERY : unknown_op)
                   : operation_refuse(why, not_an_object);
    }
    enum machine_verdict verdict =
        hashmap_is_txn(parsed.kind) ? check_txn(parsed.kind, &operation, why) : check_single(parsed.kind, &operation, why);
    if (verdict == MACHINE_REFUSED || read_arguments(&operation, &parsed, why) == MACHINE_REFUSED) {
        return MACHINE_REFUSED;
    }
    return parsed.kind->run_alone != nullptr ? check_range(&operation, &parsed, why) : MACHINE_DONE;
}

/* -- Feature levels -- */

static const struct hashmap_kind *find_kind_of(const struct hashmap_kind *kinds, struct json_span command) {
    struct operation operation;
    return operation_read(command.data, command.size, &operation) ? find_kind(kinds, &operation) : NULL;
}

/* Returns the highest of `level` and the levels of the commands in one branch of a txn. */
static uint32_t raise_to_branch(const struct hashmap_kind *kinds, struct json_span txn, const char *name, uint32_t level) {
    struct json_span branch;
    if (!json_member(txn, name, &branch) || json_type(branch) != JSON_ARRAY) {
        return level;
    }
    struct json_cursor cursor = json_open(branch);
    for (struct json_span element; json_next_element(&cursor, &element);) {
        const struct hashmap_kind *kind = find_kind_of(kinds, element);
        level = kind != NULL && kind->level > level ? kind->level : level;
    }
    return level;
}

static uint32_t raise_to_conditions(struct json_span txn, uint32_t level) {
    struct json_span conditions;
    if (level >= MACHINE_LEVEL_EVENTS || !json_member(txn, "if", &conditions) || json_type(conditions) != JSON_ARRAY) {
        return level;
    }
    struct json_cursor cursor = json_open(conditions);
    for (struct json_span element, modified; json_next_element(&cursor, &element);) {
        if (json_member(element, "modified", &modified) && is_index_array(modified)) {
            return MACHINE_LEVEL_EVENTS;
        }
    }
    return level;
}

uint32_t hashmap_level(const struct hashmap_kind *kinds, struct json_span command) {
    const struct hashmap_kind *kind = find_kind_of(kinds, command);
    if (kind == NULL) {
        return 0;
    }
    if (!hashmap_is_txn(kind)) {
        return kind->level;
    }
    return raise_to_conditions(
        command, raise_to_branch(kinds, command, "else", raise_to_branch(kinds, command, "then", kind->level)));
}

static bool has_strict_member(const struct operation *operation) {
    return is_true(operation, OPERATION_UNLESS_TTL) || is_true(operation, OPERATION_KEEP_TTL) ||
           (operation_is_set(operation, OPERATION_COUNT) && operation_is(operation, "delete"));
}

static bool branch_has_strict_member(struct json_span branch) {
    if (branch.data == nullptr || json_type(branch) != JSON_ARRAY) {
        return false;
    }
    struct operation operation;
    struct json_cursor cursor = json_open(branch);
    for (struct json_span element; json_next_element(&cursor, &element);) {
        if (operation_read(element.data, element.size, &operation) && has_strict_member(&operation)) {
            return true;
        }
    }
    return false;
}

bool hashmap_has_strict_member(struct json_span command) {
    struct operation operation;
    return operation_read(command.data, command.size, &operation) &&
           (has_strict_member(&operation) || branch_has_strict_member(operation.members[OPERATION_IF]) ||
            branch_has_strict_member(operation.members[OPERATION_THEN]) ||
            branch_has_strict_member(operation.members[OPERATION_ELSE]));
}
