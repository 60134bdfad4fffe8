/* Maintenance/Snapshot: streams a backup of this node's state in chunks, followed by its SHA-256 hash, as etcdctl expects.
 * `raftd --restore` accepts the saved file (storage/snapshot/snapshot_envelope.h). */
#include "api/etcd/internal.h"

#include "api/routes/snapshot.h"
#include "storage/snapshot/snapshot_envelope.h"

#include "server/base/memory.h"

#include <gnutls/crypto.h>
#include <stdlib.h>

enum { CHUNK_BYTES = 32 * 1024 };
_Static_assert((int)CHUNK_BYTES >= (int)SNAPSHOT_ENVELOPE_MAX, "the envelope fits in a chunk");

/* A download in progress. The disk threads read and close the file. */
struct backup {
    struct api *api;
    struct gateway_call *call;
    struct snapshot_file *file;
    gnutls_hash_hd_t hash;
    uint64_t size;   /* Size of the file. */
    uint64_t total;  /* Size of the file with its envelope. */
    uint64_t offset; /* Bytes of the file sent so far. */
    size_t length;   /* Size of the current chunk. */
    bool reading;    /* A disk thread owns `chunk`. */
    bool call_ended; /* The call has ended. */
    char chunk[CHUNK_BYTES];
};

static void free_backup(struct backup *backup) {
    node_snapshot_close(backup->api->node, backup->file);
    gnutls_hash_deinit(backup->hash, NULL);
    backup->api->downloads--;
    free(backup);
}

static void release_backup(void *state) {
    struct backup *backup = state;
    backup->call_ended = true;
    if (!backup->reading) {
        free_backup(backup);
    }
}

static void send_chunk(struct backup *backup, size_t size, uint64_t left) {
    struct etcd_snapshot_response response = {.remaining_bytes = left, .blob = {backup->chunk, size}};
    backup->call->transport->send(backup->call, &etcd_snapshot_response_schema, &response);
}

static void send_trailer(struct backup *backup) {
    struct gateway_call *call = backup->call;
    size_t size = snapshot_envelope_write(backup->size, backup->chunk);
    gnutls_hash(backup->hash, backup->chunk, size);
    send_chunk(backup, size, 0);
    gnutls_hash_output(backup->hash, backup->chunk);
    send_chunk(backup, SNAPSHOT_ENVELOPE_HASH, 0);
    call->transport->end(call);
}

static void on_chunk_read(void *context, bool read);

static void read_next_chunk(struct gateway_call *call) {
    struct backup *backup = call->state;
    if (backup == NULL || backup->reading || !call->transport->has_space(call)) {
        return;
    }
    uint64_t left = backup->size - backup->offset;
    if (left == 0) {
        send_trailer(backup);
        return;
    }
    backup->length = left < CHUNK_BYTES ? (size_t)left : CHUNK_BYTES;
    const struct node_snapshot_piece request = {.file = backup->file,
                                                .offset = backup->offset,
                                                .bytes = backup->chunk,
                                                .size = backup->length,
                                                .done = on_chunk_read,
                                                .context = backup};
    backup->reading = node_snapshot_read(backup->api->node, &request);
    if (!backup->reading) {
        gateway_fail(call, GRPC_UNAVAILABLE, "etcdserver: server stopped");
    }
}

static void on_chunk_read(void *context, bool read) {
    struct backup *backup = context;
    backup->reading = false;
    if (backup->call_ended) {
        free_backup(backup);
    } else if (!read) {
        gateway_fail(backup->call, GRPC_INTERNAL, "etcdserver: the snapshot cannot be read");
    } else {
        backup->offset += backup->length;
        gnutls_hash(backup->hash, backup->chunk, backup->length);
        send_chunk(backup, backup->length, backup->total - backup->offset);
        read_next_chunk(backup->call);
    }
}

static void on_snapshot_opened(void *context, const struct node_snapshot_answer *result) {
    struct gateway_call *call = context;
    struct api *api = call->api;
    call->pending.ticket = 0;
    if (result->problem.code == PROBLEM_NOT_READY && call->rpc != NULL) {
        /* After UNAVAILABLE, etcdctl would repeat the call at this node without end, and print nothing. */
        gateway_fail(call, GRPC_FAILED_PRECONDITION, result->problem.detail);
        return;
    }
    if (result->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &result->problem);
        return;
    }
    if (api->downloads >= SNAPSHOT_DOWNLOADS_MAX) {
        api_record_limit(api, LIMIT_DOWNLOADS);
        node_snapshot_close(api->node, result->file);
        gateway_fail(call, GRPC_UNAVAILABLE, "etcdserver: too many requests");
        return;
    }
    api->downloads++;
    struct backup *backup = memory_zalloc(sizeof *backup);
    backup->api = api;
    backup->call = call;
    backup->file = result->file;
    backup->size = result->snapshot.length;
    backup->total = backup->size + snapshot_envelope_write(backup->size, backup->chunk);
    if (gnutls_hash_init(&backup->hash, GNUTLS_DIG_SHA256) != 0) {
        abort(); /* Out of memory. */
    }
    call->state = backup;
    call->release = release_backup;
    read_next_chunk(call);
}

void gateway_snapshot(struct gateway_call *call, const void *message) {
    (void)message;
    call->on_drained = read_next_chunk;
    call->pending.ticket = node_snapshot(call->api->node, true, 0, on_snapshot_opened, call);
}
