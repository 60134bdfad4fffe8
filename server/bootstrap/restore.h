/* `--restore FILE`: a new cluster that begins with the state of a backup (what GET /v1/snapshot gives,
 * storage/snapshot/README.md).
 *
 * Model. Before anything else runs, a blank data directory is made that of a formed cluster of one: a new cluster id, the
 * backup's state and exactly-once table as the snapshot that counts, the log empty after it, this node its only voter, in
 * the backup's term. Indexes go on far behind the backup's end, and the further the later it is restored: a watcher
 * never sees one go back, no session gets the name of one that was opened in the old cluster after the backup, and hardly
 * one that of another cluster that began with it. Sessions and keys are remembered, and cluster time goes on. All of it is
 * one storage_write: whatever is killed, the directory is blank or restored.
 *
 * The other nodes of --cluster are blank. They learn from this one's answers that it takes them in
 * (server/node/membership/admission.h), ask to join and get state and log as any new member does, one configuration
 * after the other (ch. 4). A file in the directory keeps in mind that this is not done yet
 * (server/bootstrap/marks.h). Safety is that of a cluster that grows: a node that lacks the backup's state votes
 * in no configuration before it has it (§4.2.1), since nobody else founded anything.
 *
 * A directory that is not blank makes --restore and --join both mean nothing, so that they may stay. A blank directory
 * cannot do both. A blank one may be that of a member that lost its disk,
 * started with the command that once founded its cluster: what the others hold is newer than the backup. So the listed
 * nodes are asked first (server/bootstrap/cluster_probe.h), and when one of them belongs to a cluster, this node goes on
 * as a blank one of the list does without the option. So all nodes may be started with it: the one with the smallest id
 * founds the cluster, and the others, which wait for longer, are taken in. If several found one, the running nodes
 * resolve that (admission.h). Threads: before any other is started. */
#ifndef RAFTD_RESTORE_H
#define RAFTD_RESTORE_H

#include "server/common/diagnostics.h"
#include "server/machine/machine.h"
#include "server/members/members.h"
#include "server/access/tls.h"
#include "storage/storage.h"

/* The result of checking the file, which restore_prepare keeps for restore_begin. Zero-initialise before use. */
struct restore_check {
    bool passed;
    struct etcd_import *import;    /* Owned. The contents of a file in etcd's format; otherwise NULL. */
    uint64_t revision;             /* The version of the file: etcd's revision, or else its index. */
    void *database;                /* Owned. The state loaded from an SQLite database file; otherwise NULL. */
    const struct machine *machine; /* The state machine of `database`. */
    struct members members;        /* The members in a file that raftd wrote. etcd's are in `import`. */
    size_t member_count;           /* The number of members in the file, whichever program wrote it. */
    struct members probed;         /* Unless empty, the nodes to probe instead of those of the new cluster. */
};

struct restore_request {
    const char *file; /* NULL if there is nothing to restore. */
    bool takes_over;  /* `file` is the data directory (server/bootstrap/takeover.h). */
    const struct machine *machine;
    const struct members *cluster; /* --cluster; of a node alone itself. */
    raft_node_id id;
    bool joins;                  /* --join or --replace are given, too. */
    const struct tls_files *tls; /* For asking the others; NULL: http. */
    const char *token;           /* The same; NULL: none. */
    bool requires_tokens;        /* The node serves no client without a token. */
    bool supports_users;         /* options_support_users */
    const char
        *instead; /* Completes the warning that a listed node is in a cluster; NULL: the advice for raftd's options. */
    const char *why_wait; /* Unless NULL, the node founds no cluster, but waits for one and logs this. */
    bool keeps_cluster;   /* `cluster` does not follow from the options, so MARK_RESTORING keeps it for a restart. */
    struct restore_check *check;
};

enum restore_end {
    RESTORE_WELL,      /* The node begins with the backup. */
    RESTORE_LEFT,      /* It begins with what there is: its own data, or nothing, as others have a cluster. */
    RESTORE_CUT_SHORT, /* The process has been told to end meanwhile. */
    RESTORE_NO_FILE,   /* Nothing can be read there, or nothing stays there: the option is wrong. */
    RESTORE_FAILED     /* It is no backup that this node can begin with, or the disk failed. */
};

/* Runs before the store is opened. Takes over or rejects a data directory of etcd. If raftd has never used `directory`,
 * also checks the file, so that an error in it leaves nothing behind. */
enum restore_end restore_prepare(const struct restore_request *request, const char *directory,
                                 const struct diagnostics *diagnostics, struct storage_message *out_message);
/* Checks the whole file, unless that has been done. Keeps its contents in `request->check` if it has etcd's format. */
enum restore_end restore_check_file(const struct restore_request *request, const struct diagnostics *diagnostics,
                                    struct storage_message *out_message);
/* Stands in for restore_begin in a dry run. It checks the file even if a start would ignore it. */
enum restore_end restore_begin_dry(const struct restore_request *request, const char *directory,
                                   const struct diagnostics *diagnostics, struct storage_message *out_message);
void restore_check_clear(struct restore_check *check);
/* Sets `out_members` if raftd has recorded its members in the file. Returns the number of members that etcd has recorded.
 */
size_t restore_read_members(const struct etcd_import *import, struct members *out_members);
/* Returns true if the store has no cluster, no log and no snapshot. */
bool restore_is_blank(const struct storage_state *state);

/* Unless it is RESTORE_WELL the store is as it was; after the last two `out_message` has the error in one line. */
enum restore_end restore_begin(const struct restore_request *request, struct storage *storage,
                               const struct diagnostics *diagnostics, struct storage_message *out_message);

#endif
