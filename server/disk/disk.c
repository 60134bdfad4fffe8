#include "server/disk/disk.h"

#include "server/base/condition.h"
#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/plain_locale.h"
#include "server/disk/disk_batch.h"
#include "server/disk/disk_jobs.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    DISK_LATENCIES = 1024, /* Durations remembered. */
    DISK_LOOK_SECONDS = 1  /* Between two looks at what it has room for, while nothing is written. */
};

struct disk_read {
    struct disk_read *next;
    uint64_t token;
    raft_index first;
    raft_index last;
    size_t max_bytes;
    struct raft_entry *entries; /* This and what follows: the answer. Owned. */
    size_t count;
    struct buffer *buffer;
};

struct disk_threads {
    struct storage *storage; /* Borrowed. */
    void (*wake)(void *context);
    void *wake_context;
    pthread_t writer;
    pthread_t reader;
    struct disk_jobs jobs;       /* The reader's between reads, and a thread of their own. */
    struct disk_batches batches; /* The writer's. */

    pthread_mutex_t mutex; /* Guards everything below. */
    pthread_cond_t write_wanted;
    pthread_cond_t read_wanted;
    bool stopping;
    struct disk_write *writes; /* Handed in and not done, in order; those being written are the first ones. */
    struct disk_write **writes_end;
    struct disk_write *written; /* Done and not collected, in order. */
    struct disk_write **written_end;
    struct disk_read *reads;
    struct disk_read **reads_end;
    struct disk_read *answers;
    struct disk_read **answers_end;
    double latencies_ms[DISK_LATENCIES]; /* A ring. */
    uint64_t latency_count;              /* Writes measured so far. */
    struct histogram durations;          /* Of all of them. */
    struct storage_room room;            /* As last looked at, */
    bool room_is_new;                    /* and not collected yet. */
    bool stepped;                        /* A part of a write is on disk since the last collection. */
    struct disk_job writer_job;          /* Waits for the writer, unless `work` is NULL. */
    struct disk_job ended_job;           /* The writer has run it, unless `done` is NULL. */
};

/* Nothing is known about what the disk holds after a failed write, so nothing more may be promised: the process ends at
 * once, without the orderly shutdown that would write again. A failed read is no better: an entry that was promised cannot
 * be had. */
_Noreturn static void end_process(const char *what, const struct storage_message *message) {
    fatal_message_print("raftd: %s the data directory failed, so this node stops: %s\n", what, message->text);
    _exit(1);
}

/* -- The thread that writes -- */

static void move_to_written(struct disk_threads *threads, size_t length, uint64_t duration_us) {
    struct disk_write *first = threads->writes;
    struct disk_write *last = first;
    for (size_t i = 1; i < length; i++) {
        last = last->next;
    }
    threads->writes = last->next;
    if (threads->writes == NULL) {
        threads->writes_end = &threads->writes;
    }
    last->next = NULL;
    *threads->written_end = first;
    threads->written_end = &last->next;
    threads->latencies_ms[threads->latency_count % DISK_LATENCIES] = (double)duration_us / 1000.0;
    threads->latency_count++;
    histogram_add(&threads->durations, duration_us);
}

/* Others use the disk too. The reactor is only woken when its answers to commands change. The mutex is held. */
static void note_room(struct disk_threads *threads, const struct storage_room *room) {
    bool changed = (room->for_commands == 0) != (threads->room.for_commands == 0) || room->error != threads->room.error ||
                   room->lacks_inodes != threads->room.lacks_inodes;
    threads->room = *room;
    threads->room_is_new = true;
    if (changed) {
        threads->wake(threads->wake_context);
    }
}

/* Waits for a write, and looks at the disk now and then meanwhile. */
static void await_write(struct disk_threads *threads) {
    struct timespec next = now_and(DISK_LOOK_SECONDS * 1000);
    while (threads->writes == NULL && threads->writer_job.work == NULL && !threads->stopping) {
        if (pthread_cond_timedwait(&threads->write_wanted, &threads->mutex, &next) == ETIMEDOUT) {
            struct storage_room room;
            pthread_mutex_unlock(&threads->mutex);
            storage_room(threads->storage, &room);
            pthread_mutex_lock(&threads->mutex);
            note_room(threads, &room);
            next.tv_sec += DISK_LOOK_SECONDS;
        }
    }
}

/* Part of a large write is on disk. */
static void note_step(void *context) {
    struct disk_threads *threads = context;
    pthread_mutex_lock(&threads->mutex);
    threads->stepped = true;
    pthread_mutex_unlock(&threads->mutex);
    threads->wake(threads->wake_context);
}

/* The caller holds the mutex. */
static void run_writer_job(struct disk_threads *threads) {
    const struct disk_job job = threads->writer_job;
    struct storage_room space;
    threads->writer_job.work = NULL;
    pthread_mutex_unlock(&threads->mutex);
    job.work(job.context);
    storage_room(threads->storage, &space);
    pthread_mutex_lock(&threads->mutex);
    note_room(threads, &space);
    threads->ended_job = job;
    threads->wake(threads->wake_context);
}

static void *run_writer(void *context) {
    struct disk_threads *threads = context;
    plain_locale();
    pthread_mutex_lock(&threads->mutex);
    for (;;) {
        await_write(threads);
        if (threads->writer_job.work != NULL) {
            run_writer_job(threads);
            continue;
        }
        if (threads->writes == NULL) {
            break;
        }
        const struct disk_write *first = threads->writes;
        size_t length = disk_batch_length(&threads->batches, first);
        pthread_mutex_unlock(&threads->mutex);
        uint64_t begin_us = now_us(CLOCK_BOOTTIME);
        struct storage_message message = {.text = ""};
        if (disk_batch_write(&threads->batches, first, length, &message) != STORAGE_OK) {
            end_process("writing to", &message);
        }
        uint64_t duration_us = now_us(CLOCK_BOOTTIME) - begin_us;
        struct storage_room room;
        storage_room(threads->storage, &room);
        pthread_mutex_lock(&threads->mutex);
        move_to_written(threads, length, duration_us);
        note_room(threads, &room);
        pthread_mutex_unlock(&threads->mutex);
        threads->wake(threads->wake_context);
        pthread_mutex_lock(&threads->mutex);
    }
    pthread_mutex_unlock(&threads->mutex);
    return NULL;
}

/* -- The thread that reads -- */

/* With the mutex held; NULL: nothing is to be read. */
static struct disk_read *take_read(struct disk_threads *threads) {
    struct disk_read *read = threads->reads;
    if (read != NULL) {
        threads->reads = read->next;
        if (threads->reads == NULL) {
            threads->reads_end = &threads->reads;
        }
        read->next = NULL;
    }
    return read;
}

static void perform_read(struct disk_threads *threads, struct disk_read *read) {
    struct storage_message message = {.text = ""};
    if (storage_read(threads->storage, read->first, read->last, read->max_bytes, &read->entries, &read->count,
                     &read->buffer, &message) != STORAGE_OK) {
        end_process("reading from", &message);
    }
    pthread_mutex_lock(&threads->mutex);
    *threads->answers_end = read;
    threads->answers_end = &read->next;
    pthread_mutex_unlock(&threads->mutex);
    threads->wake(threads->wake_context);
}

/* Reads and short jobs take turns. */
static void *run_reader(void *context) {
    struct disk_threads *threads = context;
    plain_locale();
    pthread_mutex_lock(&threads->mutex);
    for (;;) {
        while (threads->reads == NULL && !threads->stopping && !disk_jobs_waiting(&threads->jobs)) {
            pthread_cond_wait(&threads->read_wanted, &threads->mutex);
        }
        if (threads->stopping) {
            break;
        }
        struct disk_read *read = take_read(threads);
        pthread_mutex_unlock(&threads->mutex);
        if (read != NULL) {
            perform_read(threads, read);
        }
        disk_jobs_run_one(&threads->jobs);
        pthread_mutex_lock(&threads->mutex);
    }
    pthread_mutex_unlock(&threads->mutex);
    return NULL;
}

/* -- The reactor's side -- */

static void start_write(void *context, uint64_t number, const struct storage_write *write) {
    struct disk_threads *threads = context;
    struct disk_write *copy = memory_alloc(sizeof *copy);
    *copy = (struct disk_write){.number = number, .write = *write};
    struct raft_entry *entries = memory_alloc(write->entry_count * sizeof *entries);
    for (size_t i = 0; i < write->entry_count; i++) {
        entries[i] = write->entries[i];
        entries[i].configuration = NULL; /* Lent for this call only; its bytes are the data. */
        buffer_retain(entries[i].buffer);
        copy->bytes += sizeof *entries + entries[i].size + entries[i].key_size;
    }
    copy->write.entries = entries;
    pthread_mutex_lock(&threads->mutex);
    assert(!threads->stopping);
    *threads->writes_end = copy;
    threads->writes_end = &copy->next;
    pthread_mutex_unlock(&threads->mutex);
    pthread_cond_signal(&threads->write_wanted);
}

static void start_read(void *context, uint64_t token, raft_index first, raft_index last, size_t max_bytes) {
    struct disk_threads *threads = context;
    struct disk_read *read = memory_alloc(sizeof *read);
    *read = (struct disk_read){.token = token, .first = first, .last = last, .max_bytes = max_bytes};
    pthread_mutex_lock(&threads->mutex);
    assert(!threads->stopping);
    *threads->reads_end = read;
    threads->reads_end = &read->next;
    pthread_cond_signal(&threads->read_wanted);
    pthread_mutex_unlock(&threads->mutex);
}

static void start_job(void *context, enum disk_lane lane, const struct disk_job *job) {
    struct disk_threads *threads = context;
    disk_jobs_add(&threads->jobs, lane, job);
    if (lane == DISK_LANE_SHORT) {
        pthread_mutex_lock(&threads->mutex);
        pthread_cond_signal(&threads->read_wanted);
        pthread_mutex_unlock(&threads->mutex);
    }
}

void disk_threads_run_between_writes(struct disk_threads *threads, const struct disk_job *job) {
    pthread_mutex_lock(&threads->mutex);
    assert(threads->writer_job.work == NULL && threads->ended_job.done == NULL);
    threads->writer_job = *job;
    pthread_mutex_unlock(&threads->mutex);
    pthread_cond_signal(&threads->write_wanted);
}

static void stop_thread(struct disk_threads *threads, pthread_t thread) {
    pthread_mutex_lock(&threads->mutex);
    threads->stopping = true;
    pthread_cond_signal(&threads->write_wanted);
    pthread_cond_signal(&threads->read_wanted);
    pthread_mutex_unlock(&threads->mutex);
    pthread_join(thread, NULL);
}

static void free_threads(struct disk_threads *threads) {
    pthread_cond_destroy(&threads->write_wanted);
    pthread_cond_destroy(&threads->read_wanted);
    pthread_mutex_destroy(&threads->mutex);
    free(threads);
}

struct disk_threads *disk_threads_create(struct storage *storage, uint32_t step_ms, void (*wake)(void *context),
                                         void *wake_context) {
    struct disk_threads *threads = memory_zalloc(sizeof *threads);
    threads->storage = storage;
    threads->wake = wake;
    threads->wake_context = wake_context;
    threads->batches = (struct disk_batches){.storage = storage,
                                             .step_ms = step_ms,
                                             .step_bytes = DISK_BATCH_BYTES_FIRST,
                                             .on_step = note_step,
                                             .context = threads};
    threads->writes_end = &threads->writes;
    threads->written_end = &threads->written;
    threads->reads_end = &threads->reads;
    threads->answers_end = &threads->answers;
    pthread_mutex_init(&threads->mutex, NULL);
    condition_init(&threads->write_wanted);
    storage_room(storage, &threads->room);
    threads->room_is_new = true;
    pthread_cond_init(&threads->read_wanted, NULL);
    bool jobs = disk_jobs_start(&threads->jobs, wake, wake_context);
    bool writes = jobs && pthread_create(&threads->writer, NULL, run_writer, threads) == 0;
    if (writes && pthread_create(&threads->reader, NULL, run_reader, threads) == 0) {
        return threads;
    }
    if (writes) {
        stop_thread(threads, threads->writer);
    }
    if (jobs) {
        disk_jobs_stop(&threads->jobs);
        disk_jobs_clear(&threads->jobs);
    }
    free_threads(threads);
    return NULL;
}

static void free_writes(struct disk_write *write) {
    while (write != NULL) {
        struct disk_write *next = write->next;
        struct raft_entry *entries = (struct raft_entry *)write->write.entries;
        for (size_t i = 0; i < write->write.entry_count; i++) {
            buffer_release(entries[i].buffer);
        }
        free(entries);
        free(write);
        write = next;
    }
}

static void free_reads(struct disk_read *read) {
    while (read != NULL) {
        struct disk_read *next = read->next;
        free(read->entries);
        buffer_release(read->buffer);
        free(read);
        read = next;
    }
}

void disk_threads_destroy(struct disk_threads *threads) {
    if (threads == NULL) {
        return;
    }
    disk_jobs_stop(&threads->jobs);
    stop_thread(threads, threads->writer);
    pthread_join(threads->reader, NULL);
    assert(threads->writes == NULL);
    free_writes(threads->written);
    free_reads(threads->reads);
    free_reads(threads->answers);
    disk_jobs_clear(&threads->jobs);
    free_threads(threads);
}

struct disk disk_threads_interface(struct disk_threads *threads) {
    return (struct disk){.context = threads, .write = start_write, .read = start_read, .run = start_job};
}

void disk_threads_collect(struct disk_threads *threads, const struct disk_ends *ends) {
    pthread_mutex_lock(&threads->mutex);
    struct disk_write *written = threads->written;
    threads->written = NULL;
    threads->written_end = &threads->written;
    struct disk_read *answers = threads->answers;
    threads->answers = NULL;
    threads->answers_end = &threads->answers;
    struct storage_room room = threads->room;
    bool room_is_new = threads->room_is_new;
    threads->room_is_new = false;
    bool stepped = threads->stepped;
    threads->stepped = false;
    struct disk_job job = {.done = NULL};
    if (!ends->holds_jobs) {
        job = threads->ended_job;
        threads->ended_job.done = NULL;
    }
    pthread_mutex_unlock(&threads->mutex);

    if (stepped && ends->stepped != NULL) {
        ends->stepped(ends->context);
    }
    if (written != NULL) {
        uint64_t number = 0;
        for (const struct disk_write *write = written; write != NULL; write = write->next) {
            assert(write->number > number);
            number = write->number;
        }
        free_writes(written);
        ends->written(ends->context, number);
    }
    if (room_is_new && ends->room != NULL) {
        ends->room(ends->context, &room);
    }
    while (answers != NULL) {
        struct disk_read *next = answers->next;
        ends->entries_read(ends->context, answers->token, answers->entries, answers->count, answers->buffer);
        free(answers);
        answers = next;
    }
    if (job.done != NULL) {
        job.done(job.context, true);
    }
    if (!ends->holds_jobs) {
        disk_jobs_collect(&threads->jobs);
    }
}

/* -- Looking -- */

static int compare_doubles(const void *left, const void *right) {
    double a = *(const double *)left;
    double b = *(const double *)right;
    return (a > b) - (a < b);
}

uint64_t disk_threads_latency(struct disk_threads *threads, double *out_p50_ms, double *out_p99_ms) {
    double sorted[DISK_LATENCIES];
    pthread_mutex_lock(&threads->mutex);
    uint64_t batches = threads->latency_count;
    size_t count = batches < DISK_LATENCIES ? (size_t)batches : DISK_LATENCIES;
    memcpy(sorted, threads->latencies_ms, count * sizeof sorted[0]);
    pthread_mutex_unlock(&threads->mutex);
    if (count == 0) {
        *out_p50_ms = 0;
        *out_p99_ms = 0;
        return 0;
    }
    qsort(sorted, count, sizeof sorted[0], compare_doubles);
    *out_p50_ms = sorted[(count - 1) / 2];
    *out_p99_ms = sorted[(count * 99 + 99) / 100 - 1];
    return batches;
}

void disk_threads_writes(struct disk_threads *threads, struct histogram *out_durations) {
    pthread_mutex_lock(&threads->mutex);
    *out_durations = threads->durations;
    pthread_mutex_unlock(&threads->mutex);
}
