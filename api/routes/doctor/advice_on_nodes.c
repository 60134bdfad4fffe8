/* The advice on a single node: its place in the cluster, its data, its disk and its clock. */
#include "api/routes/doctor/advice.h"

#define ON_SURVIVOR      ", on the survivor with the newest log"
#define WITH_OPTIONS     "with its other options, or set RAFTD_REPLACE=true"
#define UNLESS_UNMOUNTED "if its disk is merely not mounted, " MOUNT_AGAIN " instead"
#define INSPECT_FIRST    "if one has data, inspect that first: it may be newer"
#define EXPAND_VOLUME                                                                                                      \
    .condition = "if its storage class can expand volumes", .command = "{kubectl} edit pvc data-{pod}",                    \
    .remark = "raise spec.resources.requests.storage"
#define RESTORE_IF_LOST                                                                                                    \
    "bring back a majority of healthy voters before you empty this node, or restore that backup as a new cluster with "
/* A container lacks the tools of Linux. */
#define TOOL(tool, place)                                                                                                  \
    {.on = MACHINES | HELM, .purpose = "on " place, .command = (tool)}, {                                                  \
        .on = COMPOSE, .purpose = "on Docker's machine", .command = (tool)                                                 \
    }

static const struct advice_row rows[] = {
    /* -- Nodes outside the cluster -- */

    {FOR(finding_removed), .with = ALONE},
    {.on = BY_HAND, .words = "keep its data directory: it may be the last copy"},
    {.on = BY_HAND,
     .condition = "if the members are lost for good",
     .command = "{stop}",
     .then = "{recover}",
     .remark = "on its machine"},
    {.on = BUNDLE, .words = "keep its data: it may be the last copy"},
    {.on = BUNDLE, RECOVER_IF("if the members are lost for good, on its machine")},
    {.on = COMPOSE, .words = "keep its volume: it may be the last copy"},
    {.on = COMPOSE, .condition = "if the members are lost for good", .command = "{recover}"},
    {.on = HELM, .command = "{all.status}", .remark = "keep its volume: it may be the last copy"},
    {.on = HELM, .words = "if the members are lost for good, see " RESTORE_DOCS},

    {FOR(finding_removed)},
    {.on = PLAIN, .is_local = true, .command = "{disable}"},
    {.on = PLAIN,
     .words = "to add it back: start it with an empty data directory and --replace --join {join_url} instead of --cluster"},
    {.on = ETCD, ADD_AGAIN},
    {.on = BUNDLE, .condition = "to retire it, on its machine", .command = "{disable}"},
    {.on = BUNDLE, .words = "then, " IN_SECRETS, .command = "raftd-bundle {id}= --install"},
    {.on = BUNDLE, JOIN_IF("to add it back instead")},
    {.on = COMPOSE, .command = "{disable}", .remark = "stop it"},
    {.on = COMPOSE, .words = "to add it back", .command = "{rebuild}"},
    {.on = HELM, .condition = "unless the release is shrinking", .command = "{upgrade}", .remark = "this adds it back"},

    {FOR(finding_not_added), .on = HELM},
    {FOR(finding_member_unstarted), .on = HELM},
    {.words = "only replicaCount adds members: " HELM_GUIDE "#scale-the-replicas-grow-and-shrink"},

    {FOR(finding_not_added)},
    {.on = PLAIN | COMPOSE, .words = "start node {other.id} with --join {join_url} instead of --cluster"},
    {.on = ETCD, .command = MEMBER_ADD, .is_template = true, .remark = "then start it with the printed options"},
    {.on = BUNDLE,
     ADD_MACHINE("to add it"),
     .evidence = "it was started with a list of nodes, which only creates a new cluster"},

    {FOR(finding_member_unstarted)},
    {.words = "start it with --initial-cluster-state=existing, or remove it", .command = "etcdctl member remove {hex_id}"},

    /* -- Nodes that wait -- */

    {FOR(finding_waiting), .on = HELM},
    {.with = EMPTY | SELF,
     .command = "{another.raftd} doctor",
     .remark = "ask each other pod: this one joins once they have a leader"},
    {.with = EMPTY | SELF, .words = "if all stay empty, restore a backup: " RESTORE_DOCS},
    {.with = EMPTY,
     .without = SELF,
     .command = "{log}",
     .remark = "an empty pod joins by itself; the log shows why it waits"},
    {.without = EMPTY,
     .command = "{all.status}",
     .remark = "empty pods join by themselves; " INSPECT_FIRST "; see " RESTORE_DOCS},

    /* It may not know the members yet, and then takes them for missing. */
    {FOR(finding_waiting), .on = BUNDLE, .cause = AWAITS_RESTORED, .with = LEARNER},
    {.problem = "{node} has not received the data of its new cluster yet",
     .evidence = "the cluster was restored or recovered"},
    {.condition = "if this lasts, on its machine", .command = "{log}"},

    /* A restored cluster is not ready before all nodes are in, so `raftd-node join` would find no node to join. */
    {FOR(finding_waiting), .cause = AWAITS_RESTORED},
    {.on = PLAIN, .words = "start the empty ones with the same --cluster list; " INSPECT_FIRST},
    {.on = PLAIN, .words = "if one is gone for good, restart the others with a list without it"},
    {.on = ETCD, .problem = "{node} waits for nodes of its {--cluster} that are not in the cluster yet"},
    {.on = ETCD, .words = "start the empty ones with the same {--cluster}; " INSPECT_FIRST},
    {.on = ETCD,
     .words = "if one is gone for good, restart the others with RAFTD_KEEP_INITIAL_CLUSTER=true and a list without it"},
    {.on = BUNDLE,
     .problem = "{node} waits for nodes that are not in its new cluster yet",
     .evidence = "the cluster was restored or recovered"},
    {.on = BUNDLE, .with = NEEDS_MORE, .evidence = "{evidence}, and lacks {listed.node}"},
    {.on = BUNDLE, .condition = "if a missing node does not run, on its machine", .command = "{start}"},
    {.on = BUNDLE,
     .condition = "if it still has data, on its machine",
     .command = "raftd-node reset",
     .remark = "inspect that data first: it may be newer"},
    {.on = COMPOSE, .command = "{listed.start}", .remark = "start the empty nodes; " INSPECT_FIRST},

    /* An empty node knows only its one contact, so the operator must judge the other nodes. */
    {FOR(finding_waiting), .on = BUNDLE, .with = CONTACT_EMPTY},
    {.evidence = "it has no data, and the node that it contacts is in no cluster either"},
    {.condition = "if a disk is merely not mounted, " MOUNT_AGAIN},
    {.condition = "if the cluster is new, on the machine with the lowest ID", .command = "raftd-node create"},
    {JOIN_IF("if other nodes still serve")},
    {RECOVER_IF("if only a minority still has its data" ON_SURVIVOR)},
    {.condition = "if all nodes have lost their data, on one machine",
     .command = "raftd-node restore FILE",
     .is_template = true},

    {FOR(finding_waiting), .cause = AWAITS_FOUNDERS},
    {FOR(finding_waiting), .cause = AWAITS_UNKNOWN},
    {.cause = AWAITS_FOUNDERS, .purpose = "start the nodes that it waits for", .command = "{listed.start}"},
    {.cause = AWAITS_FOUNDERS, .condition = "if they run, read why it waits", .command = "{log}"},
    {.cause = AWAITS_UNKNOWN, .is_local = true, .command = "{log}", .remark = "its log shows why it waits"},
    {.on = BUNDLE,
     JOIN_IF("if it has lost its data, and other nodes still serve"),
     .evidence = "it waits for other nodes; its log has the reason"},

    /* In the other cases, a cluster keeps the node out, and {text} is the node's own remedy. */
    {FOR(finding_waiting), .on = BUNDLE},
    {.with = DISK_REPLACED, .evidence = "the cluster knows it with another data directory, so it must not vote"},
    {.without = DISK_REPLACED, .evidence = "the cluster does not accept it; its log has the reason"},
    {.with = FEW_VOTERS, JOIN_IF("once the cluster has a leader"), .remark = UNLESS_UNMOUNTED},
    {.without = FEW_VOTERS, JOIN_IF("if its data is lost"), .remark = UNLESS_UNMOUNTED},
    {RECOVER_IF("only if a majority has lost its data for good" ON_SURVIVOR)},

    {FOR(finding_waiting), .on = PLAIN | COMPOSE, .cause = CLUSTER_LEADERLESS},
    {.on = PLAIN, .command = "raftd doctor {given_url}"},
    {.on = COMPOSE, .command = "{other.raftd} doctor"},
    {.remark = "its cluster has no leader, so follow the advice that this prints"},

    {FOR(finding_waiting), .on = PLAIN | COMPOSE, .with = DISK_REPLACED},
    {.command = "{replace}"},
    {.on = PLAIN, .remark = WITH_OPTIONS},

    {FOR(finding_waiting), .on = COMPOSE},
    {.command = "{log}", .remark = "its log shows why the cluster does not accept it"},
    {.condition = "if it was removed, to add it back", .command = "{rebuild}"},

    {FOR(finding_waiting)},
    {.words = "{text}"},

    /* -- Lost and outdated data -- */

    {FOR(finding_lost_disk), .on = HELM},
    {.with = EMPTY | REPLACEABLE,
     .command = "{log}",
     .remark = "the pod replaces its member by itself; the log shows how far"},
    {.with = REPLACEABLE,
     .without = EMPTY,
     .condition = "if that data is old",
     .command = "{rebuild}",
     .remark = DELETES_VOLUME},
    {.without = REPLACEABLE, .words = "first bring back the majority; an empty pod then replaces its member by itself"},

    {FOR(finding_lost_disk), .on = BUNDLE},
    {.with = NO_MAJORITY, JOIN_IF("once the cluster has a leader"), .remark = UNLESS_UNMOUNTED},
    {.without = NO_MAJORITY, JOIN_IF("if its data is lost"), .remark = UNLESS_UNMOUNTED},

    {FOR(finding_lost_disk), .with = FEW_VOTERS},
    {.words = "bring its old data directory back, or first restore the majority, which {--replace} needs"},

    {FOR(finding_lost_disk)},
    {.on = PLAIN | COMPOSE, .with = EMPTY, .command = "{replace}"},
    {.on = PLAIN | COMPOSE, .without = EMPTY, .command = "{rebuild}"},
    {.on = PLAIN, .remark = WITH_OPTIONS},
    {.on = ETCD, ADD_AGAIN},

    {FOR(finding_forgot_entries), .on = HELM},
    {.with = REPLACEABLE, .command = "{rebuild}", .remark = DELETES_VOLUME},
    {.without = REPLACEABLE, .command = "{all.status}", .remark = "keep its volume until the other voters are a majority"},
    {.without = REPLACEABLE, .words = "if theirs are lost for good, see " RESTORE_DOCS},

    {FOR(finding_forgot_entries), .on = BUNDLE},
    {.condition = "if two run, stop only the clone"},
    {.with = DISPENSABLE, JOIN_IF("otherwise")},
    {.without = DISPENSABLE, JOIN_IF("otherwise start the other voters, and once they are a majority")},
    {.without = DISPENSABLE, RECOVER_IF("only if they are lost for good" ON_SURVIVOR)},

    {FOR(finding_forgot_entries), .with = DISPENSABLE},
    {.on = PLAIN, .words = "if two run, stop only the clone"},
    {.on = PLAIN, .condition = "otherwise, on its machine", .command = "{stop}", .then = "{rebuild}"},
    {.on = ETCD, ADD_AGAIN},
    {.on = COMPOSE, .command = "{rebuild}", .remark = "replace it; its data moves to the volume named backups"},

    {FOR(finding_forgot_entries)},
    {.words = "stop it, and bring its newest data directory back or start the others: {--replace} needs a majority of the "
              "other voters"},
    {.words = "if that is lost for good: " MAJORITY_DOCS},

    {FOR(finding_contradicted), .on = HELM},
    {.command = "{back_up}", .remark = "save the data of the other pods, too"},
    {.words = "then choose a state, and restore it: " RESTORE_DOCS},

    {FOR(finding_contradicted)},
    {.on = MACHINES,
     .words = "save its data",
     .command = "raftctl --endpoints {client_url} snapshot save --consistency stale FILE",
     .is_template = true},
    {.on = COMPOSE, .command = "{back_up}", .remark = "save its data"},
    {.remark = "save that of the other nodes, too"},
    {.words = "then choose a state: docs/rare-failures.md, \"Older copies were put back\""},

    {FOR(finding_files_deleted), .on = HELM},
    {.command = "{back_up}", .remark = "take this backup now"},
    {.words = "if files were moved, put them back"},
    {.with = REPLACEABLE, .condition = "if they are gone", .command = "{rebuild}", .remark = DELETES_VOLUME},
    {.without = REPLACEABLE,
     .words = "keep the pod until the other voters are a healthy majority, or restore that backup: " RESTORE_DOCS},

    {FOR(finding_files_deleted)},
    {.purpose = "take a backup now", .command = "{back_up}"},
    {.cause = LOCK_LOST, .remark = "stop the other process"},
    {.cause = DIRECTORY_LOST, .remark = "after a move or a mount, undo that: the node resumes by itself"},
    /* {text} is "otherwise" if the node may resume, or else "then". */
    {.on = BY_HAND, .with = DISPENSABLE, .words = "{text} start it with an empty data directory and {--replace}"},
    {.on = BY_HAND, .without = DISPENSABLE, .words = "{text} " RESTORE_IF_LOST "--restore FILE"},
    {.on = COMPOSE, .with = DISPENSABLE, .condition = "{text}", .command = "{rebuild}"},
    {.on = COMPOSE, .without = DISPENSABLE, .words = "{text} " RESTORE_IF_LOST "restore.sh"},
    {.on = BUNDLE, .with = DISPENSABLE, JOIN_IF("if the problem stays")},
    {.on = BUNDLE, .without = DISPENSABLE, JOIN_IF("if the problem stays, once the other voters are a healthy majority")},
    {.on = BUNDLE,
     .without = DISPENSABLE,
     .condition = "only if they are lost for good, with that backup, on one machine",
     .command = "raftd-node verify FILE",
     .is_template = true},
    {.on = BUNDLE,
     .without = DISPENSABLE,
     .condition = "if it is whole, on each machine with data",
     .command = "raftd-node reset"},
    {.on = BUNDLE,
     .without = DISPENSABLE,
     .words = "then, on one machine",
     .command = "raftd-node restore FILE",
     .is_template = true},

    {FOR(finding_files_repaired)},
    {.words = "exclude its data directory from cleanup jobs and from log rotation"},

    /* -- Progress -- */

    {FOR(finding_voter_stuck)},
    {FOR(finding_learner_stuck)},
    {.is_local = true, .command = "{log}"},
    {.on = MACHINES,
     .with = HAS_URL,
     .condition = "if only large messages are lost, check the MTU",
     .command = "ping -M do -s 1472 {text}"},

    {FOR(finding_member_behind)},
    {.words = "give it a faster disk or network, or send fewer writes"},

    {FOR(finding_not_ready), .with = NONE_READY},
    {.command = "{log}", .remark = "on all nodes: the logs show the cause and the progress"},

    {FOR(finding_not_ready)},
    {.is_local = true, .command = "{log}", .remark = "its log shows the progress; until then, use the other nodes"},

    /* -- Disks -- */

    {FOR(finding_disk_stalled)},
    TOOL("iostat -x 1; dmesg | tail", "its machine"),

    {FOR(finding_disk_paused)},
    TOOL("iostat -x 1; dmesg | tail", "its machine"),
    {.remark = "look for errors, and for other programs that use the disk"},

    {FOR(finding_disk_slow)},
    TOOL("iostat -x 1; pidstat -d 1", "its machine"),
    {.remark = "which other program uses that disk?"},

    {FOR(finding_disk_unwritable)},
    {.words = "check the owner and the permissions of that directory and its files, its mount and the kernel's log; the "
              "node then resumes by itself"},

    {FOR(finding_disk_full), .on = HELM},
    {.with = LACKS_INODES, .command = "{inodes}", .remark = "delete nothing in the data directory"},
    {.without = LACKS_INODES, .command = "{space}", .remark = "delete nothing in the data directory"},
    {EXPAND_VOLUME},

    {FOR(finding_disk_full), .with = LACKS_INODES},
    {.is_local = true,
     .command = "{inodes}",
     .remark = "delete files of other programs, but nothing in the data directory"},

    {FOR(finding_disk_full)},
    {.is_local = true, .command = "{space}", .remark = "free or add space, but delete nothing in the data directory"},

    {FOR(finding_disk_nearly_full), .on = HELM},
    {EXPAND_VOLUME},

    {FOR(finding_disk_nearly_full)},
    {.is_local = true, .command = "{space}", .remark = "free or add space"},

    {FOR(finding_disk_filling)},
    {.is_local = true, .command = "{space}", .remark = "add space, or stop the program that fills it"},

    {FOR(finding_backup_failed), .with = HAS_RECOVERED},
    {FOR(finding_snapshot_failed), .with = HAS_RECOVERED},
    {.is_local = true, .command = "{log}", .remark = "its log shows the errors"},

    {FOR(finding_backup_failed)},
    {.command = "{back_up}", .remark = "then make its backup directory writable, and give it space"},

    {FOR(finding_snapshot_failed)},
    {.is_local = true, .command = "{log}", .remark = "correct the error in its log, or the data directory keeps growing"},

    /* -- Clocks -- */

    {FOR(finding_clock_drift)},
    TOOL("cat /sys/devices/system/clocksource/clocksource0/current_clocksource", "both"),
    {.remark = "until it is fixed, do not use consistency=lease"},

    {FOR(finding_wall_clock), .on = HELM},
    {.command = "{all.status}", .remark = "synchronize the clocks of the pods' machines"},

    {FOR(finding_wall_clock)},
    TOOL("timedatectl set-ntp true", "both"),
};

const struct advice_part advice_on_nodes = {rows, sizeof rows / sizeof rows[0]};
