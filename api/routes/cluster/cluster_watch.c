#include "api/routes/cluster/cluster.h"

#include "api/http/answer.h"
#include "api/permission/permission.h"
#include "api/routes/cluster/members_live.h"
#include "api/http/http.h"

#include "server/base/memory.h"

#include <stdlib.h>
#include <string.h>

struct follower {
    struct request *request; /* Borrowed; it holds this as its state. */
    struct json_writer out;  /* The update that is being sent; of it */
    size_t sent;             /* so many bytes are with the HTTP library. */
    size_t unsent;           /* With the system, and not with the reader, at the last look. */
    uint64_t moved_ms;       /* When the reader last took something, or had nothing to take. */
    bool inside;             /* As request_is_inside: the request's fields may be gone later. */
    bool begun;              /* The first update is written. */
    bool ended;
    struct members_live_sent told[RAFT_MEMBERS_MAX + 1];
};

static void tell_events(void *context, raft_node_id id, uint64_t late_ms, struct json_span events) {
    struct follower *follower = context;
    struct json_writer *out = &follower->out;
    json_write_raw(&follower->out, "event: events\ndata: ");
    json_write_object_begin(out);
    json_write_member_uint64(out, "id", id);
    json_write_member_uint64(out, "late_ms", late_ms);
    json_write_name(out, "told");
    json_write_value_one_line(out, events);
    json_write_object_end(out);
    json_write_raw(&follower->out, "\n\n");
}

static void write_update(struct follower *follower) {
    struct api *api = follower->request->api;
    json_write_raw(&follower->out, "event: cluster\ndata: ");
    struct json_span view = members_live_view(api, follower->inside);
    json_write_value(&follower->out, view);
    permission_redact_status(&follower->request->who, &follower->out, follower->out.size - view.size);
    json_write_raw(&follower->out, "\n\n");
    members_live_send_events(api, follower->told, tell_events, follower);
    follower->begun = true;
    follower->unsent = 0;
    follower->moved_ms = api->now_ms;
    http_resume(follower->request);
}

static void write_end(struct request *request, const struct problem *problem) {
    struct follower *follower = request->state;
    if (follower->ended) {
        return;
    }
    json_write_raw(&follower->out, "event: end\ndata: ");
    answer_problem_body(follower->request, problem, problem_status(problem->code), NULL, 0, &follower->out);
    json_write_raw(&follower->out, "\n\n");
    follower->ended = true;
    http_resume(follower->request);
}

static ssize_t read_on(struct request *request, char *buffer, size_t capacity) {
    struct follower *follower = request->state;
    size_t pending = follower->out.size - follower->sent;
    size_t size = pending < capacity ? pending : capacity;
    if (size == 0) {
        return follower->ended ? HTTP_STREAM_END : 0;
    }
    memcpy(buffer, follower->out.data + follower->sent, size);
    follower->sent += size;
    follower->moved_ms = request->api->now_ms;
    if (follower->sent == follower->out.size) {
        follower->sent = 0;
        json_writer_discard(&follower->out);
    }
    return (ssize_t)size;
}

/* What the system holds for it counts as well: a reader that is away would find minutes of the past there. */
static bool is_taken(struct follower *follower) {
    size_t unsent = http_unsent(follower->request);
    if (unsent != follower->unsent) {
        follower->unsent = unsent;
        follower->moved_ms = follower->request->api->now_ms;
    }
    return follower->out.size == 0 && unsent == 0;
}

static void due(struct request *request) {
    struct follower *follower = request->state;
    struct api *api = request->api;
    members_live_turn(api);
    bool taken = is_taken(follower);
    if (!follower->ended && api->stopping) {
        struct problem problem;
        problem_set(&problem, PROBLEM_SHUTTING_DOWN, false, "this node is shutting down");
        write_end(request, &problem);
    } else if (taken && !follower->ended && (follower->begun || members_live_is_complete(api))) {
        write_update(follower);
    } else if (!taken && api->now_ms - follower->moved_ms >= CLUSTER_WATCH_STALLED_MS) {
        http_cut(request);
        return;
    }
    http_set_due(request, follower->begun ? MEMBERS_LIVE_ROUND_MS : CLUSTER_WATCH_FIRST_MS);
}

static void undo(struct request *request) {
    struct follower *follower = request->state;
    request->state = NULL;
    members_live_end(request->api);
    http_release_stream(request->api->http);
    json_writer_discard(&follower->out);
    free(follower);
}

void cluster_watch_handle(struct request *request) {
    struct api *api = request->api;
    if (!http_reserve_stream(request)) {
        answer_reject(request, PROBLEM_OVERLOADED, "too many watches are open at once");
        return;
    }
    struct follower *follower = memory_zalloc(sizeof *follower);
    follower->request = request;
    follower->inside = request_is_inside(request);
    follower->moved_ms = api->now_ms;
    request->state = follower;
    members_live_begin(api);
    const char *type = answer_choose_stream_type(request);
    http_stream(request, read_on);
    answer_send(request, &(struct answer){.status = 200, .content_type = type, .fixed_body = ""});
    if (strcmp(request->method, "HEAD") == 0) {
        undo(request);
        return;
    }
    request_stream(request, undo, due);
    request->revoke = write_end;
    members_live_turn(api);
    json_write_raw(&follower->out, ": all members as seen from this node\n\n");
    http_resume(request);
    http_set_due(request, CLUSTER_WATCH_FIRST_MS);
}
