/* The table of the doctor's findings. `make docs` writes docs/findings.md from its headings, rows and comments. A row's
 * comment states when the finding is reported. */
#ifndef RAFTD_FINDINGS_H
#define RAFTD_FINDINGS_H

enum checkup_severity { CHECKUP_HINT, CHECKUP_WARNING, CHECKUP_PROBLEM };

struct finding_kind {
    const char *code;               /* Stable, for programs. */
    enum checkup_severity severity; /* The lowest one, if the row's comment names another. */
};

/* -- Leader and voters -- */

/* The node that runs the checks has no leader. After 5 minutes, the advice for stopped voters includes `raftd recover`. */
static const struct finding_kind finding_no_leader = {"no_leader", CHECKUP_PROBLEM};
/* The leader has changed more than three times within 15 minutes. Requested transfers do not count. */
static const struct finding_kind finding_leader_changes = {"leader_changes", CHECKUP_WARNING};
/* The cluster has only one voter. */
static const struct finding_kind finding_one_voter = {"one_voter", CHECKUP_WARNING};
/* The cluster has an even number of voters. */
static const struct finding_kind finding_even_voters = {"even_voters", CHECKUP_WARNING};

/* -- Members and network -- */

/* A member responds to no other. If its host name does not resolve, it is probably a stopped container: start it. If it is
 * running, check DNS. After 5 minutes of silence, the advice includes its removal. */
static const struct finding_kind finding_member_silent = {"member_silent", CHECKUP_PROBLEM};
/* A node runs, but rejects another node's token or certificate, or another node rejects its own. */
static const struct finding_kind finding_refused = {"refused", CHECKUP_PROBLEM};
/* A node runs, but no other node reaches it at its `--advertise` URL, or the leader cannot call its new one. */
static const struct finding_kind finding_advertise_unreachable = {"advertise_unreachable", CHECKUP_PROBLEM};
/* The node listens on a host name that resolves to a loopback address, so no other machine can reach it. */
static const struct finding_kind finding_loopback_name = {"loopback_name", CHECKUP_HINT};
/* The node knows no leader and listens only on a loopback address, but its member list names other hosts. */
static const struct finding_kind finding_loopback_listener = {"loopback_listener", CHECKUP_WARNING};
/* A node's lookups of a member's host name fail, or take 1 s or more. It still reaches the last known address. */
static const struct finding_kind finding_name_lookup = {"name_lookup", CHECKUP_WARNING};
/* Some nodes do not reach a member. */
static const struct finding_kind finding_partly_unreachable = {"partly_unreachable", CHECKUP_PROBLEM};
/* A member can be reached, but the leader has had no contact with it for 10 s. */
static const struct finding_kind finding_member_without_contact = {"member_without_contact", CHECKUP_PROBLEM};
/* A member's address leads to another node or another cluster. */
static const struct finding_kind finding_other_cluster = {"other_cluster", CHECKUP_PROBLEM};
/* A member came back with an empty data directory, or with another one. */
static const struct finding_kind finding_lost_disk = {"lost_disk", CHECKUP_PROBLEM};
/* A node belongs to no cluster yet, or nodes of a restored cluster's list are missing. */
static const struct finding_kind finding_waiting = {"waiting", CHECKUP_PROBLEM};
/* A removed node still runs. */
static const struct finding_kind finding_removed = {"removed", CHECKUP_WARNING};
/* A log lacks entries that the node had acknowledged. Its data directory is an older copy, or two processes run on copies
 * of one directory. */
static const struct finding_kind finding_forgot_entries = {"forgot_entries", CHECKUP_PROBLEM};
/* A member was added, and its process has not started. */
static const struct finding_kind finding_member_unstarted = {"member_unstarted", CHECKUP_HINT};
/* A new node was started with a longer `--cluster` list, so it stays outside. It needs `--join` instead. */
static const struct finding_kind finding_not_added = {"not_added", CHECKUP_HINT};
/* A voter lags, and has made no progress within one second. */
static const struct finding_kind finding_voter_stuck = {"voter_stuck", CHECKUP_WARNING};
/* A learner lags, and has made no progress within one second. */
static const struct finding_kind finding_learner_stuck = {"learner_stuck", CHECKUP_WARNING};
/* A member has lagged by more than 10,000 entries for 5 minutes. */
static const struct finding_kind finding_member_behind = {"member_behind", CHECKUP_WARNING};
/* `/readyz` of a node has failed for 2 minutes, and no other problem explains it. */
static const struct finding_kind finding_not_ready = {"not_ready", CHECKUP_WARNING};

/* -- Disk and state -- */

/* A disk has completed no write for an election timeout. */
static const struct finding_kind finding_disk_stalled = {"disk_stalled", CHECKUP_PROBLEM};
/* Within 2 minutes, a disk has stalled, or a write took more than a second. */
static const struct finding_kind finding_disk_paused = {"disk_paused", CHECKUP_HINT};
/* Of the last 1,024 writes to a disk (at least 100), one in 100 took more than 100 ms. */
static const struct finding_kind finding_disk_slow = {"disk_slow", CHECKUP_WARNING};
/* A disk has no space for commands. */
static const struct finding_kind finding_disk_full = {"disk_full", CHECKUP_PROBLEM};
/* Less than 256 MiB of a disk is free, or less than raftd already uses there. */
static const struct finding_kind finding_disk_nearly_full = {"disk_nearly_full", CHECKUP_WARNING};
/* For 15 minutes, a disk has been filling at a rate that leaves it 6 hours. It is a hint once the rate has dropped. */
static const struct finding_kind finding_disk_filling = {"disk_filling", CHECKUP_WARNING};
/* A running node has [lost a file](troubleshooting.md#files-were-deleted) that it needs to start. Take a backup now. */
static const struct finding_kind finding_files_deleted = {"files_deleted", CHECKUP_PROBLEM};
/* Within 24 hours, a node has repaired such a loss. */
static const struct finding_kind finding_files_repaired = {"files_repaired", CHECKUP_WARNING};
/* A [backup](backup.md) has failed within 15 minutes. It is a hint once a later one has succeeded. */
static const struct finding_kind finding_backup_failed = {"backup_failed", CHECKUP_WARNING};
/* A snapshot has failed within an hour. It is a hint once a later one has succeeded. */
static const struct finding_kind finding_snapshot_failed = {"snapshot_failed", CHECKUP_WARNING};
/* The state has reached the [quota](limits.md#quota) of the leader, or else that of the node with the lowest quota. */
static const struct finding_kind finding_state_full = {"state_full", CHECKUP_PROBLEM};
/* The state has reached 80 % of that quota. */
static const struct finding_kind finding_state_nearly_full = {"state_nearly_full", CHECKUP_WARNING};
/* A node has [doubled its default quota](upgrade.md#notes-on-older-versions) for a state that was stored without it. */
static const struct finding_kind finding_quota_extended = {"quota_extended", CHECKUP_WARNING};
/* There are so many [idempotency keys](limits.md#idempotency-keys-and-sessions) that they last less than five minutes. */
static const struct finding_kind finding_idempotency_keys_dropped = {"idempotency_keys_dropped", CHECKUP_WARNING};

/* -- The state machine -- */

/* The [state machine keeps failing](troubleshooting.md#when-your-state-machine-fails), so a node applies nothing. Nodes
 * that are halted at the same entry share one finding. */
static const struct finding_kind finding_halted = {"halted", CHECKUP_PROBLEM};
/* The state machine has failed since a node started, and the node has rebuilt its state or is doing so. */
static const struct finding_kind finding_machine_failed = {"machine_failed", CHECKUP_WARNING};
/* Since a node started, a replay of its log gave other results than the first run. The state machine is not deterministic,
 * or [was changed](upgrade.md#change-your-state-machine) without a new version. */
static const struct finding_kind finding_replay_differs = {"replay_differs", CHECKUP_WARNING};
/* The [state of a node differs](troubleshooting.md#when-a-nodes-state-differs) from that of the majority. */
static const struct finding_kind finding_diverged = {"diverged", CHECKUP_PROBLEM};
/* Since a node started, its state has differed and was repaired. */
static const struct finding_kind finding_repaired = {"repaired", CHECKUP_WARNING};
/* States differ, and no majority agrees on one. */
static const struct finding_kind finding_divergence_alarm = {"divergence_alarm", CHECKUP_PROBLEM};

/* -- Tokens and TLS -- */

/* A certificate expires within 14 days. Within one day, it is a problem. */
static const struct finding_kind finding_certificate_expires = {"certificate_expires", CHECKUP_WARNING};
/* A [token](tokens.md) in a node's token file has fewer than 16 characters. */
static const struct finding_kind finding_short_token = {"short_token", CHECKUP_WARNING};
/* A name in a node's token file resembles a restriction, such as `prefix=x/`, but only the role counts. */
static const struct finding_kind finding_token_name_restriction = {"token_name_restriction", CHECKUP_WARNING};
/* A prefix in a node's token file resembles a pattern or a list, such as `write:a*`, but is taken literally. */
static const struct finding_kind finding_token_prefix_literal = {"token_prefix_literal", CHECKUP_WARNING};
/* A node accepts requests without a token: turning on [tokens](tokens.md) is not finished. */
static const struct finding_kind finding_tokens_optional = {"tokens_optional", CHECKUP_WARNING};
/* A node accepts connections without TLS: turning on [TLS](tls.md) is not finished. */
static const struct finding_kind finding_tls_optional = {"tls_optional", CHECKUP_WARNING};
/* Lines of the audit log were lost within 10 minutes. */
static const struct finding_kind finding_audit_failed = {"audit_failed", CHECKUP_PROBLEM};

/* -- Options and versions -- */

/* A node has a [setting that cannot work](options.md#settings-that-cannot-work). */
static const struct finding_kind finding_bad_setting = {"bad_setting", CHECKUP_HINT};
/* Nodes run different versions: an upgrade is not finished. */
static const struct finding_kind finding_mixed_versions = {"mixed_versions", CHECKUP_WARNING};
/* Nodes run different versions of [your state machine](upgrade.md#change-your-state-machine) or of
 * [SQLite](upgrade.md#upgrade-the-system-under-sqlite). */
static const struct finding_kind finding_mixed_machines = {"mixed_machine_versions", CHECKUP_WARNING};
/* A node [waits for another member's state](upgrade.md#if-a-node-stays-suspended), because the state machine has changed.
 */
static const struct finding_kind finding_suspended = {"suspended", CHECKUP_PROBLEM};
/* A node runs an older version than others, so an upgrade cannot be finished. */
static const struct finding_kind finding_level_too_low = {"level_too_low", CHECKUP_WARNING};
/* All members run the new version, and `raftctl upgrade` can finish the upgrade. */
static const struct finding_kind finding_upgrade_unfinished = {"upgrade_unfinished", CHECKUP_HINT};

/* -- Clients and clocks -- */

/* Requests of clients [keep failing](metrics.md#failing-clients). It is a problem if at least half of all requests fail.
 * Otherwise it is a hint if they are the application's own errors: 400, 404, 410 or 422. */
static const struct finding_kind finding_clients_failing = {"clients_failing", CHECKUP_WARNING};
/* A [limit](limits.md) has turned a client away within 15 minutes. It is a warning during the first minute if the node was
 * at its capacity. */
static const struct finding_kind finding_limit_hit = {"limit_hit", CHECKUP_HINT};
/* A node has used 80 % of its file descriptors for 5 minutes. */
static const struct finding_kind finding_few_descriptors = {"few_descriptors", CHECKUP_WARNING};
/* A clock runs at least 1 % too fast or too slow. From 5 % on, half of what `lease` reads allow, it is a problem. */
static const struct finding_kind finding_clock_drift = {"clock_drift", CHECKUP_WARNING};
/* The time of day on two nodes differs by more than 5 s. */
static const struct finding_kind finding_wall_clock = {"wall_clock", CHECKUP_HINT};

/* -- With etcd's options -- */

/* A member runs at another peer URL than the member list has. */
static const struct finding_kind finding_member_moved = {"member_moved", CHECKUP_PROBLEM};
/* A node has a port that other machines can use without a token or certificate. */
static const struct finding_kind finding_open_port = {"open_port", CHECKUP_WARNING};

#endif
