/* The steps of the tasks of GET /v1/doctor/steps. */
#include "api/routes/doctor/advice.h"

#define IN_PROJECT   "in the folder of docker-compose.yml"
#define EXPORT_TOKEN .on = COMPOSE, .with = HAS_TOKENS, .remark = "export an admin token as RAFTCTL_TOKEN first"
#define WITHOUT_TLS                                                                                                        \
    .with = INSECURE | HAS_TOKENS, .remark = "with --insecure, the nodes send their token and data without TLS"
#define WITHOUT_TOKENS                                                                                                     \
    .with = INSECURE, .without = HAS_TOKENS,                                                                               \
    .remark =                                                                                                              \
        "with --insecure, anyone who can reach its port has full access; outside a private network, use --token-file"
#define OWN_PATHS .with = HAS_PATHS, .remark = "the paths are those of {self.node}, and the new node needs the same files"
#define ETCD_ADD  "etcdctl --endpoints {self.client_url} member add {argument} --peer-urls {given_url}"
#define FORWARD_AGAIN                                                                                                      \
    .condition = "a port-forward ends with its pod, so if you use one, start it again",                                    \
    .command = "{kubectl} port-forward service/{stateful_set} "
#define STOP_OLD "stop the old node, and move its data directory away; do not delete it yet"

const struct finding_kind task_add = {.code = "add"}, task_replace = {.code = "replace"}, task_retire = {.code = "retire"},
                          task_reconnect = {.code = "reconnect"}, task_open = {.code = "open"},
                          task_schedule_backups = {.code = "schedule_backups"}, task_restore = {.code = "restore"};

static const struct advice_row rows[] = {
    /* -- A new node -- */

    {FOR(task_add), .on = PLAIN, .with = IS_MEMBER},
    {.words = "{node} is a member already; a new node needs another ID"},

    {FOR(task_add), .on = PLAIN, .with = HAS_ID | HAS_URL},
    {.words = "start the node with this command, plus the TLS options of the others", .command = "{new_node}"},
    {.without = WAS_REMOVED, .remark = "it joins by itself"},
    {OWN_PATHS},
    {WITHOUT_TLS},
    {WITHOUT_TOKENS},
    {.with = WAS_REMOVED, .words = "then add it as a member: a node with the ID of a removed one does not join by itself"},

    {FOR(task_add), .on = ETCD, .with = HAS_NAME | HAS_URL},
    {.without = LEARNER, .words = "add the member, with your options for TLS and the user", .command = ETCD_ADD},
    {.with = LEARNER, .words = "add the member, with your options for TLS and the user", .command = ETCD_ADD " --learner"},
    {.words = "then start it with the settings that the command prints"},

    {FOR(task_add), .on = COMPOSE, .without = NO_SERVICE},
    {.words = "to add {listed.node}, " IN_PROJECT, .command = "{listed.addition}"},
    {EXPORT_TOKEN},

    {FOR(task_add)},
    {.on = PLAIN, .words = "enter the new node's ID and URL to get the command that starts it"},
    {.on = ETCD, .words = "enter the new member's name and peer URL to get the command that adds it"},
    {.on = BUNDLE, ADD_MACHINE("with the new machine's name in the place of HOST")},
    {.on = COMPOSE, .words = "all five nodes of docker-compose.yml are members, so there is no further node to add"},
    {.on = HELM,
     .words = "for {replicas} nodes, with your chart in the place of CHART",
     .command = "{upgrade} --set replicaCount={replicas}",
     .remark = "the chart adds and removes members to match replicaCount"},

    /* -- A node that takes the place of a member -- */

    {FOR(task_replace), .on = COMPOSE, .without = NO_SERVICE},
    {.words = IN_PROJECT,
     .command = "{rebuild}",
     .remark = "this stops the old node, moves its data to the volume backups, and starts the new one"},
    {EXPORT_TOKEN},

    {FOR(task_replace), .on = PLAIN | COMPOSE},
    {.words = STOP_OLD},
    {.words = "start the new node with an empty data directory, plus the TLS and other options of the old one",
     .command = "{new_node} --replace"},
    {OWN_PATHS},
    {WITHOUT_TLS},
    {WITHOUT_TOKENS},

    {FOR(task_replace)},
    {.on = ETCD, .words = STOP_OLD},
    {.on = ETCD,
     .words = "start the new node at the same address, with the old options, an empty data directory and this variable",
     .command = "export RAFTD_REPLACE=true"},
    {.on = BUNDLE,
     .condition = "if its data is lost or damaged, on its machine as root",
     .command = "raftd-node join",
     .remark = "this moves any data aside"},
    {.on = BUNDLE,
     .condition = "for a new machine, with its name in the place of HOST, " IN_SECRETS,
     .command = "raftd-bundle {id}=HOST --install",
     .is_template = true},
    {.on = BUNDLE, .words = "then stop the old node, and on the new machine as root", .command = "raftd-node join"},
    {.on = HELM,
     .command = "{rebuild}",
     .remark = "this deletes the node's volume and its pod; Kubernetes then starts an empty one"},

    /* -- A node that was removed -- */

    {FOR(task_retire), .on = COMPOSE, .with = LAST_SERVICE, .without = NO_SERVICE},
    {.words = "to delete its container and its volume, " IN_PROJECT, .command = "{resize}"},
    {EXPORT_TOKEN},

    {FOR(task_retire), .on = COMPOSE, .without = NO_SERVICE},
    {.words = "to stop its container, " IN_PROJECT, .command = "{stop}"},

    {FOR(task_retire)},
    {.on = BY_HAND | COMPOSE, .words = "stop its process when you like"},
    {.on = BUNDLE, .words = "to retire its machine, there as root", .command = "{disable}"},
    {.on = BUNDLE, .words = "then, " IN_SECRETS, .command = "raftd-bundle {id}= --install"},
    {.on = HELM, .words = "lower replicaCount, or the chart adds the member again"},

    /* -- Access to the page -- */

    {FOR(task_reconnect)},
    {.on = MACHINES, .words = "start the stopped nodes with their data directories"},
    {.on = COMPOSE, .words = "to start all stopped nodes, " IN_PROJECT, .command = "{listed.start}"},
    {.on = HELM, .with = HAS_PORT, FORWARD_AGAIN "{number}:8001"},
    {.on = HELM, .without = HAS_PORT, FORWARD_AGAIN ":8001"},

    {FOR(task_open)},
    {.on = HELM, .words = "for its page", .command = "{kubectl} port-forward {pod} :8001"},

    /* -- Backups -- */

    {FOR(task_schedule_backups)},
    {.on = BY_HAND | COMPOSE, .words = "for scheduled backups, start the nodes with {--backup-dir}"},
    {.on = BUNDLE, .words = "for scheduled backups, set RAFTD_BACKUP_DIR in the file options"},
    {.on = BUNDLE, INSTALL("then, " IN_SECRETS)},
    {.on = HELM, .words = "the nodes do not see the chart's backups: " HELM_GUIDE "#back-up-to-a-volume-or-s3"},

    {FOR(task_restore)},
    {.on = BY_HAND | COMPOSE, .words = "to restore it, see docs/backup.md"},
    {.on = BUNDLE,
     .words = "to restore it once all nodes are empty, on one machine",
     .command = "raftd-node restore FILE",
     .is_template = true},
    {.on = HELM, .words = "to restore it, see " RESTORE_DOCS},
};

const struct advice_part advice_on_tasks = {rows, sizeof rows / sizeof rows[0]};
