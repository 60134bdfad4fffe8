/* raftctl import. The first pass checks the whole file, and spools the commands. The second pass proposes them. */
#include "api/raftctl/ctl.h"
#include "api/raftctl/formats/key_file.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/keys/batch.h"
#include "api/raftctl/keys/import_write.h"
#include "api/raftctl/keys/output.h"
#include "api/raftctl/keys/spool.h"
#include "api/raftctl/progress.h"
#include "server/json/utf8.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    ESCAPE_BYTES = 6,      /* JSON takes up to six bytes for one. */
    ENTRY_SLACK = 2 << 20, /* An entry that is somewhat too large is still parsed, so that the error names its key. */
    SAMPLE_KEYS = 10,      /* Keys that --dry-run lists. */
    PROGRESS_EVERY_KEYS = 64
};

struct import {
    struct ctl *ctl;
    const char *name;    /* The file, for messages. */
    uint64_t file_bytes; /* 0: unknown. */
    struct target target;
    struct reader reader;
    struct batcher *batcher;
    FILE *spool; /* NULL with --dry-run. */
    struct progress progress;
    struct json_writer key; /* The current key with its prefix. */
    struct json_writer sample;
    uint64_t key_count;
    uint64_t state_bytes; /* Approximate size of the keys in the cluster's state. */
    uint64_t first_line;  /* Line of the first key. */
    uint64_t lease_hash;
};

static void on_batch(void *context, const struct batch *batch) {
    struct import *import = context;
    if (import->spool != NULL) {
        import_write_spool(import->spool, batch);
    }
}

static bool on_entry(void *context, const struct entry *found) {
    struct import *import = context;
    const char *prefix = import->ctl->options->key_prefix;
    struct entry entry = *found;
    if (prefix != NULL && prefix[0] != '\0') {
        import->key.size = 0;
        json_write_bytes(&import->key, prefix, strlen(prefix));
        json_write_bytes(&import->key, entry.key.data, entry.key.size);
        entry.key = (struct json_span){import->key.data, import->key.size};
    }
    /* `propose` can store the empty key in `hashmap`, and an export of that state must stay importable. */
    bool is_own = import->reader.format == READER_EXPORT || import->reader.format == READER_LIST;
    const char *cause = entry.key.size == 0 && !is_own ? "the key is empty" : batcher_add(import->batcher, &entry);
    char name[OUTPUT_NAME_SIZE];
    if (cause != NULL) {
        return source_fail(&import->reader.source, entry.line, "key '%s': %s", output_format_name(entry.key, name), cause);
    }
    import->state_bytes = batcher_state_bytes(import->batcher);
    import->first_line = import->key_count == 0 ? entry.line : import->first_line;
    if (import->target.state_max > 0 && import->state_bytes > import->target.state_max) {
        return source_fail(&import->reader.source, entry.line,
                           "the keys up to here exceed the cluster's quota of %" PRIu64 " bytes (--max-state-bytes)",
                           import->target.state_max);
    }
    if (import->key_count < SAMPLE_KEYS) {
        output_format_name(entry.key, name);
        json_write_bytes(&import->sample, name, strlen(name));
        json_write_bytes(&import->sample, "\n", 1);
    }
    if (++import->key_count % PROGRESS_EVERY_KEYS == 0) {
        progress_show(&import->progress, import->file_bytes > 0 ? import->reader.source.bytes_read : import->key_count,
                      import->file_bytes);
    }
    return !interrupt_is_pending() && (import->spool == NULL || !ferror(import->spool));
}

static void print_warnings(const struct import *import) {
    const struct reader *reader = &import->reader;
    const struct target *target = &import->target;
    if (target->state_max > 0 && target->state_bytes + import->state_bytes > target->state_max) {
        fprintf(stderr, "raftctl: warning: unless these keys replace others, they will exceed the cluster's quota\n");
    }
    if (reader->leases_without_ttl > 0) {
        fprintf(stderr, "raftctl: warning: the file has no TTL for keys with a lease (%" PRIu64 "); they will not expire\n",
                reader->leases_without_ttl);
    }
    if (reader->consul_flags > 0) {
        fprintf(stderr, "raftctl: warning: keys with Consul's flags (%" PRIu64 ") lose them\n", reader->consul_flags);
    }
    if (reader->variables > 0) {
        fprintf(stderr, "raftctl: warning: values with ${...} (%" PRIu64 ") are stored as written, not expanded\n",
                reader->variables);
    }
    if (reader->is_partial) {
        fprintf(stderr, "raftctl: warning: the file has \"more\":true; it holds only some of the keys\n");
    }
}

/* Rejects the output of `etcdctl get --keys-only`, which cannot be distinguished from keys with empty values. */
static bool check_values(struct import *import) {
    struct reader *reader = &import->reader;
    return reader->format != READER_ETCDCTL || reader->has_etcd_value || import->key_count == 0 ||
           import->ctl->options->empty_values ||
           source_fail(&reader->source, import->first_line,
                       "no key has a value, as with etcdctl get --keys-only; to store empty values, add --empty-values");
}

/* Runs the first pass. Returns false after printing the cause. */
static bool check_file(struct import *import, FILE *file) {
    struct source *source = &import->reader.source;
    import->batcher = batcher_create(&import->target, on_batch, import);
    import->reader = (struct reader){.on_entry = on_entry, .context = import};
    source_open(source, file, ESCAPE_BYTES * import->target.command_max + ENTRY_SLACK);
    progress_begin(&import->progress, "checking");
    bool is_valid = key_file_read(&import->reader) && check_values(import);
    if (is_valid) {
        batcher_flush(import->batcher);
        import->lease_hash = batcher_lease_hash(import->batcher);
    }
    progress_end(&import->progress);
    batcher_destroy(import->batcher);
    if (source->error[0] != '\0' && source->error_line > 0) {
        fprintf(stderr, "raftctl: %s, line %" PRIu64 ": %s\n", import->name, source->error_line, source->error);
    } else if (source->error[0] != '\0') {
        fprintf(stderr, "raftctl: %s %s\n", import->name, source->error);
    }
    return source->error[0] == '\0' && (import->spool == NULL || spool_rewind(import->spool)) && is_valid;
}

static void print_summary(const struct import *import) {
    const struct options *options = import->ctl->options;
    const char *format = key_file_format_name(import->reader.format);
    if (options->json) {
        printf("{\"format\":\"%s\",\"keys\":%" PRIu64 ",\"dry_run\":%s}\n", format, import->key_count,
               options->dry_run ? "true" : "false");
        return;
    }
    if (options->dry_run && import->key_count > 0) {
        printf("%.*s%s", (int)import->sample.size, import->sample.data, import->key_count > SAMPLE_KEYS ? "...\n" : "");
    }
    printf("%s %" PRIu64 " key%s from %s (%s)\n", options->dry_run ? "would import" : "imported", import->key_count,
           import->key_count == 1 ? "" : "s", import->name, format);
}

static int import_file(struct import *import, FILE *file) {
    const struct options *options = import->ctl->options;
    int code = target_fetch(import->ctl, &import->target);
    if (code != CTL_DONE) {
        return code;
    }
    if (!import->target.is_etcd && options->key_prefix != NULL && !json_is_utf8(json_span_of(options->key_prefix))) {
        return ctl_wrong("--prefix is not UTF-8, which hashmap requires");
    }
    import->spool = options->dry_run ? NULL : spool_open();
    if (import->file_bytes > 0) { /* A pipe may block, so there a signal must end the process at once. */
        interrupt_hold(import->ctl->client);
    }
    bool is_valid = (options->dry_run || import->spool != NULL) && check_file(import, file);
    if (!is_valid || interrupt_is_pending()) {
        fprintf(stderr, "raftctl: nothing was written\n");
    }
    interrupt_release();
    if (!is_valid) {
        return CTL_FAILED;
    }
    print_warnings(import);
    code =
        options->dry_run ? CTL_DONE : import_write_all(import->ctl, import->spool, import->key_count, import->lease_hash);
    if (code == CTL_DONE) {
        print_summary(import);
    }
    return code;
}

int import_run(struct ctl *ctl) {
    if (ctl->options->argument_count != 1) {
        return ctl_wrong("import takes one file, or - for standard input");
    }
    const char *path = ctl->options->arguments[0];
    bool is_input = strcmp(path, "-") == 0;
    FILE *file = is_input ? stdin : fopen(path, "r");
    if (file == NULL) {
        fprintf(stderr, "raftctl: %s cannot be read: %s%s\n", path, strerror(errno),
                path[0] == '@' ? "; name the file without @" : "");
        return CTL_FAILED;
    }
    struct import import = {.ctl = ctl, .name = is_input ? "standard input" : path};
    struct stat status;
    if (fstat(fileno(file), &status) == 0 && S_ISREG(status.st_mode)) {
        import.file_bytes = (uint64_t)status.st_size;
    }
    int code = import_file(&import, file);
    if (import.spool != NULL) {
        fclose(import.spool);
    }
    if (!is_input) {
        fclose(file);
    }
    json_writer_discard(&import.key);
    json_writer_discard(&import.sample);
    target_free(&import.target);
    return code;
}
