/* What the two files of the writer share. */
#ifndef RAFTD_JSON_WRITE_H
#define RAFTD_JSON_WRITE_H

#include "server/json/json.h"

void json_writer_grow(struct json_writer *writer, size_t needed);

/* Makes room for `size` more bytes and answers where they go; they count once `writer->size` says so. */
static inline char *json_write_room(struct json_writer *writer, size_t size) {
    if (writer->size + size > writer->capacity || writer->data == NULL)
        json_writer_grow(writer, writer->size + size);
    return writer->data + writer->size;
}

static inline void json_write_byte(struct json_writer *writer, char byte) {
    *json_write_room(writer, 1) = byte;
    writer->size++;
}

/* Puts the comma that a value or name needs before it; whatever comes after that one needs another. */
static inline void json_write_comma(struct json_writer *writer) {
    if (writer->need_comma)
        json_write_byte(writer, ',');
    /* Outside of arrays and objects values stand by themselves, as in NDJSON. */
    writer->need_comma = writer->depth > 0;
}

#endif
