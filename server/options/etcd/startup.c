#include "server/options/etcd/startup.h"

#include "server/options/etcd/etcd_options.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

enum { EXIT_WRONG_FLAG = 2 };

const char *const *etcd_startup_find_arguments(const char *const *argv) {
    if (argv[0] == NULL) {
        return NULL;
    }
    const char *slash = strrchr(argv[0], '/');
    if (strcmp(slash != NULL ? slash + 1 : argv[0], "etcd") == 0) {
        return argv + 1;
    }
    return argv[1] != NULL && strcmp(argv[1], "etcd") == 0 ? argv + 2 : NULL;
}

/* Prints etcd's four lines, which installers parse. */
static void print_version(const char *etcd_version) {
    struct utsname system = {0};
    uname(&system);
    const char *architecture = system.machine;
    if (strcmp(architecture, "x86_64") == 0) {
        architecture = "amd64";
    } else if (strcmp(architecture, "aarch64") == 0) {
        architecture = "arm64";
    }
    printf("etcd Version: %s\nGit SHA: none (raftd %s)\nGo Version: none\nGo OS/Arch: linux/%s\n", etcd_version,
           RAFTD_VERSION, architecture);
}

static bool redirect_log(struct etcd_options *etcd) {
    const char *output = etcd->log_output;
    if (output == NULL) {
        return true;
    }
    const int file = strcmp(output, "stdout") == 0
                         ? dup(STDOUT_FILENO)
                         : open(output, O_WRONLY | O_CREAT | O_APPEND | O_NOCTTY | O_CLOEXEC, 0644);
    const bool redirected =
        (file >= 0 && dup2(file, STDERR_FILENO) >= 0) ||
        etcd_settings_reject(&etcd->settings, "log-outputs", "cannot open %.400s: %s", output, strerror(errno));
    if (file >= 0) {
        close(file);
    }
    return redirected;
}

/* An etcd that is started later would replay such a log over the snapshot from raftd, and so undo raftd's writes. */
static bool check_wal_directory(struct etcd_settings *settings) {
    const char *path = etcd_settings_given(settings, "wal-dir");
    DIR *directory = path != NULL ? opendir(path) : NULL;
    if (directory == NULL) {
        return true;
    }
    const struct dirent *entry = readdir(directory);
    while (entry != NULL && fnmatch("*.wal", entry->d_name, 0) != 0) {
        entry = readdir(directory);
    }
    const bool has_log = entry != NULL;
    closedir(directory);
    return !has_log || etcd_settings_reject(settings, "wal-dir",
                                            "%.200s holds a log of etcd, which would undo raftd's writes if you go back to "
                                            "etcd. Move it away, together with etcd's data directory",
                                            path);
}

static void log_notes(const struct etcd_options *etcd) {
    const struct diagnostics log = {
        .descriptor = STDERR_FILENO, .level = etcd->options.log_level, .json = etcd->options.log_json};
    for (size_t i = 0; i < etcd->settings.note_count; i++) {
        diagnostics_write(&log, etcd->settings.notes[i].level, "options", "%s", etcd->settings.notes[i].text);
    }
}

bool etcd_startup_prepare(const char *const *arguments, const char *const *environment, const char *etcd_version,
                          struct options *out_options, int *out_exit_code) {
    struct etcd_options etcd;
    const enum etcd_result result = etcd_options_read(arguments, environment, &etcd);
    const bool runs = result == ETCD_RUN && check_wal_directory(&etcd.settings) && redirect_log(&etcd);
    *out_exit_code = EXIT_SUCCESS;
    if (runs) {
        log_notes(&etcd);
        *out_options = etcd.options;
        etcd.options = (struct options){0};
    } else if (result == ETCD_HELP) {
        etcd_flags_print_help(stdout);
    } else if (result == ETCD_VERSION) {
        print_version(etcd_version);
    } else {
        fprintf(stderr, "raftd: %s\n", etcd.settings.error.text);
        *out_exit_code = result == ETCD_WRONG_FLAG ? EXIT_WRONG_FLAG : EXIT_FAILURE;
    }
    etcd_options_clear(&etcd);
    return runs;
}
