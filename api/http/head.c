#include "api/http/head.h"

#include "server/base/min_max.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Returns the member of `head` for a field name, or NULL if the server does not use that field. */
static struct head_value *field(struct head *head, const char *name, size_t size) {
#define FIELD(name, member)                                                                                                \
    { name, sizeof(name) - 1, offsetof(struct head, member) }
    static const struct {
        const char *name;
        size_t size;
        size_t offset;
    } known[] = {
        FIELD("host", host),
        FIELD("origin", origin),
        FIELD("content-type", content_type),
        FIELD("content-encoding", content_encoding),
        FIELD("content-length", content_length),
        FIELD("transfer-encoding", transfer_encoding),
        FIELD("accept", accept),
        FIELD("accept-encoding", accept_encoding),
        FIELD("if-match", if_match),
        FIELD("if-none-match", if_none_match),
        FIELD("idempotency-key", idempotency_key),
        FIELD("expect", expect),
        FIELD("authorization", authorization),
        FIELD("raft-token", token),
        FIELD("sec-fetch-site", fetch_site),
        FIELD("sec-fetch-dest", fetch_dest),
        FIELD("sec-fetch-mode", fetch_mode),
        FIELD("accept-language", accept_language),
        FIELD("access-control-request-method", preflight_method),
        FIELD("raft-cluster", cluster),
        FIELD("raft-probe", probe),
        FIELD("raft-retry-age", retry_age),
    };
#undef FIELD
#pragma GCC unroll 32 /* The sizes become constants. */
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (known[i].size == size && strncasecmp(known[i].name, name, size) == 0) {
            return (struct head_value *)(void *)((char *)head + known[i].offset);
        }
    }
    return NULL;
}

struct head_value *head_add_field(struct head *head, const char *name, size_t name_size, const char *value,
                                  size_t value_size) {
    struct head_value *found = field(head, name, name_size);
    if (found == NULL || found->count++ > 0) {
        return NULL;
    }
    found->text = value != NULL ? value : "";
    found->size = value != NULL ? value_size : 0;
    return found;
}

bool head_has_prefix(const struct head_value *value, const char *prefix) {
    return value->size >= strlen(prefix) && strncasecmp(value->text, prefix, strlen(prefix)) == 0;
}

void head_complete(struct head *head) {
    head->has_browser_password = head->accept_language.count > 0 && head_has_prefix(&head->authorization, "Basic ");
    head->authorization = head->token.count > 0 ? head->token : head->authorization;
    head->chunked = head->transfer_encoding.count > 0;
    for (size_t i = 0; i < head->content_length.size; i++) {
        /* Anything but digits, and numbers of more than 64 bits, are rejected by libmicrohttpd and by http_stream.c. */
        head->body_bytes = head->body_bytes * 10 + (uint64_t)(head->content_length.text[i] - '0');
    }
}

bool head_equals(const struct head_value *value, const char *text) {
    return value->size == strlen(text) && strncasecmp(value->text, text, value->size) == 0;
}

const char *head_ambiguity(const struct head *head) {
    if (head->malformation != NULL) {
        return head->malformation;
    }
    if (head->content_length.count > 1) {
        return "the request has two Content-Length fields";
    }
    if (head->content_length.count > 0 && head->transfer_encoding.count > 0) {
        return "the request has a Content-Length and a Transfer-Encoding";
    }
    if (head->transfer_encoding.count > 1 ||
        (head->transfer_encoding.count == 1 && !head_equals(&head->transfer_encoding, "chunked"))) {
        return "the only Transfer-Encoding known here is chunked";
    }
    if (head->odd_name) {
        return "the name of a header field has a space or another byte that is not allowed there";
    }
    if (head->odd_value) {
        return "the value of a header field has a NUL or a CR, or continues on the next line";
    }
    if (head->host.count > 1) {
        return "the request has two Host fields";
    }
    if (head->expect.count > 0 && head->body_bytes == 0 && !head->chunked && head_equals(&head->expect, "100-continue")) {
        /* RFC 9110 forbids it, and the library would take what follows, the next request, for the body. */
        return "the request expects 100-continue but has no body";
    }
    return NULL;
}

bool head_is_same_origin(const struct head *head) {
    return head->fetch_site.count == 1 && head_equals(&head->fetch_site, "same-origin");
}

bool head_is_embedded(const struct head *head) {
    if (head->fetch_site.count == 0 || head_is_same_origin(head) ||
        (head->fetch_site.count == 1 && head_equals(&head->fetch_site, "none"))) {
        return false;
    }
    return head->fetch_dest.count != 1 || !head_equals(&head->fetch_dest, "document");
}

struct head_value head_take_item(struct head_value *list, char separator) {
    const char *end = list->size > 0 ? memchr(list->text, separator, list->size) : NULL;
    struct head_value item = {.text = list->text, .size = end != NULL ? (size_t)(end - list->text) : list->size};
    list->text = end != NULL ? end + 1 : "";
    list->size -= end != NULL ? item.size + 1 : item.size;
    for (; item.size > 0 && (item.text[0] == ' ' || item.text[0] == '\t'); item.text++) {
        item.size--;
    }
    while (item.size > 0 && (item.text[item.size - 1] == ' ' || item.text[item.size - 1] == '\t')) {
        item.size--;
    }
    return item;
}

static inline bool has_media_type(struct head_value value, const char *media_type) {
    if (value.size < strlen(media_type)) {
        return false;
    }
    const struct head_value type = head_take_item(&value, ';');
    return head_equals(&type, media_type);
}

bool head_is_ndjson(const struct head *head) {
    return has_media_type(head->content_type, "application/x-ndjson");
}

bool head_is_json(const struct head *head) {
    return has_media_type(head->content_type, "application/json");
}

/* Returns the weight among the parameters of a media range, in thousandths (RFC 9110 §12.4.2). Java writes "q=.2". */
static size_t read_weight(struct head_value parameters) {
    while (parameters.size > 0) {
        struct head_value digits = head_take_item(&parameters, ';');
        const struct head_value start = head_take_item(&digits, '.');
        if (head_equals(&start, "q=0") || (head_equals(&start, "q=") && digits.size > 0)) {
            char thousandths[] = "000";
            memcpy(thousandths, digits.text, MIN(digits.size, 3));
            return strtoul(thousandths, NULL, 10);
        }
    }
    return 1000;
}

/* Returns the client's preference for a media type, or 0 if it excludes the type. The most specific range that matches
 * has the weight (RFC 9110 §12.5.1). Among equal weights, the more specific range wins, then the earlier one. The range
 * of all types is only a fallback, whatever its weight: a client expects the type that it names. */
static uint64_t rank_media_type(struct head_value accept, const char *media_type, const char *wildcard) {
    const char *const ranges[] = {wildcard, media_type};
    for (uint64_t specificity = sizeof ranges / sizeof ranges[0]; specificity > 0; specificity--) {
        for (struct head_value rest = accept; rest.size > 0;) {
            const struct head_value range = head_take_item(&rest, ',');
            if (has_media_type(range, ranges[specificity - 1])) {
                const uint64_t weight = read_weight(range);
                return weight > 0 ? weight << 40 | specificity << 32 | rest.size : 0;
            }
        }
    }
    return 1;
}

bool head_prefers_json(const struct head *head) {
    return head->accept.size > strlen("*/*") && rank_media_type(head->accept, "application/json", "application/*") >
                                                    rank_media_type(head->accept, "text/plain", "text/*");
}

bool head_prefers_gzip(const struct head *head) {
    /* Codings are ranked like media types. The rank 1 means that the field does not cover the coding. */
    const uint64_t rank = rank_media_type(head->accept_encoding, "gzip", "*");
    return head->accept_encoding.count == 1 && rank > 1 && rank >= rank_media_type(head->accept_encoding, "identity", "*");
}

bool head_is_grpc(const struct head *head) {
    const struct head_value *type = &head->content_type;
    return head_equals(type, "application/grpc") || head_has_prefix(type, "application/grpc+") ||
           head_has_prefix(type, "application/grpc;");
}

bool head_has_etag(const struct head *head, const char *etag) {
    const struct head_value *value = &head->if_none_match;
    if (value->count == 0) {
        return false;
    }
    const size_t size = strlen(etag) - 1; /* Without the closing quote. */
    const char *found = memmem(value->text, value->size, etag, size);
    const bool is_listed = found != NULL && found + size < value->text + value->size && strchr("\"-", found[size]) != NULL;
    return is_listed || head_equals(value, "*");
}
