/* A window on a text file of any size. Converts its encoding to UTF-8 and all line ends to LF, and counts lines. */
#ifndef RAFTCTL_SOURCE_H
#define RAFTCTL_SOURCE_H

#include "server/json/json.h"

#include <iconv.h>
#include <limits.h>
#include <stdio.h>

enum { SOURCE_END = -1, SOURCE_CHUNK_BYTES = 64 * 1024, SOURCE_ERROR_SIZE = 512 };

struct source {
    FILE *file;         /* Borrowed. */
    size_t chunk_bytes; /* Bytes of one read: at most SOURCE_CHUNK_BYTES. */
    size_t entry_max;   /* Bytes of the longest entry, which limits the window. */
    char *data;         /* Owned. The window is data[at] to data[size - 1]. */
    size_t at;
    size_t size;
    size_t capacity;
    uint64_t line;            /* Line of data[at], from 1. */
    uint64_t bytes_read;      /* Bytes that were read from the file. */
    const char *encoding;     /* Borrowed. The name that the user has given, or NULL for UTF-8. */
    iconv_t decoder;          /* Owned. From that encoding to UTF-8. */
    char partial[MB_LEN_MAX]; /* The beginning of a character that the next read completes. */
    size_t partial_size;
    bool is_undecodable; /* The window ends before bytes that are not text in the encoding. */
    bool is_after_cr;
    bool keeps_inner_cr; /* If the first line ends with a plain LF, every later CR is data. */
    bool is_verbatim;    /* That LF has been read. */
    bool has_ended;
    bool is_json;                  /* Any "//" begins a comment. */
    uint64_t error_line;           /* 0 if the error concerns the whole file. */
    char error[SOURCE_ERROR_SIZE]; /* The first error, or "". */
};

/* Opens a file in `encoding`, or in UTF-8 if that is NULL. */
void source_open(struct source *source, FILE *file, const char *encoding, size_t entry_max);
void source_close(struct source *source);

/* Records an error, unless there is one already. Returns false. */
__attribute__((format(printf, 3, 4))) bool source_fail(struct source *source, uint64_t line, const char *format, ...);

/* Reads until the window has the byte at `offset`. Returns it, or SOURCE_END. */
int source_fill(struct source *source, size_t offset);

/* Returns the byte at `offset` in the window. Returns SOURCE_END at the end of the file, after an error, and beyond
 * `entry_max`. It is an error to reach a zero byte, or one that is invalid in the encoding. Invalidates pointers into the
 * window. */
static inline int source_peek(struct source *source, size_t offset) {
    bool is_present = offset < source->size - source->at && offset <= source->entry_max;
    return is_present ? (unsigned char)source->data[source->at + offset] : source_fill(source, offset);
}

/* Returns true if `text` is at `offset` in the window. */
bool source_has_text(struct source *source, size_t offset, const char *text);
/* Returns the line of the byte at `offset`, which the caller has peeked at. */
uint64_t source_line_at(const struct source *source, size_t offset);
/* Consumes bytes that the caller has peeked at. Returns them; they are valid until the next peek. */
struct json_span source_take(struct source *source, size_t size);
/* Consumes white space, byte order marks and comments. Returns the next byte, or SOURCE_END. */
int source_skip_space(struct source *source);

/* Returns the size of the JSON value at the start of the window, going by brackets and quotes alone. Stops at `limit`, and
 * at a line end if `is_one_line`. Replaces the comments in the value with spaces. */
size_t source_measure_json(struct source *source, size_t limit, bool is_one_line);
/* Consumes and validates one JSON value, which is valid until the next peek. Returns false after an error. */
bool source_take_json(struct source *source, bool is_one_line, struct json_span *out_value);

#endif
