/* Splits URLs into their parts. Any text can be split: nothing is validated or decoded, and each caller checks the parts as
 * it needs. The functions are inline, so that a caller pays only for the parts that it uses. */
#ifndef RAFTD_BASE_URL_H
#define RAFTD_BASE_URL_H

#include "server/base/text.h"

/* A part of the text; borrowed. `data` is NULL if the part is absent, which differs from being empty. */
struct url_part {
    const char *data;
    size_t size;
};

struct url {
    struct url_part scheme;    /* The text before the first "://". Without one, the text begins with the authority. */
    struct url_part authority; /* The host and the port. User information is not recognized, and stays in them. */
    struct url_part host;      /* With the brackets of an IPv6 address. Empty if they are followed by more than a port. */
    struct url_part port;      /* The text after the first colon that follows the brackets, if any. */
    struct url_part rest;      /* Path, query and fragment: all from the first '/', '?' or '#' after the scheme. */
};

/* Splits all of `text` into host and port, as for a Host field. */
static inline struct url url_split_authority(const char *text, size_t size) {
    const char *bracket = size > 0 && text[0] == '[' ? memchr(text, ']', size) : NULL;
    const size_t bracketed_size = bracket != NULL ? (size_t)(bracket + 1 - text) : 0;
    const char *colon = size > 0 ? memchr(text + bracketed_size, ':', size - bracketed_size) : NULL;
    const size_t host_size = colon != NULL ? (size_t)(colon - text) : size;
    return (struct url){.authority = {text, size},
                        .host = {text, bracket == NULL || host_size == bracketed_size ? host_size : 0},
                        .port = colon != NULL ? (struct url_part){colon + 1, size - host_size - 1} : (struct url_part){0}};
}

static inline struct url url_split(const char *text, size_t size) {
    const char *end = text + size;
    const char *separator = text;
    while (end - separator >= 3 && memcmp(separator, "://", 3) != 0) {
        separator++;
    }
    const bool has_scheme = end - separator >= 3;
    const char *authority = has_scheme ? separator + 3 : text;
    const char *rest = authority;
    while (rest < end && *rest != '/' && *rest != '?' && *rest != '#') {
        rest++;
    }
    struct url url = url_split_authority(authority, (size_t)(rest - authority));
    url.scheme = has_scheme ? (struct url_part){text, (size_t)(separator - text)} : (struct url_part){0};
    url.rest = (struct url_part){rest, (size_t)(end - rest)};
    return url;
}

static inline struct url url_split_string(const char *text) {
    return url_split(text, strlen(text));
}

/* Returns true if the scheme is "https", in lower case. */
static inline bool url_is_https(struct url url) {
    return text_equals(url.scheme.data, url.scheme.size, "https");
}

/* Returns true if the scheme is "http" or "https", in lower case. */
static inline bool url_is_web(struct url url) {
    return text_equals(url.scheme.data, url.scheme.size, "http") || url_is_https(url);
}

/* Copies a host without its brackets. Returns false, with an empty string, if it does not fit or contains a NUL. */
static inline bool url_copy_host(struct url_part host, char *out_host, size_t capacity) {
    if (host.size >= 2 && host.data[0] == '[' && host.data[host.size - 1] == ']') {
        host = (struct url_part){host.data + 1, host.size - 2};
    }
    const size_t size = host.size < capacity && strnlen(host.data, host.size) == host.size ? host.size : 0;
    memcpy(out_host, host.data, size);
    out_host[size] = '\0';
    return size == host.size;
}

#endif
