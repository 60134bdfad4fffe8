/* The head of an HTTP answer, as nodes write it: a status, how long the body is, and whether the connection ends. Whatever
 * else HTTP allows is OTHER, and left to libcurl. */
#ifndef RAFTD_ANSWER_HEAD_H
#define RAFTD_ANSWER_HEAD_H

#include <stdbool.h>
#include <stddef.h>

enum answer_head_state { ANSWER_HEAD_INCOMPLETE, ANSWER_HEAD_WHOLE, ANSWER_HEAD_OTHER };

struct answer_head {
    unsigned status;
    size_t size;      /* With the empty line: the body begins there. */
    size_t body_size; /* Below 1 GB. */
    bool closes;
};

/* `out` is only set when it is whole. */
enum answer_head_state answer_head_read(const char *text, size_t size, struct answer_head *out);

#endif
