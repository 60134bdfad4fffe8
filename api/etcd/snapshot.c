/* Maintenance/Snapshot: a backup of this node's state, in pieces and with its hash at the end, as etcdctl saves it.
 * `raftd --restore` takes the file (storage/snapshot/snapshot_envelope.h). */
#include "api/etcd/internal.h"

#include "api/routes/snapshot.h"
#include "storage/snapshot/snapshot_envelope.h"

#include "server/base/memory.h"

#include <gnutls/crypto.h>
#include <stdlib.h>

enum { PIECE_BYTES = 32 * 1024 };
_Static_assert((int)PIECE_BYTES >= (int)SNAPSHOT_ENVELOPE_MAX, "the last piece has room");

/* The disk's threads read and close the file. */
struct backup {
    struct api *api;
    struct gateway_call *call;
    struct snapshot_file *file;
    gnutls_hash_hd_t hash;
    uint64_t size;   /* Of the file. */
    uint64_t offset; /* So much of it is sent, or being read. */
    size_t length;   /* Of the piece. */
    bool reading;    /* The piece is a disk thread's. */
    bool gone;       /* The call has ended. */
    char piece[PIECE_BYTES];
};

static void finish(struct backup *backup) {
    node_snapshot_close(backup->api->node, backup->file);
    gnutls_hash_deinit(backup->hash, NULL);
    backup->api->downloads--;
    free(backup);
}

static void release(void *state) {
    struct backup *backup = state;
    backup->gone = true;
    if (!backup->reading) {
        finish(backup);
    }
}

static void send_piece(struct backup *backup, size_t size, uint64_t left) {
    struct etcd_snapshot_response response = {.remaining_bytes = left, .blob = {backup->piece, size}};
    backup->call->way->tell(backup->call, &etcd_snapshot_response_shape, &response);
}

static void send_end(struct backup *backup) {
    struct gateway_call *call = backup->call;
    size_t size = snapshot_envelope_write(backup->size, backup->piece);
    gnutls_hash(backup->hash, backup->piece, size);
    send_piece(backup, size, 0);
    gnutls_hash_output(backup->hash, backup->piece);
    send_piece(backup, SNAPSHOT_ENVELOPE_HASH, 0);
    call->way->end(call);
}

static void piece_read(void *context, bool read);

static void go_on(struct gateway_call *call) {
    struct backup *backup = call->state;
    if (backup == NULL || backup->reading || !call->way->has_room(call)) {
        return;
    }
    uint64_t left = backup->size - backup->offset;
    if (left == 0) {
        send_end(backup);
        return;
    }
    backup->length = left < PIECE_BYTES ? (size_t)left : PIECE_BYTES;
    const struct node_snapshot_piece piece = {.file = backup->file,
                                              .offset = backup->offset,
                                              .bytes = backup->piece,
                                              .size = backup->length,
                                              .done = piece_read,
                                              .context = backup};
    backup->reading = node_snapshot_read(backup->api->node, &piece);
    if (!backup->reading) {
        gateway_fail(call, GRPC_UNAVAILABLE, "etcdserver: server stopped");
    }
}

static void piece_read(void *context, bool read) {
    struct backup *backup = context;
    backup->reading = false;
    if (backup->gone) {
        finish(backup);
    } else if (!read) {
        gateway_fail(backup->call, GRPC_INTERNAL, "etcdserver: the snapshot cannot be read");
    } else {
        backup->offset += backup->length;
        gnutls_hash(backup->hash, backup->piece, backup->length);
        send_piece(backup, backup->length, backup->size - backup->offset);
        go_on(backup->call);
    }
}

static void opened(void *context, const struct node_snapshot_answer *answer) {
    struct gateway_call *call = context;
    struct api *api = call->api;
    call->pending.ticket = 0;
    if (answer->problem.code != PROBLEM_NONE) {
        gateway_fail_problem(call, &answer->problem);
        return;
    }
    if (api->downloads >= SNAPSHOT_DOWNLOADS_MAX) {
        node_snapshot_close(api->node, answer->file);
        gateway_fail(call, GRPC_UNAVAILABLE, "etcdserver: too many requests");
        return;
    }
    api->downloads++;
    struct backup *backup = memory_zalloc(sizeof *backup);
    backup->api = api;
    backup->call = call;
    backup->file = answer->file;
    backup->size = answer->snapshot.length;
    if (gnutls_hash_init(&backup->hash, GNUTLS_DIG_SHA256) != 0) {
        abort(); /* Out of memory. */
    }
    call->state = backup;
    call->release = release;
    go_on(call);
}

void gateway_snapshot(struct gateway_call *call, const void *message) {
    (void)message;
    call->go_on = go_on;
    call->pending.ticket = node_snapshot(call->api->node, true, 0, opened, call);
}
