#include "api/routes/snapshot.h"

#include "api/http/answer.h"
#include "api/http/http.h"
#include "api/http/revocation.h"
#include "api/routes/relay.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"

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

/* -- Taking a snapshot -- */

static void on_snapshot_taken(void *context, const struct node_snapshot_answer *result) {
    struct request *request = context;
    if (result->problem.code != PROBLEM_NONE) {
        answer_problem(request, &result->problem);
        return;
    }
    struct json_writer writer = {0};
    snapshot_write(&result->snapshot, &writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}

static void request_snapshot(struct request *request, enum node_snapshot_kind kind, node_snapshot_done done) {
    const struct parameters *parameters = &request->parameters;
    uint32_t timeout_ms = kind != NODE_SNAPSHOT_LOCAL && !parameters->has_timeout ? 0 : parameters->wait.timeout_ms;
    request_wait_node(request);
    request->ticket = node_snapshot(request->api->node, kind, timeout_ms, done, request);
}

void snapshot_handle_post(struct request *request) {
    if (relay_check(request)) {
        request_snapshot(request, NODE_SNAPSHOT_LOCAL, on_snapshot_taken);
    }
}

/* -- Downloading -- */

enum { DOWNLOAD_CHUNK_BYTES = 256 * 1024 };

/* A download in progress. Its file is open, so it stays readable even if it is deleted. The disk threads read and close the
 * file. */
struct download {
    struct api *api;
    struct request *request;
    struct snapshot_file *file;
    uint64_t size;
    uint64_t offset; /* File offset of the chunk that is buffered or being read. */
    size_t length;   /* Length of that chunk; 0 before the first read. */
    bool reading;    /* A disk thread owns `chunk`. */
    bool failed;
    bool closed; /* The client has disconnected, or has received the whole file. */
    char chunk[DOWNLOAD_CHUNK_BYTES];
};

static bool reject_if_busy(struct request *request) {
    if (request->api->downloads < SNAPSHOT_DOWNLOADS_MAX) {
        return false;
    }
    api_record_limit(request->api, LIMIT_DOWNLOADS);
    answer_reject(request, PROBLEM_OVERLOADED,
                  "%d other clients are already downloading a backup from this node; try again soon",
                  SNAPSHOT_DOWNLOADS_MAX);
    return true;
}

static void destroy_download(struct download *download) {
    node_snapshot_close(download->api->node, download->file);
    download->api->downloads--;
    free(download);
}

static void on_chunk_read(void *context, bool read) {
    struct download *download = context;
    download->reading = false;
    download->failed = !read;
    if (download->closed) {
        destroy_download(download);
    } else {
        http_resume(download->request);
    }
}

static bool read_chunk(struct download *download, uint64_t offset) {
    download->offset = offset;
    download->length = (size_t)MIN(download->size - offset, DOWNLOAD_CHUNK_BYTES);
    const struct node_snapshot_piece chunk = {.file = download->file,
                                              .offset = offset,
                                              .bytes = download->chunk,
                                              .size = download->length,
                                              .done = on_chunk_read,
                                              .context = download};
    download->reading = node_snapshot_read(download->api->node, &chunk);
    return download->reading;
}

static ssize_t read_file(void *context, uint64_t offset, char *bytes, size_t capacity) {
    struct download *download = context;
    if (download->failed) {
        return ANSWER_SOURCE_FAILED;
    }
    bool is_buffered = !download->reading && offset >= download->offset && offset < download->offset + download->length;
    if (!is_buffered) {
        return download->reading || read_chunk(download, offset) ? 0 : ANSWER_SOURCE_FAILED;
    }
    size_t at = (size_t)(offset - download->offset);
    size_t size = MIN(download->length - at, capacity);
    memcpy(bytes, download->chunk + at, size);
    return (ssize_t)size;
}

static void close_file(void *context) {
    struct download *download = context;
    download->closed = true;
    if (!download->reading) {
        destroy_download(download);
    }
}

static void on_snapshot_opened(void *context, const struct node_snapshot_answer *result) {
    struct request *request = context;
    if (result->problem.code != PROBLEM_NONE) {
        answer_problem(request, &result->problem);
        return;
    }
    if (reject_if_busy(request)) {
        node_snapshot_close(request->api->node, result->file);
        return;
    }
    request->api->downloads++;
    struct download *download = memory_zalloc(sizeof *download);
    download->api = request->api;
    download->request = request;
    download->file = result->file;
    download->size = result->snapshot.length;
    charge_set(&request->response_charge, 2 * sizeof *download); /* The HTTP library buffers a chunk, too. */
    const struct answer_source source = {download, read_file, close_file};
    char disposition[128];
    snprintf(disposition, sizeof disposition, "attachment; filename=\"raftd-%" PRIu64 "-%" PRIu64 ".snapshot\"",
             result->snapshot.id.index, result->snapshot.id.term);
    const struct answer response = {
        .status = 200,
        .content_type = "application/octet-stream",
        .size = (size_t)result->snapshot.length,
        .source = &source,
        .index = result->snapshot.id.index,
        .consistency = result->is_stale ? "stale" : "linearizable",
        .disposition = disposition,
    };
    answer_send(request, &response);
}

void snapshot_handle_get(struct request *request) {
    if (!reject_if_busy(request)) {
        request->revoke = revocation_abort;
        const bool accepts_stale = request->parameters.consistency == NODE_STALE;
        request_snapshot(request, accepts_stale ? NODE_SNAPSHOT_STALE_BACKUP : NODE_SNAPSHOT_BACKUP, on_snapshot_opened);
    }
}
