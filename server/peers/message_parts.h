/* The parts of bodies that several kinds of message have, shared by the files server/peers/message*. */
#ifndef RAFTD_MESSAGE_PARTS_H
#define RAFTD_MESSAGE_PARTS_H

#include "server/peers/message.h"
#include "server/peers/message_body.h"
#include "server/members/message_field.h"

#include <stddef.h>

enum { MESSAGE_MACHINE_SIZE_MAX = 255 }; /* Bytes of a machine's name. */

/* Number of elements in an array that fields were put into. */
#define MESSAGE_FIELD_COUNT(fields) (sizeof(fields) / sizeof(fields)[0])

/* Writes the entries of an append_entries as an array. */
void message_entries_write(const struct raft_entry *entries, size_t count, struct message_body *body);

/* The entries of an append_entries, as far as they are valid by themselves. Their IDs are checked later, because the
 * members that precede them in the log may follow them in the text. */
struct message_entries {
    struct buffer *body;        /* The buffer in which their data lie; not counted. */
    struct raft_entry *entries; /* Owned: see message_entries_free. NULL when there are none. An omitted index is 0. */
    size_t count;               /* Includes an invalid entry if its ID could be read. */
    bool is_invalid;            /* An entry is invalid, and the later ones have only been scanned. */
    struct problem problem;     /* The reason for `is_invalid`. */
};

/* Takes the value that comes from the reader, and returns it. If it is an array, replaces `list` with its entries. */
struct json_span message_entries_take(struct json_reader *reader, struct message_entries *list);
/* Fills in omitted indexes. Returns false, with the first problem, unless all entries are valid and contiguous behind
 * `prev`, with terms neither falling nor above `term`. */
bool message_entries_check(struct message_entries *list, struct raft_entry_id prev, raft_term term,
                           struct problem *out_problem);

void message_entries_free(const struct raft_entry *entries, size_t count);

/* Reads a problem object. An unknown or missing code is derived from the status. The outcome is unknown unless it is
 * "rejected". */
bool message_problem_read(struct json_span object, unsigned status, struct problem *out_problem);

/* Reads the outcomes in the response to a propose. The caller frees the array, which is NULL if there are none. */
bool message_outcomes_read(struct json_span array, struct message_outcome **out_outcomes, size_t *out_count);
/* Writes that array. Unlike message_outcome_write, which serves clients, it adds the causes. */
void message_outcomes_write(const struct message_outcome *outcomes, size_t count, struct json_writer *writer);
/* Writes the members "limit" and "by_prefix". */
void message_cause_write(struct cause cause, struct json_writer *writer);

#endif
