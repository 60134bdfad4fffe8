#include "server/machine/plugin/exec_stored.h"

#include "server/base/memory.h"
#include "server/machine/operation.h"
#include "server/machine/plugin/frame.h"

#include <stdlib.h>

#define FORMAT_NAME "exechunk"

enum { FORMAT_VERSION = 1, LENGTH_BYTES = 4 };

static const char chunked_mark = '#';

struct snapshot_writer *exec_stored_begin(struct machine_output output) {
    struct snapshot_writer *writer = snapshot_writer_create(output);
    snapshot_write_bytes(writer, &chunked_mark, 1);
    snapshot_write_head(writer, FORMAT_NAME, FORMAT_VERSION);
    return writer;
}

void exec_stored_write_chunk(struct snapshot_writer *writer, struct json_span chunk) {
    snapshot_write_number(writer, chunk.size, LENGTH_BYTES);
    snapshot_write_bytes(writer, chunk.data, chunk.size);
}

void exec_stored_write_end(struct snapshot_writer *writer) {
    snapshot_write_number(writer, 0, LENGTH_BYTES);
}

static bool reject_snapshot(struct machine_output why, const char *reason) {
    operation_say(why, reason);
    return false;
}

static bool scan_value(struct json_span text, struct json_span *out_value, struct machine_output why) {
    return (text.size <= PROGRAM_FRAME_BYTES_MAX && json_scan_message(text.data, text.size, out_value, NULL)) ||
           reject_snapshot(why, "it is not valid JSON");
}

static bool read_chunks(struct snapshot_reader *reader, exec_stored_visitor visit, void *context,
                        struct machine_output why) {
    uint32_t version;
    const char *error = snapshot_read_version(reader, FORMAT_NAME, FORMAT_VERSION, &version);
    if (error != NULL) {
        return reject_snapshot(why, error);
    }
    for (;;) {
        uint64_t size;
        struct json_span text;
        struct json_span chunk;
        if (!snapshot_read_number(reader, LENGTH_BYTES, &size) || !snapshot_read_span(reader, size, &text)) {
            return reject_snapshot(why, "it is truncated");
        }
        if (size == 0) {
            return snapshot_reader_is_at_end(reader) ? visit(context, EXEC_STORED_END, json_span_of(""))
                                                     : reject_snapshot(why, "it has bytes after its last chunk");
        }
        if (!scan_value(text, &chunk, why) || !visit(context, EXEC_STORED_CHUNK, chunk)) {
            return false;
        }
    }
}

static void read_rest(struct machine_input input, struct json_writer *text) {
    char *block = memory_alloc(SNAPSHOT_STREAM_BLOCK_SIZE);
    for (size_t size; (size = input.read(input.context, block, SNAPSHOT_STREAM_BLOCK_SIZE)) > 0;) {
        json_write_bytes(text, block, size);
    }
    free(block);
}

bool exec_stored_read(struct machine_input input, exec_stored_visitor visit, void *context, struct machine_output why) {
    char first;
    if (input.read(input.context, &first, 1) == 0) {
        return reject_snapshot(why, "it is not valid JSON");
    }
    if (first == chunked_mark) {
        struct snapshot_reader *reader = snapshot_reader_create(input);
        bool is_read = read_chunks(reader, visit, context, why);
        snapshot_reader_destroy(reader);
        return is_read;
    }
    struct json_writer text = {0};
    struct json_span value;
    json_write_bytes(&text, &first, 1);
    read_rest(input, &text);
    bool is_read =
        scan_value((struct json_span){text.data, text.size}, &value, why) && visit(context, EXEC_STORED_PLAIN, value);
    json_writer_discard(&text);
    return is_read;
}
