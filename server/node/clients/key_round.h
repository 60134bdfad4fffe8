/* Computes the events that bring one client's copy from its position to the state of a view. That is a round:
 *
 *     [reset] ---> the journal's changes to keys that the copy has ---> the keys that it has not had yet ---> synced
 *
 * The journal names the keys, and all values come from the view. So a round is finite and exact, even during
 * writes. The position is valid after every step: the client can continue with a new round on any node. */
#ifndef RAFTD_KEY_ROUND_H
#define RAFTD_KEY_ROUND_H

#include "server/machine/btree/cow_cursor.h"
#include "server/node/clients/key_journal.h"
#include "server/node/clients/key_topics.h"
#include "server/node/clients/key_views.h"
#include "server/node/key_stream.h"

/* What a round reads. All members are borrowed. */
struct key_round_input {
    const struct key_journal *journal;
    const struct key_topic *topic;
    const struct key_view *view;
    const struct key_source *source;
    const void *state;
};

/* Zero-initialise, then set the position. */
struct key_round {
    struct key_position position;
    struct json_writer last_key; /* Owns the bytes of position.last_key. */
    uint64_t next;               /* The number of the next change in the journal. */
    uint64_t end;                /* The number after the last change that the round needs. */
    struct cow_cursor cursor;    /* The next key to list. */
};

void key_round_clear(struct key_round *round);
/* Copies the position. */
void key_round_set_position(struct key_round *round, const struct key_position *position);
/* Begins a round. The view must be of the current state, and not older than the position. */
void key_round_begin(struct key_round *round, const struct key_round_input *input);
/* Returns true if the journal has dropped changes that the round still needs. The caller must begin a new round. */
bool key_round_is_lost(const struct key_round *round, const struct key_journal *journal);
/* Examines one change or key. Returns true if that gives an event, which is borrowed until the next step. The round ends
 * with KEY_EVENT_SYNCED. */
bool key_round_step(struct key_round *round, const struct key_round_input *input, struct key_event *out_event);

#endif
