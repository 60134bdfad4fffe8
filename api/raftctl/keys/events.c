#include "api/raftctl/keys/events.h"

#include "api/client/call.h"
#include "api/client/watch.h"

#include "server/machine/btree/pair.h"

struct events {
    events_callback callback;
    void *context;
    struct entry_buffers buffers;
    bool is_invalid;
};

static bool on_event(void *context, const char *name, const char *data, size_t size) {
    struct events *events = context;
    struct json_span object;
    struct entry entry;
    size_t offset;
    bool is_put = strcmp(name, "put") == 0;
    if (strcmp(name, "reset") == 0 || strcmp(name, "synced") == 0) {
        return events->callback(events->context, name[0] == 'r' ? EVENT_RESET : EVENT_SYNCED, NULL);
    }
    if (!is_put && strcmp(name, "delete") != 0) {
        return true; /* An event of a later version. */
    }
    events->is_invalid = !json_scan_message(data, size, &object, &offset) ||
                         entry_parse(object, &events->buffers, &entry) != NULL || entry.key.size > PAIR_KEY_SIZE_MAX ||
                         (is_put && entry.value.data == NULL);
    return !events->is_invalid && events->callback(events->context, is_put ? EVENT_PUT : EVENT_DELETE, &entry);
}

const struct raftclient_answer *events_follow(const struct ctl *ctl, const char *path, events_callback callback,
                                              void *context) {
    struct events events = {.callback = callback, .context = context};
    const struct raftclient_answer *response = watch_keys(ctl->client, path, on_event, &events);
    entry_buffers_free(&events.buffers);
    return events.is_invalid
               ? call_say(ctl->client, RAFTCLIENT_UNAVAILABLE, "bad_answer", "an event of the stream is invalid")
               : response;
}
