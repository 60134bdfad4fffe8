/* The hints about a service's code: operations that fail or are slow, and nodes whose sources differ. */
#include "api/routes/doctor/checkup.h"

#include "server/base/text.h"

#include <inttypes.h>
#include <string.h>

static bool has_status(const struct checkup *checkup, const struct checkup_node *node) {
    return !node->awaited && checkup_is_ours(checkup, node);
}

/* -- Operations -- */

static bool is_same_operation(const struct checkup_operation *left, const struct checkup_operation *right) {
    return strcmp(left->title, right->title) == 0;
}

struct checkup_culprit checkup_find_culprit(const struct checkup *checkup, enum operation_incident_kind kind,
                                            const struct checkup_operation *only) {
    struct checkup_culprit culprit = {0};
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        for (size_t i = 0; has_status(checkup, node) && i < CHECKUP_OPERATIONS_MAX; i++) {
            const struct checkup_operation *operation = &node->operations[kind][i];
            if (operation->count > (culprit.operation != NULL ? culprit.operation->count : 0) &&
                (only == NULL || (is_same_operation(operation, only) && !operation->is_invalid))) {
                culprit = (struct checkup_culprit){node, operation};
            }
        }
    }
    return culprit;
}

static void report_incidents(struct checkup_culprit culprit, enum operation_incident_kind kind,
                             struct checkup_findings *findings) {
    static const struct {
        const struct finding_kind *finding;
        const char *problem;
    } forms[] = {
        [OPERATION_ERRORS] = {&finding_operation_fails, "fails"},
        [OPERATION_DELAYS] = {&finding_operation_slow, "keeps other requests waiting"},
        [OPERATION_TIMER_REFUSALS] = {&finding_timer_refused, "has ended a timer with a refusal"},
        [OPERATION_WATCH_DELAYS] = {&finding_watches_slow, "keeps other watches waiting"},
    };
    const struct checkup_operation *operation = culprit.operation;
    struct checkup_finding *found = checkup_add(findings, forms[kind].finding, culprit.node->id);
    checkup_say(found->problem, "on node %s, %s %s", culprit.node->label.text, operation->title, forms[kind].problem);
    checkup_say(found->evidence, "%" PRIu64 " since the node started; the last, %" PRIu64 " s ago: %s", operation->count,
                operation->ago_ms / 1000, operation->message);
}

/* Reports each operation once, for the node that has counted the most. */
static void check_operations(const struct checkup *checkup, const struct checkup_node *node,
                             struct checkup_findings *findings) {
    for (enum operation_incident_kind kind = 0; kind < OPERATION_INCIDENT_KINDS; kind++) {
        for (size_t i = 0; i < CHECKUP_OPERATIONS_MAX; i++) {
            const struct checkup_operation *operation = &node->operations[kind][i];
            const struct checkup_culprit culprit = checkup_find_culprit(checkup, kind, operation);
            if (culprit.operation == operation) {
                report_incidents(culprit, kind, findings);
            }
        }
    }
}

/* -- Sources -- */

/* A node that reports no hash is no evidence of anything. */
static void check_sources(const struct checkup *checkup, struct checkup_findings *findings) {
    const char *first = NULL;
    bool is_mixed = false;
    char list[CHECKUP_TEXT_SIZE] = "";
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        if (!has_status(checkup, node) || node->sources[0] == '\0') {
            continue;
        }
        text_append(list, sizeof list, "%snode %s: %s", first != NULL ? "; " : "", node->label.text, node->sources);
        first = first != NULL ? first : node->sources;
        is_mixed |= strcmp(node->sources, first) != 0;
    }
    if (is_mixed) {
        struct checkup_finding *found = checkup_add(findings, &finding_mixed_sources, 0);
        checkup_say(found->problem, "the service's processes run different code, so results may depend on the node");
        checkup_say(found->evidence, "%s", list);
    }
}

void checkup_operations(const struct checkup *checkup, struct checkup_findings *findings) {
    for (const struct checkup_node *node = checkup->nodes; node < checkup->nodes + checkup->count; node++) {
        check_operations(checkup, node, findings);
    }
    check_sources(checkup, findings);
}
