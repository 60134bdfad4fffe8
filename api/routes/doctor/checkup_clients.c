/* The finding about requests that keep failing. Each node decides that for its own clients; the doctor only adds up. */
#include "api/routes/doctor/checkup.h"

#include <inttypes.h>
#include <string.h>

/* Returns the rate of this failure on all nodes. */
static double sum_rate(const struct checkup_clients *const *all, size_t count, const struct checkup_failure *failure) {
    double sum = 0;
    for (size_t i = 0; i < count; i++) {
        for (const struct checkup_failure *at = all[i]->failures; at < all[i]->failures + CLIENTS_LISTED_MAX; at++) {
            sum += strcmp(at->reason, failure->reason) == 0 ? at->per_second : 0;
        }
    }
    return sum;
}

/* Returns true for an error that an application gets in its normal work, such as a violated constraint, an expired lease or
 * a compacted revision. */
static bool is_application_error(const struct checkup_failure *failure) {
    return failure->status == 400 || failure->status == 404 || failure->status == 410 || failure->status == 422;
}

/* Returns true for a failure that a halted node causes: it is not ready, so requests wait, pile up and time out. */
static bool follows_from_halt(const struct checkup_failure *failure) {
    return failure->status == 429 || failure->status == 499 || failure->status == 503 || failure->status == 504;
}

/* Returns the most frequent failure, or one without a rate if there is none. */
static const struct checkup_failure *find_cause(const struct checkup_clients *const *all, size_t count,
                                                bool skips_application_errors) {
    static const struct checkup_failure none;
    const struct checkup_failure *cause = skips_application_errors ? &none : all[0]->failures;
    for (size_t i = 0; i < count; i++) {
        for (const struct checkup_failure *at = all[i]->failures; at < all[i]->failures + CLIENTS_LISTED_MAX; at++) {
            if (!(skips_application_errors && is_application_error(at)) &&
                sum_rate(all, count, at) > sum_rate(all, count, cause)) {
                cause = at;
            }
        }
    }
    return cause;
}

void checkup_clients(const struct checkup *checkup, struct checkup_findings *findings) {
    const struct checkup_clients *all[CHECKUP_NODES_MAX];
    size_t count = 0;
    const struct checkup_node *longest = NULL;
    double failed = 0;
    double total = 0;
    bool has_disk_error = false;
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (node->awaited || !checkup_is_ours(checkup, node)) {
            continue;
        }
        const struct checkup_clients *clients = all[count++] = &node->clients;
        has_disk_error |= node->files_deleted || node->disk_error[0] != '\0';
        failed += clients->failed_per_second;
        total += clients->failed_per_second + clients->served_per_second;
        if (clients->are_failing && (longest == NULL || clients->failing_ms > longest->clients.failing_ms)) {
            longest = node;
        }
    }
    if (longest == NULL) {
        return;
    }
    const bool is_most = 2 * failed >= total;
    /* An application's errors must not hide another failure, unless that is a stray request. */
    const double stray_per_second = 0.5 + (total / CLIENTS_TOLERATED_ONE_IN);
    const struct checkup_failure *cause = find_cause(all, count, true);
    if (is_most || sum_rate(all, count, cause) <= stray_per_second) {
        cause = find_cause(all, count, false);
    }
    /* The finding about the node has the cure. */
    if (((longest->is_halted || longest->is_service_down || longest->contradicted_at != 0) && follows_from_halt(cause)) ||
        (has_disk_error && cause->status == 507)) {
        return;
    }
    struct checkup_finding *found = checkup_add(findings, &finding_clients_failing, 0);
    if (is_most) {
        found->severity = CHECKUP_PROBLEM;
    } else if (is_application_error(cause)) {
        found->severity = CHECKUP_HINT;
    }
    found->is_evident = found->severity != CHECKUP_HINT;
    checkup_say(found->summary, "%s requests fail: %" PRIu64 ", %s",
                failed >= 0.995 * total ? "all"
                : is_most               ? "most"
                                        : "some",
                cause->status, cause->reason);
    checkup_say(found->problem, "%s, for %" PRIu64 " s", found->summary, longest->clients.failing_ms / 1000);
    checkup_say(found->evidence, "%.2f of %.2f requests a second fail; it began on node %s", failed, total,
                longest->label.text);
    const struct checkup_culprit culprit = checkup_find_culprit(checkup, OPERATION_ERRORS, NULL);
    if (culprit.operation != NULL && culprit.operation->ago_ms <= longest->clients.failing_ms) {
        checkup_note(found, HAS_CULPRIT, true);
        checkup_say(found->facts.text, "%s", culprit.operation->title);
        found->facts.other = culprit.node->id;
    }
    found->facts.cause = (unsigned)cause->status;
    checkup_note(found, HAS_TOKENS, checkup->has_token_file);
    checkup_note(found, HAS_AUDIT_LOG, checkup->has_audit_log);
    checkup_note(found, RUNS_SERVICE, longest->is_service);
}
