/* A backup gets its name only when all of it is on disk: it is written under a temporary name in the same directory, synced
 * and renamed, and then the directory is synced. */
#include "api/client/backup_source.h"
#include "api/raftctl/ctl.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/progress.h"
#include "server/common/bundle_record.h"
#include "server/machine/registry.h"
#include "storage/file.h"
#include "storage/snapshot/snapshot_format.h"
#include "storage/snapshot/sqlite_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SAVE_TIMEOUT_MS = 60000 };

struct save {
    char temporary[PATH_MAX];
    int file;
    uint64_t written, total;
    int error; /* An errno; 0: none. */
    struct progress progress;
    struct backup_source source;
};

static bool put(struct save *save, const char *bytes, size_t size) {
    while (size > 0) {
        ssize_t written = write(save->file, bytes, size);
        if (written < 0 && errno == EINTR) {
            continue;
        }
        if (written <= 0) {
            save->error = written < 0 ? errno : EIO;
            return false;
        }
        bytes += written;
        size -= (size_t)written;
        save->written += (uint64_t)written;
    }
    return true;
}

static bool sink(void *context, const char *bytes, size_t size, uint64_t total) {
    struct save *save = context;
    if (bytes != NULL) {
        progress_show(&save->progress, save->written, save->total);
        return put(save, bytes, size);
    }
    save->written = 0;
    save->total = total;
    if (lseek(save->file, 0, SEEK_SET) < 0 || ftruncate(save->file, 0) != 0) {
        save->error = errno;
        return false;
    }
    return true;
}

static int download(struct ctl *ctl, raftclient_sink sink_to, struct save *save) {
    const bool accepts_stale = ctl->options->consistency == RAFTCLIENT_STALE;
    const struct raftclient_request request = {.size = sizeof request,
                                               .method = "GET",
                                               .path = accepts_stale ? "/v1/snapshot?consistency=stale" : "/v1/snapshot",
                                               .attempt_ms = OPTIONS_TIMEOUT_MAX_MS, /* Taking a snapshot may be slow. */
                                               .sink = sink_to,
                                               .sink_context = save};
    uint32_t timeout_ms = ctl->options->timeout_ms != 0 ? ctl->options->timeout_ms : SAVE_TIMEOUT_MS;
    const struct raftclient_answer *answer =
        backup_source_download(ctl->client, ctl->endpoints, &request, timeout_ms, accepts_stale, &save->source);
    progress_end(&save->progress);
    return ctl_judge(answer);
}

/* Returns the reason why the state in the backup cannot become the database at `path`, or NULL. */
static const char *check_database(const struct snapshot_file *backup, const char *path) {
    if (!machine_is_shipped_library(machine_find_argument(snapshot_file_head(backup)->machine))) {
        return "the cluster does not run --machine sqlite; use snapshot save, or export";
    }
    if (sqlite_file_find_journal(path) != NULL) {
        return "SQLite would apply the -wal or -journal file of that name to it; choose another name";
    }
    return snapshot_file_section_size(backup, SNAPSHOT_STATE) == 0 ? "the database is empty" : NULL;
}

/* Reduces the downloaded backup to its state, which is a database file. Returns an exit code. */
static int extract_database(struct save *save, const char *path) {
    struct snapshot_file *backup = NULL;
    struct storage_message message;
    const char *error = snapshot_file_open_any_version(save->temporary, &backup, &message) == STORAGE_OK
                            ? check_database(backup, path)
                            : message.text;
    if (error != NULL) {
        fprintf(stderr, "raftctl: %s is not saved: %s\n", path, error);
    } else {
        char bytes[SNAPSHOT_FORMAT_FRAME_MAX];
        size_t size;
        close(save->file);
        unlink(save->temporary); /* `backup` keeps it readable. */
        save->file = open(save->temporary, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
        save->error = save->file < 0 ? errno : 0;
        save->written = save->total = 0;
        while (save->error == 0 && (size = snapshot_file_read(backup, SNAPSHOT_STATE, bytes, sizeof bytes)) > 0) {
            (void)put(save, bytes, size);
        }
        if (save->error == 0 && !sqlite_file_clear_free_pages(save->file)) {
            save->error = errno;
        }
    }
    snapshot_file_close(backup);
    return error != NULL ? CTL_FAILED : CTL_DONE;
}

/* Gives the downloaded file its final name. */
static int finish(struct save *save, const char *path) {
    if (save->error == 0 && save->total != 0 && save->written != save->total) {
        return ctl_fail("%" PRIu64 " of %" PRIu64 " bytes arrived", save->written, save->total);
    }
    if (save->error == 0 && save->written == 0) {
        return ctl_fail("the backup that arrived is empty");
    }
    if (save->error == 0 && (fsync(save->file) != 0 || rename(save->temporary, path) != 0)) {
        save->error = errno;
    }
    if (save->error != 0) {
        return ctl_fail("%s: %s", path, strerror(save->error));
    }
    save->temporary[0] = '\0';
    if (!file_sync_parent(path)) {
        return ctl_fail("%s is saved, but its folder cannot be synced: %s", path, strerror(errno));
    }
    return CTL_DONE;
}

static int tell(const struct ctl *ctl, const char *path, uint64_t bytes) {
    int said = ctl->options->json ? printf("{\"size_bytes\":%" PRIu64 "}\n", bytes)
                                  : printf("%s: %" PRIu64 " bytes\n", path, bytes);
    return said > 0 ? CTL_DONE : CTL_FAILED;
}

static void warn_if_stale(const struct backup_source *source) {
    if (source->is_contradicted) {
        fprintf(stderr,
                "raftctl: warning: the backup has the state of node %" PRIu64
                ", whose log the leader contradicts. For the leader's state, name the leader in --endpoints\n",
                source->node);
    } else if (source->is_stale) {
        fprintf(stderr,
                "raftctl: warning: no leader confirmed that the backup is current. It has the state of node %" PRIu64
                " at index %" PRIu64 ", the newest available; later writes may be missing\n",
                source->node, source->index);
    }
}

/* The output cannot be taken back, so a second attempt would begin in the middle of the first. */
static bool pass_on(void *context, const char *bytes, size_t size, uint64_t total) {
    struct save *save = context;
    if (bytes != NULL) {
        return put(save, bytes, size);
    }
    save->total = total;
    save->error = save->written > 0 ? ECONNRESET : 0;
    return save->written == 0;
}

static int save_to_output(struct ctl *ctl) {
    struct save save = {.file = STDOUT_FILENO};
    if (isatty(STDOUT_FILENO)) {
        return ctl_wrong("a backup is binary and is not written to a terminal: add >FILE. If you did, the likely cause is "
                         "`docker exec -t`: leave out -t, or use `docker compose exec -T`");
    }
    int code = download(ctl, pass_on, &save);
    if (save.error != 0 || (save.written > 0 && (code != CTL_DONE || (save.total != 0 && save.written != save.total)))) {
        return ctl_fail("the backup is incomplete (%s): delete what was written of it, and try again",
                        save.error != 0 ? strerror(save.error) : "the download was cut short");
    }
    if (code == CTL_DONE) {
        warn_if_stale(&save.source);
    }
    return code;
}

/* Returns true for a link such as /dev/stdout while the output is redirected to a file. The rename would replace the link.
 */
static bool is_link_to_output(const char *path, const struct stat *target) {
    struct stat link, output;
    if (lstat(path, &link) != 0 || !S_ISLNK(link.st_mode)) {
        return false;
    }
    for (int descriptor = STDOUT_FILENO; descriptor <= STDERR_FILENO; descriptor++) {
        if (fstat(descriptor, &output) == 0 && output.st_dev == target->st_dev && output.st_ino == target->st_ino) {
            return true;
        }
    }
    return false;
}

static int save_to(struct ctl *ctl, const char *path, bool is_export) {
    struct save save = {.file = -1};
    struct stat there;
    bool exists = stat(path, &there) == 0; /* Checked first, so that a wrong path costs no download. */
    if (exists && S_ISDIR(there.st_mode)) {
        return ctl_fail("%s is a folder; name a file in it", path);
    }
    if (exists && (!S_ISREG(there.st_mode) || is_link_to_output(path, &there))) {
        return ctl_fail("%s is not a file; to write a backup to a pipe, use - for standard output", path);
    }
    int length = snprintf(save.temporary, sizeof save.temporary, "%s.XXXXXX", path);
    errno = ENAMETOOLONG;
    interrupt_hold(ctl->client); /* No half of a backup is left behind. */
    if (length < 0 || (size_t)length >= sizeof save.temporary || (save.file = mkostemp(save.temporary, O_CLOEXEC)) < 0) {
        return ctl_fail("%s cannot be written: %s", path, strerror(errno));
    }
    progress_begin(&save.progress, "downloading");
    int code = download(ctl, sink, &save);
    if (code == CTL_DONE && is_export && save.error == 0) {
        code = extract_database(&save, path);
    }
    if (code == CTL_DONE) {
        code = finish(&save, path);
    }
    close(save.file);
    if (save.temporary[0] != '\0') {
        unlink(save.temporary);
    }
    interrupt_release();
    if (code != CTL_DONE) {
        return code;
    }
    warn_if_stale(&save.source);
    return tell(ctl, path, save.written);
}

int snapshot_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    const char *action = options->argument_count == 2 ? options->arguments[0] : "", *path = options->arguments[1];
    if (strcmp(action, "save") == 0) {
        return strcmp(path, "-") == 0 ? save_to_output(ctl) : save_to(ctl, path, false);
    }
    if (strcmp(action, "export") == 0) {
        return strcmp(path, "-") == 0 ? ctl_wrong("snapshot export needs a file, not standard output")
                                      : save_to(ctl, path, true);
    }
    if (strcmp(action, "verify") == 0) {
        return snapshot_verify(ctl, path);
    }
    if (options->argument_count > 0 && strcmp(options->arguments[0], "restore") == 0) {
        return ctl_wrong("raftctl restores nothing; use %s FILE. `raftctl snapshot verify FILE` prints the whole commands",
                         bundle_record_exists() ? "raftd-node restore" : "raftd --restore");
    }
    return ctl_wrong("snapshot takes save FILE, export FILE or verify FILE");
}
