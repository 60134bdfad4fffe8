#include "server/node/clients/key_streams.h"

#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/machine/registry.h"
#include "server/node/clients/query_watches.h"
#include "server/node/clients/reads.h"
#include "server/node/node_state.h"
#include "server/node/state_differs.h"

#include <assert.h>
#include <stdlib.h>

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
    return stream->state == KEY_STREAM_OPEN && (stream->behind || stream->view != NULL);
}

static void wake_stream(struct key_stream *stream) {
    if (has_work(stream)) {
        push_ready(stream);
    }
}

/* -- Changes of the state -- */

static void release_view(struct key_stream *stream) {
    if (stream->view != NULL) {
        key_views_release(&stream->node->key_streams->views, stream->view);
        stream->view = NULL;
    }
}

/* Returns the newest index up to which the client has all changes to the keys of its copy. */
static raft_index complete_index(const struct key_stream *stream) {
    if (stream->view != NULL && stream->round.next < stream->round.end) {
        return stream->round.position.since;
    }
    return stream->behind ? stream->behind_since : stream->node->applier.applied.index;
}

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
    streams->views.churn_bytes += KEY_VIEWS_CHANGE_BYTES + change->replaced_bytes;
    if (change->kind != KEY_CHANGE_RENEW) {
        key_journal_append(&streams->journal, node->applier.applied.index + 1, change);
        key_topics_match(&streams->topics, change->key, on_topic_changed, node);
    }
}

/* A stream that waits for its initial read keeps its position, which may be at or after `index`. */
static void on_keys_invalidated(void *context, uint64_t index) {
    struct key_streams *streams = ((struct node *)context)->key_streams;
    key_journal_restart(&streams->journal, index);
    for (size_t i = 0; i < streams->count; i++) {
        struct key_stream *stream = streams->slots[i].stream;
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
    key_journal_init(&streams->journal, options->journal_changes != 0 ? options->journal_changes : KEY_JOURNAL_CHANGES);
    streams->view_bytes_max = options->view_bytes_max != 0 ? options->view_bytes_max : KEY_VIEWS_BYTES_MAX;
    streams->source = machine_key_source(options->machine);
    if (streams->source != NULL) {
        streams->observer =
            (struct key_observer){.context = node, .changed = on_key_changed, .invalidated = on_keys_invalidated};
        applier_observe(&node->applier, streams->source, &streams->observer);
    }
}

/* -- Opening and closing -- */

static struct key_streams_slot *find_slot(const struct key_streams *streams, uint64_t ticket) {
    return waiting_find(streams->slots, streams->count, sizeof *streams->slots, ticket);
}

/* The stream stays allocated until it leaves the ready queue, so a callback may cancel any stream. */
static void close_stream(struct key_streams *streams, struct key_streams_slot *slot) {
    struct key_stream *stream = slot->stream;
    *slot = streams->slots[--streams->count];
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
    key_round_clear(&stream->round);
    free(stream);
}

void key_streams_clear(struct key_streams *streams) {
    while (streams->count > 0) {
        close_stream(streams, &streams->slots[0]);
    }
    while (streams->first_ready != NULL) {
        free_stream(pop_ready(streams));
    }
    free(streams->slots);
    key_views_clear(&streams->views);
    key_topics_clear(&streams->topics);
    key_journal_clear(&streams->journal);
}

static struct key_position current_position(const struct key_stream *stream) {
    struct key_position position = stream->round.position;
    if (stream->view == NULL) {
        position.since = complete_index(stream);
        position.seen = position.since > position.seen ? position.since : position.seen;
    }
    if (stream->state != KEY_STREAM_READING && state_differs_differs(stream->node)) {
        position.copy = KEY_COPY_UNKNOWN; /* The copy may have come from the diverged state. */
    }
    return position;
}

static void end_stream(struct key_stream *stream, const struct problem *problem) {
    struct key_streams *streams = stream->node->key_streams;
    const struct key_position position = current_position(stream);
    close_stream(streams, find_slot(streams, stream->ticket));
    stream->watcher.ended(stream->watcher.context, problem, &position);
}

static void on_initial_read(void *context, const struct node_query_answer *response) {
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
    *stream = (struct key_stream){.node = node,
                                  .topic = key_topics_add(&streams->topics, watch->key, watch->is_prefix),
                                  .ticket = node_new_number(node),
                                  .stale = watch->consistency == NODE_STALE,
                                  .added_ms = node->now_ms,
                                  .behind = true,
                                  .behind_since = watch->position.since,
                                  .watcher = *watcher};
    key_round_set_position(&stream->round, &watch->position);
    if (stream->topic->streams == NULL) {
        stream->topic->journal_end = streams->journal.end;
    }
    LIST_PUSH(stream->topic->streams, stream);
    streams->slots = memory_grow(streams->slots, &streams->capacity, streams->count + 1, sizeof *streams->slots);
    streams->slots[streams->count++] = (struct key_streams_slot){stream->ticket, stream};
    raft_index min_index = watch->position.seen > watch->min_index ? watch->position.seen : watch->min_index;
    const struct node_query read = {.consistency = watch->consistency, .min_index = min_index, .wait = watch->wait};
    stream->read = node_query(node, &read, on_initial_read, stream);
    return stream->ticket;
}

bool key_streams_cancel(struct node *node, uint64_t ticket) {
    struct key_streams_slot *slot = find_slot(node->key_streams, ticket);
    if (slot == NULL) {
        return false;
    }
    if (slot->stream->state == KEY_STREAM_READING) {
        reads_cancel(node->reads, slot->stream->read);
    }
    close_stream(node->key_streams, slot);
    return true;
}

void node_watch_keys_resume(struct node *node, uint64_t ticket) {
    const struct key_streams_slot *slot = find_slot(node->key_streams, ticket);
    if (slot != NULL && slot->stream->state == KEY_STREAM_PAUSED) {
        slot->stream->state = KEY_STREAM_OPEN;
        wake_stream(slot->stream);
        node->work = true;
    }
}

struct key_position node_watch_keys_position(const struct node *node, uint64_t ticket) {
    const struct key_streams_slot *slot = find_slot(node->key_streams, ticket);
    assert(slot != NULL);
    return current_position(slot->stream);
}

/* -- Sending -- */

static struct key_round_input round_input(const struct key_stream *stream) {
    const struct key_streams *streams = stream->node->key_streams;
    return (struct key_round_input){.journal = &streams->journal,
                                    .topic = stream->topic,
                                    .view = stream->view,
                                    .source = streams->source,
                                    .state = stream->node->applier.state};
}

static void begin_round(struct key_stream *stream) {
    struct node *node = stream->node;
    struct key_streams *streams = node->key_streams;
    struct key_position *position = &stream->round.position;
    bool had_copy = position->copy != KEY_COPY_UNKNOWN;
    position->since = stream->behind_since;
    stream->behind = false;
    stream->topic->has_current = true;
    stream->view = key_views_acquire(&streams->views, node, streams->source->tree(node->applier.state));
    const struct key_round_input input = round_input(stream);
    key_round_begin(&stream->round, &input);
    streams->resets += had_copy && position->copy == KEY_COPY_UNKNOWN;
}

static void send_slice(struct key_stream *stream) {
    const struct key_journal *journal = &stream->node->key_streams->journal;
    if (stream->view != NULL && (stream->view->revoked || key_round_is_lost(&stream->round, journal))) {
        restart_round(stream);
    }
    if (stream->view == NULL) {
        begin_round(stream);
    }
    const struct key_round_input input = round_input(stream);
    for (int i = 0; i < KEY_STREAMS_SLICE && stream->state == KEY_STREAM_OPEN && stream->view != NULL; i++) {
        struct key_event event;
        if (!key_round_step(&stream->round, &input, &event)) {
            continue;
        }
        if (event.kind == KEY_EVENT_SYNCED) {
            release_view(stream);
        }
        if (!stream->watcher.event(stream->watcher.context, &event) && stream->state == KEY_STREAM_OPEN) {
            stream->state = KEY_STREAM_PAUSED;
        }
    }
}

/* Returns true if the stream may read the state. A repair can roll the state back behind what the client has seen. */
static bool may_read(const struct key_stream *stream) {
    const struct node *node = stream->node;
    return !state_differs_differs(node) && !own_membership_is_removed(node) &&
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
        } else if (!may_read(stream)) {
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

static void free_views(struct node *node) {
    const uint64_t begun_us = node_metrics_now_us(node);
    while (key_views_collect(&node->key_streams->views)) {
        if (node_metrics_now_us(node) - begun_us >= KEY_STREAMS_TURN_US) {
            node->work = true;
            return;
        }
    }
}

static void end_unservable_streams(struct node *node) {
    struct key_streams *streams = node->key_streams;
    for (size_t i = streams->count; i > 0; i = i - 1 < streams->count ? i - 1 : streams->count) {
        struct key_stream *stream = streams->slots[i - 1].stream;
        struct problem problem;
        if (stream->state != KEY_STREAM_READING &&
            query_watches_must_end(node, stream->stale, stream->added_ms, &problem)) {
            end_stream(stream, &problem);
        }
    }
}

void key_streams_turn(struct node *node) {
    struct key_streams *streams = node->key_streams;
    key_views_trim(&streams->views, streams->view_bytes_max);
    if (streams->first_ready != NULL) {
        serve_streams(node);
    }
    if (node->shutting_down || node_outage(node) != NULL) {
        end_unservable_streams(node);
    }
    if (streams->views.remains != NULL) {
        free_views(node);
    }
}
