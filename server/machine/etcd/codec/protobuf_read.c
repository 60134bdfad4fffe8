#include "server/machine/etcd/codec/protobuf.h"

#include <stdio.h>
#include <string.h>

enum wire { VARINT = 0, FIXED64 = 1, SIZED = 2, GROUP_BEGIN = 3, GROUP_END = 4, FIXED32 = 5 };

struct reader {
    const char *at;
    const char *end;
    struct etcd_arena *arena;
    struct etcd_why *why;
    unsigned depth;
};

static bool reject_input(const struct reader *reader, const char *why) {
    snprintf(reader->why->text, sizeof reader->why->text, "%s", why);
    return false;
}

static bool read_varint(struct reader *reader, uint64_t *out_number) {
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        if (reader->at == reader->end) {
            return reject_input(reader, "unexpected EOF");
        }
        unsigned char byte = (unsigned char)*reader->at++;
        number |= (uint64_t)(byte & 0x7F) << shift;
        if (byte < 0x80) {
            *out_number = number;
            return true;
        }
    }
    return reject_input(reader, "proto: integer overflow");
}

static bool read_sized(struct reader *reader, struct json_span *out_bytes) {
    uint64_t size;
    if (!read_varint(reader, &size)) {
        return false;
    }
    if (size > (size_t)(reader->end - reader->at)) {
        return reject_input(reader, "unexpected EOF");
    }
    *out_bytes = (struct json_span){reader->at, (size_t)size};
    reader->at += size;
    return true;
}

static bool read_tag(struct reader *reader, uint64_t *out_number, enum wire *out_wire) {
    uint64_t tag;
    if (!read_varint(reader, &tag)) {
        return false;
    }
    *out_number = tag >> 3;
    *out_wire = (enum wire)(tag & 7);
    if (*out_number == 0 || tag > UINT32_MAX) {
        return reject_input(reader, "proto: illegal tag");
    }
    return true;
}

/* Skips the value of a field. Skips a group up to its end, including nested groups. */
static bool skip_value(struct reader *reader, enum wire wire) {
    unsigned groups = 0;
    for (;;) {
        uint64_t ignored;
        struct json_span bytes;
        size_t size = wire == FIXED64 ? 8 : wire == FIXED32 ? 4 : 0;
        if ((wire == VARINT && !read_varint(reader, &ignored)) || (wire == SIZED && !read_sized(reader, &bytes))) {
            return false;
        }
        if (size > (size_t)(reader->end - reader->at)) {
            return reject_input(reader, "unexpected EOF");
        }
        reader->at += size;
        if (wire > FIXED32 || (wire == GROUP_END && groups == 0)) {
            return reject_input(reader, "proto: illegal wire type");
        }
        groups += wire == GROUP_BEGIN ? 1 : 0;
        groups -= wire == GROUP_END ? 1 : 0;
        if (groups == 0) {
            return true;
        }
        if (!read_tag(reader, &ignored, &wire)) {
            return false;
        }
    }
}

static const struct etcd_field *find_field(const struct etcd_message *message, uint64_t number) {
    if (number <= message->count && message->fields[number - 1].number == number) { /* Most schemas are in numeric order. */
        return &message->fields[number - 1];
    }
    for (size_t i = 0; i < message->count; i++) {
        if (message->fields[i].number == number) {
            return &message->fields[i];
        }
    }
    return NULL;
}

static enum wire wire_of(const struct etcd_field *field) {
    switch (field->kind) {
    case ETCD_INT64:
    case ETCD_UINT64:
    case ETCD_UINT32:
    case ETCD_BOOL:
    case ETCD_ENUM:
    case ETCD_ENUMS:
        return VARINT;
    default:
        return SIZED;
    }
}

/* -- Lists: the elements are counted first, so that each list is one allocation -- */

static bool is_list(const struct etcd_field *field) {
    return field->kind == ETCD_LIST || field->kind == ETCD_BYTES_LIST || field->kind == ETCD_TEXT_LIST;
}

static size_t element_size(const struct etcd_field *field) {
    return field->kind == ETCD_LIST ? field->schema->size : sizeof(struct json_span);
}

static bool has_lists(const struct etcd_message *message) {
    for (size_t i = 0; i < message->count; i++) {
        if (is_list(&message->fields[i])) {
            return true;
        }
    }
    return false;
}

static bool allocate_lists(struct reader reader, const struct etcd_message *message, char *out) {
    size_t counts[ETCD_FIELDS_MAX] = {0};
    while (reader.at < reader.end) {
        uint64_t number;
        enum wire wire;
        if (!read_tag(&reader, &number, &wire) || !skip_value(&reader, wire)) {
            return false;
        }
        const struct etcd_field *field = find_field(message, number);
        counts[field != NULL ? field - message->fields : 0] += field != NULL ? 1 : 0;
    }
    for (size_t i = 0; i < message->count; i++) {
        const struct etcd_field *field = &message->fields[i];
        if (is_list(field) && counts[i] > 0) {
            struct etcd_list *list = (struct etcd_list *)(void *)(out + field->offset);
            list->items = etcd_arena_alloc(reader.arena, counts[i] * element_size(field));
        }
    }
    return true;
}

/* -- Values -- */

static bool read_message(struct reader *reader, const struct etcd_message *message, void *out);

static bool read_nested(const struct reader *reader, struct json_span bytes, const struct etcd_message *message,
                        void *out) {
    struct reader nested = *reader;
    nested.at = bytes.data;
    nested.end = bytes.data + bytes.size;
    nested.depth++;
    return read_message(&nested, message, out);
}

static void put_number(const struct etcd_field *field, uint64_t number, void *place) {
    switch (field->kind) {
    case ETCD_INT64:
    case ETCD_UINT64:
        *(uint64_t *)place = number;
        return;
    case ETCD_UINT32:
        *(uint32_t *)place = (uint32_t)number;
        return;
    case ETCD_BOOL:
        *(bool *)place = number != 0;
        return;
    case ETCD_ENUM:
        *(int32_t *)place = (int32_t)(uint32_t)number;
        return;
    default:
        *(uint32_t *)place |= number < (uint64_t)field->names->count ? UINT32_C(1) << number : 0;
        return;
    }
}

static bool read_packed(struct reader *reader, const struct etcd_field *field, void *place) {
    struct json_span bytes;
    if (!read_sized(reader, &bytes)) {
        return false;
    }
    struct reader numbers = *reader;
    numbers.at = bytes.data;
    numbers.end = bytes.data + bytes.size;
    while (numbers.at < numbers.end) {
        uint64_t number;
        if (!read_varint(&numbers, &number)) {
            return false;
        }
        put_number(field, number, place);
    }
    return true;
}

static bool read_element(const struct reader *reader, const struct etcd_field *field, struct json_span bytes,
                         struct etcd_list *list) {
    void *place = (char *)list->items + list->count++ * element_size(field);
    if (field->kind == ETCD_LIST) {
        return read_nested(reader, bytes, field->schema, place);
    }
    *(struct json_span *)place = bytes;
    return true;
}

static bool read_value(struct reader *reader, const struct etcd_field *field, void *place) {
    struct json_span bytes;
    uint64_t number;
    if (wire_of(field) == VARINT) {
        if (!read_varint(reader, &number)) {
            return false;
        }
        put_number(field, number, place);
        return true;
    }
    if (!read_sized(reader, &bytes)) {
        return false;
    }
    if (is_list(field)) {
        return read_element(reader, field, bytes, place);
    }
    if (field->kind == ETCD_MESSAGE) {
        void *message = etcd_arena_alloc(reader->arena, field->schema->size);
        *(void **)place = message;
        return read_nested(reader, bytes, field->schema, message);
    }
    *(struct json_span *)place = bytes;
    return true;
}

static void clear_oneof(const struct etcd_message *message, char *out) {
    for (size_t i = 0; i < message->count; i++) {
        const struct etcd_field *field = &message->fields[i];
        if (field->oneof) {
            size_t size = field->kind == ETCD_MESSAGE ? sizeof(void *)
                          : field->kind == ETCD_BYTES ? sizeof(struct json_span)
                                                      : sizeof(int64_t);
            memset(out + field->offset, 0, size);
        }
    }
}

static bool read_message(struct reader *reader, const struct etcd_message *message, void *out) {
    memset(out, 0, message->size);
    if (reader->depth > PROTOBUF_DEPTH_MAX) {
        return reject_input(reader, "proto: exceeded maximum recursion depth");
    }
    if (has_lists(message) && !allocate_lists(*reader, message, out)) {
        return false;
    }
    while (reader->at < reader->end) {
        uint64_t number;
        enum wire wire;
        if (!read_tag(reader, &number, &wire)) {
            return false;
        }
        const struct etcd_field *field = find_field(message, number);
        bool good;
        if (field == NULL) {
            good = skip_value(reader, wire);
        } else if (field->kind == ETCD_ENUMS && wire == SIZED) {
            good = read_packed(reader, field, (char *)out + field->offset);
        } else if (wire != wire_of(field)) {
            snprintf(reader->why->text, sizeof reader->why->text, "proto: wrong wireType = %d for field %s", (int)wire,
                     field->name);
            good = false;
        } else {
            if (field->oneof) {
                clear_oneof(message, out);
            }
            good = read_value(reader, field, (char *)out + field->offset);
        }
        if (!good) {
            return false;
        }
    }
    return true;
}

bool protobuf_read(const struct etcd_message *message, struct json_span bytes, void *out, struct etcd_arena *arena,
                   struct etcd_why *out_why) {
    struct reader reader = {.at = bytes.data, .end = bytes.data + bytes.size, .arena = arena, .why = out_why};
    return read_message(&reader, message, out);
}
