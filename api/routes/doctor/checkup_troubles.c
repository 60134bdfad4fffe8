/* The findings for the conditions that each node tracks over time (api/metrics/troubles.h). */
#include "api/routes/doctor/checkup.h"

static const struct wording {
    const char *problem; /* Follows the node's name. */
    bool is_symptom;     /* Left out if another finding names a problem of the node or of the whole cluster. */
} wordings[TROUBLE_KINDS] = {
    [TROUBLE_BACKUP_FAILED] = {.problem = "has failed to write backups"},
    [TROUBLE_SNAPSHOT_FAILED] = {.problem = "has failed to write snapshots"},
    [TROUBLE_AUDIT_FAILED] = {.problem = "has lost lines of its audit log"},
    [TROUBLE_FILES_REPAIRED] = {.problem = "has repaired files that another program deleted or truncated"},
    [TROUBLE_DISK_FILLING] = {.problem = "will run out of disk space within six hours"},
    [TROUBLE_FEW_DESCRIPTORS] = {.problem = "is running out of file descriptors"},
    [TROUBLE_DISK_PAUSED] = {.problem = "has waited for its disk within the last two minutes", .is_symptom = true},
    [TROUBLE_MEMBER_BEHIND] = {.problem = "has been far behind the leader for five minutes", .is_symptom = true},
    [TROUBLE_NOT_READY] = {.problem = "has not been ready for two minutes", .is_symptom = true},
    [TROUBLE_TOKEN_FILE_INVALID] = {.problem = "cannot load all of its token file, so it rejects some or all clients"},
};

static bool has_problem(const struct checkup_findings *findings, raft_node_id id) {
    for (size_t i = 0; i < findings->count; i++) {
        const struct checkup_finding *found = &findings->list[i];
        if (found->severity == CHECKUP_PROBLEM && (found->node == id || found->node == 0)) {
            return true;
        }
    }
    return false;
}

static void report_trouble(const struct checkup *checkup, const struct checkup_node *node, enum trouble_kind kind,
                           struct checkup_findings *findings) {
    const struct checkup_trouble *trouble = &node->troubles[kind];
    const struct wording *wording = &wordings[kind];
    const raft_node_id id = trouble->peer != 0 ? trouble->peer : node->id;
    if (trouble->detail[0] == '\0' || (wording->is_symptom && has_problem(findings, id))) {
        return;
    }
    struct checkup_finding *found = checkup_add(findings, troubles_get_finding(kind), id);
    const bool has_succeeded = trouble->is_over && kind != TROUBLE_DISK_FILLING;
    const char *relief = has_succeeded ? ", but the last one succeeded"
                                       : " at the last hour's rate, which has since dropped, or is that of its own log";
    checkup_say(found->problem, "node %s %s%s", checkup_label(checkup, id).text, wording->problem,
                trouble->is_over ? relief : "");
    checkup_say(found->evidence, "%s", trouble->detail);
    if (trouble->is_over) {
        found->severity = CHECKUP_HINT;
    }
    checkup_note(found, HAS_RECOVERED, has_succeeded);
}

/* Reports at once that no node is ready, unless another finding has the cause. A single node gets time to catch up. */
static void check_readiness(const struct checkup *checkup, struct checkup_findings *findings) {
    const struct checkup_node *example = NULL;
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (!checkup_takes_part(checkup, node)) {
            continue;
        }
        if (node->was_ready || has_problem(findings, node->id)) {
            return;
        }
        example = example == NULL || node->id == checkup->leader ? node : example;
    }
    if (example != NULL) {
        struct checkup_finding *found = checkup_add(findings, &finding_not_ready, 0);
        found->severity = CHECKUP_PROBLEM;
        checkup_say(found->problem, "no node is ready");
        checkup_say(found->evidence, "node %s: %s", example->label.text, example->why_not_ready);
        checkup_note(found, NONE_READY, true);
    }
}

void checkup_troubles(const struct checkup *checkup, struct checkup_findings *findings) {
    check_readiness(checkup, findings);
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (node->awaited || !checkup_is_ours(checkup, node)) {
            continue;
        }
        for (enum trouble_kind kind = 0; kind < TROUBLE_KINDS; kind++) {
            report_trouble(checkup, node, kind, findings);
        }
    }
}
