#include "api/etcd/password_queue.h"

#include "server/base/list.h"
#include "server/base/min_max.h"
#include "server/common/detached.h"

#include <assert.h>
#include <gnutls/gnutls.h>
#include <netdb.h>
#include <stdlib.h>

/* The thread's own data, because it may outlive the call and the node. */
struct task {
    struct password_hasher hasher;
    struct password_job job;
    char hash[PASSWORD_HASH_SIZE]; /* The hash with which the job completes. */
    bool succeeded;
};

struct password_queue {
    struct password_job *first[PASSWORD_JOB_KINDS];
    struct password_job *last[PASSWORD_JOB_KINDS];
    size_t counts[PASSWORD_JOB_KINDS];
    struct detached *thread; /* NULL while idle. */
    struct task *task;       /* Owned by `thread`. */
};

/* -- Jobs -- */

static struct password_queue *queue_of(const struct password_job *job) {
    return ((struct gateway *)job->call->api->extension_state)->passwords;
}

struct password_job *password_job_create(struct gateway_call *call, enum password_job_kind kind, struct json_span user,
                                         struct json_span password) {
    char address[NI_MAXHOST];
    const int descriptor = call->rpc != NULL ? grpc_call_socket(call->rpc) : write_source_of(call->request).descriptor;
    access_read_address(descriptor, address, sizeof address);
    const size_t source_size = strlen(address) + user.size + 2;
    struct password_job *job = memory_zalloc(sizeof *job + source_size + sizeof descriptor);
    char *source = (char *)(job + 1);
    char *name = stpcpy(source, address) + 1;
    const size_t size = MIN(password.size, sizeof job->password - 1);
    *job = (struct password_job){.call = call, .kind = kind, .user = {name, user.size}, .source = {source, source_size}};
    job->connection = (struct json_span){source, source_size + sizeof descriptor};
    memory_put(name, user.data, user.size);
    memcpy(source + source_size, &descriptor, sizeof descriptor);
    memory_put(job->password, password.data, size);
    job->timeout_ms = call->pending.wait.timeout_ms;
    job->has_nul = strlen(job->password) < size;
    call->release = password_job_destroy;
    return call->state = job;
}

static void dequeue(struct password_job *job) {
    struct password_queue *queue = queue_of(job);
    assert(job->done != NULL && (job->previous != NULL || job == queue->first[job->kind]));
    QUEUE_UNLINK(queue->first[job->kind], queue->last[job->kind], job);
    queue->counts[job->kind]--;
    job->done = NULL;
}

void password_job_destroy(void *state) {
    if (((struct password_job *)state)->done != NULL) {
        dequeue(state);
    }
    explicit_bzero(state, sizeof(struct password_job));
    free(state);
}

static void reject(struct gateway_call *call) {
    const struct problem overloaded = {.code = PROBLEM_OVERLOADED, .cause.limit = LIMIT_ANONYMOUS_CALLS};
    gateway_fail_problem(call, call->api->stopping ? &(struct problem){.code = PROBLEM_SHUTTING_DOWN} : &overloaded);
}

static bool has_source(const struct password_job *job, struct json_span source) {
    while (job != NULL && key_compare(job->source, source) != 0) {
        job = job->next;
    }
    return job != NULL;
}

void password_job_submit(struct password_job *job, void (*done)(struct gateway_call *call, bool succeeded)) {
    struct password_queue *queue = queue_of(job);
    if (job->kind == PASSWORD_JOB_VERIFY && (has_source(queue->first[PASSWORD_JOB_VERIFY], job->source) ||
                                             has_source(queue->first[PASSWORD_JOB_RETRY], job->source))) {
        job->kind = PASSWORD_JOB_RETRY;
    }
    if (queue->counts[job->kind] == PASSWORD_QUEUE_MAX) {
        reject(job->call);
        return;
    }
    job->done = done;
    QUEUE_APPEND(queue->first[job->kind], queue->last[job->kind], job);
    queue->counts[job->kind]++;
    job->call->api->has_work = true;
}

/* -- The thread -- */

static void run_task(void *context) {
    struct task *task = context;
    const struct password_job *job = &task->job;
    memcpy(task->hash, job->hash, sizeof task->hash);
    if (job->kind == PASSWORD_JOB_HASH) { /* An equal hash lets the user's streams continue (user_access_keep_login). */
        task->succeeded = password_is_current(&task->hasher, job->password, job->hash) ||
                          password_hash(&task->hasher, job->password, task->hash);
    } else {
        task->succeeded = password_verify(&task->hasher, job->password, job->hash);
    }
}

static void free_task(void *task) {
    explicit_bzero(task, sizeof(struct task));
    free(task);
}

/* If no thread is available, the next turn tries again. */
static void start_task(struct password_queue *queue, const struct password_job *job) {
    const struct api *api = job->call->api;
    queue->task = memory_alloc(sizeof *queue->task);
    *queue->task = (struct task){.hasher = api->options.hasher, .job = *job};
    queue->thread =
        detached_begin(&(struct detached_work){queue->task, run_task, free_task, api->host.wake, api->host.context});
}

/* Completes the first job of a kind with the task's input. Returns false if there is none. */
static bool complete_job(const struct password_queue *queue, enum password_job_kind kind) {
    const struct task *task = queue->task;
    for (struct password_job *job = queue->first[kind]; job != NULL; job = job->next) {
        if (strcmp(job->hash, task->job.hash) == 0 &&
            gnutls_memcmp(job->password, task->job.password, sizeof job->password) == 0) {
            void (*done)(struct gateway_call *, bool) = job->done;
            memcpy(job->hash, task->hash, sizeof job->hash);
            dequeue(job);
            done(job->call, task->succeeded);
            return true;
        }
    }
    return false;
}

/* -- The queue -- */

struct password_queue *password_queue_create(void) {
    return memory_zalloc(sizeof(struct password_queue));
}

void password_queue_destroy(struct password_queue *queue) {
    detached_leave(queue->thread);
    free(queue);
}

/* A job does not start in the last quarter of its time. In a full queue, every result would come too late otherwise. */
static bool is_overdue(const struct password_job *job, bool would_start) {
    const struct gateway_call *call = job->call;
    const uint64_t limit_ms = would_start ? job->timeout_ms / 4 * 3 : PASSWORD_WAIT_MS;
    return call->api->stopping || call->api->now_ms >= call->begun_ms + limit_ms;
}

void password_queue_turn(struct password_queue *queue) {
    if (queue->thread != NULL && detached_wait(queue->thread, 0)) {
        /* Equal logins share a result, but each new hash needs its own salt. */
        if (queue->task->job.kind == PASSWORD_JOB_HASH) {
            (void)complete_job(queue, PASSWORD_JOB_HASH);
        } else {
            while (complete_job(queue, PASSWORD_JOB_VERIFY) || complete_job(queue, PASSWORD_JOB_RETRY)) {
            }
        }
        detached_leave(queue->thread);
        queue->thread = NULL;
    }
    for (size_t kind = 0; kind < PASSWORD_JOB_KINDS; kind++) {
        while (queue->first[kind] != NULL && is_overdue(queue->first[kind], queue->thread == NULL)) {
            reject(queue->first[kind]->call);
        }
        if (queue->first[kind] != NULL && queue->thread == NULL) {
            start_task(queue, queue->first[kind]);
        }
    }
}
