/* The findings about members that a change of the tokens, or a new bundle, has missed (api/routes/drift.h).
 *
 * Without bundles, different token files can be intended, so they are only a hint. With bundles they cannot, and the hint
 * becomes a warning once the change has had time to reach all machines. Another bundle with the same tokens stays a hint:
 * that member accepts no revoked token, so a script that checks the doctor's exit code has no reason to fail. */
#include "api/routes/doctor/checkup.h"

#include "server/base/shell_word.h"
#include "server/base/text.h"
#include "server/base/url.h"

#include <inttypes.h>
#include <string.h>

#define REVOKED_TOKEN_WORKS "so a revoked one may still work"

/* Returns the command that installs the bundle of a host. Its file name has no colons, as in raftd-bundle. */
static struct service_command format_installation(const char *host) {
    char name[BUNDLE_HOST_SIZE];
    snprintf(name, sizeof name, "%s", host);
    for (char *colon = name; (colon = strchr(colon, ':')) != NULL; colon++) {
        *colon = '-';
    }
    return checkup_format_command(SERVICE_RUNNABLE, "ssh %s sudo raftd-node install - <%s.bundle", host, name);
}

static struct checkup_finding *report_tokens(const struct checkup *checkup, const struct drift_member *member,
                                             const struct drift *drift, struct checkup_findings *findings) {
    const struct members_label other = checkup_label(checkup, drift->reference->id);
    struct checkup_finding *found = checkup_add(findings, &finding_tokens_differ, member->id);
    checkup_say(found->problem, "node %s has other tokens than node %s, so one of them may accept a revoked token",
                checkup_label(checkup, member->id).text, other.text);
    checkup_say(found->evidence,
                "it has loaded %zu tokens and certificate names, and node %s %zu; their roles count, but not their order",
                member->settings.tokens.count, other.text, drift->reference->settings.tokens.count);
    checkup_advise_text(found, "unless that is intended, find out whose %s is current, and give it to all nodes",
                        checkup_name_flag(checkup, "token-file").text);
    checkup_add_step(found, STEP_CONDITIONAL, checkup_command(checkup, found, SERVICE_LOG),
                     "if they have it, read why a node has not loaded it");
    return found;
}

static void compare_serials(const struct checkup *checkup, const struct drift_member *member, const struct drift *drift,
                            struct checkup_finding *found) {
    if (member->settings.bundle.serial == 0) {
        checkup_say(found->evidence, "it has no bundle");
    } else {
        checkup_say(found->evidence, "its bundle has the serial %" PRIu64, member->settings.bundle.serial);
    }
    text_append(found->evidence, sizeof found->evidence, "; that of node %s has the serial %" PRIu64,
                checkup_label(checkup, drift->reference->id).text, drift->reference->settings.bundle.serial);
}

static struct checkup_finding *report_outdated_bundle(const struct checkup *checkup, const struct drift_member *member,
                                                      const struct drift *drift, struct checkup_findings *findings) {
    const char *host = bundle_record_find_host(&drift->reference->settings.bundle, member->id);
    struct checkup_finding *found = checkup_add(findings, &finding_bundle_outdated, member->id);
    checkup_say(found->problem, "node %s on %s has an older bundle than node %s%s", checkup_label(checkup, member->id).text,
                host, checkup_label(checkup, drift->reference->id).text,
                drift->has_other_tokens ? ", with other tokens, " REVOKED_TOKEN_WORKS : "");
    compare_serials(checkup, member, drift, found);
    checkup_add_step(found, STEP_PLAIN, format_installation(host), CHECKUP_IN_FOLDER);
    return found;
}

/* Advises on a node that the newest bundle lists on another host. */
static void advise_move(const char *old_host, const char *new_host, struct checkup_finding *found) {
    checkup_add_step(found, STEP_CONDITIONAL, format_installation(new_host), "if it moves to %s, " CHECKUP_IN_FOLDER,
                     new_host);
    checkup_remark(found,
                   "on the same machine, then restart raftd; otherwise disable raftd on %s, and run raftd-node join on %s",
                   old_host, new_host);
}

/* Returns the command that lists a member in the bundles at its present address. */
static struct service_command format_listing(const struct checkup_node *node) {
    const struct url_part authority = url_split_string(node->url).authority;
    char argument[MEMBERS_URL_SIZE + 32];
    char word[SHELL_WORD_SIZE(sizeof argument)];
    snprintf(argument, sizeof argument, "%" PRIu64 "=%.*s", node->id, (int)authority.size, authority.data);
    shell_word(argument, word, sizeof word);
    return checkup_format_command(SERVICE_RUNNABLE, "raftd-bundle %s", word);
}

static struct checkup_finding *report_omission(const struct checkup *checkup, const struct drift_member *member,
                                               const struct drift *drift, struct checkup_findings *findings) {
    const char *own_host = bundle_record_find_host(&member->settings.bundle, member->id);
    const char *listed_host = bundle_record_find_host(&drift->reference->settings.bundle, member->id);
    struct checkup_finding *found = checkup_add(findings, &finding_not_in_bundle, member->id);
    checkup_say(found->problem, "node %s%s%s %s, but the newest bundle omits its machine; %s",
                checkup_label(checkup, member->id).text, own_host != NULL ? " on " : "", own_host != NULL ? own_host : "",
                member->is_voter ? "votes" : "is a member",
                drift->has_other_tokens ? "it has other tokens, " REVOKED_TOKEN_WORKS
                                        : "no change of the tokens will reach it");
    compare_serials(checkup, member, drift, found);
    if (listed_host != NULL) {
        advise_move(own_host, listed_host, found);
    } else {
        checkup_add_step(found, STEP_CONDITIONAL,
                         checkup_format_command(SERVICE_RUNNABLE, "raftctl members remove %" PRIu64, member->id),
                         "to retire it");
    }
    checkup_add_step(found, STEP_CONDITIONAL, format_listing(checkup_find(checkup, member->id)),
                     "to keep its machine, " CHECKUP_IN_FOLDER);
    checkup_remark(found, "then install the bundles on all machines");
    return found;
}

static struct checkup_finding *report_drift(const struct checkup *checkup, const struct drift_member *member,
                                            const struct drift *drift, struct checkup_findings *findings) {
    switch (drift->kind) {
    case DRIFT_TOKENS:
        return report_tokens(checkup, member, drift, findings);
    case DRIFT_BUNDLE_OUTDATED:
        return report_outdated_bundle(checkup, member, drift, findings);
    case DRIFT_NOT_IN_BUNDLE:
        return report_omission(checkup, member, drift, findings);
    case DRIFT_NONE:
        break;
    }
    return NULL;
}

void checkup_drift(const struct checkup *checkup, struct checkup_findings *findings) {
    const struct drift_survey *survey = &checkup->survey;
    const uint64_t last_change_ms = drift_find_last_change_ms(survey);
    for (const struct drift_member *member = survey->members; member < survey->members + survey->count; member++) {
        const struct drift drift = drift_compare(survey, member);
        struct checkup_finding *found = report_drift(checkup, member, &drift, findings);
        if (found == NULL) {
            continue;
        }
        const bool may_be_intended = drift.kind == DRIFT_TOKENS && member->settings.bundle.serial == 0;
        if (last_change_ms < CHECKUP_ROLLOUT_MS) {
            text_append(found->evidence, sizeof found->evidence,
                        "; the last change was %" PRIu64 " s ago, and may still be in progress", last_change_ms / 1000);
        } else if (drift.has_other_tokens && !may_be_intended) {
            found->severity = CHECKUP_WARNING;
        }
    }
}
