#include "server/bootstrap/library_crash.h"

#include "server/base/fatal_message.h"
#include "server/base/fnv.h"
#include "server/machine/plugin/library_calls.h"
#include "server/machine/plugin/machine_library.h"
#include "server/machine/registry.h"
#include "storage/file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>

#define RECORD_NAME "raftd-crash"

enum { LINE_SIZE = 512 };

static const struct {
    int number;
    const char *name;
} crash_signals[] = {{SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"},   {SIGFPE, "SIGFPE"},
                     {SIGILL, "SIGILL"},   {SIGTRAP, "SIGTRAP"}, {SIGABRT, "SIGABRT"}};
enum { CRASH_SIGNALS = sizeof crash_signals / sizeof crash_signals[0] };

struct record {
    uint64_t index;  /* The entry at which the library has crashed; 0: none. */
    uint64_t signal; /* 0 if the library has called exit. */
    bool is_repeated;
    bool was_restoring;
};

static struct sigaction previous_actions[NSIG];
static pid_t node_process; /* A child that the library forks inherits the handlers. */
static bool is_offline;
static const char *machine_name;
static uint64_t library_hash;
static int directory = -1;
static char cluster_id[STORAGE_CLUSTER_ID_SIZE + 1]; /* Empty if the node had no cluster when it started. */
static struct record earlier;                        /* The crashes before this start. */

/* -- Text. A signal handler must not call snprintf. -- */

struct line {
    char text[LINE_SIZE];
    size_t size;
};

static void append_text(struct line *line, const char *text) {
    for (; *text != '\0' && line->size < LINE_SIZE - 1; text++) {
        line->text[line->size++] = *text;
    }
    line->text[line->size] = '\0';
}

static void append_number(struct line *line, const char *prefix, uint64_t number) {
    char digits[sizeof "18446744073709551615"] = "";
    char *first = &digits[sizeof digits - 1];
    do {
        *--first = (char)('0' + (number % 10));
        number /= 10;
    } while (number > 0);
    append_text(line, prefix);
    append_text(line, first);
}

static void append_cause(struct line *line, uint64_t signal) {
    for (size_t i = 0; i < CRASH_SIGNALS; i++) {
        if ((uint64_t)crash_signals[i].number == signal) {
            append_number(line, " has crashed with signal ", signal);
            append_text(line, " (");
            append_text(line, crash_signals[i].name);
            append_text(line, ")");
            return;
        }
    }
    append_text(line, " has called exit");
}

/* -- The record -- */

/* Returns false if the file cannot be written. A partial file is not JSON, and so counts as no record. */
static bool write_record(const struct record *record) {
    struct line line = {0};
    append_text(&line, "{\"cluster\":\"");
    append_text(&line, cluster_id);
    append_number(&line, "\",\"library\":", library_hash);
    append_number(&line, ",\"index\":", record->index);
    append_number(&line, ",\"signal\":", record->signal);
    append_text(&line, record->is_repeated ? ",\"repeated\":true" : "");
    append_text(&line, record->was_restoring ? ",\"restoring\":true" : "");
    append_text(&line, "}\n");
    const int file = openat(directory, RECORD_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    bool is_written = file >= 0 && write(file, line.text, line.size) == (ssize_t)line.size && fsync(file) == 0;
    file_close(file);
    return is_written;
}

/* Returns zeros if the record is from another library or cluster. */
static struct record parse_record(struct json_span object) {
    struct record record = {0};
    uint64_t hash;
    char cluster[sizeof cluster_id];
    json_member_text(object, "cluster", cluster, sizeof cluster);
    /* The record of a node's first run names no cluster, and never halts the node. */
    bool is_of_cluster = cluster_id[0] != '\0' && (cluster[0] == '\0' || strcmp(cluster, cluster_id) == 0);
    if (is_of_cluster && json_member_uint64(object, "library", UINT64_MAX, &hash) && hash == library_hash) {
        (void)json_member_uint64(object, "index", RAFT_NUMBER_MAX, &record.index);
        (void)json_member_uint64(object, "signal", NSIG, &record.signal);
        record.is_repeated = json_member_true(object, "repeated");
        record.was_restoring = json_member_true(object, "restoring");
    }
    return record;
}

static struct record read_record(void) {
    struct record record = {0};
    struct json_span object;
    char *text;
    size_t size;
    if (file_read(directory, RECORD_NAME, LINE_SIZE, &text, &size)) {
        record = json_scan(text, size, &object, NULL) ? parse_record(object) : record;
        free(text);
    }
    return record;
}

static void on_entry_passed(void) {
    earlier.index = 0;
    (void)unlinkat(directory, RECORD_NAME, 0);
}

struct node_crash library_crash_load(struct storage *storage) {
    if (machine_name == NULL) {
        return (struct node_crash){0};
    }
    struct storage_state state;
    storage_state(storage, &state);
    snprintf(cluster_id, sizeof cluster_id, "%s", state.identity.formed ? state.identity.cluster_id : "");
    file_close(directory);
    directory = open(storage_directory(storage), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    earlier = read_record();

    /* Only the entry outlasts this start, so that one more crash at it halts the node. */
    if (earlier.index != 0 && write_record(&(struct record){.index = earlier.index, .signal = earlier.signal})) {
        library_calls_await_index(earlier.index, on_entry_passed);
    } else {
        (void)unlinkat(directory, RECORD_NAME, 0);
    }

    struct node_crash crash = {
        .index = earlier.index, .is_repeated = earlier.is_repeated, .was_restoring = earlier.was_restoring};
    if (crash.index != 0 || crash.was_restoring) {
        struct line cause = {0};
        append_cause(&cause, earlier.signal);
        snprintf(crash.error, sizeof crash.error, "the library%.100s", cause.text);
    }
    return crash;
}

/* -- The crash -- */

/* Records the crash if it matters to the next start. Returns the end of the log line, which describes that start. */
static const char *record_crash(struct library_call call, uint64_t signal) {
    bool is_restoring = strcmp(call.function, "restore") == 0;
    /* Neither kind of crash erases the other, or a library with both would never halt. */
    const struct record record = {
        .index = is_restoring ? earlier.index : call.index,
        .signal = signal,
        .is_repeated = call.index != 0 && call.index == earlier.index,
        .was_restoring = is_restoring || earlier.was_restoring,
    };
    bool is_recorded = (call.index != 0 || is_restoring) && write_record(&record);
    if (call.index == 0) {
        return "after a restart it continues from its snapshot and log\n";
    }
    return is_recorded && record.is_repeated
               ? "after a restart it halts before that entry, unless the library has changed\n"
               : "after a restart it tries that entry again\n";
}

static void report_crash(uint64_t signal) {
    static atomic_flag is_reported = ATOMIC_FLAG_INIT;
    const struct library_call call = library_calls_get_current();
    if (call.function == NULL || getpid() != node_process || atomic_flag_test_and_set(&is_reported)) {
        return;
    }
    struct line line = {0};
    append_text(&line, "raftd: the state machine ");
    append_text(&line, machine_name);
    append_cause(&line, signal);
    append_text(&line, " in ");
    append_text(&line, call.function);
    if (call.index != 0) {
        append_number(&line, " at index ", call.index);
    }
    if (is_offline) {
        append_text(&line, "\n");
        fatal_message_write(line.text);
        _exit(EXIT_FAILURE);
    }
    append_text(&line, ", so this node stops; ");
    append_text(&line, record_crash(call, signal));
    fatal_message_write(line.text);
}

static void on_signal(int number, siginfo_t *info, void *context) {
    (void)context;
    const int saved_errno = errno;
    bool is_fault = info->si_code > 0;
    if (is_fault || info->si_pid == node_process) {
        report_crash((uint64_t)number);
    }
    sigaction(number, &previous_actions[number], NULL);
    /* A fault repeats when the instruction runs again, with its address for a core dump. A trap may not. */
    if (!is_fault || number == SIGTRAP) {
        (void)raise(number);
    }
    errno = saved_errno;
}

static void on_process_exit(void) {
    report_crash(0);
}

void library_crash_install_handlers(void) {
    const struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    node_process = getpid();
    for (size_t i = 0; i < CRASH_SIGNALS; i++) {
        sigaction(crash_signals[i].number, &action, &previous_actions[crash_signals[i].number]);
    }
    (void)atexit(on_process_exit);
    machine_library_track_calls();
}

void library_crash_install_offline_handlers(void) {
    is_offline = true;
    library_crash_install_handlers();
}

static uint64_t hash_file(const char *path) {
    uint64_t hash = FNV_BASIS;
    char block[16 * 1024];
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    for (ssize_t size; file >= 0 && (size = read(file, block, sizeof block)) > 0;) {
        hash = fnv_add(hash, block, (size_t)size);
    }
    file_close(file);
    return hash;
}

void library_crash_watch(const struct machine *machine) {
    machine_name = machine_find_argument(machine->name);
    library_hash = hash_file(machine_library_get_path());
}
