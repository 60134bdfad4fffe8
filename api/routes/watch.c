#include "api/routes/handlers.h"

#include "api/permission/secrets.h"
#include "api/routes/event_stream.h"

#include <inttypes.h>
#include <stdio.h>

static bool send_command(struct event_stream *stream, const struct raft_entry *entry) {
    if (!event_stream_reserve(stream, entry->size)) {
        return false;
    }
    struct json_writer *out = event_stream_write(stream);
    json_write_raw(out, "event: command\nid: ");
    json_write_uint64(out, entry->id.index);
    json_write_raw(out, "\ndata: ");
    json_write_object_begin(out);
    json_write_member_uint64(out, "index", entry->id.index);
    json_write_member_uint64(out, "term", entry->id.term);
    json_write_name(out, "command");
    json_write_value_one_line(out, (struct json_span){entry->data, entry->size});
    struct origin origin = origin_of_entry(entry);
    origin_write_members(&origin, out);
    json_write_object_end(out);
    return event_stream_send(stream);
}

static bool on_command(void *context, const struct raft_entry *entry) {
    struct event_stream *stream = context;
    struct json_writer scratch = {0};
    const struct raft_entry shown = secrets_hide_entry(stream->request->api, entry, &scratch);
    const bool has_space = shown.type != RAFT_COMMAND || send_command(stream, &shown);
    json_writer_discard(&scratch);
    return has_space;
}

/* Opens the stream with an initial event id. Without it, a browser that reconnects before its first event would start at
 * the current index again, and miss the commands in between. */
static void on_watch_opened(void *context, raft_index next) {
    char id[sizeof "18446744073709551615"];
    snprintf(id, sizeof id, "%" PRIu64, next - 1);
    event_stream_open(context, NULL, id, "every committed command from here on");
}

static void on_watch_ended(void *context, const struct problem *problem, raft_index first_index) {
    event_stream_end(context, problem, problem->code == PROBLEM_COMPACTED ? "first_index" : NULL, first_index);
}

/* Sets the first index to send, if the request names one. Returns false if Last-Event-ID, which browsers send when they
 * reconnect, is not a valid index. */
static bool find_start(struct request *request, raft_index *out_from) {
    size_t size = 0;
    const char *last = event_stream_last_id(request, &size);
    raft_index last_seen = 0;
    if (last != NULL) {
        if (!json_number_uint64((struct json_span){last, size}, RAFT_NUMBER_MAX, &last_seen)) {
            return false;
        }
        *out_from = last_seen + 1;
    } else if (target_has(&request->target, "from")) { /* from=0 means from=1. */
        *out_from = request->parameters.from == 0 ? 1 : request->parameters.from;
    }
    return true;
}

void watch_handle(struct request *request) {
    raft_index from = 0; /* The next command. */
    if (!find_start(request, &from)) {
        answer_reject(request, PROBLEM_BAD_REQUEST, "Last-Event-ID must be a number from 0 to %" PRIu64,
                      (uint64_t)RAFT_NUMBER_MAX);
        return;
    }
    struct event_stream *stream = event_stream_begin(request, node_watch_resume);
    if (stream != NULL) {
        const struct node_watcher watcher = {.context = stream,
                                             .client = request->client,
                                             .opened = on_watch_opened,
                                             .command = on_command,
                                             .ended = on_watch_ended};
        request->ticket = node_watch(request->api->node, from, &watcher);
    }
}
