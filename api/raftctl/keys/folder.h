/* Reads a folder as keys. Each file is an entry, with its relative path as the key. A `.json` file is JSON, any other is
 * text. Names that begin with a dot are skipped.
 *
 * The folder may come from a stranger's pull request. So a symbolic link must not lead out of it, nor to a skipped name
 * such as .git/config. Names that begin with two dots are exempt, since Kubernetes keeps the files of a volume there. */
#ifndef RAFTCTL_FOLDER_H
#define RAFTCTL_FOLDER_H

#include "api/raftctl/keys/entry.h"

struct folder_reader {
    size_t file_max; /* Bytes of the largest file. */
    /* The cluster stores bytes. A `.json` file is validated, but its entry has the bytes of the file. */
    bool wants_bytes;
    /* Receives each entry, in the order of the names in each folder. Returns false to stop. */
    bool (*on_entry)(void *context, const struct entry *entry);
    /* Receives the error that ends the walk. `name` is a relative path, or empty for the folder. `line` may be 0. */
    void (*on_error)(void *context, struct json_span name, uint64_t line, const char *cause);
    void *context;
};

/* Passes on all files below `path`. Returns false after an error, or if `on_entry` has stopped it. */
bool folder_read(const struct folder_reader *reader, const char *path);

#endif
