/* What GET /v1/doctor knows of a cluster, and what it makes of it: problems, each with its evidence and what to do. Pure:
 * the same checkup has the same findings.
 *
 * A checkup is filled in by api/routes/doctor/doctor: what each member said of itself, twice, CHECKUP_APART_MS apart (so
 * that clocks and progress can be compared), and whom each of them reaches. What a member did not say is no evidence of
 * anything. */
#ifndef RAFTD_API_CHECKUP_H
#define RAFTD_API_CHECKUP_H

#include "api/metrics/clients.h"
#include "api/metrics/limit_hits.h"
#include "api/metrics/troubles.h"
#include "server/peers/peers.h"
#include "server/access/ports.h"
#include "server/access/token_warnings.h"
#include "server/base/command_line.h"
#include "server/common/findings.h"
#include "server/common/process_manager.h"
#include "server/machine/service/operation_stats.h"
#include "server/node/events.h"
#include "server/members/members.h"

#include <stdbool.h>
#include <stdint.h>

enum {
    CHECKUP_NODES_MAX = RAFT_MEMBERS_MAX + 1, /* The node itself may stand outside the configuration. */
    CHECKUP_APART_MS = 1000,
    CHECKUP_FINDINGS_MAX = 256,
    CHECKUP_STEPS_MAX = 6,
    CHECKUP_TEXT_SIZE = 512,
    CHECKUP_COMMAND_SIZE = 2 * SERVICE_COMMAND_SIZE,
    CHECKUP_OPTION_WARNINGS_MAX = 8, /* For one node. Its log has all. */
    CHECKUP_OPERATIONS_MAX = 4,      /* For one node and one kind of incident. Its status has all. */
    /* What counts as too much or too little. */
    CHECKUP_SILENT_MS = 10000,              /* Since the leader heard a member. */
    CHECKUP_LOST_MS = 5 * 60 * 1000,        /* Silence after which the advice includes giving a member up. */
    CHECKUP_SLOW_WRITE_MS = 100,            /* The 99th percentile of synced writes, */
    CHECKUP_WRITES_MIN = 100,               /* when there were so many: of fewer it is the slowest one. */
    CHECKUP_FREE_BYTES = 256 * 1024 * 1024, /* On the disk; or as much as raftd has on it already, if that is more. */
    CHECKUP_EXPIRES_SOON_S = 14 * 86400,    /* A certificate. */
    CHECKUP_EXPIRES_NOW_S = 86400,
    CHECKUP_LEADER_CHANGES = 3,                 /* So many are borne */
    CHECKUP_LEADER_CHANGES_MS = 15 * 60 * 1000, /* in so long. */
    CHECKUP_WALL_APART_MS = 5000,
    CHECKUP_KEY_RETENTION_MS = 5 * 60 * 1000,
    CHECKUP_LIMIT_WARNING_MS = 60 * 1000,   /* A hit of a limit of the node is a warning for this long. */
    CHECKUP_LIMIT_HINT_MS = 15 * 60 * 1000, /* Any hit is a hint for this long. */
    CHECKUP_INCIDENT_MS = 5 * 60 * 1000,    /* An operation's incident is a hint for this long. */
    CHECKUP_DRIFT_PER_MILLE = 10,           /* Clocks worth a look; */
    CHECKUP_DRIFT_BAD_PER_MILLE =
        RAFT_LEASE_DRIFT_PERCENT * 10 / 2 /* half of what leases allow: others may err the other way. */
};

struct cJSON;

/* "hint", "warning", "problem". */
const char *checkup_severity_name(enum checkup_severity severity);

/* What another node's clocks showed, at some time between two looks at our own. */
struct checkup_clock {
    bool known;
    uint64_t sent_us;
    uint64_t got_us;
    uint64_t elapsed_us; /* Theirs. */
    uint64_t got_wall_ms;
    uint64_t wall_ms; /* Theirs; 0: not told. */
};

struct checkup_limit {
    uint64_t hits;
    uint64_t last_hit_ms; /* The time since the last hit. */
};

struct checkup_failure {
    uint64_t status;
    char reason[48];
    double per_second;
};

/* The member `clients` of a status. All zero if the node does not report it. */
struct checkup_clients {
    double served_per_second;
    double failed_per_second;
    bool are_failing;
    uint64_t failing_ms;
    struct checkup_failure failures[CLIENTS_LISTED_MAX];
};

/* A member of `troubles` in a status. */
struct checkup_trouble {
    char detail[TROUBLE_DETAIL_SIZE]; /* Empty if the node does not report this kind. */
    raft_node_id peer;
    bool is_over;
};

/* An operation of a service that has had a recent incident of one kind. */
struct checkup_operation {
    char title[OPERATION_NAME_SIZE + sizeof "the command \"\""];
    uint64_t count; /* The incidents since the node started; 0 if this entry is unused. */
    uint64_t ago_ms;
    bool has_traceback; /* A handler has thrown. Other errors may be the clients' mistakes. */
    char message[OPERATION_MESSAGE_SIZE];
};

/* The parts of `waiting_for` in a status that decide the advice. */
struct checkup_wait {
    raft_node_id ids[RAFT_MEMBERS_MAX]; /* The other nodes that the node waits for. */
    size_t count;
    char remedy[PROBLEM_DETAIL_SIZE]; /* The node's own advice if a cluster keeps it out; otherwise empty. */
    bool needs_replace;               /* That cluster knows the node with another data directory. */
    bool lacks_leader;                /* That cluster has no leader. */
    bool has_empty_contact;           /* The node of its --join is in no cluster either. */
    raft_node_id member;              /* A member of that cluster; 0: none is known. */
    char member_url[MEMBERS_URL_SIZE];
};

struct checkup_node {
    raft_node_id id;
    struct members_label label;
    char url[MEMBERS_URL_SIZE];
    char new_url[MEMBERS_URL_SIZE]; /* The peer URL that a named member advertises instead of the listed one, or empty. */
    char client_url[MEMBERS_URL_SIZE]; /* For the caller of the doctor; empty if unknown. */
    bool member;
    bool voter;
    bool promote;                                   /* A learner that is to vote. */
    bool awaited;                                   /* No member: a restored or recovered cluster waits for it. */
    char incarnation[STORAGE_INCARNATION_SIZE + 1]; /* As the configuration has it; empty: not known. */
    bool answered;                                  /* The rest is what it said. */
    char why[64];                                   /* It did not. */
    enum peers_failure failure;                     /* The reason in `why`, as a value. */
    raft_node_id said_id;
    char cluster_id[STORAGE_CLUSTER_ID_SIZE + 1]; /* Empty: none. */
    char said_incarnation[STORAGE_INCARNATION_SIZE + 1];
    char version[32];
    char machine[64];
    char machine_version[65]; /* Empty if the node reports none. */
    raft_index contradicted_at;
    bool is_suspended;
    uint64_t level;        /* The newest of the cluster's levels that its program knows. */
    char upgrade_adds[96]; /* What `raftctl upgrade` would add; empty: nothing. */

    bool is_rebuilding;
    bool is_service;
    bool is_service_down; /* The node cannot start the program. */
    bool is_halted;
    raft_index halted_at; /* 0 if the state machine fails to start or to restore a snapshot. */
    uint64_t machine_failures;
    char machine_error[CHECKUP_TEXT_SIZE];
    char timer_error[CHECKUP_TEXT_SIZE];
    uint64_t timer_lateness_ms;
    char shared_process[CHECKUP_TEXT_SIZE]; /* The reason why its queries have no process of their own. */
    char sources[65];                       /* Empty if the node reports none. */
    char query_sources[65];                 /* Only from 0.8.0: its second process has these other sources. */
    struct checkup_operation operations[OPERATION_INCIDENT_KINDS][CHECKUP_OPERATIONS_MAX];
    raft_index replay_differs_at;
    raft_index checkpoint_preferred_at;
    raft_index checkpoint_ignored_at;
    raft_index results_replaced_at;
    raft_index snapshot_index;
    uint64_t repairs;
    raft_index repaired_since;

    bool drops_keys;           /* Idempotency keys expire before their hour is over. */
    uint64_t key_retention_ms; /* The age at which they expire, if `drops_keys`. */

    bool was_ready;                          /* In at least one of its statuses. A node before 0.7.0 counts as ready. */
    char why_not_ready[PROBLEM_DETAIL_SIZE]; /* From its last status; otherwise empty. */

    char role[16];
    raft_node_id said_leader;               /* 0: it knows none. */
    char waits_for[CHECKUP_TEXT_SIZE - 64]; /* While it waits; of a member of a restored cluster: who is to join. */
    struct checkup_wait wait;
    uint64_t term;
    uint64_t last_term;
    uint64_t last_index;
    uint64_t applied_index;
    double write_p99_ms;
    uint64_t write_count; /* Since its start; 0 as well when it does not say. */
    uint64_t oldest_write_ms;
    bool stalled;
    bool full;
    char disk_error[64]; /* Empty if there is none, and before version 0.8.0. */
    bool lacks_inodes;
    bool files_deleted;
    char lost_file[STORAGE_FILE_NAME_SIZE]; /* Empty before version 0.6.0. */
    uint64_t free_bytes;                    /* UINT64_MAX: not known. */
    uint64_t storage_bytes;
    uint64_t state_bytes;
    uint64_t state_max_bytes; /* 0: the node has no quota, or does not report it. */
    /* The default quota if state_max_bytes extends it; otherwise 0. */
    uint64_t state_default_max_bytes;
    bool state_nearly_full;
    uint64_t diverged_since;
    bool divergence_alarm;
    uint64_t certificate_expires_s;        /* 0 if there is no certificate, or its expiry is unknown. */
    bool tokens_optional;                  /* Requests that have none are let in; */
    uint64_t without_token;                /* so many were. */
    bool tls_optional;                     /* The same of connections */
    uint64_t without_tls;                  /* without TLS. */
    char open_urls[CHECKUP_TEXT_SIZE / 2]; /* Its listeners that need no credentials, separated by commas. */
    char url_problem[PROBLEM_DETAIL_SIZE]; /* Why the leader cannot call its new URL; otherwise empty. */
    raft_node_id lookup_of; /* A member that it reaches although the lookups of its name are slow or fail; 0: none. */
    char lookup_problem[RESOLVER_PROBLEM_SIZE];
    struct checkup_clock clocks[2];
    struct checkup_clients clients;
    struct checkup_limit limits[LIMIT_COUNT];
    struct checkup_trouble troubles[TROUBLE_KINDS];
    /* The lines of its token file with each kind of warning; empty: none. */
    char token_warnings[TOKEN_WARNING_KINDS][TOKEN_WARNING_TEXT_SIZE];
    char option_warnings[CHECKUP_OPTION_WARNINGS_MAX][CHECKUP_TEXT_SIZE]; /* Unused ones are empty. */
};

enum checkup_reach {
    CHECKUP_NOT_TRIED,
    CHECKUP_REACHED,
    CHECKUP_NOT_REACHED,
    /* What comes after that says that the other one runs. */
    CHECKUP_TOKEN_REFUSED,       /* The token of who asked, */
    CHECKUP_CERTIFICATE_REFUSED, /* or its certificate. */
    CHECKUP_NOT_TRUSTED          /* Who asked refuses the other's certificate. */
};

/* What the leader knows of another one. */
struct checkup_peer {
    raft_node_id id;
    uint64_t match_index;
    uint64_t last_contact_ms;
    uint64_t snapshot_percent; /* 0 as well when there is none on its way. */
};

/* A member that was added and has not started. */
struct checkup_unstarted {
    raft_node_id id;
    char url[MEMBERS_URL_SIZE];
};

struct checkup {
    raft_node_id self;
    struct service service; /* The manager of this node. */
    bool has_etcd_options;  /* The node was started with etcd's options, so the commands use these. */
    bool has_remote_members;
    bool has_token_file;
    bool has_audit_log;
    char client_url[MEMBERS_URL_SIZE];            /* Of the node that was asked. */
    char cluster_id[STORAGE_CLUSTER_ID_SIZE + 1]; /* Its own; empty: none. */
    raft_node_id leader;                          /* As it knows it. */
    uint64_t term;
    uint64_t now_s;                                /* By its wall clock. */
    size_t leader_changes;                         /* That it has seen lately, */
    size_t handed_over;                            /* how many of them the leader before had asked for, */
    char leader_changed_at[CHECKUP_TEXT_SIZE / 2]; /* and when: "15:04:05, 15:06:10". */
    bool disk_stalled;                             /* Somebody's, lately: its node then hands over unasked. */
    uint64_t leaderless_ms; /* Time since this node lost its leader, or started. Only valid without a leader. */
    raft_node_id outsider;  /* See node_outsider. */
    size_t unstarted_count;
    struct checkup_unstarted unstarted[RAFT_MEMBERS_MAX]; /* These are not in `nodes`. */
    size_t count;
    struct checkup_node nodes[CHECKUP_NODES_MAX];
    /* By places in `nodes`: whether the first reaches the second, and the reason if not. */
    enum checkup_reach reach[CHECKUP_NODES_MAX][CHECKUP_NODES_MAX];
    char reach_why[CHECKUP_NODES_MAX][CHECKUP_NODES_MAX][64];
    enum peers_failure reach_failure[CHECKUP_NODES_MAX][CHECKUP_NODES_MAX];
    char local_url[PORTS_URL_SIZE]; /* This node's listener for peers, if it is bound to loopback; otherwise empty. */
    size_t peer_count[2];           /* Of the leader, at the first and at the second time. */
    uint64_t peers_term[2];
    uint64_t leader_last_index; /* At the first time: what came later may be on its way to others. */
    struct checkup_peer peers[2][RAFT_MEMBERS_MAX];
};

enum checkup_step_flags {
    STEP_PLAIN = 0,
    STEP_CONDITIONAL = 1 << 0, /* The words are the condition under which the command applies. */
    STEP_OR_REPLACE = 1 << 1,  /* The remark offers to replace the node instead. */
    /* The following flags only affect how checkup_finish_advice joins the steps. */
    STEP_WORDS_LAST = 1 << 2, /* The words follow the command, as a comment. */
    STEP_IN_COMMENT = 1 << 3, /* The whole step is a comment on the previous one. */
    STEP_OWN_COMMENT = 1 << 4 /* The remark begins with "#" even within a comment. */
};

/* One step of a cure. Each text may be empty. */
struct checkup_step {
    unsigned flags;
    char words[CHECKUP_TEXT_SIZE]; /* The purpose, place or condition of the command; without one, the instruction. */
    struct service_command command;
    char remark[CHECKUP_TEXT_SIZE]; /* Follows the command. */
};

struct checkup_finding {
    enum checkup_severity severity;
    const char *code;                 /* Stable, for programs. */
    raft_node_id node;                /* 0: none in particular. */
    char problem[CHECKUP_TEXT_SIZE];  /* The cause, in one short sentence. */
    char summary[CHECKUP_TEXT_SIZE];  /* The problem without its duration; empty if it states none. */
    char evidence[CHECKUP_TEXT_SIZE]; /* The details, such as IDs of clusters and instances. Shown on request. */
    bool is_evident;                  /* The nodes' status already shows the problem, so the page begins with the cure. */
    size_t step_count;
    struct checkup_step steps[CHECKUP_STEPS_MAX]; /* The cure. It must make sense without the evidence. */
    char command[CHECKUP_COMMAND_SIZE];           /* The steps as one line. Only checkup_finish_advice writes it. */
};

struct checkup_findings {
    size_t count;
    struct checkup_finding list[CHECKUP_FINDINGS_MAX];
};

/* The place of a node; NULL: it is not there. */
const struct checkup_node *checkup_find(const struct checkup *checkup, raft_node_id id);
/* Returns the label of a node, or its ID if the checkup does not have it. */
struct members_label checkup_label(const struct checkup *checkup, raft_node_id id);
/* What the leader knew of it at the first (0) or second (1) time; NULL: nothing. */
const struct checkup_peer *checkup_find_peer(const struct checkup *checkup, size_t time, raft_node_id id);
/* Takes what a node said of itself (GET /v1/status) at the first (0) or second (1) time; `clock` has what is ours of it.
 * False: that is no status. */
bool checkup_take_status(struct checkup *checkup, size_t place, size_t time, const struct cJSON *status,
                         const struct checkup_clock *clock);
/* Returns what this failure of a request to `url` means. */
enum checkup_reach checkup_why_not(const char *url, enum peers_failure failure);
/* Takes what happened to the node that is asked, oldest first. */
void checkup_take_events(struct checkup *checkup, const struct event *events, size_t count, uint64_t now_ms);
/* Takes what happened to another one (GET /raft/v1/events). */
void checkup_take_told_events(struct checkup *checkup, const struct cJSON *told);
/* Takes whom a node reaches (GET /raft/v1/reach). */
void checkup_take_reach(struct checkup *checkup, size_t place, const struct cJSON *reach);

/* Whether one of them is more than a hint. */
bool checkup_is_bad(const struct checkup_findings *findings);

/* -- The parts of checkup_judge (api/routes/doctor/doctor.h) -- */

/* A new one, to be worded; the last one again when there are too many. */
struct checkup_finding *checkup_add(struct checkup_findings *findings, const struct finding_kind *kind, raft_node_id node);
/* Words for one of its texts; cut where they are too many. */
void checkup_say(char out[CHECKUP_TEXT_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Whether that place is occupied by whom it should be: what a stranger says of itself is nobody's. */
bool checkup_is_ours(const struct checkup *checkup, const struct checkup_node *node);
/* It answers with the data of another cluster: one of both has been left behind (raftd recover, --restore). */
bool checkup_is_elsewhere(const struct checkup *checkup, const struct checkup_node *node);
/* The leader has heard it between the two looks, or it leads itself. */
bool checkup_is_heard(const struct checkup *checkup, raft_node_id id);
/* Returns true if the leader has had no contact with the member for CHECKUP_LOST_MS. */
bool checkup_may_be_lost(const struct checkup *checkup, raft_node_id id);
/* It answers, but its data directory is not the one that the configuration counts. */
bool checkup_has_lost_disk(const struct checkup *checkup, const struct checkup_node *node);
/* It answers as the member that it is: not as one that waits, was removed or has lost its disk. */
bool checkup_takes_part(const struct checkup *checkup, const struct checkup_node *node);
/* Returns true if the member's process does not run, as far as this node can detect. */
bool checkup_is_stopped(const struct checkup *checkup, const struct checkup_node *node);
/* Returns true if the voters that can acknowledge writes are a majority without `patient`, as its replacement requires. */
bool checkup_is_replaceable(const struct checkup *checkup, const struct checkup_node *patient);
/* Returns the voter with the newest log among those that respond, or else this node. */
raft_node_id checkup_find_survivor(const struct checkup *checkup);
/* Returns the voter whose removal costs least: one that is down, or else the last follower. */
raft_node_id checkup_find_spare_voter(const struct checkup *checkup);
/* Returns a member that leads and cannot call this node, or NULL. */
const struct checkup_node *checkup_find_blocked_leader(const struct checkup *checkup);
/* Returns the URL at which the caller of the doctor reaches the node, or its peer URL if that is unknown. */
const char *checkup_client_url(const struct checkup_node *node);
/* Where --join of node `id` finds a member, best the leader. */
const char *checkup_join_url(const struct checkup *checkup, raft_node_id id);
struct checkup_voters {
    size_t all;
    size_t majority; /* So many of them are. */
    size_t here;     /* Take part. */
    size_t lost;     /* Answer, and have lost their disks. */
    size_t elsewhere;
    size_t refusing;     /* Run, but refuse a token or certificate, or theirs is refused. */
    size_t without_name; /* Do not answer, because of that. */
    size_t without_way;
    bool more_to_come; /* A restored cluster waits for the others of its list. */
};
struct checkup_voters checkup_voters(const struct checkup *checkup);
void checkup_cluster(const struct checkup *checkup, struct checkup_findings *findings);  /* Leader, voters, versions. */
void checkup_contacts(const struct checkup *checkup, struct checkup_findings *findings); /* Who reaches whom. */
void checkup_nodes(const struct checkup *checkup, struct checkup_findings *findings);    /* Each by itself. */
void checkup_removed(const struct checkup *checkup, const struct checkup_node *node, struct checkup_findings *findings);
/* Returns the advice that removes the cause of a node's lost file, or "" if the cause is unknown. */
const char *checkup_describe_undo(const struct checkup_node *node);
void checkup_unstarted(const struct checkup *checkup, struct checkup_findings *findings);
/* Advises to replace a member that has lost its data, for nodes that run with etcd's options. */
void checkup_advise_adding_again(const struct checkup_node *node, struct checkup_finding *found);
void checkup_machine(const struct checkup *checkup, struct checkup_findings *findings);
void checkup_operations(const struct checkup *checkup, struct checkup_findings *findings);
struct checkup_culprit {
    const struct checkup_node *node;
    const struct checkup_operation *operation;
};
/* Returns the node and the operation with the most incidents of that kind, or NULLs if none has had a recent one. Unless
 * `only` is NULL, considers only that operation. */
struct checkup_culprit checkup_find_culprit(const struct checkup *checkup, enum operation_incident_kind kind,
                                            const struct checkup_operation *only);
void checkup_clocks(const struct checkup *checkup, struct checkup_findings *findings);
void checkup_clients(const struct checkup *checkup, struct checkup_findings *findings);
void checkup_limits(const struct checkup *checkup, struct checkup_findings *findings);
/* Call it last, since it leaves out the symptoms of other findings. */
void checkup_troubles(const struct checkup *checkup, struct checkup_findings *findings);

/* -- Advice -- */

bool checkup_is_under_compose(const struct checkup *checkup);
bool checkup_is_under_helm(const struct checkup *checkup);
/* Returns true if the manager's commands name the node, so that the operator need not be on its machine. */
bool checkup_has_remote_commands(const struct checkup *checkup);
/* Under Helm, replaces the advice of a finding if it does not suit the chart. */
void checkup_advise_for_helm(const struct checkup *checkup, struct checkup_finding *found);
/* With a bundle, replaces the advice of a finding if it would bypass raftd-bundle or raftd-node. */
void checkup_advise_for_bundle(const struct checkup *checkup, struct checkup_finding *found);
/* Replaces the first occurrence of a phrase in a text, if there is one. */
void checkup_replace_phrase(char text[CHECKUP_TEXT_SIZE], const char *phrase, const char *replacement);
/* Returns the formatted command. */
struct service_command checkup_format_command(enum service_form form, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns the command that performs an action on a node. */
struct service_command checkup_command_for(const struct checkup *checkup, raft_node_id id, enum service_action action);
/* Returns the command that performs an action on the node of a finding. */
struct service_command checkup_command(const struct checkup *checkup, const struct checkup_finding *found,
                                       enum service_action action);
/* Returns the formatted command, or with remote commands the one that runs `program` in the container of node `id`. */
struct service_command checkup_choose_command(const struct checkup *checkup, raft_node_id id, const char *program,
                                              const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Returns the command that shows the findings of node `id`, which clients reach at `url`. */
struct service_command checkup_doctor_command(const struct checkup *checkup, raft_node_id id, const char *url);
/* Returns the command that starts other nodes. */
struct service_command checkup_start_command(const struct checkup *checkup, const raft_node_id *ids, size_t count);
struct checkup_flag {
    char text[COMMAND_LINE_VARIABLE_SIZE + sizeof "env.=true"];
};
/* Returns an option as the operator writes it: "--replace", or "RAFTD_REPLACE=true" under compose and beside etcd's
 * options. Under Helm, it is a value such as "env.RAFTD_MAX_STATE_BYTES". */
struct checkup_flag checkup_name_flag(const struct checkup *checkup, const char *name);
/* Under compose and Helm, replaces the flags in a text with the variables that the operator sets for them. */
void checkup_name_variables(const struct checkup *checkup, char *text, size_t capacity);

/* Each of these replaces the advice of a finding. */
void checkup_advise(struct checkup_finding *found, struct service_command command);
/* Advises a command, with words that state its purpose. */
void checkup_advise_step(const struct checkup *checkup, struct checkup_finding *found, const char *words,
                         struct service_command command);
/* Advises an action on the machine of the finding's node. */
void checkup_advise_there(const struct checkup *checkup, struct checkup_finding *found, enum service_action action);
/* Advises a tool of Linux that a container lacks, to be run on `place`. */
void checkup_advise_tool(const struct checkup *checkup, struct checkup_finding *found, const char *tool, const char *place);
/* Advises words without a command. */
void checkup_advise_text(struct checkup_finding *found, const char *format, ...) __attribute__((format(printf, 2, 3)));

#define CHECKUP_NO_COMMAND ((struct service_command){.form = SERVICE_WORDS})
/* Appends a step. `format` gives its words. */
void checkup_add_step(struct checkup_finding *found, unsigned flags, struct service_command command, const char *format,
                      ...) __attribute__((format(printf, 4, 5)));
/* Appends a further command to the last step. */
void checkup_add_command(struct checkup_finding *found, struct service_command command);
/* Makes the last step, which has only a command so far, depend on a condition. */
void checkup_add_condition(struct checkup_finding *found, const char *condition);
/* Appends a remark to the last step. A command belongs in a step of its own. */
void checkup_remark(struct checkup_finding *found, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Joins the steps into `command`, and adapts the options and URLs in both to the operator's shell. */
void checkup_finish_advice(const struct checkup *checkup, struct checkup_finding *found);

#endif
