#include "api/raftctl/keys/request.h"

#include "server/base/memory.h"
#include "server/base/text.h"
#include "server/json/utf8.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* -- Printing keys and values -- */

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

char *output_format_text(struct json_span bytes) {
    const size_t capacity = (bytes.size + 1) * ESCAPE_SIZE;
    char *text = memory_alloc(capacity);
    format_part(&bytes, text, capacity);
    return text;
}

char *output_format_string(struct json_span string) {
    if (string.data == nullptr || json_type(string) != JSON_STRING) {
        return nullptr;
    }
    struct entry_bytes storage = {};
    char *text = output_format_text(entry_decode_string(string, &storage));
    free(storage.data);
    return text;
}

void output_print_key(struct json_span key) {
    char *text = output_format_text(key);
    puts(text);
    free(text);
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
    json_write_optional_uint64(&writer, "modified", entry->modified);
    entry_write_timer(&writer, entry);
    json_write_object_end(&writer);
    fwrite(writer.data, 1, writer.size, stdout);
    putchar('\n');
    json_writer_discard(&writer);
}

/* -- Requests -- */

/* Encodes slashes and dots too. call_exchange decodes them if no proxy would change the key. */
static void append_encoded(struct request_path *path, struct json_span bytes) {
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    for (size_t i = 0; i < bytes.size; i++) {
        unsigned char byte = (unsigned char)bytes.data[i];
        bool is_plain = memchr(plain, byte, sizeof plain - 1) != NULL;
        text_append(path->text, sizeof path->text, is_plain ? "%c" : "%%%02X", byte);
    }
}

bool request_check_key(const char *key, bool is_prefix) {
    if (strlen(key) > PAIR_KEY_SIZE_MAX) {
        ctl_wrong("the key is too long: it may have %d bytes", PAIR_KEY_SIZE_MAX);
        return false;
    }
    if (key[0] == '\0' && !is_prefix) {
        ctl_wrong("the key is empty");
        return false;
    }
    return true;
}

bool request_path_begin(struct request_path *path, const char *key, bool is_prefix) {
    if (!request_check_key(key, is_prefix)) {
        return false;
    }
    snprintf(path->text, sizeof path->text, "/v1/kv/");
    append_encoded(path, json_span_of(key));
    if (is_prefix) {
        request_path_add(path, "prefix");
    }
    return true;
}

void request_path_add(struct request_path *path, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    text_append(path->text, sizeof path->text, strchr(path->text, '?') != NULL ? "&" : "?");
    vsnprintf(path->text + strlen(path->text), sizeof path->text - strlen(path->text), format, arguments);
    va_end(arguments);
}

void request_path_add_consistency(struct request_path *path, const struct options *options) {
    if (options->consistency != RAFTCLIENT_LINEARIZABLE) {
        request_path_add(path, "consistency=%s", options->consistency == RAFTCLIENT_LEASE ? "lease" : "stale");
    }
    if (options->min_index > 0) {
        request_path_add(path, "min_index=%" PRIu64, options->min_index);
    }
}

const struct raftclient_answer *request_send(const struct ctl *ctl, struct call *call) {
    call->takes_timeout = true;
    call->deadline_ms = call_deadline(ctl->client);
    call_begin(ctl->client);
    return call_run(ctl->client, call);
}

const struct raftclient_answer *request_read_key(const struct ctl *ctl, const struct request_path *path, const char *header,
                                                 struct entry *out_entry) {
    struct call call = {.method = "GET", .path = path->text, .header = header};
    const struct raftclient_answer *response = request_send(ctl, &call);
    if (response->outcome != RAFTCLIENT_DONE) {
        return response;
    }
    const struct exchange_answer *exchange = &ctl->client->exchange;
    *out_entry = (struct entry){
        .value = {response->body, response->body_size}, .is_json = exchange->is_json, .modified = exchange->etag};
    if (exchange->node == 0 ||
        (exchange->is_json && !json_scan(response->body, response->body_size, &out_entry->value, nullptr))) {
        return call_say(ctl->client, RAFTCLIENT_UNAVAILABLE, "bad_answer", "the response of %s is not a raftd response",
                        response->node_url);
    }
    return response;
}

int request_judge(const struct ctl *ctl, const struct raftclient_answer *response) {
    const struct options *options = ctl->options;
    char name[OUTPUT_NAME_SIZE];
    output_format_name(json_span_of(options->argument_count > 0 ? options->arguments[0] : ""), name);
    if (response->outcome != RAFTCLIENT_REJECTED && strcmp(response->code, "condition_failed") != 0) {
        return ctl_judge(response);
    }
    if (strcmp(response->code, "key_not_found") == 0) {
        fprintf(stderr, "raftctl: key_not_found: the key '%s' does not exist\n", name);
    } else if (strcmp(response->code, "condition_failed") == 0) {
        fprintf(stderr, "raftctl: condition_failed: the key '%s' %s\n", name,
                options->if_absent   ? "exists"
                : options->if_exists ? "does not exist"
                                     : "does not exist, or its last change is not that of --if-match");
    } else if (strcmp(response->code, "bad_json") == 0) {
        fprintf(stderr, "raftctl: bad_json: %.*s; to store text, omit --json\n", (int)strcspn(response->detail, ";"),
                response->detail);
    } else {
        return ctl_judge(response);
    }
    return CTL_FAILED;
}

/* -- Streams -- */

struct events {
    events_callback callback;
    void *context;
    struct entry_buffers buffers;
    bool is_invalid;
};

static bool on_event(void *context, const char *name, const char *data, size_t size) {
    struct events *events = context;
    struct json_span object;
    struct entry entry;
    bool is_put = strcmp(name, "put") == 0;
    if (strcmp(name, "reset") == 0 || strcmp(name, "synced") == 0) {
        return events->callback(events->context, name[0] == 'r' ? EVENT_RESET : EVENT_SYNCED, NULL);
    }
    if (!is_put && strcmp(name, "delete") != 0) {
        return true; /* An event of a later version. */
    }
    events->is_invalid = !json_scan_message(data, size, &object, NULL) ||
                         entry_parse(object, &events->buffers, &entry) != NULL || entry.key.size > PAIR_KEY_SIZE_MAX ||
                         (is_put && entry.value.data == NULL);
    return !events->is_invalid && events->callback(events->context, is_put ? EVENT_PUT : EVENT_DELETE, &entry);
}

const struct raftclient_answer *events_follow(const struct ctl *ctl, const char *path, events_callback callback,
                                              void *context) {
    ctl->client->watch_silence_ms = REQUEST_SILENCE_MS;
    struct events events = {.callback = callback, .context = context};
    const struct raftclient_answer *response = watch_keys(ctl->client, path, on_event, &events);
    entry_buffers_free(&events.buffers);
    return events.is_invalid
               ? call_say(ctl->client, RAFTCLIENT_UNAVAILABLE, "bad_answer", "an event of the stream is invalid")
               : response;
}
