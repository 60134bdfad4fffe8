/* Sends the changes of keys to their streams. key_streams.h describes the parts. */
#include "server/node/streams/key_streams.h"

#include "server/base/invariant.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/table.h"
#include "server/base/work.h"
#include "server/common/account.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/btree/cow_garbage.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/registry.h"
#include "server/node/streams/query_watches.h"
#include "server/node/clients/reads.h"
#include "server/node/clients/wait_queues.h"
#include "server/node/node_state.h"

#include <assert.h>
#include <stdlib.h>

enum {
    KEY_STREAMS_TURN_US = 2000, /* The time budget for sending in one turn. */
    KEY_STREAMS_SLICE = 512,    /* The steps of a round after which the next stream proceeds. */
    STALLED_PART = 8,           /* A stream has stalled if this part of the account is replaced during its pause. */
    COLLECTED_NODES = 64        /* Tree nodes that one call frees, with at most 2,000 pairs. */
};

/* A frozen version of the state machine's keys, from which a stream reads one round. Freezing takes constant time, but a
 * view keeps all pairs alive that are replaced later. So its client pays for them, and it is freed a few nodes at a time.
 */
struct key_view {
    struct cow_tree tree;
    raft_index index;
    struct node_state_hold *hold; /* The tree shares reference counts with this state. */
    struct cow_garbage garbage;   /* The rest of the tree, once the view is released. */
    struct key_view *next;        /* In the stack of released views. */
};

/* A client's position, and the progress of its current round. */
struct key_round {
    struct key_position position;
    struct json_writer last_key; /* Owns the bytes of position.last_key. */
    uint64_t next;               /* The number of the next change in the journal. */
    uint64_t end;                /* The number after the last change that the round needs. */
    struct cow_cursor cursor;    /* The next key to list. */
};

enum key_stream_state {
    KEY_STREAM_READING, /* Waits for its initial read. */
    KEY_STREAM_OPEN,
    KEY_STREAM_PAUSED, /* The watcher has no buffer space. */
    KEY_STREAM_GONE    /* Cancelled or ended. It is freed when it leaves the ready queue. */
};

struct key_stream {
    uint64_t ticket; /* Must be first, for the table. */
    size_t at;       /* The position in `list` of struct key_streams. */
    struct node *node;
    struct key_topic *topic; /* NULL once the stream is gone. */
    struct key_stream *next; /* The other streams of the topic. */
    struct key_stream *previous;
    struct key_stream *next_ready;
    bool is_ready; /* The stream is in the ready queue. */
    enum key_stream_state state;
    uint64_t read; /* The ticket of the initial read. */
    bool stale;    /* The stream allows stale reads, so it needs no leader. */
    uint64_t added_ms;
    uint64_t paused_bytes;   /* The node's `replaced_bytes` when the stream last paused. */
    bool behind;             /* Another round is needed, after the current one if there is one. */
    raft_index behind_since; /* The position's `since` for that round. */
    bool is_trimmed;         /* The last round was cut short, so another is needed even if the stream is not behind. */
    size_t awaited_bytes;    /* The size of the value that waits for memory; 0: none. */
    struct key_view *view;   /* Owned; the view of the current round. NULL between rounds. */
    struct key_round round;
    struct key_watcher watcher;
};

/* -- Views -- */

/* Gives the stream a view of the node's current state. */
static void acquire_view(struct key_stream *stream) {
    struct node *node = stream->node;
    stream->view = memory_alloc(sizeof *stream->view);
    *stream->view = (struct key_view){.tree = cow_tree_share(node->key_streams->source->tree(node->applier.state)),
                                      .index = node->applier.applied.index,
                                      .hold = node_hold_state(node)};
    node_charge_whole_state(stream->view->hold, stream->watcher.client);
}

static void release_view(struct key_stream *stream) {
    struct key_view *view = stream->view;
    if (view != NULL) {
        stream->view = NULL;
        node_abandon_hold(view->hold);
        cow_garbage_add(&view->garbage, &view->tree);
        view->next = stream->node->key_streams->remains;
        stream->node->key_streams->remains = view;
    }
}

/* Frees released views for one slice of work. Returns true if more are left. */
static bool collect_remains(struct key_streams *streams) {
    for (uint64_t slice = work_done; streams->remains != NULL && !work_slice_is_over(slice);) {
        struct key_view *view = streams->remains;
        cow_garbage_collect(&view->garbage, COLLECTED_NODES);
        if (view->garbage.count == 0) {
            streams->remains = view->next;
            cow_garbage_clear(&view->garbage);
            node_release_state(view->hold);
            free(view);
        }
    }
    return streams->remains != NULL;
}

/* -- Rounds -- */

/* A round is the events that bring one client's copy from its position to the state of a view:
 *
 *     [reset] ---> the journal's changes to keys that the copy has ---> the keys that it has not had yet ---> synced
 *
 * The journal names the keys, and all values come from the view. So a round is finite and exact, even during
 * writes. The position is valid after every step: the client can continue with a new round on any node. */

static void set_last_key(struct key_round *round, struct json_span key) {
    round->last_key.size = 0;
    json_write_bytes(&round->last_key, key.data, key.size);
    round->position.copy = KEY_COPY_PARTIAL;
    round->position.last_key = (struct json_span){key.size > 0 ? round->last_key.data : "", key.size};
}

/* Returns the newest index up to which the client has all changes to the keys of its copy. */
static raft_index complete_index(const struct key_stream *stream) {
    if (stream->view != NULL && stream->round.next < stream->round.end) {
        return stream->round.position.since;
    }
    return stream->behind ? stream->behind_since : stream->node->applier.applied.index;
}

/* Begins a round with a view of the current state, which must not be older than the position. */
static void begin_round(struct key_stream *stream) {
    struct key_streams *streams = stream->node->key_streams;
    struct key_round *round = &stream->round;
    struct key_position *position = &round->position;
    position->since = complete_index(stream);
    stream->behind = false;
    stream->is_trimmed = false;
    stream->topic->has_current = true;
    acquire_view(stream);
    assert(stream->view->index >= position->seen);
    bool has_keys = position->copy == KEY_COPY_PARTIAL || position->copy == KEY_COPY_WHOLE;
    if (has_keys && position->since < streams->journal.horizon) {
        position->copy = KEY_COPY_UNKNOWN;
        has_keys = false;
        streams->resets++;
    }
    round->end = stream->topic->journal_end;
    round->next = has_keys ? key_journal_find(&streams->journal, position->since) : round->end;
    if (position->copy != KEY_COPY_WHOLE) {
        bool is_partial = position->copy == KEY_COPY_PARTIAL;
        struct json_span from = is_partial ? position->last_key : stream->topic->key;
        round->cursor = cow_cursor_seek(&stream->view->tree, from.data, from.size, is_partial);
    }
}

static bool is_in_copy(const struct key_round *round, const struct key_topic *topic, struct json_span key) {
    return key_topic_covers(topic, key) &&
           (round->position.copy == KEY_COPY_WHOLE || key_compare(key, round->position.last_key) <= 0);
}

/* Returns true if the event for the pair must wait for memory. The step is then repeated later. */
static bool postpone_pair(struct key_stream *stream, const struct pair *pair) {
    stream->awaited_bytes =
        reads_awaits_memory(stream->node, stream->watcher.client, pair->value_size) ? pair->value_size : 0;
    return stream->awaited_bytes > 0;
}

/* Examines the next change. It gives no event if the view shows that a later change in this round supersedes it. */
static bool replay_change(struct key_stream *stream, struct key_event *out_event) {
    struct key_round *round = &stream->round;
    const struct key_journal *journal = &stream->node->key_streams->journal;
    const struct key_journal_change *change = key_journal_at(journal, round->next);
    struct json_span key = key_journal_key(journal, change);
    bool is_wanted = is_in_copy(round, stream->topic, key);
    const struct pair *pair = is_wanted ? cow_tree_get(&stream->view->tree, key.data, key.size) : NULL;
    if (pair != NULL && postpone_pair(stream, pair)) {
        return false;
    }
    round->next++;
    round->position.since =
        round->next < round->end ? key_journal_at(journal, round->next)->index - 1 : stream->view->index;
    if (pair == NULL) {
        out_event->kind = KEY_EVENT_DELETE;
        out_event->entry = (struct key_entry){.key = key};
        return is_wanted && change->is_deletion;
    }
    out_event->kind = KEY_EVENT_PUT;
    out_event->entry = stream->node->key_streams->source->decode(stream->node->applier.state, pair);
    return !change->is_deletion && change->modified == out_event->entry.modified;
}

/* Gives the next event after the journal's changes: a reset, a key of the listing, or the end of the round. */
static void list_key(struct key_stream *stream, struct key_event *out_event) {
    struct key_round *round = &stream->round;
    struct key_position *position = &round->position;
    position->since = stream->view->index;
    out_event->entry = (struct key_entry){0};
    if (position->copy == KEY_COPY_UNKNOWN) {
        position->copy = KEY_COPY_EMPTY;
        out_event->kind = KEY_EVENT_RESET;
        return;
    }
    const struct pair *pair = position->copy == KEY_COPY_WHOLE ? NULL : cow_cursor_next(&round->cursor);
    if (pair == NULL || !key_topic_covers(stream->topic, (struct json_span){pair->bytes, pair->key_size})) {
        position->copy = KEY_COPY_WHOLE;
        out_event->kind = KEY_EVENT_SYNCED;
        return;
    }
    if (postpone_pair(stream, pair)) {
        round->cursor = cow_cursor_seek(&stream->view->tree, pair->bytes, pair->key_size, false);
        return;
    }
    out_event->kind = KEY_EVENT_PUT;
    out_event->entry = stream->node->key_streams->source->decode(stream->node->applier.state, pair);
    set_last_key(round, out_event->entry.key);
}

/* Examines one change or key. Returns true if that gives an event, which is borrowed until the next step. The round ends
 * with KEY_EVENT_SYNCED. */
static bool step_round(struct key_stream *stream, struct key_event *out_event) {
    struct key_round *round = &stream->round;
    round->position.seen = stream->view->index;
    if (round->next >= round->end) {
        list_key(stream, out_event);
    } else if (!replay_change(stream, out_event)) {
        return false;
    }
    out_event->position = round->position;
    return stream->awaited_bytes == 0;
}

/* -- The ready queue -- */

static void push_ready(struct key_stream *stream) {
    struct key_streams *streams = stream->node->key_streams;
    if (!stream->is_ready) {
        stream->is_ready = true;
        stream->next_ready = NULL;
        *(streams->first_ready != NULL ? &streams->last_ready->next_ready : &streams->first_ready) = stream;
        streams->last_ready = stream;
    }
}

static struct key_stream *pop_ready(struct key_streams *streams) {
    struct key_stream *stream = streams->first_ready;
    streams->first_ready = stream->next_ready;
    stream->is_ready = false;
    return stream;
}

static bool has_work(const struct key_stream *stream) {
    return stream->state == KEY_STREAM_OPEN && (stream->behind || stream->is_trimmed || stream->view != NULL);
}

static void wake_stream(struct key_stream *stream) {
    if (has_work(stream)) {
        push_ready(stream);
    }
}

/* -- Changes of the state -- */

/* Abandons the current round, if any. The next one continues from the stream's position. */
static void restart_round(struct key_stream *stream) {
    stream->behind_since = complete_index(stream);
    stream->behind = true;
    release_view(stream);
}

static void on_topic_changed(void *context, struct key_topic *topic) {
    const struct node *node = context;
    topic->journal_end = node->key_streams->journal.end;
    for (struct key_stream *stream = topic->streams; topic->has_current && stream != NULL; stream = stream->next) {
        if (!stream->behind) {
            stream->behind = true;
            stream->behind_since = node->applier.applied.index;
            wake_stream(stream);
        }
    }
    topic->has_current = false;
}

static void on_key_changed(void *context, const struct key_change *change) {
    struct node *node = context;
    struct key_streams *streams = node->key_streams;
    node_count_replaced(node, change);
    if (change->kind != KEY_CHANGE_RENEW) {
        key_journal_append(&streams->journal, node->applier.applied.index + 1, change);
        key_topics_match(&streams->topics, change->key, on_topic_changed, node);
        wait_queues_on_change(node->wait_queues, change->key);
    }
}

/* A stream that waits for its initial read keeps its position, which may be at or after `index`. */
static void on_keys_invalidated(void *context, uint64_t index) {
    const struct node *node = context;
    struct key_streams *streams = node->key_streams;
    wait_queues_on_invalidated(node->wait_queues);
    streams->journal.first = streams->journal.end;
    streams->journal.horizon = index;
    for (size_t i = 0; i < streams->count; i++) {
        struct key_stream *stream = streams->list[i];
        if (stream->state != KEY_STREAM_READING) {
            restart_round(stream);
            streams->resets += stream->round.position.copy != KEY_COPY_UNKNOWN;
            stream->round.position.copy = KEY_COPY_UNKNOWN;
            wake_stream(stream);
        }
    }
}

void key_streams_init(struct node *node) {
    struct key_streams *streams = node->key_streams;
    const struct node_options *options = &node->options;
    streams->journal.capacity = options->journal_changes != 0 ? options->journal_changes : KEY_JOURNAL_CHANGES;
    assert((streams->journal.capacity & (streams->journal.capacity - 1)) == 0);
    streams->source = machine_traits_of(options->machine)->key_source;
    if (streams->source != NULL) {
        streams->observer =
            (struct key_observer){.context = node, .changed = on_key_changed, .invalidated = on_keys_invalidated};
        applier_observe(&node->applier, streams->source, &streams->observer);
    }
}

/* -- Opening and closing -- */

static struct key_stream *find_stream(const struct node *node, uint64_t ticket) {
    return table_find(&node->key_streams->tickets, &ticket, table_by_id);
}

/* The stream stays allocated until it leaves the ready queue, so a callback may cancel any stream. */
static void close_stream(struct key_streams *streams, struct key_stream *stream) {
    assert(stream->topic != NULL);
    table_remove(&streams->tickets, stream, table_by_id);
    streams->list[stream->at] = streams->list[--streams->count];
    streams->list[stream->at]->at = stream->at;
    release_view(stream);
    LIST_UNLINK(stream->topic->streams, stream);
    if (stream->topic->streams == NULL) {
        key_topics_remove(&streams->topics, stream->topic);
    }
    stream->topic = NULL;
    stream->state = KEY_STREAM_GONE;
    stream->node->work = true;
    push_ready(stream);
}

static void free_stream(struct key_stream *stream) {
    json_writer_discard(&stream->round.last_key);
    free(stream);
}

void key_streams_clear(struct key_streams *streams) {
    while (streams->count > 0) {
        close_stream(streams, streams->list[0]);
    }
    while (streams->first_ready != NULL) {
        free_stream(pop_ready(streams));
    }
    free((void *)streams->list);
    assert(streams->topics.table == NULL);
    while (collect_remains(streams)) {
    }
    free(streams->journal.changes);
    free(streams->journal.keys);
}

static struct key_position current_position(const struct key_stream *stream) {
    struct key_position position = stream->round.position;
    if (stream->view == NULL) {
        position.since = complete_index(stream);
        position.seen = MAX(position.since, position.seen);
    }
    if (stream->state != KEY_STREAM_READING && !fitness_is_usable(&stream->node->fitness)) {
        position.copy = KEY_COPY_UNKNOWN; /* The copy may have come from the diverged state. */
    }
    return position;
}

static void end_stream(struct key_stream *stream, const struct problem *problem) {
    const struct key_position position = current_position(stream);
    close_stream(stream->node->key_streams, stream);
    stream->watcher.ended(stream->watcher.context, problem, &position);
}

static void on_initial_read(void *context, const struct node_query_response *response) {
    struct key_stream *stream = context;
    assert(stream->state == KEY_STREAM_READING);
    if (response->problem.code != PROBLEM_NONE) {
        end_stream(stream, &response->problem);
        return;
    }
    stream->state = KEY_STREAM_OPEN;
    stream->round.position.seen = response->index;
    wake_stream(stream);
}

uint64_t node_watch_keys(struct node *node, const struct key_watch *watch, const struct key_watcher *watcher) {
    struct key_streams *streams = node->key_streams;
    assert(streams->source != NULL && watch->position.since <= watch->position.seen);
    struct key_stream *stream = memory_alloc(sizeof *stream);
    *stream =
        (struct key_stream){.node = node,
                            .topic = key_topics_add(&streams->topics, watch->key, watch->is_prefix),
                            .ticket = node_new_number(node),
                            .stale = watch->consistency == NODE_STALE,
                            .added_ms = node->now_ms,
                            .behind = true,
                            .behind_since = watch->position.since,
                            .round.position = {watch->position.copy, watch->position.since, watch->position.seen, {0}},
                            .watcher = *watcher};
    if (watch->position.copy == KEY_COPY_PARTIAL) {
        set_last_key(&stream->round, watch->position.last_key);
    }
    if (stream->topic->streams == NULL) {
        stream->topic->journal_end = streams->journal.end;
    }
    LIST_PUSH(stream->topic->streams, stream);
    table_add(&streams->tickets, stream, table_by_id);
    streams->list =
        (struct key_stream **)memory_grow((void *)streams->list, &streams->capacity, streams->count + 1, sizeof(void *));
    stream->at = streams->count++;
    streams->list[stream->at] = stream;
    raft_index min_index = MAX(watch->position.seen, watch->min_index);
    const struct node_query read = {.consistency = watch->consistency, .min_index = min_index, .wait = watch->wait};
    stream->read = node_query(node, &read, on_initial_read, stream);
    return stream->ticket;
}

bool key_streams_cancel(struct node *node, uint64_t ticket) {
    struct key_stream *stream = find_stream(node, ticket);
    if (stream == NULL) {
        return false;
    }
    if (stream->state == KEY_STREAM_READING) {
        reads_cancel(node->reads, stream->read);
    }
    close_stream(node->key_streams, stream);
    return true;
}

void node_watch_keys_resume(struct node *node, uint64_t ticket) {
    struct key_stream *stream = find_stream(node, ticket);
    if (stream != NULL && stream->state == KEY_STREAM_PAUSED) {
        stream->state = KEY_STREAM_OPEN;
        wake_stream(stream);
        node->work = true;
    }
}

struct key_position node_watch_keys_position(const struct node *node, uint64_t ticket) {
    struct key_stream *stream = find_stream(node, ticket);
    assert(stream != NULL);
    return current_position(stream);
}

/* -- Sending -- */

static void send_slice(struct key_stream *stream) {
    const struct key_round *round = &stream->round;
    bool has_lost_changes = round->next < round->end && round->next < stream->node->key_streams->journal.first;
    if (stream->view != NULL && has_lost_changes) {
        restart_round(stream);
    }
    if (stream->view == NULL) {
        begin_round(stream);
    }
    stream->awaited_bytes = 0;
    for (int i = 0;
         i < KEY_STREAMS_SLICE && stream->state == KEY_STREAM_OPEN && stream->view != NULL && stream->awaited_bytes == 0;
         i++) {
        struct key_event event = {0};
        if (!step_round(stream, &event)) {
            continue;
        }
        work_count(NODE_MESSAGE_WORK, event.entry.value.size);
        if (event.kind == KEY_EVENT_SYNCED) {
            release_view(stream);
        }
        if (!stream->watcher.event(stream->watcher.context, &event) && stream->state == KEY_STREAM_OPEN) {
            stream->state = KEY_STREAM_PAUSED;
            stream->paused_bytes = stream->node->replaced_bytes;
        }
    }
}

/* Returns true if the stream may read the state. A repair can roll the state back behind what the client has seen. */
static bool may_read(const struct key_stream *stream) {
    const struct node *node = stream->node;
    return fitness_is_usable(&node->fitness) && !own_membership_is_removed(node) &&
           node->applier.applied.index >= stream->round.position.seen;
}

/* Gives each ready stream at most one slice. Those that may not read stay in the queue, and do not cause another turn. */
static void serve_streams(struct node *node) {
    struct key_streams *streams = node->key_streams;
    const uint64_t begun_us = node_metrics_now_us(node);
    const struct key_stream *last = streams->last_ready;
    for (bool is_last = false; !is_last;) {
        struct key_stream *stream = pop_ready(streams);
        is_last = stream == last;
        if (stream->state == KEY_STREAM_GONE) {
            free_stream(stream);
        } else if (!may_read(stream) || reads_awaits_memory(node, stream->watcher.client, stream->awaited_bytes)) {
            wake_stream(stream);
        } else if (has_work(stream)) {
            send_slice(stream);
            wake_stream(stream);
            bool is_late = !is_last && node_metrics_now_us(node) - begun_us >= KEY_STREAMS_TURN_US;
            node->work |= is_late || has_work(stream);
            is_last |= is_late;
        }
    }
}

static void end_unservable_streams(struct node *node) {
    struct key_streams *streams = node->key_streams;
    uint64_t slice = work_done;
    for (size_t i = streams->count; i > 0 && !work_slice_is_over(slice); i = MIN(i - 1, streams->count)) {
        struct key_stream *stream = streams->list[i - 1];
        struct problem problem;
        if (stream->state != KEY_STREAM_READING &&
            query_watches_must_end(node, stream->stale, stream->added_ms, &problem)) {
            end_stream(stream, &problem);
        }
    }
}

/* Releases the views of streams that have stalled, which later continue with newer values. Otherwise many clients that do
 * not read would fill the account, and writes would be rejected. Spares the oldest view, so that a slow reader finishes
 * once no stream is ahead of it, unless that view would soon cost the client its connection. */
static void trim_views(struct node *node) {
    struct key_streams *streams = node->key_streams;
    const struct key_stream *oldest = NULL;
    for (size_t i = 0; i < streams->count; i++) {
        const struct key_stream *stream = streams->list[i];
        if (stream->view != NULL && (oldest == NULL || stream->view->index < oldest->view->index)) {
            oldest = stream;
        }
    }
    for (size_t i = 0; i < streams->count; i++) {
        struct key_stream *stream = streams->list[i];
        bool has_stalled =
            stream != oldest && stream->state == KEY_STREAM_PAUSED &&
            node->replaced_bytes - stream->paused_bytes > account_size(stream->watcher.client) / STALLED_PART;
        if (stream->view != NULL && (has_stalled || node_hold_is_too_large(stream->view->hold))) {
            if (stream->round.next < stream->round.end) {
                restart_round(stream);
            }
            release_view(stream);
            stream->is_trimmed = true;
        }
    }
}

void key_streams_turn(struct node *node) {
    struct key_streams *streams = node->key_streams;
    if (streams->first_ready != NULL) {
        serve_streams(node);
    }
    if (node->shutting_down || node_outage(node) != NULL) {
        end_unservable_streams(node);
    }
    if (streams->trimmed_bytes != node->charged_bytes) {
        streams->trimmed_bytes = node->charged_bytes;
        trim_views(node);
    }
    node->work |= collect_remains(streams);
}

/* -- Invariants -- */

void key_streams_check_invariants(const struct key_streams *streams) {
    size_t ready = 0;
    bool are_ready = true;
    for (size_t i = 0; i < streams->count; i++) {
        const struct key_stream *stream = streams->list[i];
        INVARIANT("the next change of its topic wakes a current stream", stream->behind || stream->topic->has_current);
        are_ready = are_ready && (stream->is_ready || !has_work(stream));
        ready += stream->is_ready ? 1 : 0;
    }
    size_t queued = 0;
    for (const struct key_stream *stream = streams->first_ready; stream != NULL; stream = stream->next_ready) {
        queued += stream->state != KEY_STREAM_GONE ? 1 : 0;
    }
    INVARIANT("each stream that has work is in the ready queue", are_ready && queued == ready);
}
