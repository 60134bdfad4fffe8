#include "server/machine/etcd/events.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"
#include "server/base/work.h"

#include <stdlib.h>

enum { EVENT_WORK = 16 /* Units of work to encode an event, besides its bytes. */ };

struct selector {
    const struct etcd_watch_create *create;
    struct key_range range;
    const struct history *history; /* The store's history, or its tail. */
    int64_t compacted;             /* Events up to this revision get no previous pair. */
};

/* Returns the selector of a watch. An empty key means the smallest possible key, a single zero byte. */
static struct selector make_selector(const struct store *store, const struct etcd_watch *watch, bool reads_tail) {
    static const struct json_span smallest = {.data = "", .size = 1};
    const struct etcd_watch_create *create = watch->create_request;
    struct json_span key = create->key.size > 0 ? create->key : smallest;
    return (struct selector){.create = create,
                             .range = key_range_of(key, create->range_end),
                             .history = reads_tail ? &store->tail.changes : &store->history,
                             .compacted = watch->synced ? 0 : store->compacted};
}

static bool is_wanted(const struct selector *selector, const struct etcd_change *change) {
    uint32_t filter = change->pair != NULL ? ETCD_FILTER_PUTS : ETCD_FILTER_DELETES;
    work_count(1, selector->range.begin.size);
    return (selector->create->filters & filter) == 0 && key_range_has(&selector->range, change_key(change));
}

/* Returns the position of the first selected change from `at` on, or `end`. */
static size_t find_wanted(const struct selector *selector, size_t at, size_t end) {
    while ((at = history_skip_outside(selector->history, at, end, &selector->range)) < end &&
           !is_wanted(selector, history_at(selector->history, at))) {
        at++;
    }
    return at;
}

/* Returns the position after the revision that starts at position `at`. */
static size_t find_revision_end(const struct history *history, size_t at) {
    int64_t revision = history_at(history, at)->revision;
    bool is_single = at + 1 == history->count || history_at(history, at + 1)->revision != revision;
    return is_single ? at + 1 : history_find(history, revision + 1);
}

/* Returns the pair that the key had in the revision before the change at `at`. Returns NULL if the key did not exist, or if
 * that revision was compacted. */
static const struct pair *find_previous(const struct selector *selector, size_t at) {
    const struct etcd_change *change = history_at(selector->history, at);
    if (change->revision <= selector->compacted) {
        return NULL;
    }
    if (change->previous == NULL || kv_of(change->previous).mod_revision != change->revision) {
        return change->previous;
    }
    /* One transaction can put and delete a key several times. Its first change of the key has the previous pair. */
    const struct selector same_key = {.create = &(struct etcd_watch_create){.filters = 0},
                                      .range = {.kind = KEY_RANGE_ONE, .begin = change_key(change)},
                                      .history = selector->history};
    size_t first = find_wanted(&same_key, history_find(selector->history, change->revision), at);
    return history_at(selector->history, first)->previous;
}

/* Fills in the event for the change at `at`. Returns the approximate size of its keys and values. */
static size_t fill_event(const struct selector *selector, size_t at, struct etcd_cursor_event *out_event) {
    const struct etcd_change *change = history_at(selector->history, at);
    bool is_put = change->pair != NULL;
    out_event->event = (struct etcd_event){.type = is_put ? ETCD_EVENT_PUT : ETCD_EVENT_DELETE, .kv = &out_event->kv};
    out_event->kv = is_put ? kv_of(change->pair) : (struct kv){.key = change_key(change), .mod_revision = change->revision};
    size_t bytes = is_put ? kv_size(change->pair) : out_event->kv.key.size;
    bool created = is_put && out_event->kv.version == 1;
    const struct pair *previous = selector->create->prev_kv && !created ? find_previous(selector, at) : NULL;
    if (previous != NULL) {
        out_event->prev_kv = kv_of(previous);
        out_event->event.prev_kv = &out_event->prev_kv;
        bytes += kv_size(previous);
    }
    work_count(EVENT_WORK, bytes);
    return bytes;
}

/* Returns the number of selected events from position `at`, which must be one of them or `end`, up to `end`. Returns
 * SIZE_MAX if they exceed `large_bytes`. */
static size_t count_events(const struct selector *selector, size_t at, size_t end, size_t large_bytes) {
    size_t bytes = 0;
    size_t count = 0;
    for (; at < end && bytes <= large_bytes; at = find_wanted(selector, at + 1, end), count++) {
        const struct etcd_change *change = history_at(selector->history, at);
        bytes +=
            sizeof(struct etcd_cursor_event) + (change->pair != NULL ? kv_size(change->pair) : change_key(change).size);
        bytes += selector->create->prev_kv && change->previous != NULL ? kv_size(change->previous) : 0;
    }
    return bytes > large_bytes ? SIZE_MAX : count;
}

/* Returns the `count` selected events from position `at` up to `end`. */
static struct etcd_list collect_events(const struct selector *selector, size_t at, size_t end, size_t count,
                                       struct etcd_arena *arena, size_t *io_bytes) {
    struct etcd_event *events = etcd_arena_alloc(arena, count * sizeof *events);
    struct etcd_cursor_event *parts = etcd_arena_alloc(arena, count * sizeof *parts);
    for (size_t i = 0; i < count; i++, at++) {
        at = find_wanted(selector, at, end);
        *io_bytes += fill_event(selector, at, &parts[i]);
        events[i] = parts[i].event;
    }
    return (struct etcd_list){.items = events, .count = count};
}

struct etcd_changes etcd_events_read(const struct store *store, const struct etcd_watch *watch, size_t large_bytes,
                                     struct etcd_arena *arena) {
    struct etcd_changes changes = {.revision = store->revision};
    int64_t from = watch->from > 0 ? watch->from : store->revision + 1; /* 0 means the next revision. */
    if (from < (watch->synced ? store_first_followable(store) : store_first_watchable(store))) {
        changes.compact_revision = store_first_watchable(store);
        return changes;
    }
    bool reads_tail = from < store_first_watchable(store);
    struct selector selector = make_selector(store, watch, reads_tail);
    const struct history *history = selector.history;
    changes.next = reads_tail ? store->tail.end : from > store->revision ? from : store->revision + 1;
    size_t at = history_find(history, from);
    size_t capacity = MIN(history->count - at, EVENTS_REVISIONS_MAX);
    struct etcd_revision_events *list = etcd_arena_alloc(arena, capacity * sizeof *list);
    uint64_t slice = work_done;
    for (size_t seen = 0, end; at < history->count; seen++, at = end) {
        int64_t revision = history_at(history, at)->revision;
        if (seen == EVENTS_REVISIONS_MAX || changes.bytes > EVENTS_RESULT_BYTES || changes.bytes > large_bytes ||
            work_slice_is_over(slice)) {
            changes.next = revision;
            break;
        }
        end = find_revision_end(history, at);
        at = find_wanted(&selector, at, end);
        size_t count = count_events(&selector, at, end, large_bytes);
        if (count == SIZE_MAX) {
            changes.next = revision;
            changes.next_is_large = true;
            break;
        }
        if (count > 0) {
            list[changes.count++] = (struct etcd_revision_events){
                .revision = revision, .events = collect_events(&selector, at, end, count, arena, &changes.bytes)};
        }
    }
    changes.list = list;
    return changes;
}

/* -- Cursors -- */

struct etcd_event_cursor {
    struct selector selector;
    struct history history;          /* The changes of the revision; shared with the store. */
    struct etcd_watch_create create; /* Its keys point into `bytes`. */
    char bytes[];
};

static struct json_span copy_key(struct json_span key, char *to) {
    memory_put(to, key.data, key.size);
    return (struct json_span){to, key.size};
}

struct etcd_event_cursor *etcd_event_cursor_open(const struct store *store, const struct etcd_watch *watch) {
    const struct etcd_watch_create *create = watch->create_request;
    struct etcd_event_cursor *cursor = memory_alloc(sizeof *cursor + create->key.size + create->range_end.size);
    cursor->create = *create;
    cursor->create.key = copy_key(create->key, cursor->bytes);
    cursor->create.range_end = copy_key(create->range_end, cursor->bytes + create->key.size);
    struct etcd_watch copy = *watch;
    copy.create_request = &cursor->create;
    cursor->selector = make_selector(store, &copy, watch->from < store_first_watchable(store));
    struct history part = *cursor->selector.history; /* The cursor must not keep other revisions alive. */
    size_t begin = history_find(&part, watch->from);
    part.count = history_find(&part, watch->from + 1) - begin;
    part.first += begin;
    part.block_count = (part.first + part.count + HISTORY_BLOCK_SIZE - 1) / HISTORY_BLOCK_SIZE;
    cursor->history = history_share(&part);
    cursor->selector.history = &cursor->history;
    return cursor;
}

void etcd_event_cursor_close(struct etcd_event_cursor *cursor) {
    history_clear(&cursor->history);
    free(cursor);
}

bool etcd_event_cursor_next(const struct etcd_event_cursor *cursor, size_t *io_at, struct etcd_cursor_event *out_event) {
    size_t at = find_wanted(&cursor->selector, *io_at, cursor->history.count);
    if (at >= cursor->history.count) {
        return false;
    }
    (void)fill_event(&cursor->selector, at, out_event);
    *io_at = at + 1;
    return true;
}

/* -- JSON -- */

static void write_changes(const struct etcd_changes *changes, struct json_writer *writer) {
    json_write_object_begin(writer);
    reply_header(writer, changes->revision);
    if (changes->compact_revision != 0) {
        reply_int64(writer, "compact_revision", changes->compact_revision);
    } else {
        json_write_member_array_begin(writer, "changes");
        for (size_t i = 0; i < changes->count; i++) {
            etcd_message_write(&etcd_revision_events_schema, &changes->list[i], writer);
        }
        json_write_array_end(writer);
        reply_int64(writer, "next", changes->next);
    }
    json_write_object_end(writer);
}

const struct etcd_error *etcd_events_write(const struct store *store, const struct etcd_watch *watch,
                                           struct json_writer *writer) {
    struct etcd_arena arena = {0};
    enum { MEMORY_PER_BYTE = 3 /* The most memory that an event takes for each byte of its JSON. */ };
    struct etcd_changes changes = etcd_events_read(store, watch, (size_t)MEMORY_PER_BYTE * REPLY_BYTES_MAX, &arena);
    bool fits = changes.bytes <= REPLY_BYTES_MAX && !(changes.next_is_large && changes.count == 0);
    if (fits) {
        write_changes(&changes, writer);
    }
    etcd_arena_free(&arena);
    return fits && writer->size <= REPLY_BYTES_MAX ? NULL : &etcd_error_too_large;
}
