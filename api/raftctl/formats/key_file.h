/* Reads a file of keys in any format that `raftctl import` supports, in memory that does not grow with the file. */
#ifndef RAFTCTL_KEY_FILE_H
#define RAFTCTL_KEY_FILE_H

#include "api/raftctl/formats/reader.h"

/* Detects the format and passes all entries to `on_entry`. The caller has zeroed `reader`, set the callback and opened the
 * source, which this function closes. Returns false if the file is invalid; the source then has line and cause. */
bool key_file_read(struct reader *reader);

/* Returns a name such as "consul kv export". */
const char *key_file_format_name(enum reader_format format);

#endif
