#include "api/raftctl/keys/to_file.h"

#include "api/client/clock.h"
#include "api/raftctl/keys/follow.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/target_file.h"
#include "api/raftctl/process.h"
#include "server/base/end_by_signal.h"
#include "server/base/fatal_message.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr struct timespec POLL_INTERVAL = {.tv_sec = 1}; /* Also the time until a failed write is repeated. */

/* Signals stay blocked, so that none comes between a file's replacement and its command. A later run would find the file
 * up to date, and never run that command. */
struct writer {
    const struct options *options;
    struct cow_tree state;
    sigset_t signals;                   /* The signals to wait for. */
    sigset_t mask;                      /* The mask that raftctl started with. */
    int end_signal;                     /* The signal by which raftctl must end. 0: none has arrived. */
    char error[TARGET_FILE_ERROR_SIZE]; /* Why the last write has failed. "": it has not. */
};

static void block_signals(struct writer *writer) {
    writer->signals = child_ending_signals();
    sigaddset(&writer->signals, SIGCHLD);
    sigaddset(&writer->signals, FOLLOW_SIGNAL);
    sigset_t blocked = writer->signals;
    sigaddset(&blocked, SIGXFSZ); /* The write fails instead. */
    pthread_sigmask(SIG_BLOCK, &blocked, &writer->mask);
}

/* Waits for a signal, and records one that ends raftctl. Returns false if none arrives in time. */
static bool await_signal(struct writer *writer, struct timespec wait) {
    const int number = sigtimedwait(&writer->signals, nullptr, &wait);
    if (number > 0 && number != SIGCHLD && number != FOLLOW_SIGNAL) {
        writer->end_signal = number;
    }
    return number > 0;
}

static void end_if_signalled(struct writer *writer) {
    while (await_signal(writer, (struct timespec){})) {
    }
    if (writer->end_signal != 0) {
        end_by_signal(writer->end_signal);
    }
}

/* -- The command -- */

/* Starts the command with only the standard streams. Returns 0, or an errno. */
static int spawn_command(const struct writer *writer, pid_t *out_id) {
    const char *const arguments[] = {"sh", "-c", writer->options->then, nullptr};
    posix_spawnattr_t attributes;
    posix_spawn_file_actions_t actions;
    sigset_t defaults;
    sigemptyset(&defaults);
    sigaddset(&defaults, SIGPIPE);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setsigmask(&attributes, &writer->mask);
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
    const int error = posix_spawn(out_id, "/bin/sh", &actions, &attributes, (char *const *)(uintptr_t)arguments, environ);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return error;
}

/* Returns the command's wait status. After a signal, waits only for CHILD_GRACE_MS, and then ends the command and this
 * process. */
static int await_command(struct writer *writer, pid_t id) {
    int status = 0;
    for (uint64_t end_ms = UINT64_MAX; waitpid(id, &status, WNOHANG) == 0;) {
        if (writer->end_signal != 0 && end_ms == UINT64_MAX) {
            end_ms = clock_ms() + CHILD_GRACE_MS;
        }
        if (clock_ms() >= end_ms) {
            fatal_message_write("raftctl: the command of --then has not finished, and is terminated\n");
            descendants_signal(SIGTERM, 0);
            end_by_signal(writer->end_signal);
        }
        await_signal(writer, POLL_INTERVAL);
    }
    return status;
}

/* Returns false after logging the cause if the command fails. */
static bool run_command(struct writer *writer) {
    pid_t id;
    const int error = spawn_command(writer, &id);
    if (error != 0) {
        fatal_message_print("raftctl: the command of --then cannot be run: %s\n", strerror(error));
        return false;
    }
    const int status = await_command(writer, id);
    if (status != 0) {
        fatal_message_print("raftctl: the command of --then has failed with %s %d\n",
                            WIFSIGNALED(status) ? "signal" : "exit code",
                            WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    }
    return status == 0;
}

/* -- The file -- */

/* Writes the value, if the key exists, and runs the command if the file has changed. Without --watch, it always runs the
 * command, which may have failed in an earlier call. Returns false if either fails. Logs a write that keeps failing only
 * once. */
static bool update_file(struct writer *writer) {
    const struct options *options = writer->options;
    const struct json_span key = json_span_of(options->arguments[0]);
    const struct pair *pair = cow_tree_get(&writer->state, key.data, key.size);
    char error[TARGET_FILE_ERROR_SIZE] = "", name[OUTPUT_NAME_SIZE];
    const enum target_file_result result =
        pair != nullptr ? target_file_write(options->to_file, pair_value(pair), error) : TARGET_FILE_EQUAL;
    if (result == TARGET_FILE_FAILED && strcmp(error, writer->error) != 0) {
        fatal_message_print("raftctl: %.1000s cannot be written: %s\n", options->to_file, error);
    }
    memcpy(writer->error, error, sizeof error);
    if (result == TARGET_FILE_FAILED || (result == TARGET_FILE_EQUAL && (options->watch || pair == nullptr))) {
        return result == TARGET_FILE_EQUAL;
    }
    if (options->watch) {
        fatal_message_print("raftctl: wrote the key '%s' to %.1000s\n", output_format_name(key, name), options->to_file);
    }
    return options->then == nullptr || run_command(writer);
}

[[noreturn]] static void follow_key(struct writer *writer, struct follow *follow) {
    for (;;) {
        end_if_signalled(writer);
        if (follow_update(follow, &writer->state)) {
            update_file(writer);
        } else if (!await_signal(writer, POLL_INTERVAL) && writer->error[0] != '\0') {
            update_file(writer);
        }
    }
}

int to_file_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    const struct follow_scope scope = {.key = options->arguments[0]};
    struct writer writer = {.options = options};
    bool is_stale;
    int code = follow_read(ctl, scope, &writer.state, &is_stale);
    if (is_stale && access(options->to_file, F_OK) == 0) {
        ctl_note("%s stays as it is, because it may be newer", options->to_file);
        cow_tree_clear(&writer.state);
    }
    if (code == CTL_DONE) {
        block_signals(&writer);
        code = update_file(&writer) ? CTL_DONE : CTL_FAILED;
        end_if_signalled(&writer);
        if (options->watch && writer.error[0] == '\0') {
            struct follow *follow = follow_start(ctl, scope);
            if (follow != nullptr) {
                follow_key(&writer, follow);
            }
            code = CTL_FAILED;
        }
    }
    cow_tree_clear(&writer.state);
    return code;
}
