/* The input of `import` and `sync`: a file of keys, standard input or a folder. Puts the prefix before the keys, and prints
 * each error and loss with its place. */
#ifndef RAFTCTL_INPUT_H
#define RAFTCTL_INPUT_H

#include "api/raftctl/ctl.h"
#include "api/raftctl/keys/batch.h"
#include "api/raftctl/keys/key_file.h"
#include "api/raftctl/progress.h"

constexpr size_t INPUT_CAUSES_MAX = 32; /* Different causes that one command prints. */

/* Receives an entry with its whole key. Returns false to stop. */
typedef bool (*input_callback)(void *context, const struct entry *entry);

/* Zero-initialize it, and set the first group of members. */
struct input {
    const struct options *options; /* Borrowed. */
    const char *prefix;            /* Borrowed. It may be empty. */
    bool is_confined;              /* The keys of an export get no prefix, but must begin with it. */
    bool may_be_empty;             /* An empty input is no loss. */

    const char *name;    /* Borrowed. The path, or "standard input". */
    FILE *file;          /* Owned, unless it is stdin. */
    uint64_t file_bytes; /* 0: unknown. */
    bool is_folder;
    struct reader reader; /* Unused for a folder. */
    struct progress progress;
    input_callback on_entry;
    void *context;
    struct json_writer key;               /* The current key with its prefix. */
    uint64_t key_count;                   /* Entries so far, including the current one. */
    uint64_t first_line;                  /* Line of the first entry. */
    const char *causes[INPUT_CAUSES_MAX]; /* The constant sentences that were printed. */
    size_t cause_count;
    bool has_loss;       /* The command needs --lossy. */
    bool has_error;      /* The command is impossible. */
    bool has_bad_prefix; /* The prefix has stopped the reading. */
};

/* Returns false after printing the cause if no separator would stand between `prefix` and `name`, which may be empty. */
bool input_check_separator(const char *prefix, struct json_span name);

/* Opens `path`, or standard input for "-". Returns an exit code, and has printed the cause unless that is CTL_DONE. */
int input_open(struct input *input, const char *path);
void input_close(struct input *input);

/* Passes all entries to `on_entry`. Returns like input_open. A loss does not stop it, and only sets `has_loss`. */
int input_read(struct input *input, const struct target *target, input_callback on_entry, void *context);

/* Returns a name such as "folder" or ".env", after input_read. */
const char *input_get_format_name(const struct input *input);

/* Prints an error with its place. `line` may be 0, and `key` nullptr. Returns false. */
bool input_fail(struct input *input, uint64_t line, const struct json_span *key, const char *cause);
/* Like input_fail, but prints each constant `cause` only once. */
void input_report_error(struct input *input, uint64_t line, const struct json_span *key, const char *cause);
/* Like input_report_error, for a loss. Does nothing with --lossy. */
void input_report_loss(struct input *input, uint64_t line, const struct json_span *key, const char *cause);
/* Prints that nothing was written, and names --lossy if that would help. */
void input_report_rejection(const struct input *input);

#endif
