#include "server/node/snapshots/cleanup.h"

#include "server/base/memory.h"
#include "server/node/disk_space.h"
#include "server/node/node_state.h"
#include "server/node/snapshots/snapshot_receipt.h"
#include "server/node/snapshots/snapshots.h"
#include "storage/snapshot/snapshot_directory.h"
#include "storage/space.h"

#include <stdlib.h>

/* An idle disk thread measures the free space within this time, but does not wake the node. */
enum { MEASURE_MS = 1200 };

void cleanup_init(struct node *node, struct storage *storage) {
    node->snapshots->cleanup = (struct cleanup){.storage = storage,
                                                .has_entries = node->snapshots->current.length > 0 &&
                                                               storage_size_bytes(storage) > CLEANUP_RESUME_BYTES};
}

void cleanup_schedule_files(struct node *node) {
    node->snapshots->cleanup.has_files = true;
}

void cleanup_schedule_entries(struct node *node) {
    node->snapshots->cleanup.has_entries = true;
}

void cleanup_expect_space(struct node *node) {
    cleanup_schedule_files(node);
    node->snapshots->cleanup.expects_space = true;
    node->work = true;
}

/* -- Whole files and entries -- */

struct cleanup_job {
    struct node *node;
    struct snapshot_directory *directory; /* NULL: no files are removed. */
    struct needed_snapshots needed;
    struct storage *storage; /* NULL: no entries are freed. */
    bool may_gather;
    bool has_freed_all;
    uint64_t begin_ms; /* The delay of a retry counts from here, so a job that ran out of time continues at once. */
};

static void run_job(void *context) {
    struct cleanup_job *job = context;
    if (job->directory != NULL) {
        snapshot_directory_clean_except(job->directory, &job->needed);
    }
    if (job->storage != NULL) {
        job->has_freed_all = job->may_gather ? storage_compact_lazily(job->storage) : storage_compact(job->storage);
    }
}

static void on_job_done(void *context, bool ran) {
    struct cleanup_job *job = context;
    struct cleanup *cleanup = &job->node->snapshots->cleanup;
    cleanup->is_running = false;
    cleanup->ended_ms = UINT64_MAX; /* The next turn has the time. */
    if (ran && job->storage != NULL) {
        cleanup->has_gathered = job->may_gather && !job->has_freed_all;
        cleanup->retry_ms = job->has_freed_all ? 0 : job->begin_ms + SNAPSHOTS_RETRY_MS;
    }
    job->node->work = true;
    free(job);
}

/* The lane runs one job at a time, and no file is about to be named. So the job removes no file that is needed later. */
static void begin_job(struct node *node, bool may_gather) {
    const struct snapshots *snapshots = node->snapshots;
    struct cleanup *cleanup = &node->snapshots->cleanup;
    struct cleanup_job *job = memory_alloc(sizeof *job);
    *job = (struct cleanup_job){
        .node = node,
        .directory = cleanup->has_files ? node->io.snapshots : NULL,
        .needed = {.current = snapshots->current,
                   .oldest = snapshots->retention.undo.is_active ? snapshots->retention.undo.start : snapshots->current,
                   .checkpoint = snapshots->checkpoint,
                   .backup = snapshots->retention.backup.file},
        .storage = cleanup->has_entries ? cleanup->storage : NULL,
        .may_gather = may_gather,
        .begin_ms = node->now_ms,
    };
    cleanup->has_incoming = job->directory != NULL;
    cleanup->is_running = true;
    cleanup->has_files = cleanup->has_entries = false;
    node->io.disk.run(node->io.disk.context, DISK_LANE_LONG,
                      &(struct disk_job){.context = job, .work = run_job, .done = on_job_done});
}

/* -- A partly received snapshot -- */

struct incoming_job {
    struct snapshot_directory *directory;
    raft_index through;
};

static void drop_incoming(void *context) {
    const struct incoming_job *job = context;
    snapshot_incoming_drop(job->directory, job->through);
}

static void on_incoming_dropped(void *context, bool ran) {
    (void)ran; /* The next start removes it. */
    free(context);
}

/* The short lane uses that file while it stores a chunk, and the long lane during the installation. Neither does now, and
 * further chunks follow this job. */
static void begin_incoming_job(struct node *node) {
    struct incoming_job *job = memory_alloc(sizeof *job);
    *job = (struct incoming_job){.directory = node->io.snapshots, .through = node->snapshots->current.id.index};
    node->snapshots->cleanup.has_incoming = false;
    node->io.disk.run(node->io.disk.context, DISK_LANE_SHORT,
                      &(struct disk_job){.context = job, .work = drop_incoming, .done = on_incoming_dropped});
}

/* -- The turn -- */

bool cleanup_has_measured(const struct node *node) {
    const struct cleanup *cleanup = &node->snapshots->cleanup;
    const bool is_running = cleanup->is_running || cleanup->ended_ms == UINT64_MAX;
    if (is_running || cleanup->has_files || cleanup->has_entries || node->snapshots->cut_write != 0) {
        return false;
    }
    return node->disk_space->measured_ms > cleanup->ended_ms + SPACE_AMPLE_MS ||
           node_is_due(node, cleanup->ended_ms + MEASURE_MS);
}

void cleanup_turn(struct node *node, bool is_settled, bool may_gather) {
    struct cleanup *cleanup = &node->snapshots->cleanup;
    if (cleanup->ended_ms == UINT64_MAX) {
        cleanup->ended_ms = node->now_ms;
    }
    if (cleanup->has_gathered && !may_gather) {
        cleanup->has_gathered = false;
        cleanup->has_entries = cleanup->expects_space = true;
    }
    if (cleanup->expects_space && cleanup_has_measured(node)) {
        cleanup->expects_space = false;
        node->work = true;
    }
    /* A store that keeps failing must not keep commands waiting for its space. */
    if (cleanup->retry_ms != 0 && !cleanup->expects_space && node_is_due(node, cleanup->retry_ms)) {
        cleanup->retry_ms = 0;
        cleanup->has_entries = true;
    }
    if (node->disk_space->room.files_deleted) {
        cleanup->has_files = false;   /* The other snapshots may be those of another process. */
        cleanup->has_entries = false; /* Freeing them reads the log, and a lost table would end the process. */
    }
    if (is_settled && !cleanup->is_running && (cleanup->has_files || cleanup->has_entries)) {
        begin_job(node, may_gather);
    }
    if (cleanup->has_incoming && node->snapshots->holds == 0 && node->snapshot_receipt->storing == 0 &&
        !node->shutting_down) {
        begin_incoming_job(node);
    }
}
