#include "api/raftctl/keys/request.h"

#include "api/raftctl/keys/output.h"

#include "server/machine/etcd/codec/base64.h"

#include <inttypes.h>
#include <stdarg.h>

/* Encodes slashes and dots too, for the nodes that get the key in the path (call_exchange). */
static void append_encoded(struct request_path *path, struct json_span bytes) {
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    for (size_t i = 0; i < bytes.size; i++) {
        unsigned char byte = (unsigned char)bytes.data[i];
        bool is_plain = memchr(plain, byte, sizeof plain - 1) != NULL;
        path->size +=
            (size_t)snprintf(path->text + path->size, sizeof path->text - path->size, is_plain ? "%c" : "%%%02X", byte);
    }
}

bool request_path_begin(struct request_path *path, const char *key, bool is_prefix) {
    if (strlen(key) > PAIR_KEY_SIZE_MAX) {
        ctl_wrong("the key is too long: it may have %d bytes", PAIR_KEY_SIZE_MAX);
        return false;
    }
    if (key[0] == '\0' && !is_prefix) {
        ctl_wrong("the key is empty");
        return false;
    }
    path->size = (size_t)snprintf(path->text, sizeof path->text, "/v1/kv/");
    path->has_parameters = false;
    append_encoded(path, json_span_of(key));
    if (is_prefix) {
        request_path_add(path, "prefix");
    }
    return true;
}

void request_path_add(struct request_path *path, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    path->text[path->size++] = path->has_parameters ? '&' : '?';
    path->size += (size_t)vsnprintf(path->text + path->size, sizeof path->text - path->size, format, arguments);
    path->has_parameters = true;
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

void request_path_add_after(struct request_path *path, struct json_span key) {
    struct json_writer string = {0};
    base64_write(&string, key);
    request_path_add(path, "after_base64=");
    append_encoded(path, (struct json_span){string.data + 1, string.size - 2});
    json_writer_discard(&string);
}

const struct raftclient_answer *request_send(const struct ctl *ctl, struct call *call) {
    call->takes_timeout = true;
    call->deadline_ms = call_deadline(ctl->client);
    call_begin(ctl->client);
    return call_run(ctl->client, call);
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
    } else if (strcmp(response->code, "not_found") == 0 && strstr(response->detail, "/v1/propose") == NULL) {
        fprintf(stderr, "raftctl: not_found: %s has no /v1/kv, which needs raftd 0.3.0; use propose and query\n",
                response->node_url);
    } else {
        return ctl_judge(response);
    }
    return CTL_FAILED;
}
