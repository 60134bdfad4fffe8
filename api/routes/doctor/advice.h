/* The advice: one table has the steps for each finding and each task, on each platform.
 *
 * The table is a list of sections. A section has one or more headings, which name a finding, and then its rows. The steps
 * of a finding are the rows that apply in the first section that has any. So a section for one platform precedes the
 * general one. advice_values.c lists the placeholders, such as {other.log}, that the texts of a row may have. */
#ifndef RAFTD_API_ADVICE_H
#define RAFTD_API_ADVICE_H

#include "api/routes/doctor/checkup.h"

/* Platforms differ in how the operator changes members and options. process_manager.h words the commands that start and
 * stop a process, which also differ within PLAIN. */
enum platform {
    PLAIN = 1 << 0,
    ETCD = 1 << 1,    /* The nodes run with etcd's options. */
    BUNDLE = 1 << 2,  /* Only raftd-node creates, joins and restores. raftd-bundle packs certificates and options. */
    COMPOSE = 1 << 3, /* All nodes are on one machine, and have known names. */
    HELM = 1 << 4,    /* An empty pod replaces its member, and only the chart changes members and options. */
    BY_HAND = PLAIN | ETCD,
    MACHINES = BY_HAND | BUNDLE,
    IMAGES = COMPOSE | HELM /* The commands name the node, so the operator need not be on its machine. */
};

struct advice_row {
    const struct finding_kind *finding; /* Only in a heading. */
    /* A heading or a row applies if it meets all four conditions. 0 is no condition. */
    unsigned on;
    unsigned cause;
    uint64_t with;    /* All of these facts hold. */
    uint64_t without; /* None of these holds. */
    /* A step has at most one of the next four. */
    const char *words;     /* Without a command, the instruction. */
    const char *condition; /* For the operator to judge. */
    const char *purpose;   /* Words, but a remark under IMAGES, so that the line begins with the command. */
    bool is_local;         /* The words are "on its machine", except under IMAGES. */
    const char *command;
    bool is_template; /* The operator must fill in a word of the command, such as FILE. */
    bool or_replace;  /* See STEP_OR_REPLACE. */
    /* A row with only these continues the step before it. */
    const char *then; /* A further command. */
    const char *remark;
    /* These replace the check's texts, if they would name options that the platform hides from the operator. */
    const char *problem;
    const char *evidence;
};

#define FOR(kind) .finding = &(kind)

struct advice_part {
    const struct advice_row *rows;
    size_t count;
};

/* The parts of the table, by subject. */
extern const struct advice_part advice_on_leader, advice_on_contacts, advice_on_nodes, advice_on_machine, advice_on_clients,
    advice_on_tasks;

/* What an operator wants to do in a cluster that has no problem. */
extern const struct finding_kind task_add, task_replace, task_retire, task_reconnect, task_open, task_schedule_backups,
    task_restore;

enum platform advice_find_platform(const struct checkup *checkup);
/* Writes the steps of a finding or a task, and joins them into one line. */
void advice_write(const struct checkup *checkup, struct checkup_finding *found);
/* Returns the text of a row with the values of its placeholders. Its form is the least runnable of theirs. */
struct service_command advice_expand(const struct checkup *checkup, const struct checkup_finding *found,
                                     const char *pattern);

/* -- Texts and rows that several parts have -- */

#define MAJORITY_DOCS  "docs/troubleshooting.md, \"When a majority is lost\""
#define HELM_GUIDE     "docs/kubernetes.md"
#define RESTORE_DOCS   HELM_GUIDE "#restore-after-the-loss-of-quorum"
#define DELETES_VOLUME "this deletes its volume; the others have the data"
#define POD_NETWORK    "check the DNS of Kubernetes, and any NetworkPolicy"
#define RELOADS        "raftd reloads the Secrets; see " HELM_GUIDE "#use-tls"
#define IN_SECRETS     "in the folder of secrets" /* The place where raftd-bundle runs. */
#define MOUNT_AGAIN    "stop raftd, mount the disk, and start raftd"
#define MEMBER_ADD     "etcdctl member add NAME --peer-urls URL"
#define DELETE_MEMBER  "{curl} -X DELETE {self.client_url}/v1/members/"

/* raftd-node acts on the machine where it runs, so each of its steps names the place. */
#define JOIN_IF(when)    .condition = when ", on the machine of {subject.node}", .command = "raftd-node join"
#define RECOVER_IF(when) .condition = (when), .command = "raftd-node recover", .remark = "writes that it lacks are lost"
#define ADD_MACHINE(why) .words = why ", " IN_SECRETS, .command = "raftd-bundle HOST --install", .is_template = true
#define INSTALL(why)     .words = (why), .command = "raftd-bundle --install"
#define INSTALL_OPTIONS  .on = BUNDLE, INSTALL("change options only " IN_SECRETS ", and run there")
#define ADD_AGAIN                                                                                                          \
    .condition = "if its data is lost or old",                                                                             \
    .command = "etcdctl member remove {hex_id} && etcdctl member add NAME --peer-urls {url}", .is_template = true,         \
    .remark = "then start it with an empty data directory and the printed options"

#endif
