#include "wire.h"

#include "server/base/memory.h"

#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <ctype.h>
#include <stdlib.h>

enum { TYPE_VARINT = 0, TYPE_BYTES = 2, VARINT_SIZE_MAX = 10, FORMAT_SIZE = 600, FORMAT_BUFFERS = 4, TEXT_SHOWN_MAX = 24 };

struct bytes bytes_of(const char *text) {
    return (struct bytes){text, strlen(text)};
}

int bytes_compare(struct bytes left, struct bytes right) {
    size_t common = left.size < right.size ? left.size : right.size;
    int order = common == 0 ? 0 : memcmp(left.data, right.data, common);
    return order != 0 ? order : (left.size > right.size) - (left.size < right.size);
}

bool bytes_equal(struct bytes left, struct bytes right) {
    return left.size == right.size && bytes_compare(left, right) == 0;
}

/* -- Writing -- */

struct bytes wire_view(const struct wire *wire) {
    return (struct bytes){wire->data, wire->size};
}

void wire_append(struct wire *wire, struct bytes bytes) {
    if (bytes.size > 0) {
        wire->data = memory_grow(wire->data, &wire->capacity, wire->size + bytes.size, 1);
        memcpy(wire->data + wire->size, bytes.data, bytes.size);
        wire->size += bytes.size;
    }
}

static struct bytes encode_varint(uint64_t value, char out[VARINT_SIZE_MAX]) {
    size_t size = 0;
    for (; value >= 0x80; value >>= 7) {
        out[size++] = (char)(value | 0x80);
    }
    out[size++] = (char)value;
    return (struct bytes){out, size};
}

static void put_varint(struct wire *wire, uint64_t value) {
    char buffer[VARINT_SIZE_MAX];
    wire_append(wire, encode_varint(value, buffer));
}

void wire_put_int(struct wire *wire, unsigned number, int64_t value) {
    if (value != 0) {
        put_varint(wire, number << 3 | TYPE_VARINT);
        put_varint(wire, (uint64_t)value);
    }
}

void wire_put_bytes(struct wire *wire, unsigned number, struct bytes value) {
    if (value.size > 0) {
        put_varint(wire, number << 3 | TYPE_BYTES);
        put_varint(wire, value.size);
        wire_append(wire, value);
    }
}

size_t wire_begin(struct wire *wire, unsigned number) {
    put_varint(wire, number << 3 | TYPE_BYTES);
    return wire->size;
}

void wire_end(struct wire *wire, size_t mark) {
    char buffer[VARINT_SIZE_MAX];
    size_t size = wire->size - mark;
    struct bytes length = encode_varint(size, buffer);
    wire_append(wire, length);
    memmove(wire->data + mark + length.size, wire->data + mark, size);
    memcpy(wire->data + mark, length.data, length.size);
}

/* -- Reading -- */

struct field {
    uint64_t number;
    uint64_t value;
    struct bytes bytes; /* `data` is NULL for an integer. */
};

static bool read_varint(struct bytes *rest, uint64_t *out_value) {
    *out_value = 0;
    for (unsigned shift = 0; rest->size > 0 && shift < 64; shift += 7) {
        unsigned char byte = (unsigned char)*rest->data++;
        rest->size--;
        *out_value |= (uint64_t)(byte & 0x7F) << shift;
        if (byte < 0x80) {
            return true;
        }
    }
    return false;
}

static bool try_read_field(struct bytes *rest, struct field *out_field) {
    uint64_t tag;
    *out_field = (struct field){0};
    if (!read_varint(rest, &tag) || !read_varint(rest, &out_field->value)) {
        return false;
    }
    out_field->number = tag >> 3;
    if ((tag & 7) != TYPE_BYTES || out_field->value > rest->size) {
        return (tag & 7) == TYPE_VARINT;
    }
    out_field->bytes = (struct bytes){rest->data, out_field->value};
    *rest = (struct bytes){rest->data + out_field->value, rest->size - out_field->value};
    return true;
}

static bool find_field(struct bytes *rest, unsigned number, struct field *out_field) {
    while (rest->size > 0) {
        ck_assert_msg(try_read_field(rest, out_field), "a message is not valid protobuf");
        if (out_field->number == number) {
            return true;
        }
    }
    *out_field = (struct field){0};
    return false;
}

int64_t wire_int(struct bytes message, unsigned number) {
    struct field field;
    (void)find_field(&message, number, &field);
    return (int64_t)field.value;
}

bool wire_next(struct bytes *rest, unsigned number, struct bytes *out_value) {
    struct field field;
    bool found = find_field(rest, number, &field);
    *out_value = field.bytes;
    return found;
}

struct bytes wire_bytes(struct bytes message, unsigned number) {
    struct bytes value;
    (void)wire_next(&message, number, &value);
    return value;
}

/* -- Formatting -- */

/* Returns true for the clients' keys and values. A nested message that is all printable is mistaken for one. */
static bool is_text(struct bytes bytes) {
    for (size_t i = 0; i < bytes.size; i++) {
        if (!isgraph((unsigned char)bytes.data[i])) {
            return false;
        }
    }
    return bytes.size > 0;
}

static void format_fields(struct bytes message, struct wire *text) {
    struct field field;
    for (const char *space = ""; message.size > 0 && try_read_field(&message, &field); space = " ") {
        char part[64];
        int shown = field.bytes.size < TEXT_SHOWN_MAX ? (int)field.bytes.size : TEXT_SHOWN_MAX;
        bool nested = field.bytes.data != NULL && !is_text(field.bytes);
        if (field.bytes.data == NULL) {
            snprintf(part, sizeof part, "%s%" PRIu64 ":%" PRId64, space, field.number, (int64_t)field.value);
        } else if (nested) {
            snprintf(part, sizeof part, "%s%" PRIu64 "{", space, field.number);
        } else {
            snprintf(part, sizeof part, "%s%" PRIu64 ":'%.*s'", space, field.number, shown, field.bytes.data);
        }
        wire_append(text, bytes_of(part));
        if (nested) {
            format_fields(field.bytes, text);
            wire_append(text, bytes_of("}"));
        }
    }
}

const char *wire_format(struct bytes message) {
    static char buffers[FORMAT_BUFFERS][FORMAT_SIZE];
    static unsigned next;
    char *buffer = buffers[next++ % FORMAT_BUFFERS];
    struct wire text = {0};
    format_fields(message, &text);
    snprintf(buffer, FORMAT_SIZE, "{%.*s}", (int)text.size, text.size > 0 ? text.data : "");
    free(text.data);
    return buffer;
}
