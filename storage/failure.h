/* One sentence for people and one code for the program, together. */
#ifndef RAFTD_FAILURE_H
#define RAFTD_FAILURE_H

#include "storage/storage.h"

#define FAILURE_DAMAGED "this node's data is damaged"

/* What every message about damage ends with. Nothing is to be deleted: when several nodes are damaged at once, each says
 * that the others may have a copy, and what one of them keeps may be the last. */
#define FAILURE_CURE                                                                                                       \
    "; " FAILURE_DAMAGED ": if other nodes have it, move the directory away and start this node with --replace; "          \
    "otherwise keep it and restore a backup, such as the newest file in its snapshots/"

/* Of what is not there at all: it may lie on a volume of its own, and then nothing is damaged. */
#define FAILURE_MISSING "is missing (is its volume mounted?)"

/* The last sentence of a message about a damaged backup. PowerShell's >, docker exec -t and ssh -t treat it as text. */
#define FAILURE_SHELL "A shell or terminal can damage a backup: use `snapshot save FILE`"

/* Writes the sentence into `out_message` (NULL: nowhere), control characters replaced, and answers `error`. */
enum storage_error failure_tell(struct storage_message *out_message, enum storage_error error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Puts the directory in front of a message that does not name it. NULL as the directory, or the message, is a no-op. */
void failure_name(struct storage_message *message, const char *directory);

/* Why a folder could not be synced: errno's words, or that its file system cannot do it. */
const char *failure_of_sync(int error);

/* Returns true if the errno means a full disk. No other error may be reported as one. */
bool failure_is_full(int error);

/* LevelDB tells why a call failed in the system's words only: of this thread's language, or, on its own thread, of the
 * program's. A quota that is used up is a full disk as well. */
bool failure_lacks_room(const struct storage_message *message);

#endif
