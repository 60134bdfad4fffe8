#include "server/machine/etcd/codec/protobuf.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/json/base64.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { VARINT = 0, SIZED = 2, CAPACITY_MIN = 256 };

static void grow_buffer(struct protobuf_writer *writer, size_t size) {
    size_t needed = writer->size + size + (size / 16); /* The key in front of a large value must not double the buffer. */
    size_t capacity = MAX(writer->capacity * 2, needed);
    capacity = MAX(capacity, CAPACITY_MIN);
    char *data = memory_alloc(capacity);
    if (writer->size > 0) {
        memcpy(data + capacity - writer->size, writer->data + writer->capacity - writer->size, writer->size);
    }
    free(writer->data);
    writer->data = data;
    writer->capacity = capacity;
}

/* Reserves `size` bytes in front of the output. Returns them, or NULL if the writer only counts. */
static inline char *reserve_front(struct protobuf_writer *writer, size_t size) {
    if (!writer->count_only && writer->capacity - writer->size < size) {
        grow_buffer(writer, size);
    }
    writer->size += size;
    return writer->count_only ? NULL : writer->data + writer->capacity - writer->size;
}

static void put_bytes(struct protobuf_writer *writer, const char *bytes, size_t size) {
    char *space = size > 0 ? reserve_front(writer, size) : NULL;
    if (space != NULL) {
        memcpy(space, bytes, size);
    }
}

static void put_decoded(struct protobuf_writer *writer, struct json_span text) {
    size_t letters = text.size;
    while (letters > 0 && text.data[letters - 1] == '=') {
        letters--;
    }
    size_t size = letters * 3 / 4;
    char *space = size > 0 ? reserve_front(writer, size) : NULL;
    bool decoded = space == NULL || base64_decode(text, space, &size, &(size_t){0});
    writer->failed |= !decoded || size != letters * 3 / 4;
}

static size_t measure_varint(uint64_t number) {
    return number < 0x80 ? 1 : (70 - (unsigned)__builtin_clzll(number)) / 7;
}

/* Returns the end of the output. */
static char *encode_varint(char *at, uint64_t number) {
    for (; number >= 0x80; number >>= 7) {
        *at++ = (char)(number | 0x80);
    }
    *at = (char)number;
    return at + 1;
}

/* Prepends a field's tag and the number that follows it: the value, or its size. */
static inline void put_tagged(struct protobuf_writer *writer, const struct etcd_field *field, unsigned wire,
                              uint64_t number) {
    unsigned tag = field->number << 3 | wire;
    char *space = reserve_front(writer, measure_varint(tag) + measure_varint(number));
    if (space != NULL) {
        (void)encode_varint(encode_varint(space, tag), number);
    }
}

static inline void put_number(struct protobuf_writer *writer, const struct etcd_field *field, uint64_t number) {
    if (number != 0) {
        put_tagged(writer, field, VARINT, number);
    }
}

static void put_span(struct protobuf_writer *writer, const struct etcd_field *field, struct json_span bytes) {
    size_t before = writer->size;
    if (writer->decodes_base64 && (field->kind == ETCD_BYTES || field->kind == ETCD_BYTES_LIST)) {
        put_decoded(writer, bytes);
    } else {
        put_bytes(writer, bytes.data, bytes.size);
    }
    put_tagged(writer, field, SIZED, writer->size - before);
}

static void put_message(struct protobuf_writer *writer, const struct etcd_field *field, const void *message) {
    size_t before = writer->size;
    protobuf_write(field->schema, message, writer);
    put_tagged(writer, field, SIZED, writer->size - before);
}

static void put_list(struct protobuf_writer *writer, const struct etcd_field *field, const struct etcd_list *list) {
    for (size_t i = list->count; i-- > 0;) {
        if (field->kind == ETCD_LIST) {
            put_message(writer, field, (const char *)list->items + i * field->schema->size);
        } else {
            put_span(writer, field, ((const struct json_span *)list->items)[i]);
        }
    }
}

static void put_enums(struct protobuf_writer *writer, const struct etcd_field *field, uint32_t bits) {
    assert(field->names->count <= 32);
    for (int32_t i = field->names->count; i-- > 0;) {
        if ((bits & UINT32_C(1) << i) != 0) {
            put_tagged(writer, field, VARINT, (uint64_t)i);
        }
    }
}

__attribute__((always_inline)) static inline void put_field(struct protobuf_writer *writer, const struct etcd_field *field,
                                                            const void *place) {
    switch (field->kind) {
    case ETCD_BYTES:
    case ETCD_TEXT:
        if (((const struct json_span *)place)->size > 0) {
            put_span(writer, field, *(const struct json_span *)place);
        }
        return;
    case ETCD_INT64:
    case ETCD_UINT64:
        put_number(writer, field, *(const uint64_t *)place);
        return;
    case ETCD_UINT32:
        put_number(writer, field, *(const uint32_t *)place);
        return;
    case ETCD_BOOL:
        put_number(writer, field, *(const bool *)place ? 1 : 0);
        return;
    case ETCD_ENUM:
        put_number(writer, field, (uint64_t)(int64_t) * (const int32_t *)place);
        return;
    case ETCD_ENUMS:
        put_enums(writer, field, *(const uint32_t *)place);
        return;
    case ETCD_MESSAGE:
        if (*(const void *const *)place != NULL) {
            put_message(writer, field, *(const void *const *)place);
        }
        return;
    case ETCD_LIST:
    case ETCD_BYTES_LIST:
    case ETCD_TEXT_LIST:
        put_list(writer, field, place);
        return;
    }
}

void protobuf_write(const struct etcd_message *message, const void *from, struct protobuf_writer *writer) {
    for (size_t i = message->count; i-- > 0;) {
        const struct etcd_field *field = &message->fields[i];
        if (field->number != 0) {
            put_field(writer, field, (const char *)from + field->offset);
        }
    }
}

void protobuf_reserve(const struct etcd_message *message, const void *from, struct protobuf_writer *writer) {
    struct protobuf_writer counter = {.count_only = true, .decodes_base64 = writer->decodes_base64};
    protobuf_write(message, from, &counter);
    writer->data = memory_alloc(counter.size);
    writer->capacity = counter.size;
}

char *protobuf_take(struct protobuf_writer *writer, size_t *out_size) {
    char *data = writer->data != NULL ? writer->data : memory_alloc(1);
    if (writer->size > 0) {
        memmove(data, data + writer->capacity - writer->size, writer->size);
    }
    *out_size = writer->size;
    *writer = (struct protobuf_writer){0};
    return data;
}
