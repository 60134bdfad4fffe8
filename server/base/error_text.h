/* Formats an errno for messages. */
#ifndef RAFTD_ERROR_TEXT_H
#define RAFTD_ERROR_TEXT_H

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { ERROR_TEXT_SIZE = 160 };

/* Formats `error` into `out` and returns `out`. For a permission error, adds the user and group that need the permission:
 * in a container or a service, they are not the operator's. */
static inline const char *error_text(int error, char out[ERROR_TEXT_SIZE]) {
    if (error == EACCES || error == EPERM) {
        snprintf(out, ERROR_TEXT_SIZE, "%s: this process runs as user %u and group %u", strerror(error),
                 (unsigned)geteuid(), (unsigned)getegid());
    } else {
        snprintf(out, ERROR_TEXT_SIZE, "%s", strerror(error));
    }
    return out;
}

#endif
