/* Replaces a user's file atomically. The file keeps its mode, owner, group and access control list, and a new one has the
 * mode 0600. A symbolic link is followed. */
#ifndef RAFTCTL_KEYS_TARGET_FILE_H
#define RAFTCTL_KEYS_TARGET_FILE_H

#include "server/json/json.h"

enum target_file_result { TARGET_FILE_EQUAL, TARGET_FILE_REPLACED, TARGET_FILE_FAILED };

constexpr size_t TARGET_FILE_ERROR_SIZE = 256;

/* Gives the file these bytes, unless it has them. After a failure the file is unchanged, and `out_error` has the cause. The
 * caller blocks the signals that would leave a temporary file behind. */
enum target_file_result target_file_write(const char *path, struct json_span bytes, char out_error[TARGET_FILE_ERROR_SIZE]);

#endif
