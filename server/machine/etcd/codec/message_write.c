#include "server/machine/etcd/codec/message.h"

#include "server/machine/etcd/codec/base64.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { NUMBER_SIZE = sizeof "-9223372036854775808" };

static void write_int64(struct json_writer *writer, const char *name, int64_t number) {
    char text[NUMBER_SIZE];
    if (number != 0) {
        snprintf(text, sizeof text, "%" PRId64, number);
        json_write_member_text(writer, name, text);
    }
}

static void write_uint64(struct json_writer *writer, const char *name, uint64_t number) {
    char text[NUMBER_SIZE];
    if (number != 0) {
        snprintf(text, sizeof text, "%" PRIu64, number);
        json_write_member_text(writer, name, text);
    }
}

static void write_enum_value(const struct etcd_enum *names, int32_t number, struct json_writer *writer) {
    if (number >= 0 && number < names->count) {
        json_write_text(writer, names->names[number]);
        return;
    }
    char text[NUMBER_SIZE];
    int size = snprintf(text, sizeof text, "%" PRId32, number);
    json_write_value(writer, (struct json_span){text, (size_t)size});
}

static void write_enums(const struct etcd_field *field, uint32_t bits, struct json_writer *writer) {
    json_write_name(writer, field->name);
    json_write_array_begin(writer);
    for (int32_t i = 0; i < field->names->count; i++) {
        if ((bits & UINT32_C(1) << i) != 0) {
            write_enum_value(field->names, i, writer);
        }
    }
    json_write_array_end(writer);
}

static void write_span(bool as_text, struct json_span bytes, struct json_writer *writer) {
    if (as_text) {
        json_write_string(writer, bytes.data, bytes.size);
    } else {
        base64_write(writer, bytes);
    }
}

static void write_list(const struct etcd_field *field, const struct etcd_list *list, struct json_writer *writer) {
    if (list->count == 0) {
        return;
    }
    json_write_name(writer, field->name);
    json_write_array_begin(writer);
    for (size_t i = 0; i < list->count; i++) {
        if (field->kind == ETCD_LIST) {
            etcd_message_write(field->schema, (const char *)list->items + i * field->schema->size, writer);
        } else {
            write_span(field->kind == ETCD_TEXT_LIST, ((const struct json_span *)list->items)[i], writer);
        }
    }
    json_write_array_end(writer);
}

static void write_field(const struct etcd_field *field, const void *place, struct json_writer *writer) {
    switch (field->kind) {
    case ETCD_BYTES:
    case ETCD_TEXT: {
        const struct json_span *bytes = place;
        if (bytes->size > 0) {
            json_write_name(writer, field->name);
            write_span(field->kind == ETCD_TEXT, *bytes, writer);
        }
        return;
    }
    case ETCD_INT64:
        write_int64(writer, field->name, *(const int64_t *)place);
        return;
    case ETCD_UINT64:
        write_uint64(writer, field->name, *(const uint64_t *)place);
        return;
    case ETCD_UINT32:
        if (*(const uint32_t *)place != 0) {
            json_write_member_uint64(writer, field->name, *(const uint32_t *)place);
        }
        return;
    case ETCD_BOOL:
        if (*(const bool *)place) {
            json_write_member_bool(writer, field->name, true);
        }
        return;
    case ETCD_ENUM:
        if (*(const int32_t *)place != 0) {
            json_write_name(writer, field->name);
            write_enum_value(field->names, *(const int32_t *)place, writer);
        }
        return;
    case ETCD_ENUMS:
        if (*(const uint32_t *)place != 0) {
            write_enums(field, *(const uint32_t *)place, writer);
        }
        return;
    case ETCD_MESSAGE: {
        const void *message = *(const void *const *)place;
        if (message != NULL) {
            json_write_name(writer, field->name);
            etcd_message_write(field->schema, message, writer);
        }
        return;
    }
    case ETCD_LIST:
    case ETCD_BYTES_LIST:
    case ETCD_TEXT_LIST:
        write_list(field, place, writer);
        return;
    }
}

void etcd_message_write(const struct etcd_message *message, const void *from, struct json_writer *writer) {
    json_write_object_begin(writer);
    for (size_t i = 0; i < message->count; i++) {
        const struct etcd_field *field = &message->fields[i];
        write_field(field, (const char *)from + field->offset, writer);
    }
    json_write_object_end(writer);
}
