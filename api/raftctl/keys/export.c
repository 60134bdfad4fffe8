/* raftctl export. It follows a stream up to the first `synced`, where the copy is the state at one index, or it loads a
 * backup. It prints nothing before that, so an export that fails leaves no part of a state. */
#include "api/raftctl/backup_file.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/key_copy.h"
#include "api/raftctl/progress.h"
#include "server/machine/btree/key_walk.h"
#include "server/machine/key_source.h"
#include "server/machine/registry.h"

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

static void report_no_keys(const struct options *options) {
    if (options->argument_count > 0) {
        fprintf(stderr, "raftctl: no key begins with that prefix; to write a file, use raftctl export >FILE\n");
    }
}

/* Returns the number of keys. A failed write shows in ferror(stdout), which main checks. */
static uint64_t print_keys(const struct backup *backup, const char *prefix) {
    const struct machine_traits *traits = machine_traits_of(backup->machine);
    const struct key_query query = {.prefix = json_span_of(prefix)};
    struct key_walk walk = key_walk_open(traits->key_source->tree(backup->state), &query);
    struct json_writer line = {0};
    uint64_t count = 0;
    for (; !ferror(stdout) && key_walk_next(&walk) == KEY_WALK_FOUND; count++) {
        const struct key_entry found = traits->key_source->decode(backup->state, walk.pair);
        const struct entry entry = {.key = found.key,
                                    .value = found.value,
                                    .is_key_text = traits->stores_text,
                                    .is_json = traits->stores_text,
                                    .ttl_ms = found.ttl_ms,
                                    .is_timer = found.is_timer,
                                    .at_ms = found.at_ms,
                                    .lease = (uint64_t)found.lease};
        line.size = 0;
        line.need_comma = false;
        entry_write_line(&line, &entry);
        fwrite(line.data, 1, line.size, stdout);
        putchar('\n');
    }
    json_writer_discard(&line);
    return count;
}

/* Returns NULL, or an error like that of backup_file_open. */
static const char *load_keys(const char *path, struct backup *out_backup) {
    static char no_keys[256];
    const char *error = backup_file_open(path, out_backup);
    if (error != NULL) {
        return error;
    }
    if (out_backup->machine == NULL || machine_traits_of(out_backup->machine)->key_source == NULL) {
        snprintf(no_keys, sizeof no_keys,
                 "belongs to the state machine %s; export reads only hashmap, etcd and services. See docs/backup.md, "
                 "\"Undo a mistake\"",
                 out_backup->head.machine);
        return no_keys;
    }
    return backup_file_restore_time(out_backup);
}

static int export_backup(const struct options *options, const char *prefix) {
    struct backup backup;
    const char *error = load_keys(options->file, &backup);
    if (error != NULL) {
        fprintf(stderr, "raftctl: %s %s\n", options->file, error);
    } else if (print_keys(&backup, prefix) == 0) {
        report_no_keys(options);
    }
    backup_file_close(&backup);
    return error != NULL ? CTL_FAILED : CTL_DONE;
}

int export_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    struct request_path path;
    struct export export = {0};
    if (options->argument_count > 1) {
        return ctl_wrong("export takes one prefix, or none; it prints the keys, so redirect them with >FILE");
    }
    const char *prefix = options->argument_count > 0 ? options->arguments[0] : "";
    if (!request_path_begin(&path, prefix, true)) {
        return CTL_WRONG_OPTION;
    }
    if (options->file != NULL) {
        return export_backup(options, prefix);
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
    if (code == CTL_DONE && export.is_synced && export.copy.spooled == 0) {
        report_no_keys(options);
    }
    if (code == CTL_DONE && !(export.is_synced && key_copy_print(&export.copy, stdout))) {
        code = CTL_FAILED;
    }
    key_copy_free(&export.copy);
    return code;
}
