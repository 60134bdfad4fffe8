/* What a data directory keeps in mind beside its store, each in a small file of its own. Names and contents stay: older and
 * newer programs read them. `directory` is that of the store; NULL (in memory): nothing is kept in mind there. Threads:
 * any, one at a time. */
#ifndef RAFTD_MARKS_H
#define RAFTD_MARKS_H

#include "server/common/diagnostics.h"
#include "server/node/node.h"

/* Empty files: that one is there is all it says. */
enum mark {
    MARK_RENUMBER,  /* `renumber`: the log is still to be moved ahead (server/bootstrap/renumber.h). */
    MARK_RECOVERED, /* `recovered`: the blank nodes of --cluster are still to be taken in
                       (server/node/membership/admission.h), */
    MARK_RESTORING  /* `restoring`: and so they are. */
};

bool marks_has(const char *directory, enum mark mark);
/* The file and its name are synced. False with a sentence. */
bool marks_set(const char *directory, enum mark mark, struct storage_message *out_message);
/* None there is fine. One that cannot be removed is a warning, and is looked at again at the next start. */
void marks_remove(const char *directory, enum mark mark, const struct diagnostics *diagnostics);

/* Who is to be taken in, by the two marks for that. */
enum node_founding marks_founding(const char *directory);

/* Which state machine the log is for: the file `machine` has its name in a line. Another machine would apply commands that
 * are none of its own, each node of a cluster perhaps another one. Snapshots name theirs too, but a young log has none.
 *
 * False with a sentence: the log is another machine's. Where there is no log yet, or no mark (an older raftd made it), the
 * name is written down; one that cannot be is a warning. */
bool marks_check_machine(const char *directory, bool has_log, const char *machine, const struct diagnostics *diagnostics,
                         struct storage_message *out_message);

#endif
