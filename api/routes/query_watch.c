#include "api/routes/query_watch.h"

#include "api/http/http.h"
#include "api/permission/permission.h"
#include "api/routes/event_stream.h"
#include "api/routes/query.h"
#include "api/submit/submit.h"
#include "server/base/min_max.h"
#include "server/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { CLUSTER_DIGITS = 8 };
#define NOTHING_SEEN "0"
/* The longest index (9007199254740991), the hash and the cluster digits, with two hyphens and a NUL. */
enum { ID_SIZE = 16 + 1 + 32 + 1 + CLUSTER_DIGITS + 1 };

struct position {
    raft_index index; /* 0 if the client has seen no result. */
    struct sessions_hash hash;
    char cluster[CLUSTER_DIGITS + 1];
};

/* -- Event ids -- */

/* Returns the length of the id. */
static size_t format_id(raft_index index, struct sessions_hash hash, const char *cluster, char out_id[ID_SIZE]) {
    return (size_t)snprintf(out_id, ID_SIZE, "%" PRIu64 "-%016" PRIx64 "%016" PRIx64 "-%.*s", index, hash.high, hash.low,
                            CLUSTER_DIGITS, cluster);
}

/* Parses an event id. Accepts only NOTHING_SEEN and the exact output of format_id; returns false for any other text. */
static bool read_id(const char *text, size_t size, struct position *position) {
    char copy[ID_SIZE];
    char canonical[ID_SIZE];
    snprintf(copy, sizeof copy, "%.*s", (int)size, text);
    if (sscanf(copy, "%16" SCNu64 "-%16" SCNx64 "%16" SCNx64 "-%8[0-9a-f]", &position->index, &position->hash.high,
               &position->hash.low, position->cluster) != 4) {
        return text_equals(text, size, NOTHING_SEEN);
    }
    format_id(position->index, position->hash, position->cluster, canonical);
    return text_equals(text, size, canonical) && position->index != 0 && position->index <= RAFT_NUMBER_MAX &&
           strlen(position->cluster) == CLUSTER_DIGITS;
}

/* Finds the position at which the client resumes. If it cannot resume on this node, responds with an error and returns
 * false. */
static bool find_position(struct request *request, struct position *out_position) {
    size_t size = 0;
    struct problem problem;
    struct node_brief brief;
    const char *last = event_stream_last_id(request, &size);
    *out_position = (struct position){.index = 0};
    if (last == NULL) {
        return true;
    }
    node_brief(request->api->node, &brief);
    if (!read_id(last, size, out_position)) {
        problem_set(&problem, PROBLEM_BAD_REQUEST, false, "Last-Event-ID must be an event id from /v1/query/watch");
    } else if (out_position->index == 0) {
        return true;
    } else if (brief.cluster_id[0] == '\0') {
        problem_set(&problem, PROBLEM_NOT_READY, false, "Last-Event-ID names a cluster, but this node is not in one yet");
    } else if (strncmp(out_position->cluster, brief.cluster_id, CLUSTER_DIGITS) != 0) {
        problem_set(&problem, PROBLEM_WRONG_CLUSTER, false, "Last-Event-ID comes from a different cluster");
    } else {
        return true;
    }
    answer_problem(request, &problem);
    return false;
}

/* -- The stream -- */

/* Opens the stream unless it is open. The initial event id is the one that the client sent. Returns false for a HEAD
 * request, whose stream is then freed. */
static bool open_stream(struct event_stream *stream) {
    size_t size = strlen(NOTHING_SEEN);
    if (event_stream_is_open(stream)) {
        return true;
    }
    const char *last = event_stream_last_id(stream->request, &size);
    char id[ID_SIZE];
    snprintf(id, sizeof id, "%.*s", (int)size, last != NULL ? last : NOTHING_SEEN);
    return event_stream_open(stream, query_consistency_name(stream->request->parameters.consistency), id,
                             "the result, and each newer one");
}

static void on_result_known(void *context, raft_index index) {
    (void)index;
    open_stream(context);
}

static bool on_result(void *context, const struct node_query_result *result) {
    struct event_stream *stream = context;
    if (!open_stream(stream) || !event_stream_reserve(stream, result->result.size)) {
        return false;
    }
    char id[ID_SIZE];
    struct node_brief brief;
    node_brief(stream->request->api->node, &brief);
    struct json_writer *out = event_stream_write(stream);
    json_write_raw(out, "event: result\nid: ");
    json_write_bytes(out, id, format_id(result->index, result->hash, brief.cluster_id, id));
    json_write_raw(out, "\ndata: ");
    query_write_result(out, result, true);
    return event_stream_send(stream);
}

static void on_watch_ended(void *context, const struct problem *problem) {
    struct event_stream *stream = context;
    const struct problem restated =
        access_restate_problem(stream->request->api->options.users, &stream->request->who, problem);
    event_stream_end(stream, &restated, NULL, 0);
}

static void on_watch_refused(void *context, const struct message_outcome *refusal) {
    event_stream_end_refused(context, refusal);
}

/* Opens the stream if the first result takes long, so that the client sees that the node is alive. */
static void on_timer(struct request *request) {
    open_stream(request->state);
}

void query_watch_handle(struct request *request) {
    struct position position;
    struct problem problem;
    struct api_read read = {.query.consistency = request->parameters.consistency};
    if (query_defer(request) || !find_position(request, &position) ||
        !query_read(request, &read.query.body, &read.query.query)) {
        return;
    }
    struct event_stream *stream = NULL;
    if (permission_hold_query(request, read.query.query, &problem)) {
        stream = event_stream_begin(request, node_watch_query_resume);
    } else {
        request_deny(request, &problem);
    }
    if (stream == NULL) {
        buffer_release(read.query.body);
        return;
    }
    request_wait_due(request, on_timer);
    http_set_due(request, QUERY_WATCH_OPEN_MS);
    read.query.min_index = MAX(position.index, request->parameters.min_index);
    read.watcher = &(struct node_query_watcher){.context = stream,
                                                .client = request->client,
                                                .known = on_result_known,
                                                .result = on_result,
                                                .ended = on_watch_ended,
                                                .refused = on_watch_refused};
    read.known = position.index != 0 ? &position.hash : NULL;
    api_prepare_submission(request)->wait = (struct node_wait){NODE_QUERY_WATCH_SILENT_MS, true};
    if (!api_read(&request->submission, read, &problem)) {
        on_watch_ended(stream, &problem);
    }
    request->ticket = request->submission.ticket;
}
