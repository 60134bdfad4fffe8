/* raftctl: reads the command line and runs the command. */
#include "api/raftctl/ctl.h"
#include "api/raftctl/closed_output.h"

#include "server/base/end_by_signal.h"
#include "server/base/standard_streams.h"

#include <signal.h>
#include <sys/prctl.h>

static int (*const commands[OPTIONS_COMMANDS])(struct ctl *) = {
    [OPTIONS_PROPOSE] = propose_run, [OPTIONS_QUERY] = query_run,       [OPTIONS_STATUS] = status_run,
    [OPTIONS_WATCH] = watch_run,     [OPTIONS_MEMBERS] = members_run,   [OPTIONS_TRANSFER] = transfer_run,
    [OPTIONS_UPGRADE] = upgrade_run, [OPTIONS_SNAPSHOT] = snapshot_run, [OPTIONS_DOCTOR] = doctor_run,
    [OPTIONS_BENCH] = bench_run,     [OPTIONS_LOCK] = lock_run,         [OPTIONS_FAILOVER] = failover_run,
    [OPTIONS_PUT] = put_run,         [OPTIONS_GET] = get_run,           [OPTIONS_DEL] = del_run,
    [OPTIONS_LS] = ls_run,           [OPTIONS_IMPORT] = import_run,     [OPTIONS_EXPORT] = export_run,
    [OPTIONS_SQL] = sql_run,         [OPTIONS_TOKEN] = token_run,       [OPTIONS_HISTORY] = history_run,
    [OPTIONS_REVERT] = revert_run,   [OPTIONS_PURGE] = purge_run,       [OPTIONS_DU] = du_run,
    [OPTIONS_SYNC] = sync_run,       [OPTIONS_EXEC] = exec_run,
};

/* Returns the exit code, which is `code` if all output was written. */
static int finish(int code, bool changed) {
    if (fflush(stdout) == 0 && !ferror(stdout)) {
        return code;
    }
    if (changed) {
        return ctl_error(CTL_UNKNOWN, "it was done, but its result could not be written");
    }
    if (closed_output_detected() && code != CTL_UNKNOWN) {
        end_by_signal(SIGPIPE);
    }
    return ctl_error(code != CTL_DONE ? code : CTL_FAILED, "the output could not be written");
}

static int run(const struct options *options) {
    struct ctl ctl;
    if (options->token != NULL || options->token_file != NULL) {
        prctl(PR_SET_DUMPABLE, 0); /* No core dump has the token in it. */
    }
    if (!ctl_open(&ctl, options)) {
        return CTL_WRONG_OPTION;
    }
    int code = options->break_lock ? lock_break_run(&ctl) : commands[options->command](&ctl);
    ctl_close(&ctl);
    return finish(code, ctl.changed);
}

int main(int argc, char **argv) {
    extern char **environ;
    struct options options;
    char message[512];
    (void)argc;
    standard_streams_fill();
    end_by_signal_as_first_process();
    signal(SIGPIPE, SIG_IGN);
    signal(SIGCHLD, SIG_DFL); /* If the parent had it ignored, the exit of a child process would go unnoticed. */
    switch (options_read((const char *const *)argv + 1, (const char *const *)environ, &options, message, sizeof message)) {
    case OPTIONS_HELP:
        options_print_help(stdout, options.command, options.is_brief_help);
        return finish(CTL_DONE, false);
    case OPTIONS_VERSION:
        printf("raftctl %s\n", RAFTD_VERSION);
        return finish(CTL_DONE, false);
    case OPTIONS_WRONG:
        return ctl_wrong("%s", message);
    case OPTIONS_RUN:
        break;
    }
    return run(&options);
}
