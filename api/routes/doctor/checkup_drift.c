/* The finding about members whose token files differ (api/routes/drift.h).
 *
 * Without bundles, different files can be intended, so they are only a hint. With bundles they cannot, and the hint becomes
 * a warning once the change has had time to reach all machines. */
#include "api/routes/doctor/checkup.h"

#include "server/base/text.h"

#include <inttypes.h>
#include <stdio.h>

static void explain_omission(const struct drift_member *member, const struct drift *drift, struct checkup_finding *found) {
    const char *listed_host = bundle_record_find_host(&drift->reference->settings.bundle, member->id);
    text_append(found->problem, sizeof found->problem, ", and the newest bundle omits its machine");
    found->facts.cause = listed_host != NULL ? MACHINE_MOVES : MACHINE_OMITTED;
    if (listed_host != NULL) {
        checkup_say(found->facts.text, "%s", bundle_record_find_host(&member->settings.bundle, member->id));
        snprintf(found->facts.url, sizeof found->facts.url, "%s", listed_host);
    }
}

static struct checkup_finding *report_tokens(const struct checkup *checkup, const struct drift_member *member,
                                             const struct drift *drift, struct checkup_findings *findings) {
    const struct members_label other = checkup_label(checkup, drift->reference->id);
    struct checkup_finding *found = checkup_add(findings, &finding_tokens_differ, member->id);
    checkup_say(found->problem, "node %s has another token file than node %s", checkup_label(checkup, member->id).text,
                other.text);
    checkup_say(found->evidence,
                "it has loaded %zu tokens and certificate names, and node %s %zu; their roles count, but not their order",
                member->settings.tokens.count, other.text, drift->reference->settings.tokens.count);
    if (drift->is_omitted) {
        explain_omission(member, drift, found);
    } else if (member->settings.bundle.serial != 0) {
        found->facts.cause = BUNDLE_OUTDATED;
    }
    return found;
}

void checkup_drift(const struct checkup *checkup, struct checkup_findings *findings) {
    const struct drift_survey *survey = &checkup->survey;
    const uint64_t last_change_ms = drift_find_last_change_ms(survey);
    for (const struct drift_member *member = survey->members; member < survey->members + survey->count; member++) {
        const struct drift drift = drift_compare(survey, member);
        if (!drift.has_other_tokens) {
            continue;
        }
        struct checkup_finding *found = report_tokens(checkup, member, &drift, findings);
        if (last_change_ms < CHECKUP_ROLLOUT_MS) {
            text_append(found->evidence, sizeof found->evidence,
                        "; the last change was %" PRIu64 " s ago, and may still be in progress", last_change_ms / 1000);
        } else if (drift.is_omitted || member->settings.bundle.serial != 0) {
            found->severity = CHECKUP_WARNING;
        }
    }
}
