/* Parses the head of an HTTP response in the form that nodes send: the status, the body's length, and whether the
 * connection closes. Any other form is RESPONSE_HEAD_OTHER, and is left to libcurl. */
#ifndef RAFTD_RESPONSE_HEAD_H
#define RAFTD_RESPONSE_HEAD_H

#include <stdbool.h>
#include <stddef.h>

enum response_head_state { RESPONSE_HEAD_INCOMPLETE, RESPONSE_HEAD_COMPLETE, RESPONSE_HEAD_OTHER };

struct response_head {
    unsigned status;
    size_t size;      /* Includes the empty line, so it is the offset of the body. */
    size_t body_size; /* Below 1 GB. */
    bool closes;
};

/* Sets `out` only if it returns RESPONSE_HEAD_COMPLETE. */
enum response_head_state response_head_parse(const char *text, size_t size, struct response_head *out);

#endif
