#include "storage/failure.h"

#include "server/base/text.h"

#include <errno.h>
#include <locale.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum storage_error failure_tell(struct storage_message *out_message, enum storage_error error, const char *format, ...) {
    if (out_message == NULL) {
        return error;
    }
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(out_message->text, sizeof out_message->text, format, arguments);
    va_end(arguments);
    for (char *at = out_message->text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == 0x7f) {
            *at = ' '; /* A path or a library's text may hold anything; the message stays one line. */
        }
    }
    return error;
}

void failure_name(struct storage_message *message, const char *directory) {
    if (message == NULL || directory == NULL || strstr(message->text, directory) != NULL) {
        return;
    }
    char text[sizeof message->text];
    snprintf(text, sizeof text, "%.200s: ", directory);
    text_append(text, sizeof text, "%s", message->text);
    memcpy(message->text, text, sizeof text);
}

const char *failure_of_sync(int error) {
    return error == EINVAL || error == EOPNOTSUPP || error == ENOSYS
               ? "its file system cannot sync folders, so a loss of power could take files away; use ext4, XFS, btrfs or ZFS"
               : strerror(error);
}

bool failure_is_full(int error) {
    return error == ENOSPC || error == EDQUOT;
}

static bool tells_no_room(const struct storage_message *message) {
    return strstr(message->text, strerror(ENOSPC)) != NULL || strstr(message->text, strerror(EDQUOT)) != NULL;
}

bool failure_lacks_room(const struct storage_message *message) {
    if (tells_no_room(message)) {
        return true;
    }
    locale_t own = uselocale(LC_GLOBAL_LOCALE);
    bool found = tells_no_room(message);
    uselocale(own);
    return found;
}
