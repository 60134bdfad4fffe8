#include "api/raftctl/keys/output.h"

#include "server/json/utf8.h"

#include <stdio.h>
#include <stdlib.h>

enum { ESCAPE_SIZE = sizeof "\\xFF" };

/* Returns the size of the printable character at `at`, or 0 if the byte needs an escape. */
static size_t measure_printable(const char *at, const char *end) {
    unsigned char byte = (unsigned char)*at;
    if (byte < 0x80) {
        return byte >= ' ' && byte != 0x7F;
    }
    struct json_utf8 found = json_utf8_look(at, end);
    bool is_valid = found.needed > 0 && found.good == found.needed;
    return is_valid && !(byte == 0xC2 && (unsigned char)at[1] < 0xA0) ? found.needed : 0;
}

/* Formats the start of `key` until `out` is full, and removes that part from `key`. */
static void format_part(struct json_span *key, char *out, size_t capacity) {
    const char *at = key->data, *end = at + key->size;
    size_t size = 0;
    while (at < end && size + ESCAPE_SIZE <= capacity) {
        size_t printable = measure_printable(at, end);
        if (printable == 0) {
            size += (size_t)snprintf(out + size, ESCAPE_SIZE, "\\x%02X", (unsigned char)*at++);
        } else {
            memcpy(out + size, at, printable);
            size += printable;
            at += printable;
        }
    }
    out[size] = '\0';
    *key = (struct json_span){at, (size_t)(end - at)};
}

const char *output_format_name(struct json_span key, char out_name[OUTPUT_NAME_SIZE]) {
    format_part(&key, out_name, OUTPUT_NAME_SIZE - 3);
    if (key.size > 0) {
        memcpy(out_name + strlen(out_name), "...", sizeof "...");
    }
    return out_name;
}

void output_print_key(struct json_span key) {
    while (key.size > 0) {
        char part[OUTPUT_NAME_SIZE];
        format_part(&key, part, sizeof part);
        fputs(part, stdout);
    }
    putchar('\n');
}

void output_print_value(const struct entry *entry) {
    struct entry_bytes storage = {0};
    struct json_span bytes = entry_value_bytes(entry, &storage);
    fwrite(bytes.data, 1, bytes.size, stdout);
    putchar('\n');
    free(storage.data);
}

void output_print_json(const char *event, const struct entry *entry) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    if (event != NULL) {
        json_write_member_text(&writer, "event", event);
    }
    entry_write_members(&writer, entry);
    if (entry->modified != 0) {
        json_write_member_uint64(&writer, "modified", entry->modified);
    }
    json_write_object_end(&writer);
    fwrite(writer.data, 1, writer.size, stdout);
    putchar('\n');
    json_writer_discard(&writer);
}
