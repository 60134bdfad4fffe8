#include "api/raftctl/keys/input.h"

#include "api/raftctl/keys/folder.h"
#include "api/raftctl/keys/request.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

constexpr size_t ESCAPE_BYTES = 6; /* JSON takes up to six bytes for one. */
/* An entry that is somewhat too large is still parsed, so that the error names its key. */
constexpr size_t ENTRY_SLACK = 2 << 20;
constexpr uint64_t PROGRESS_EVERY_KEYS = 64;

/* -- Errors and losses -- */

/* Prints "INPUT/FILE, line N: key 'KEY': CAUSE", without the parts that are empty. */
static void print_cause(struct input *input, struct json_span file, uint64_t line, const struct json_span *key,
                        const char *cause) {
    char file_name[OUTPUT_NAME_SIZE] = "", key_name[OUTPUT_NAME_SIZE] = "";
    char position[sizeof ", line 18446744073709551615"] = "";
    if (file.size > 0) {
        (void)output_format_name(file, file_name);
    }
    if (line > 0) {
        (void)snprintf(position, sizeof position, ", line %" PRIu64, line);
    }
    const char *slash = file.size > 0 && input->name[strlen(input->name) - 1] != '/' ? "/" : "";
    progress_end(&input->progress);
    if (key != nullptr) {
        ctl_fail("%s%s%s%s: key '%s': %s", input->name, slash, file_name, position, output_format_name(*key, key_name),
                 cause);
    } else {
        ctl_fail("%s%s%s%s: %s", input->name, slash, file_name, position, cause);
    }
}

static void print_entry_cause(struct input *input, uint64_t line, const struct json_span *key, const char *cause) {
    const size_t prefix_size = strlen(input->prefix);
    struct json_span file = {};
    if (input->is_folder && key != nullptr) {
        file = (struct json_span){key->data + prefix_size, key->size - prefix_size};
    }
    print_cause(input, file, line, key, cause);
}

static void print_cause_once(struct input *input, uint64_t line, const struct json_span *key, const char *cause) {
    for (size_t i = 0; i < input->cause_count; i++) {
        if (input->causes[i] == cause) {
            return;
        }
    }
    if (input->cause_count < INPUT_CAUSES_MAX) {
        input->causes[input->cause_count++] = cause;
    }
    print_entry_cause(input, line, key, cause);
}

bool input_fail(struct input *input, uint64_t line, const struct json_span *key, const char *cause) {
    input->has_error = true;
    print_entry_cause(input, line, key, cause);
    return false;
}

void input_report_error(struct input *input, uint64_t line, const struct json_span *key, const char *cause) {
    input->has_error = true;
    print_cause_once(input, line, key, cause);
}

void input_report_loss(struct input *input, uint64_t line, const struct json_span *key, const char *cause) {
    if (!input->options->lossy) {
        input->has_loss = true;
        print_cause_once(input, line, key, cause);
    }
}

void input_report_rejection(const struct input *input) {
    ctl_fail("nothing was written%s", input->has_loss && !input->has_error ? "; to accept these losses, add --lossy" : "");
}

/* -- Keys -- */

static bool is_separator(char byte) {
    return isascii((unsigned char)byte) && !isalnum((unsigned char)byte);
}

bool input_check_separator(const char *prefix, struct json_span name) {
    const size_t size = strlen(prefix);
    if (size == 0 || is_separator(prefix[size - 1]) || (name.size > 0 && is_separator(name.data[0]))) {
        return true;
    }
    char shown[OUTPUT_NAME_SIZE];
    (void)output_format_name(json_span_of(prefix), shown);
    ctl_wrong("the prefix '%s' does not end in a separator; did you mean %s/?", shown, shown);
    return false;
}

static bool has_relative_names(const struct input *input) {
    return input->is_folder || input->reader.format == READER_OBJECT || input->reader.format == READER_DOTENV;
}

/* Gives the entry its whole key. Returns false after printing the cause. */
static bool apply_prefix(struct input *input, struct entry *entry) {
    const size_t size = strlen(input->prefix);
    if (input->is_confined && !has_relative_names(input)) {
        return (entry->key.size >= size && memcmp(entry->key.data, input->prefix, size) == 0) ||
               input_fail(input, entry->line, &entry->key,
                          "it does not begin with the prefix; an export has whole keys, and sync does not rename them");
    }
    if (size == 0) {
        return true;
    }
    input->has_bad_prefix = !input_check_separator(input->prefix, entry->key);
    input->key.size = 0;
    json_write_bytes(&input->key, input->prefix, size);
    json_write_bytes(&input->key, entry->key.data, entry->key.size);
    entry->key = (struct json_span){input->key.data, input->key.size};
    return !input->has_bad_prefix;
}

static bool on_found_entry(void *context, const struct entry *found) {
    struct input *input = context;
    struct entry entry = *found;
    if (!apply_prefix(input, &entry)) {
        return false;
    }
    /* `propose` can store the empty key in `hashmap`, and an export of that state must stay importable. */
    if (entry.key.size == 0 && input->reader.format != READER_EXPORT && input->reader.format != READER_LIST) {
        return input_fail(input, entry.line, &entry.key, "the key is empty");
    }
    input->first_line = input->key_count == 0 ? entry.line : input->first_line;
    if (++input->key_count % PROGRESS_EVERY_KEYS == 0) {
        progress_show(&input->progress, input->file_bytes > 0 ? input->reader.source.bytes_read : input->key_count,
                      input->file_bytes);
    }
    return input->on_entry(input->context, &entry);
}

/* -- Reading -- */

static void on_loss(void *context, uint64_t line, const char *text) {
    struct input *input = context;
    if (!input->may_be_empty || input->reader.format != READER_EMPTY) {
        input_report_loss(input, line, nullptr, text);
    }
}

/* Rejects the output of `etcdctl get --keys-only`, which cannot be distinguished from keys with empty values. */
static bool check_values(struct input *input) {
    const struct reader *reader = &input->reader;
    return reader->format != READER_ETCDCTL || reader->has_etcd_value || input->key_count == 0 ||
           input->options->empty_values ||
           input_fail(input, input->first_line, nullptr,
                      "no key has a value, as with etcdctl get --keys-only; to store empty values, add --empty-values");
}

static bool read_file(struct input *input, size_t entry_max) {
    struct source *source = &input->reader.source;
    input->reader = (struct reader){.on_entry = on_found_entry, .on_loss = on_loss, .context = input};
    source_open(source, input->file, input->options->encoding, entry_max);
    if (key_file_read(&input->reader)) {
        return check_values(input);
    }
    if (source->error[0] != '\0' && source->error_line > 0) {
        (void)input_fail(input, source->error_line, nullptr, source->error);
    } else if (source->error[0] != '\0') {
        progress_end(&input->progress);
        ctl_fail("%s %s", input->name, source->error);
    }
    return false;
}

static void on_folder_error(void *context, struct json_span name, uint64_t line, const char *cause) {
    print_cause(context, name, line, nullptr, cause);
}

static bool read_folder(struct input *input, size_t entry_max, bool wants_bytes) {
    const struct folder_reader reader = {.file_max = entry_max,
                                         .wants_bytes = wants_bytes,
                                         .on_entry = on_found_entry,
                                         .on_error = on_folder_error,
                                         .context = input};
    const bool is_read = folder_read(&reader, input->name);
    if (is_read && input->key_count == 0) {
        on_loss(input, 0, "the folder has no files, except perhaps those whose names begin with a dot");
    }
    return is_read;
}

int input_read(struct input *input, const struct target *target, input_callback on_entry, void *context) {
    const size_t entry_max = (ESCAPE_BYTES * target->command_max) + ENTRY_SLACK;
    input->on_entry = on_entry;
    input->context = context;
    progress_begin(&input->progress, "checking");
    const bool is_valid = input->is_folder ? read_folder(input, entry_max, target->is_etcd) : read_file(input, entry_max);
    progress_end(&input->progress);
    if (is_valid) {
        return CTL_DONE;
    }
    input->has_error = true;
    return input->has_bad_prefix ? CTL_WRONG_OPTION : CTL_FAILED;
}

const char *input_get_format_name(const struct input *input) {
    return input->is_folder ? "folder" : key_file_format_name(input->reader.format);
}

int input_open(struct input *input, const char *path) {
    const bool is_stdin = strcmp(path, "-") == 0;
    struct stat status;
    input->name = is_stdin ? "standard input" : path;
    input->file = is_stdin ? stdin : fopen(path, "r");
    if (input->file == nullptr || fstat(fileno(input->file), &status) != 0) {
        return ctl_fail("%s cannot be read: %s%s", input->name, strerror(errno),
                        path[0] == '@' ? "; name the file without @" : "");
    }
    input->file_bytes = S_ISREG(status.st_mode) ? (uint64_t)status.st_size : 0;
    input->is_folder = S_ISDIR(status.st_mode) && !is_stdin;
    if (input->is_folder && input->options->encoding != nullptr) {
        return ctl_wrong("--encoding does not apply to a folder, whose files are stored byte for byte");
    }
    return CTL_DONE;
}

void input_close(struct input *input) {
    if (input->file != nullptr && input->file != stdin) {
        (void)fclose(input->file);
    }
    json_writer_discard(&input->key);
}
