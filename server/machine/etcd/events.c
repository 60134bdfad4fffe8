#include "server/machine/etcd/events.h"

struct asked {
    const struct etcd_watch_create *create;
    struct key_range range;
};

/* No key is the smallest one there can be. */
static struct asked asked_by(const struct etcd_watch_create *create) {
    static const struct json_span smallest = {.data = "", .size = 1};
    struct json_span key = create->key.size > 0 ? create->key : smallest;
    return (struct asked){.create = create, .range = key_range_of(key, create->range_end)};
}

static bool is_wanted(const struct asked *asked, const struct etcd_change *change) {
    uint32_t filter = change->pair != NULL ? ETCD_FILTER_PUTS : ETCD_FILTER_DELETES;
    return (asked->create->filters & filter) == 0 && key_range_has(&asked->range, change_key(change));
}

/* What the key had at the revision before, if that can still be told. */
static const struct pair *find_previous(const struct store *store, size_t at) {
    const struct etcd_change *change = history_at(&store->history, at);
    if (change->revision <= store->compacted) {
        return NULL;
    }
    /* One transaction can delete a key and put it again. */
    while (change->previous != NULL && kv_of(change->previous).mod_revision == change->revision) {
        const struct pair *made = change->previous;
        do {
            change = history_at(&store->history, --at);
        } while (change->pair != made);
    }
    return change->previous;
}

static struct etcd_key_value *tell_pair(const struct pair *pair, struct etcd_arena *arena, size_t *io_bytes) {
    struct kv kv = kv_of(pair);
    struct etcd_key_value *told = etcd_arena_take(arena, sizeof *told);
    *told = (struct etcd_key_value){kv.key, kv.create_revision, kv.mod_revision, kv.version, kv.value, kv.lease};
    *io_bytes += kv_size(pair);
    return told;
}

static struct etcd_event tell_event(const struct store *store, size_t at, bool with_previous, struct etcd_arena *arena,
                                    size_t *io_bytes) {
    const struct etcd_change *change = history_at(&store->history, at);
    struct etcd_event event = {.type = change->pair != NULL ? ETCD_EVENT_PUT : ETCD_EVENT_DELETE};
    if (change->pair != NULL) {
        event.kv = tell_pair(change->pair, arena, io_bytes);
    } else {
        event.kv = etcd_arena_take(arena, sizeof *event.kv);
        *event.kv = (struct etcd_key_value){.key = change_key(change), .mod_revision = change->revision};
        *io_bytes += event.kv->key.size;
    }
    bool created = change->pair != NULL && kv_of(change->pair).version == 1;
    const struct pair *previous = with_previous && !created ? find_previous(store, at) : NULL;
    event.prev_kv = previous != NULL ? tell_pair(previous, arena, io_bytes) : NULL;
    return event;
}

/* What is wanted of the revision that begins at `*io_at`, which is where the next one begins then. */
static struct etcd_news tell_revision(const struct store *store, const struct asked *asked, size_t *io_at,
                                      struct etcd_arena *arena, size_t *io_bytes) {
    const struct history *history = &store->history;
    struct etcd_news news = {.revision = history_at(history, *io_at)->revision};
    size_t end = *io_at;
    size_t count = 0;
    for (; end < history->count && history_at(history, end)->revision == news.revision; end++) {
        count += is_wanted(asked, history_at(history, end)) ? 1 : 0;
    }
    if (count > 0) {
        struct etcd_event *events = etcd_arena_take(arena, count * sizeof *events);
        news.events.items = events;
        for (size_t at = *io_at; at < end; at++) {
            if (is_wanted(asked, history_at(history, at))) {
                events[news.events.count++] = tell_event(store, at, asked->create->prev_kv, arena, io_bytes);
            }
        }
    }
    *io_at = end;
    return news;
}

struct etcd_changes etcd_events_read(const struct store *store, const struct etcd_watch *watch, struct etcd_arena *arena) {
    struct etcd_changes changes = {.revision = store->revision};
    int64_t from = watch->from > 0 ? watch->from : store->revision + 1; /* 0: what comes next. */
    if (from < store_first_watchable(store)) {
        changes.compact_revision = store_first_watchable(store);
        return changes;
    }
    struct asked asked = asked_by(watch->create_request);
    const struct history *history = &store->history;
    changes.next = from > store->revision ? from : store->revision + 1;
    size_t at = history_find(history, from);
    size_t most = history->count - at < EVENTS_REVISIONS_MAX ? history->count - at : EVENTS_REVISIONS_MAX;
    struct etcd_news *list = etcd_arena_take(arena, most * sizeof *list);
    for (size_t seen = 0; at < history->count; seen++) {
        if (seen == EVENTS_REVISIONS_MAX || changes.bytes > EVENTS_ANSWER_BYTES) {
            changes.next = history_at(history, at)->revision;
            break;
        }
        list[changes.count] = tell_revision(store, &asked, &at, arena, &changes.bytes);
        changes.count += list[changes.count].events.count > 0 ? 1 : 0;
    }
    changes.list = list;
    return changes;
}

static void write_changes(const struct etcd_changes *changes, struct json_writer *writer) {
    json_write_object_begin(writer);
    reply_header(writer, changes->revision);
    if (changes->compact_revision != 0) {
        reply_int64(writer, "compact_revision", changes->compact_revision);
    } else {
        json_write_name(writer, "changes");
        json_write_array_begin(writer);
        for (size_t i = 0; i < changes->count; i++) {
            etcd_message_write(&etcd_news_shape, &changes->list[i], writer);
        }
        json_write_array_end(writer);
        reply_int64(writer, "next", changes->next);
    }
    json_write_object_end(writer);
}

const struct fault *etcd_events_write(const struct store *store, const struct etcd_watch *watch,
                                      struct json_writer *writer) {
    struct etcd_arena arena = {0};
    struct etcd_changes changes = etcd_events_read(store, watch, &arena);
    bool fits = changes.bytes <= REPLY_BYTES_MAX;
    if (fits) {
        write_changes(&changes, writer);
    }
    etcd_arena_free(&arena);
    return fits && writer->size <= REPLY_BYTES_MAX ? NULL : &fault_too_large;
}
