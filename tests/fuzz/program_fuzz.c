/* The input is both the output of a program and a stored snapshot of one. Every error must be one line of UTF-8, no prefix
 * of a frame may be an error, and an accepted snapshot must have the same chunks after a round trip. */
#include "server/base/memory.h"
#include "server/json/utf8.h"
#include "server/machine/plugin/exec_hello.h"
#include "server/machine/plugin/exec_stored.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require_true(bool condition) {
    if (!condition) {
        abort();
    }
}

static bool append_bytes(void *writer, const void *bytes, size_t size) {
    json_write_bytes(writer, bytes, size);
    return true;
}

static void check_message(const struct program_message *message) {
    require_true(message->text[0] != '\0' && json_is_utf8(json_span_of(message->text)));
    for (const char *at = message->text; *at != '\0'; at++) {
        require_true((unsigned char)*at >= ' ');
    }
}

static void check_response(struct json_span object) {
    struct exec_hello hello;
    struct program_message message;
    if (!exec_hello_parse(object, &hello, &message)) {
        check_message(&message);
    }
    struct json_writer writer = {0};
    struct json_span value;
    (void)exec_hello_write_operations(object, &writer);
    require_true(writer.size == 0 || json_scan_message(writer.data, writer.size, &value, NULL));

    const struct exec_response response = exec_response_parse(object, "result");
    require_true(response.value.data == (json_member(object, "result", &value) ? value.data : NULL));
    exec_hello_read_gauges(&(struct exec_hello){.has_time = true, .has_size = true}, &response, &(struct exec_gauges){0});
    if (response.refused.size > 0) {
        exec_response_write_reason(&response, (struct machine_output){append_bytes, &writer});
    }
    json_writer_discard(&writer);
}

static void check_output(struct json_span output) {
    struct program_message message;
    struct frame frame;
    enum frame_status status;
    while ((status = frame_parse(output, &frame, &message)) == FRAME_COMPLETE) {
        const size_t size = frame.size;
        check_response(frame.object);
        for (size_t prefix = 0; prefix < size; prefix++) {
            require_true(frame_parse((struct json_span){output.data, prefix}, &frame, &message) == FRAME_PARTIAL);
        }
        output = (struct json_span){output.data + size, output.size - size};
    }
    if (status != FRAME_INVALID) {
        frame_describe_stray(output, &message);
    }
    check_message(&message);
}

static size_t read_bytes(void *context, void *bytes, size_t capacity) {
    struct json_span *rest = context;
    const size_t size = rest->size < capacity ? rest->size : capacity;
    memory_put(bytes, rest->data, size);
    *rest = (struct json_span){rest->data + size, rest->size - size};
    return size;
}

static bool on_part(void *writer, enum exec_stored_part part, struct json_span value) {
    if (part != EXEC_STORED_END) {
        exec_stored_write_chunk(writer, value);
    }
    return true;
}

/* Writes the snapshot again, in chunks. Returns false if it is invalid. */
static bool copy_snapshot(struct json_span snapshot, struct json_writer *copy) {
    struct json_writer why = {0};
    struct snapshot_writer *writer = exec_stored_begin((struct machine_output){append_bytes, copy});
    bool is_valid = exec_stored_read((struct machine_input){read_bytes, &snapshot}, on_part, writer,
                                     (struct machine_output){append_bytes, &why});
    exec_stored_write_end(writer);
    require_true(snapshot_writer_finish(writer) && is_valid == (why.size == 0));
    json_writer_discard(&why);
    return is_valid;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct json_span input = {size > 0 ? (const char *)data : "", size};
    struct json_writer first = {0};
    struct json_writer second = {0};
    check_output(input);
    if (copy_snapshot(input, &first)) {
        require_true(copy_snapshot((struct json_span){first.data, first.size}, &second));
        require_true(first.size == second.size && memcmp(first.data, second.data, first.size) == 0);
    }
    json_writer_discard(&first);
    json_writer_discard(&second);
    return 0;
}
