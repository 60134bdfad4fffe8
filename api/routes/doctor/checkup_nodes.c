#include "api/routes/doctor/checkup.h"

#include "storage/directory.h"
#include "storage/inodes.h"
#include "storage/space.h"

#include "server/base/url.h"
#include "server/options/option_value.h"

#include <inttypes.h>
#include <string.h>

/* -- Nodes outside the cluster -- */

void checkup_removed(const struct checkup *checkup, const struct checkup_node *node, struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, &finding_removed, node->id);
    checkup_say(found->problem, "node %s was removed from its cluster and still runs", node->label.text);
    bool alone = checkup_voters(checkup).here == 0;
    checkup_say(found->evidence, "its role is removed%s", alone ? ", and no member responds" : "");
}

static void report_lost_disk(const struct checkup *checkup, const struct checkup_node *node,
                             struct checkup_findings *findings) {
    const struct checkup_voters voters = checkup_voters(checkup);
    const bool is_empty = node->cluster_id[0] == '\0';
    struct checkup_finding *found = checkup_add(findings, &finding_lost_disk, node->id);
    checkup_say(found->problem, "node %s has lost its data%s", node->label.text,
                is_empty ? "" : ", or has another data directory");
    checkup_say(found->evidence, "its data directory has instance ID %s, but the configuration has %s: it must not vote",
                node->said_incarnation, node->incarnation);
    checkup_note(found, FEW_VOTERS, voters.here < voters.majority);
}

static void list_awaited_nodes(const struct checkup_wait *wait, struct checkup_finding *found) {
    found->facts.listed_count = wait->count;
    memcpy(found->facts.listed, wait->ids, sizeof wait->ids);
}

static void report_waiting(const struct checkup *checkup, const struct checkup_node *node,
                           struct checkup_findings *findings) {
    const struct checkup_wait *wait = &node->wait;
    const bool is_kept_out = wait->remedy[0] != '\0';
    struct checkup_finding *found = checkup_add(findings, &finding_waiting, node->id);
    checkup_say(found->problem, "node %s %s", node->label.text,
                wait->needs_replace ? "has lost its data" : "is in no cluster yet");
    checkup_say(found->evidence, "%s%s", is_kept_out ? "" : "it waits for ",
                node->waits_for[0] != '\0' ? node->waits_for : "others");
    found->facts.cause = wait->lacks_leader && wait->member != 0 ? CLUSTER_LEADERLESS
                         : is_kept_out                           ? KEPT_OUT
                         : wait->count > 0                       ? AWAITS_FOUNDERS
                                                                 : AWAITS_UNKNOWN;
    found->facts.other = wait->member;
    memcpy(found->facts.url, wait->member_url, sizeof found->facts.url);
    checkup_say(found->facts.text, "%s", wait->remedy);
    list_awaited_nodes(wait, found);
    const struct checkup_voters voters = checkup_voters(checkup);
    const bool has_cluster = checkup->cluster_id[0] != '\0'; /* An empty node knows no voters, so it cannot count them. */
    checkup_note(found, DISK_REPLACED, wait->needs_replace);
    checkup_note(found, CONTACT_EMPTY, wait->has_empty_contact && !has_cluster);
    checkup_note(found, FEW_VOTERS, has_cluster && voters.here < voters.majority);
}

/* Reports the nodes that a restored or recovered cluster still waits for. */
static void report_missing_nodes(const struct checkup_node *node, struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, &finding_waiting, node->id);
    checkup_say(found->problem, "node %s waits for nodes of its --cluster list that are not in the cluster yet",
                node->label.text);
    checkup_say(found->evidence, "%s", node->waits_for);
    found->facts.cause = AWAITS_RESTORED;
    list_awaited_nodes(&node->wait, found);
    checkup_note(found, LEARNER, !node->voter);
    checkup_note(found, NEEDS_MORE, node->wait.count > 0);
}

static void check_membership(const struct checkup *checkup, const struct checkup_node *node,
                             struct checkup_findings *findings) {
    if (checkup_has_lost_disk(checkup, node)) {
        report_lost_disk(checkup, node, findings);
    } else if (strcmp(node->role, "waiting") == 0) {
        report_waiting(checkup, node, findings);
    } else if (strcmp(node->role, "removed") == 0) {
        checkup_removed(checkup, node, findings);
    } else if (node->waits_for[0] != '\0') {
        report_missing_nodes(node, findings);
    }
}

static void check_outsider(const struct checkup *checkup, struct checkup_findings *findings) {
    if (checkup->outsider != 0) {
        struct checkup_finding *found = checkup_add(findings, &finding_not_added, 0);
        checkup_say(found->problem, "node %" PRIu64 " runs, but is not a member", checkup->outsider);
        checkup_say(found->evidence, "it was started with a list in %s, which only creates a new cluster",
                    checkup_name_flag(checkup, "cluster").text);
        found->facts.other = checkup->outsider;
    }
}

static void check_unstarted(const struct checkup *checkup, struct checkup_findings *findings) {
    for (size_t i = 0; i < checkup->unstarted_count; i++) {
        const struct checkup_unstarted *member = &checkup->unstarted[i];
        struct checkup_finding *found = checkup_add(findings, &finding_member_unstarted, member->id);
        checkup_say(found->problem, "node %" PRIu64 " was added, and has not started", member->id);
        checkup_say(found->evidence, "no node at %s has joined yet; until then, it is in no majority", member->url);
    }
}

/* -- Disks -- */

static void check_disk_speed(const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->stalled) {
        struct checkup_finding *found = checkup_add(findings, &finding_disk_stalled, node->id);
        checkup_say(found->problem, "the disk of node %s does not respond", node->label.text);
        checkup_say(found->evidence,
                    "a write has taken %" PRIu64
                    " ms so far, or one did recently; meanwhile, the node leads only if no other can",
                    node->oldest_write_ms);
    } else if (node->write_p99_ms > CHECKUP_SLOW_WRITE_MS && node->write_count >= CHECKUP_WRITES_MIN) {
        struct checkup_finding *found = checkup_add(findings, &finding_disk_slow, node->id);
        checkup_say(found->problem, "the disk of node %s is slow", node->label.text);
        checkup_say(found->evidence,
                    "1 in 100 of its recent synced writes took %.0f ms or longer (limit: %d ms); %" PRIu64 " writes "
                    "since it started",
                    node->write_p99_ms, CHECKUP_SLOW_WRITE_MS, node->write_count);
    }
}

static bool has_lost_directory(const struct checkup_node *node) {
    return strcmp(node->lost_file, DIRECTORY_DATABASE) == 0 || strcmp(node->lost_file, DIRECTORY_SNAPSHOTS) == 0;
}

static void check_files(const struct checkup *checkup, const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->files_deleted) {
        struct checkup_finding *found = checkup_add(findings, &finding_files_deleted, node->id);
        checkup_say(found->problem, "node %s has lost files that it needs to start: do NOT restart it", node->label.text);
        checkup_say(found->evidence, "%s in its data directory %s", node->lost_file,
                    storage_describe_loss(node->lost_file));
        found->facts.cause = strcmp(node->lost_file, DIRECTORY_LOCK) == 0 ? LOCK_LOST
                             : has_lost_directory(node)                   ? DIRECTORY_LOST
                                                                          : 0;
        checkup_say(found->facts.text, "%s", has_lost_directory(node) ? "otherwise" : "then");
        checkup_note(found, DISPENSABLE, checkup_is_replaceable(checkup, node));
    } else if (node->disk_error[0] != '\0') {
        struct checkup_finding *found = checkup_add(findings, &finding_disk_unwritable, node->id);
        checkup_say(found->problem, "node %s cannot write to its data directory: %s", node->label.text, node->disk_error);
        checkup_say(found->evidence, "it cannot create the file " BALLAST_NAME " there, although the disk has space");
    }
}

static void check_disk_space(const struct checkup_node *node, struct checkup_findings *findings) {
    uint64_t wanted = node->storage_bytes > CHECKUP_FREE_BYTES ? node->storage_bytes : (uint64_t)CHECKUP_FREE_BYTES;
    const uint64_t mib = 1024 * 1024;
    if (node->lacks_inodes) {
        struct checkup_finding *found = checkup_add(findings, &finding_disk_full, node->id);
        checkup_say(found->problem, "the disk of node %s has run out of inodes", node->label.text);
        checkup_say(found->evidence, "%" PRIu64 " MiB are free, but it has too many files; %d free inodes are enough",
                    node->free_bytes / mib, INODES_KEPT + INODES_RESERVE + (2 * INODES_SLACK));
        checkup_note(found, LACKS_INODES, true);
    } else if (node->full) {
        struct checkup_finding *found = checkup_add(findings, &finding_disk_full, node->id);
        checkup_say(found->problem, "the disk of node %s has no space for commands", node->label.text);
        /* This much is enough for a disk of any size, with or without the ballast. */
        const uint64_t enough = SPACE_BALLAST_BYTES + SPACE_KEPT_BYTES + 2 * SPACE_SLACK_BYTES;
        checkup_say(found->evidence,
                    "%" PRIu64 " MiB are free, %" PRIu64 " MiB are enough; raftd uses %" PRIu64 " MiB there",
                    node->free_bytes == UINT64_MAX ? 0 : node->free_bytes / mib, enough / mib, node->storage_bytes / mib);
    } else if (node->free_bytes != UINT64_MAX && node->free_bytes < wanted) {
        struct checkup_finding *found = checkup_add(findings, &finding_disk_nearly_full, node->id);
        checkup_say(found->problem, "the disk of node %s is nearly full", node->label.text);
        checkup_say(found->evidence,
                    "%" PRIu64 " MiB are free; wanted: %" PRIu64 " MiB (as much as raftd uses there, at least %d MiB)",
                    node->free_bytes / mib, wanted / mib, CHECKUP_FREE_BYTES / (1024 * 1024));
    }
}

/* -- State, certificate -- */

static double quota_share(const struct checkup_node *node) {
    return node->state_nearly_full && node->state_max_bytes > 0 ? (double)node->state_bytes / (double)node->state_max_bytes
                                                                : 0;
}

/* All nodes have the same state, so there is one finding. It is about the leader if that rejects writes, and otherwise
 * about the node that is closest to its quota. */
static void check_quota(const struct checkup *checkup, struct checkup_findings *findings) {
    const struct checkup_node *node = NULL;
    bool is_rejecting = false;
    for (size_t i = 0; i < checkup->count && !is_rejecting; i++) {
        const struct checkup_node *other = &checkup->nodes[i];
        double share = checkup_is_ours(checkup, other) ? quota_share(other) : 0;
        is_rejecting = other->id == checkup->leader && share >= 1;
        node = is_rejecting || share > (node == NULL ? 0 : quota_share(node)) ? other : node;
    }
    if (node == NULL) {
        return;
    }
    bool is_full = quota_share(node) >= 1;
    struct checkup_finding *found =
        checkup_add(findings, is_full ? &finding_state_full : &finding_state_nearly_full, node->id);
    found->is_evident = is_rejecting;
    if (is_rejecting) {
        checkup_say(found->problem, "the data has reached the quota: writes that add data are rejected");
    } else if (is_full) {
        checkup_say(found->problem, "the data has reached the quota of node %s, which will reject writes if it leads",
                    node->label.text);
    } else {
        checkup_say(found->problem, "the data is close to the quota");
    }
    bool is_small = node->state_max_bytes < (UINT64_C(1) << 20);
    double unit = is_small ? 1024 : 1024 * 1024;
    const char *name = is_small ? "KiB" : "MiB";
    checkup_say(found->evidence, "the state has %.1f %s, %.0f %% of %s (%.1f %s) on node %s",
                (double)node->state_bytes / unit, name, 100 * quota_share(node),
                checkup_name_flag(checkup, "max-state-bytes").text, (double)node->state_max_bytes / unit, name,
                node->label.text);
}

static void check_certificate(const struct checkup *checkup, const struct checkup_node *node,
                              struct checkup_findings *findings) {
    uint64_t expires_s = node->certificate_expires_s;
    uint64_t left_s = expires_s > checkup->now_s ? expires_s - checkup->now_s : 0;
    if (expires_s == 0 || left_s >= CHECKUP_EXPIRES_SOON_S) {
        return;
    }
    bool now = left_s < CHECKUP_EXPIRES_NOW_S;
    struct checkup_finding *found = checkup_add(findings, &finding_certificate_expires, node->id);
    found->severity = now ? CHECKUP_PROBLEM : found->severity;
    checkup_say(found->problem, "the certificate of node %s, or its authority's, %s", node->label.text,
                left_s == 0 ? "has expired" : "expires soon");
    checkup_say(found->evidence, "%" PRIu64 " hours are left", left_s / 3600);
}

static void check_tokens(const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->tokens_optional) {
        struct checkup_finding *found = checkup_add(findings, &finding_tokens_optional, node->id);
        checkup_say(found->problem, "node %s accepts requests without a token", node->label.text);
        checkup_say(found->evidence, "--tokens-optional is on; %" PRIu64 " requests since its start had none",
                    node->without_token);
    }
}

static void check_tls(const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->tls_optional) {
        struct checkup_finding *found = checkup_add(findings, &finding_tls_optional, node->id);
        checkup_say(found->problem, "node %s accepts connections without TLS", node->label.text);
        checkup_say(found->evidence, "--tls-optional is on; %" PRIu64 " connections since its start did not use TLS",
                    node->without_tls);
    }
}

static void check_open_ports(const struct checkup_node *node, struct checkup_findings *findings) {
    if (node->open_urls[0] != '\0') {
        struct checkup_finding *found = checkup_add(findings, &finding_open_port, node->id);
        checkup_say(found->problem, "anyone who reaches node %s can read and change all data", node->label.text);
        checkup_say(found->evidence, "open without a token or certificate: %s", node->open_urls);
    }
}

/* -- Progress -- */

/* Returns true if a follower has lost entries that it has acknowledged. That must not happen within a term: the leader does
 * not send them again, and would wait for ever. The leader's view is from the earlier round, so an entry in transit cannot
 * be mistaken for a lost one. */
static bool has_forgotten(const struct checkup *checkup, const struct checkup_node *node) {
    const struct checkup_peer *before = checkup_find_peer(checkup, 0, node->id);
    const struct checkup_peer *after = checkup_find_peer(checkup, 1, node->id);
    return before != NULL && after != NULL && after->match_index >= before->match_index && node->term != 0 &&
           node->term == checkup->peers_term[0] && node->last_index < before->match_index &&
           checkup_takes_part(checkup, node);
}

static void report_lost_entries(const struct checkup *checkup, const struct checkup_node *node,
                                struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, &finding_forgot_entries, node->id);
    checkup_say(found->problem, "node %s has forgotten entries: its data directory is an older copy, or a clone runs",
                node->label.text);
    checkup_say(found->evidence, "%s: its log ends at %" PRIu64 ", but in the same term it acknowledged up to %" PRIu64,
                node->url, node->last_index, checkup_find_peer(checkup, 0, node->id)->match_index);
    checkup_note(found, DISPENSABLE, checkup_is_replaceable(checkup, node));
}

static void report_contradiction(const struct checkup_node *node, struct checkup_findings *findings) {
    struct checkup_finding *found = checkup_add(findings, &finding_contradicted, node->id);
    checkup_say(found->problem,
                "node %s has committed entries that the leader lacks: older copies of data directories were put back",
                node->label.text);
    checkup_say(found->evidence,
                "the logs differ at entry %" PRIu64
                "; the node keeps its data, which may be the newer one, and serves only backups",
                node->contradicted_at);
}

/* Reports a member that is behind, and has made no progress in CHECKUP_APART_MS. Entries that were appended in that time do
 * not count. A disk that accepts no entries has its own finding.
 *
 * On a distant link, such a stall is normal, because new connections are slow at first. One percent of a snapshot can
 * take longer, too. So a learner is not reported while it is ready, and the leader judges the progress of a snapshot. */
static void check_progress(const struct checkup *checkup, const struct checkup_node *node,
                           struct checkup_findings *findings) {
    const struct checkup_peer *before = checkup_find_peer(checkup, 0, node->id);
    const struct checkup_peer *after = checkup_find_peer(checkup, 1, node->id);
    uint64_t last = checkup->leader_last_index;
    bool moves = before == NULL || after == NULL || before->match_index != after->match_index ||
                 before->snapshot_percent != after->snapshot_percent || after->snapshot_advances;
    const bool keeps_up = !node->voter && node->was_ready;
    if (moves || keeps_up || node->full || node->files_deleted || node->stalled || after->match_index >= last ||
        !checkup_takes_part(checkup, node)) {
        return;
    }
    const char *kind = node->voter ? "voter" : "learner";
    struct checkup_finding *found =
        checkup_add(findings, node->voter ? &finding_voter_stuck : &finding_learner_stuck, node->id);
    checkup_say(found->problem, "node %s, a %s, does not catch up%s", node->label.text, kind,
                node->promote ? ", so it is not promoted to voter" : "");
    checkup_say(found->evidence, "it has the log up to %" PRIu64 " of %" PRIu64 ", and made no progress in %d ms",
                after->match_index, last, CHECKUP_APART_MS);
    const struct url leader = url_split_string(checkup_join_url(checkup, node->id));
    struct options_address address;
    if (option_value_address(leader.authority.data, &address)) {
        checkup_say(found->facts.text, "%s", address.host);
        checkup_note(found, HAS_URL, true);
    }
}

void checkup_nodes(const struct checkup *checkup, struct checkup_findings *findings) {
    for (size_t i = 0; i < checkup->count; i++) {
        const struct checkup_node *node = &checkup->nodes[i];
        if (node->awaited || !checkup_is_ours(checkup, node)) { /* The node that waits for it reports the reason. */
            continue;
        }
        check_membership(checkup, node, findings);
        check_disk_speed(node, findings);
        check_files(checkup, node, findings);
        check_disk_space(node, findings);
        check_certificate(checkup, node, findings);
        check_tokens(node, findings);
        check_tls(node, findings);
        check_open_ports(node, findings);
        if (node->contradicted_at != 0) {
            report_contradiction(node, findings);
        } else if (has_forgotten(checkup, node)) {
            report_lost_entries(checkup, node, findings);
        } else if (!node->is_halted) {
            check_progress(checkup, node, findings);
        }
    }
    check_outsider(checkup, findings);
    check_unstarted(checkup, findings);
    check_quota(checkup, findings);
}
