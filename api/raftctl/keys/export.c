/* raftctl export. It follows a stream up to the first `synced`, where the copy is the state at one index. It prints nothing
 * before that, so an export that fails leaves no part of a state. */
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/key_copy.h"
#include "api/raftctl/progress.h"

enum { RESETS_MAX = 10, PROGRESS_EVERY_KEYS = 64 };

struct export {
    struct key_copy copy;
    struct progress progress;
    unsigned resets;
    bool is_synced;
};

static bool on_event(void *context, enum event_kind kind, const struct entry *entry) {
    struct export *export = context;
    switch (kind) {
    case EVENT_RESET:
        return ++export->resets <= RESETS_MAX && key_copy_reset(&export->copy);
    case EVENT_PUT:
        if (export->copy.spooled % PROGRESS_EVERY_KEYS == 0) {
            progress_show(&export->progress, export->copy.spooled, 0);
        }
        return key_copy_put(&export->copy, entry);
    case EVENT_DELETE:
        key_copy_delete(&export->copy, entry->key);
        return true;
    case EVENT_SYNCED:
        export->is_synced = true;
        break;
    }
    return false;
}

int export_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    struct request_path path;
    struct export export = {0};
    if (options->argument_count > 1) {
        return ctl_wrong("export takes one prefix, or none; it prints the keys, so redirect them with >FILE");
    }
    if (!request_path_begin(&path, options->argument_count > 0 ? options->arguments[0] : "", true)) {
        return CTL_WRONG_OPTION;
    }
    if (!key_copy_reset(&export.copy)) {
        return CTL_FAILED;
    }
    request_path_add(&path, "watch&meta");
    progress_begin(&export.progress, "reading keys:");
    const struct raftclient_answer *response = events_follow(ctl, path.text, on_event, &export);
    progress_end(&export.progress);
    int code = request_judge(ctl, response);
    if (export.resets > RESETS_MAX) {
        fprintf(stderr, "raftctl: the export had to start over %d times; export smaller prefixes, or use snapshot save\n",
                RESETS_MAX);
    }
    if (code == CTL_DONE && export.is_synced && export.copy.spooled == 0 && options->argument_count > 0) {
        fprintf(stderr, "raftctl: no key begins with that prefix; to write a file, use raftctl export >FILE\n");
    }
    if (code == CTL_DONE && !(export.is_synced && key_copy_print(&export.copy, stdout))) {
        code = CTL_FAILED;
    }
    key_copy_free(&export.copy);
    return code;
}
