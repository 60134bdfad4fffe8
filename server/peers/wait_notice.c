#include "server/peers/wait_notice.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/json/base64.h"
#include "server/peers/message_parts.h"

#include <stdlib.h>

static const char *const type_names[WAIT_NOTICE_TYPES] = {[WAIT_NOTICE_JOIN] = "join",
                                                          [WAIT_NOTICE_DONE] = "done",
                                                          [WAIT_NOTICE_LEAVE] = "leave",
                                                          [WAIT_NOTICE_GRANT] = "grant",
                                                          [WAIT_NOTICE_OVER] = "over"};

static const char *const kind_names[KEY_CONDITION_KINDS] = {[KEY_CONDITION_ABSENT] = "absent",
                                                            [KEY_CONDITION_PRESENT] = "present",
                                                            [KEY_CONDITION_MODIFIED] = "modified",
                                                            [KEY_CONDITION_NOT_MODIFIED] = "not_modified",
                                                            [KEY_CONDITION_EQUALS] = "equals"};

void wait_notice_write(const struct wait_notice *notice, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "type", type_names[notice->type]);
    json_write_member_uint64(writer, "waiter", notice->waiter);
    if (notice->type == WAIT_NOTICE_JOIN) {
        const struct key_condition *condition = &notice->condition;
        json_write_member_uint64(writer, "command_hash", notice->command_hash);
        json_write_member_uint64(writer, "wait_ms", notice->wait_ms);
        json_write_name(writer, "key_base64");
        base64_write(writer, condition->key);
        json_write_member_text(writer, "until", kind_names[condition->kind]);
        /* A message has no larger numbers, and no key has this version either. */
        json_write_optional_uint64(writer, "modified", MIN(condition->modified, RAFT_NUMBER_MAX));
        if (condition->kind == KEY_CONDITION_EQUALS) {
            json_write_member_value(writer, "value", condition->value);
        }
    }
    json_write_object_end(writer);
}

/* Returns the position of the JSON string among the names, or `count` if it is none of them. */
static size_t find_name(struct json_span string, const char *const *names, size_t count) {
    size_t at = 0;
    while (at < count && !json_string_is(string, names[at])) {
        at++;
    }
    return at;
}

static bool decode_key(struct json_span string, struct wait_notice *notice) {
    const struct json_span digits = {string.data + 1, string.size - 2};
    char *bytes = memory_alloc(string.size);
    size_t size;
    size_t offset;
    if (!base64_decode(digits, bytes, &size, &offset)) {
        free(bytes);
        return false;
    }
    notice->key_bytes = bytes;
    notice->condition.key = (struct json_span){bytes, size};
    return true;
}

static bool read_join(struct json_span object, struct message_place place, struct wait_notice *notice,
                      struct problem *out_problem) {
    struct key_condition *condition = &notice->condition;
    struct json_span key = {};
    struct json_span until = {};
    struct message_field fields[] = {
        {.name = "command_hash", .type = MESSAGE_FIELD_NUMBER, .out = &notice->command_hash},
        {.name = "wait_ms", .type = MESSAGE_FIELD_NUMBER, .out = &notice->wait_ms},
        {.name = "key_base64", .type = MESSAGE_FIELD_STRING, .out = &key},
        {.name = "until", .type = MESSAGE_FIELD_STRING, .out = &until},
        {.name = "modified", .type = MESSAGE_FIELD_NUMBER, .optional = true, .out = &condition->modified},
        {.name = "value", .type = MESSAGE_FIELD_VALUE, .optional = true, .out = &condition->value},
    };
    if (!message_field_read(object, fields, MESSAGE_FIELD_COUNT(fields), place, out_problem)) {
        return false;
    }
    condition->kind = (enum key_condition_kind)find_name(until, kind_names, KEY_CONDITION_KINDS);
    if (condition->kind == KEY_CONDITION_KINDS) {
        return message_field_refuse(out_problem, place, "until", "is no kind of condition");
    }
    if (condition->kind != KEY_CONDITION_EQUALS) {
        condition->value = (struct json_span){};
    } else if (condition->value.size == 0 || condition->value.size > KEY_CONDITION_VALUE_BYTES_MAX ||
               !json_scan(condition->value.data, condition->value.size, &condition->value, nullptr)) {
        return message_field_refuse(out_problem, place, "value", "is missing, too large, or nested too deeply");
    }
    return decode_key(key, notice) || message_field_refuse(out_problem, place, "key_base64", "is not base64");
}

bool wait_notice_read(struct json_span object, size_t position, struct wait_notice *out_notice,
                      struct problem *out_problem) {
    const struct message_place place = {"notices", position};
    struct json_span type = {};
    *out_notice = (struct wait_notice){};
    struct message_field fields[] = {
        {.name = "type", .type = MESSAGE_FIELD_STRING, .out = &type},
        {.name = "waiter", .type = MESSAGE_FIELD_NUMBER, .out = &out_notice->waiter},
    };
    if (!message_field_read(object, fields, MESSAGE_FIELD_COUNT(fields), place, out_problem)) {
        return false;
    }
    out_notice->type = (enum wait_notice_type)find_name(type, type_names, WAIT_NOTICE_TYPES);
    if (out_notice->type == WAIT_NOTICE_TYPES) {
        return message_field_refuse(out_problem, place, "type", "must be join, done, leave, grant or over");
    }
    return out_notice->type != WAIT_NOTICE_JOIN || read_join(object, place, out_notice, out_problem);
}

bool wait_notice_check_all(struct json_span array, struct problem *out_problem) {
    struct json_cursor cursor = json_open(array);
    struct json_span object;
    for (size_t position = 0; json_next_element(&cursor, &object); position++) {
        struct wait_notice notice;
        if (!wait_notice_read(object, position, &notice, out_problem)) {
            return false;
        }
        free(notice.key_bytes);
    }
    return true;
}
