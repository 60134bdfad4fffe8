/* The last answer on a connection, kept for the next one: most answers to commands, and to other nodes, have the same
 * header fields but for Raft-Index, and a body of the same length. The library allocates and frees three pieces of memory
 * for each field. */
#ifndef RAFTD_API_KEPT_ANSWER_H
#define RAFTD_API_KEPT_ANSWER_H

#include <microhttpd.h>
#include <stddef.h>

enum {
    FIELDS_MAX = 20,
    FIELD_NUMBER_SIZE = 21,
    FIELD_NUMBERS_MAX = 4,
    KEPT_ANSWER_SIZE_MAX = 1024, /* Of its body, */
    KEPT_ANSWER_TEXT_SIZE = 480  /* and of its fields. */
};

/* The header fields of one answer. Names and values are borrowed but for the numbers. */
struct fields {
    size_t count;
    size_t index; /* Which one is Raft-Index; FIELDS_MAX: it is not there. */
    const char *names[FIELDS_MAX];
    const char *values[FIELDS_MAX];
    size_t number_count;
    char numbers[FIELD_NUMBERS_MAX][FIELD_NUMBER_SIZE];
};

/* Zero-initialise to begin. */
struct kept_answer {
    struct MHD_Response *response; /* One reference is owned; NULL: there is none. */
    char *body;                    /* The library's, which reads it only while the answer is sent. */
    size_t size;
    char index[FIELD_NUMBER_SIZE]; /* Its Raft-Index, */
    size_t text_size;              /* and the names and values of the others. */
    char text[KEPT_ANSWER_TEXT_SIZE];
};

/* What was kept, with this body, which is taken over then; NULL: it has other fields, or another length. To be called only
 * when the last answer has been sent. */
struct MHD_Response *kept_answer_use(struct kept_answer *kept, const struct fields *fields, char *body, size_t size);
/* Keeps a new answer instead, with its creator's reference, unless it is too long. */
void kept_answer_keep(struct kept_answer *kept, struct MHD_Response *response, const struct fields *fields, char *body,
                      size_t size);
/* Its creator's reference is needed no more: gives it back, or keeps it. */
void kept_answer_release(const struct kept_answer *kept, struct MHD_Response *response);
void kept_answer_clear(struct kept_answer *kept);

#endif
