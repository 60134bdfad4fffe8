#include "server/node/clients/key_round.h"

#include <assert.h>

void key_round_clear(struct key_round *round) {
    json_writer_discard(&round->last_key);
}

static void set_last_key(struct key_round *round, struct json_span key) {
    round->last_key.size = 0;
    json_write_bytes(&round->last_key, key.data, key.size);
    round->position.copy = KEY_COPY_PARTIAL;
    round->position.last_key = (struct json_span){key.size > 0 ? round->last_key.data : "", key.size};
}

void key_round_set_position(struct key_round *round, const struct key_position *position) {
    round->position = (struct key_position){.copy = position->copy, .since = position->since, .seen = position->seen};
    if (position->copy == KEY_COPY_PARTIAL) {
        set_last_key(round, position->last_key);
    }
}

void key_round_begin(struct key_round *round, const struct key_round_input *input) {
    struct key_position *position = &round->position;
    assert(input->view->index >= position->seen);
    bool has_keys = position->copy == KEY_COPY_PARTIAL || position->copy == KEY_COPY_WHOLE;
    if (has_keys && position->since < input->journal->horizon) {
        position->copy = KEY_COPY_UNKNOWN;
        has_keys = false;
    }
    round->end = input->topic->journal_end;
    round->next = has_keys ? key_journal_find(input->journal, position->since) : round->end;
    if (position->copy != KEY_COPY_WHOLE) {
        bool is_partial = position->copy == KEY_COPY_PARTIAL;
        struct json_span from = is_partial ? position->last_key : input->topic->key;
        round->cursor = cow_cursor_seek(&input->view->tree, from.data, from.size, is_partial);
    }
}

bool key_round_is_lost(const struct key_round *round, const struct key_journal *journal) {
    return round->next < round->end && round->next < journal->first;
}

static bool is_in_copy(const struct key_round *round, const struct key_topic *topic, struct json_span key) {
    return key_topic_covers(topic, key) &&
           (round->position.copy == KEY_COPY_WHOLE || key_topics_compare(key, round->position.last_key) <= 0);
}

/* Examines the next change. It gives no event if the view shows that a later change in this round supersedes it. */
static bool replay_change(struct key_round *round, const struct key_round_input *input, struct key_event *out_event) {
    const struct key_journal_change *change = key_journal_at(input->journal, round->next++);
    struct json_span key = key_journal_key(input->journal, change);
    round->position.since =
        round->next < round->end ? key_journal_at(input->journal, round->next)->index - 1 : input->view->index;
    if (!is_in_copy(round, input->topic, key)) {
        return false;
    }
    const struct pair *pair = cow_tree_get(&input->view->tree, key.data, key.size);
    if (pair == NULL) {
        out_event->kind = KEY_EVENT_DELETE;
        out_event->entry = (struct key_entry){.key = key};
        return change->is_deletion;
    }
    out_event->kind = KEY_EVENT_PUT;
    out_event->entry = input->source->decode(input->state, pair);
    return !change->is_deletion && change->modified == out_event->entry.modified;
}

/* Gives the next event after the journal's changes: a reset, a key of the listing, or the end of the round. */
static void list_key(struct key_round *round, const struct key_round_input *input, struct key_event *out_event) {
    struct key_position *position = &round->position;
    position->since = input->view->index;
    out_event->entry = (struct key_entry){0};
    if (position->copy == KEY_COPY_UNKNOWN) {
        position->copy = KEY_COPY_EMPTY;
        out_event->kind = KEY_EVENT_RESET;
        return;
    }
    const struct pair *pair = position->copy == KEY_COPY_WHOLE ? NULL : cow_cursor_next(&round->cursor);
    if (pair == NULL || !key_topic_covers(input->topic, (struct json_span){pair->bytes, pair->key_size})) {
        position->copy = KEY_COPY_WHOLE;
        out_event->kind = KEY_EVENT_SYNCED;
        return;
    }
    out_event->kind = KEY_EVENT_PUT;
    out_event->entry = input->source->decode(input->state, pair);
    set_last_key(round, out_event->entry.key);
}

bool key_round_step(struct key_round *round, const struct key_round_input *input, struct key_event *out_event) {
    round->position.seen = input->view->index;
    if (round->next >= round->end) {
        list_key(round, input, out_event);
    } else if (!replay_change(round, input, out_event)) {
        return false;
    }
    out_event->position = round->position;
    return true;
}
