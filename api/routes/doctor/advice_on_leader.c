/* The advice on the leader, the number of voters, and versions. */
#include "api/routes/doctor/advice.h"

#include "server/base/level.h"

#define ON_ANOTHER_MACHINE "on another machine, with the same security options"
#define VOLUME_CONDITION   "only if node 1, 2 or 3 still has its volume"
#define START_ON_LOOPBACK                                                                                                  \
    "raftd --id {next_id} --listen 127.0.0.1:{next_port} --data-dir raftd-data-{next_id} --join {join_url}{with_machine}"  \
    "{with_token_file}"
#define START_ON_MACHINE                                                                                                   \
    "raftd --id {next_id} --listen 0.0.0.0:8001 --advertise \"{self.scheme}://$(hostname):8001\" "                         \
    "--data-dir /var/lib/raftd --join {join_url}{with_machine}"
#define GROW               "{upgrade} --set replicaCount={replicas}"
#define RECOVER_THE_NEWEST RECOVER_IF("only if their data is lost for good, on the machine of {survivor.node}")
#define JOIN_THE_NEWEST    .words = "then, on each other machine that does not follow by itself", .command = "raftd-node join"
/* The nodes of compose's --cluster list form a new cluster if all of them start empty. */
#define RECOVER_UNLESS_FOUND                                                                                               \
    .with = FOUNDERS_ABSENT, .condition = "otherwise they form an empty cluster, so run this instead",                     \
    .command = "{survivor.recover}"

static const struct advice_row rows[] = {
    /* -- No leader -- */

    {FOR(finding_no_leader), .cause = LEADER_BLOCKED},
    {.words = "repair that link, as described below; until then, use another node"},

    {FOR(finding_no_leader), .cause = ELECTING},
    {.on = MACHINES, .command = "curl {self.client_url}/readyz"},
    {.on = IMAGES, .command = "{self.raftd} health --ready"},
    {.remark = "an election may be in progress: try again"},

    {FOR(finding_no_leader), .cause = VOTERS_REJECTED},
    {.words = "fix the rejected tokens or certificates, as described below"},
    {.words = "no node needs to be started"},

    /* A standby cannot distinguish lost voters from a lost link, behind which they still accept writes. The last step has
     * no command, because the old voters must first be kept from returning. */
    {FOR(finding_no_leader), .cause = LONE_STANDBY},
    {.words = "find out from another network whether the voters are really gone",
     .command = "{other.doctor}",
     .remark = "a broken link looks the same, so check their machines"},
    {.words = "if they run, repair the link, and this node catches up by itself"},
    {.words = "if they are stopped, start them with their data"},
    {.words = "only if they are gone for good: docs/standby.md, \"Fail over to the standby\""},

    {FOR(finding_no_leader), .on = HELM},
    {.with = VOTERS_SILENT, .command = "{silent.start}", .remark = "its events show why a pod does not run"},
    {.with = VOTERS_SILENT, .without = MAJORITY_LOST, .words = "if they run, " POD_NETWORK},
    {.with = MAJORITY_LOST,
     .condition = "only if the missing volumes are lost for good",
     .command = "{recover}",
     .remark = "the lost pods must run empty, and the last writes may be lost; first read " RESTORE_DOCS},
    {.without = VOTERS_SILENT | MAJORITY_LOST | VOTERS_ELSEWHERE,
     .command = "{another.raftd} doctor",
     .remark = "ask each other pod: this one may be cut off"},
    {.with = VOTERS_ELSEWHERE,
     .command = "{another.raftd} doctor",
     .remark = "find out which cluster is in use before you delete a volume: this data may be newer; see " RESTORE_DOCS},

    {FOR(finding_no_leader), .cause = VOTERS_IN_OTHER_CLUSTER},
    {.on = BY_HAND,
     .words = "if their cluster is in use: move the data directory of {self.node} away, and start it with {--replace}; "
              "not if it is an incomplete restore: this data may be newer"},
    {.on = BUNDLE,
     JOIN_IF("only if their cluster is in use"),
     .remark = "not if it is an incomplete restore: this data may be newer"},
    /* This may be the only copy. recover.sh refuses while any cluster serves. */
    {.on = COMPOSE,
     .condition = "if they lost their volumes and formed an empty cluster",
     .command = "{all.stop}",
     .then = "{survivor.recover}"},
    {.on = COMPOSE,
     .condition = "only if their cluster has your data, and is no incomplete restore",
     .command = "{self.rebuild}"},

    {FOR(finding_no_leader), .on = BUNDLE, .cause = VOTERS_EMPTY},
    {FOR(finding_no_leader), .on = BUNDLE, .with = MAJORITY_LOST, .without = VOTERS_SILENT},
    {.condition = "if a disk is merely not mounted, " MOUNT_AGAIN},
    {RECOVER_THE_NEWEST},
    {JOIN_THE_NEWEST},

    /* A node that responds without its data has a new volume in the place of the old one, which is gone. */
    {FOR(finding_no_leader), .on = COMPOSE, .cause = VOTERS_EMPTY},
    {.condition = "only if their volumes are lost for good",
     .command = "{survivor.recover}",
     .remark = "writes that {survivor.node} lacks are lost"},

    {FOR(finding_no_leader), .cause = VOTERS_EMPTY},
    {.words = "bring the lost data directories back"},
    {.condition = "only if they are lost for good", .command = "{survivor.recover}", .remark = "on a survivor"},

    /* If their volumes are lost, the next finding has the recovery. */
    {FOR(finding_no_leader), .on = COMPOSE, .cause = VOTERS_STOPPED},
    {.without = FOUNDERS_ABSENT, .command = "{listed.start}"},
    {.with = FOUNDERS_ABSENT, .condition = VOLUME_CONDITION, .command = "{listed.start}"},
    {RECOVER_UNLESS_FOUND},

    {FOR(finding_no_leader), .cause = VOTERS_STOPPED},
    {.with = NEEDS_ALL, .words = "start {listed.node}", .command = "{listed.start}"},
    {.with = NEEDS_ONE,
     .without = NEEDS_ALL,
     .words = "start one of the stopped voters ({listed.node})",
     .command = "{listed.start}"},
    {.without = NEEDS_ALL | NEEDS_ONE,
     .words = "start at least {number} of the stopped voters ({listed.node})",
     .command = "{listed.start}"},
    {.on = BY_HAND,
     .with = LONG_LEADERLESS,
     .condition = "only if their data is lost for good, stop all nodes, and recover the one with the newest log",
     .command = "{survivor.recover}",
     .remark = "first read " MAJORITY_DOCS},
    {.on = BUNDLE, .with = MAJORITY_LOST, RECOVER_THE_NEWEST},
    {.on = BUNDLE, .with = MAJORITY_LOST, JOIN_THE_NEWEST},

    /* A voter that is not found, or not reached, may run. A recovery would then make a second cluster. */
    {FOR(finding_no_leader), .cause = CUT_OFF},
    {.on = MACHINES, .with = STOPPED, .words = "start {listed.node}", .command = "{listed.start}"},
    {.on = COMPOSE,
     .with = STOPPED,
     .without = FOUNDERS_ABSENT,
     .command = "{listed.start}",
     .remark = "start {listed.node}"},
    {.on = COMPOSE,
     .with = STOPPED | FOUNDERS_ABSENT,
     .condition = VOLUME_CONDITION,
     .command = "{listed.start}",
     .remark = "start {listed.node}"},
    {.on = COMPOSE, RECOVER_UNLESS_FOUND},
    {.with = STOPPED, .words = "check whether {other.node} has a leader", .command = "{other.doctor}"},
    {.without = STOPPED, .command = "{other.doctor}", .remark = "check whether {other.node} has a leader"},
    {.with = NAME_FAILS, .words = "other voters are probably stopped, so start them"},
    {.with = NAME_FAILS, .words = "if they are running, fix DNS or /etc/hosts here; until then, do not recover anything"},
    {.with = ROUTE_FAILS,
     .without = NAME_FAILS,
     .words = "if its machine is up, look for a firewall or a route that cuts it off"},
    {.with = ROUTE_FAILS, .without = NAME_FAILS, .condition = "if {other.node} hangs", .command = "{other.restart}"},
    {.with = NEEDS_MORE,
     .without = NAME_FAILS,
     .words = "if no node has a leader, start {number} more of the voters with their data"},
    {.on = BY_HAND | COMPOSE, .without = NAME_FAILS, .words = "only if the voters' data is lost for good: " MAJORITY_DOCS},
    {.on = BUNDLE,
     .without = NAME_FAILS | MAJORITY_LOST,
     .words = "only if the voters' data is lost for good: " MAJORITY_DOCS},
    {.on = BUNDLE, .with = MAJORITY_LOST, RECOVER_THE_NEWEST},
    {.on = BUNDLE, .with = MAJORITY_LOST, JOIN_THE_NEWEST},

    {FOR(finding_leader_changes)},
    {.command = "{log}", .remark = "on all nodes: look for a bad network, an overloaded machine or a slow disk"},

    /* -- The number of voters -- */

    /* With two voters, the finding even_voters has the command for the third. */
    {FOR(finding_one_voter)},
    {.on = PLAIN,
     .with = ON_LOOPBACK,
     .words = "to try a cluster on this machine",
     .command = START_ON_LOOPBACK,
     .evidence = "{evidence}; for nodes on other machines, first start this node with --listen and --advertise"},
    {.on = PLAIN, .without = ON_LOOPBACK, .words = ON_ANOTHER_MACHINE, .command = START_ON_MACHINE},
    {.on = PLAIN, .remark = "then add a third node"},
    {.on = ETCD, .words = "for each of two more machines", .command = MEMBER_ADD, .is_template = true},
    {.on = BUNDLE, .condition = "after a recovery, on the machine of each former member", .command = "raftd-node join"},
    {.on = BUNDLE, ADD_MACHINE("for each of two more machines")},
    {.on = COMPOSE, .command = "{vacant.addition}", .remark = "add a voter"},
    {.on = HELM, .command = GROW, .remark = "this adds two voters"},

    {FOR(finding_even_voters), .on = MACHINES, .with = MAY_RETURN},
    {.words = "bring {other.node} back first"},
    {.words = "then add a voter, or remove one"},

    {FOR(finding_even_voters)},
    {.on = PLAIN, .with = ON_LOOPBACK, .words = "add a voter", .command = START_ON_LOOPBACK},
    {.on = PLAIN, .without = ON_LOOPBACK, .words = "add a voter " ON_ANOTHER_MACHINE, .command = START_ON_MACHINE},
    {.on = PLAIN, .words = "or remove {other.node}", .command = DELETE_MEMBER "{other.id}"},
    {.on = ETCD, .words = "add a voter", .command = MEMBER_ADD, .is_template = true},
    {.on = ETCD, .words = "or remove one", .command = "etcdctl member remove {other.hex_id}"},
    {.on = BUNDLE, ADD_MACHINE("to add a voter")},
    {.on = BUNDLE, .words = "or remove {other.node}", .command = "raftctl members remove {other.id}"},
    {.on = COMPOSE, .with = STOPPED, .command = "{other.start}", .remark = "start the stopped voter, then add another"},
    {.on = COMPOSE, .without = STOPPED, .command = "{vacant.addition}", .remark = "add a voter"},
    {.on = HELM, .command = GROW, .remark = "once all pods run, this makes their number odd"},

    /* -- Versions -- */

    {FOR(finding_mixed_versions), .on = HELM},
    {FOR(finding_mixed_machines), .on = HELM},
    {FOR(finding_mixed_sources), .on = HELM},
    {FOR(finding_level_too_low), .on = HELM},
    {.command = "{all.status}",
     .remark = "let the upgrade replace all pods; see " HELM_GUIDE "#rolling-upgrade-and-restart"},

    {FOR(finding_mixed_versions), .with = HAS_OUTDATED_NODE},
    {.words = "stop all nodes, since " RAFTD_VERSION " talks to no raftd before " RELEASE_PREVIOUS},
    {.words = "then start them with " RAFTD_VERSION},

    {FOR(finding_mixed_versions)},
    {.words = "install the newest raftd on the others, one after the other; wait for /readyz between them"},

    {FOR(finding_mixed_machines)},
    {.words = "restart the others with the new version, one at a time; all nodes then receive the leader's state"},

    {FOR(finding_mixed_sources)},
    {.words = "finish the deploy: give each node the same files, and restart those with older code"},

    {FOR(finding_level_too_low)},
    {.words = "install the newest raftd on {node}"},
};

const struct advice_part advice_on_leader = {rows, sizeof rows / sizeof rows[0]};
