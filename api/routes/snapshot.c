#include "api/routes/snapshot.h"

#include "api/http/answer.h"
#include "api/http/http.h"
#include "api/http/revocation.h"

#include "server/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void snapshot_write(const struct storage_snapshot *snapshot, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "index", snapshot->id.index);
    json_write_member_uint64(writer, "term", snapshot->id.term);
    json_write_member_uint64(writer, "size_bytes", snapshot->length);
    json_write_object_end(writer);
}

/* -- Taking -- */

static void taken(void *context, const struct node_snapshot_answer *answer) {
    struct request *request = context;
    if (answer->problem.code != PROBLEM_NONE) {
        answer_problem(request, &answer->problem);
        return;
    }
    struct json_writer writer = {0};
    snapshot_write(&answer->snapshot, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static void ask(struct request *request, bool open, node_snapshot_done done) {
    const struct parameters *parameters = &request->parameters;
    uint32_t timeout_ms = open && !parameters->has_timeout ? 0 : parameters->wait.timeout_ms;
    request_wait_node(request);
    request->ticket = node_snapshot(request->api->node, open, timeout_ms, done, request);
}

void snapshot_handle_post(struct request *request) {
    ask(request, false, taken);
}

/* -- Downloading -- */

enum { DOWNLOAD_PIECE_BYTES = 256 * 1024 };

/* What is being sent, from an open file, which stays readable when it is removed meanwhile. The disk's threads read and
 * close it. */
struct download {
    struct api *api;
    struct request *request;
    struct snapshot_file *file;
    uint64_t size;
    uint64_t offset; /* Of the piece that is here, or comes. */
    size_t length;   /* 0: none is here. */
    bool reading;    /* The piece is a disk thread's. */
    bool failed;
    bool gone; /* Its client is, or has it all. */
    char piece[DOWNLOAD_PIECE_BYTES];
};

static bool refuse_more(struct request *request) {
    if (request->api->downloads < SNAPSHOT_DOWNLOADS_MAX) {
        return false;
    }
    struct problem problem;
    problem_set(&problem, PROBLEM_OVERLOADED, false,
                "%d other clients are already downloading a backup from this node; try again soon", SNAPSHOT_DOWNLOADS_MAX);
    answer_problem(request, &problem);
    return true;
}

static void finish(struct download *download) {
    node_snapshot_close(download->api->node, download->file);
    download->api->downloads--;
    free(download);
}

static void piece_read(void *context, bool read) {
    struct download *download = context;
    download->reading = false;
    download->failed = !read;
    if (download->gone) {
        finish(download);
    } else {
        http_resume(download->request);
    }
}

static bool read_piece(struct download *download, uint64_t offset) {
    uint64_t left = download->size - offset;
    download->offset = offset;
    download->length = left < DOWNLOAD_PIECE_BYTES ? (size_t)left : DOWNLOAD_PIECE_BYTES;
    const struct node_snapshot_piece piece = {.file = download->file,
                                              .offset = offset,
                                              .bytes = download->piece,
                                              .size = download->length,
                                              .done = piece_read,
                                              .context = download};
    download->reading = node_snapshot_read(download->api->node, &piece);
    return download->reading;
}

static ssize_t read_file(void *context, uint64_t offset, char *bytes, size_t capacity) {
    struct download *download = context;
    if (download->failed) {
        return ANSWER_SOURCE_FAILED;
    }
    bool is_here = !download->reading && offset >= download->offset && offset < download->offset + download->length;
    if (!is_here) {
        return download->reading || read_piece(download, offset) ? 0 : ANSWER_SOURCE_FAILED;
    }
    size_t at = (size_t)(offset - download->offset);
    size_t size = download->length - at < capacity ? download->length - at : capacity;
    memcpy(bytes, download->piece + at, size);
    return (ssize_t)size;
}

static void close_file(void *context) {
    struct download *download = context;
    download->gone = true;
    if (!download->reading) {
        finish(download);
    }
}

static void opened(void *context, const struct node_snapshot_answer *answer) {
    struct request *request = context;
    if (answer->problem.code != PROBLEM_NONE) {
        answer_problem(request, &answer->problem);
        return;
    }
    if (refuse_more(request)) {
        node_snapshot_close(request->api->node, answer->file);
        return;
    }
    request->api->downloads++;
    struct download *download = memory_zalloc(sizeof *download);
    download->api = request->api;
    download->request = request;
    download->file = answer->file;
    download->size = answer->snapshot.length;
    const struct answer_source source = {download, read_file, close_file};
    char disposition[128];
    snprintf(disposition, sizeof disposition, "attachment; filename=\"raftd-%" PRIu64 "-%" PRIu64 ".snapshot\"",
             answer->snapshot.id.index, answer->snapshot.id.term);
    const struct answer whole = {
        .status = 200,
        .content_type = "application/octet-stream",
        .size = (size_t)answer->snapshot.length,
        .source = &source,
        .index = answer->snapshot.id.index,
        .consistency = answer->is_stale ? "stale" : "linearizable",
        .disposition = disposition,
    };
    answer_send(request, &whole);
}

void snapshot_handle_get(struct request *request) {
    if (!refuse_more(request)) {
        request->revoke = revocation_abort;
        ask(request, true, opened);
    }
}
