#include "server/replies/findings.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool has_code(const cJSON *finding, const char *code) {
    return strcmp(response_json_text(finding, "code"), code) == 0;
}

/* Returns true if the finding is part of the same outage as a missing leader, whose advice covers it. */
static bool belongs_to_outage(const cJSON *finding, enum findings_form form) {
    return has_code(finding, "member_silent") || has_code(finding, "clients_failing") ||
           (form == FINDINGS_SHORT && has_code(finding, "lost_disk"));
}

static void print_problem(const cJSON *finding, FILE *out) {
    const char *severity = response_json_text(finding, "severity");
    const char *heading = strcmp(severity, "problem") == 0   ? "PROBLEM"
                          : strcmp(severity, "warning") == 0 ? "WARNING"
                                                             : "HINT";
    fprintf(out, "%-8s ", heading);
    response_json_print(response_json_text(finding, "problem"), out);
}

/* Prints the cause and the cure. The remark gets its own line, since an interactive zsh does not ignore a pasted one. */
static void print_short_finding(const cJSON *finding, FILE *out) {
    const char *advice = response_json_text(finding, "command");
    const char *remark = strstr(advice, "   # ");
    char *command = remark != NULL ? strndup(advice, (size_t)(remark - advice)) : NULL;
    print_problem(finding, out);
    fputs("\n         ", out);
    response_json_print(command != NULL ? command : advice, out);
    if (command != NULL) {
        fputs("\n      ", out);
        response_json_print(remark, out);
    }
    fputc('\n', out);
    free(command);
}

/* Prints a finding. Those in `outage`, which may be NULL, that belong to it become further lines of its evidence. */
static void print_full_finding(const cJSON *finding, const cJSON *outage, FILE *out) {
    const cJSON *part;
    print_problem(finding, out);
    fputs("\n         evidence: ", out);
    response_json_print(response_json_text(finding, "evidence"), out);
    cJSON_ArrayForEach(part, outage) {
        if (belongs_to_outage(part, FINDINGS_FULL)) {
            fputs("\n                   ", out);
            response_json_print(response_json_text(part, "problem"), out);
            fputs("; ", out);
            response_json_print(response_json_text(part, "evidence"), out);
        }
    }
    fputs("\n         do:       ", out);
    response_json_print(response_json_text(finding, "command"), out);
    fputc('\n', out);
}

enum findings_form findings_choose_form(FILE *out, bool wants_evidence) {
    return !wants_evidence && isatty(fileno(out)) ? FINDINGS_SHORT : FINDINGS_FULL;
}

bool findings_show(const cJSON *response, enum findings_form form, FILE *out, bool *out_healthy) {
    const cJSON *findings = response_json_array(response, "findings"), *finding;
    uint64_t leader;
    if (findings == NULL || cJSON_GetObjectItemCaseSensitive(response, "healthy") == NULL) {
        return false;
    }
    *out_healthy = response_json_is_true(response, "healthy");
    if (out == NULL) {
        return true;
    }
    bool has_outage = false; /* no_leader is always the first finding. */
    bool has_failing_operation = false;
    cJSON_ArrayForEach(finding, findings) {
        const bool is_outage = has_code(finding, "no_leader");
        has_outage = has_outage || is_outage;
        has_failing_operation |= has_code(finding, "operation_fails");
        if (!cJSON_IsObject(finding) || (has_outage && belongs_to_outage(finding, form))) {
            continue;
        }
        if (form == FINDINGS_SHORT) {
            print_short_finding(finding, out);
        } else {
            print_full_finding(finding, is_outage ? findings : NULL, out);
        }
    }
    if (form == FINDINGS_SHORT && cJSON_GetArraySize(findings) > 0) {
        fputs("(--evidence shows the details)\n", out);
    }
    if (*out_healthy) {
        fputs(has_failing_operation ? "the nodes are up, but an operation fails" : "nothing wrong was found", out);
        if (response_json_number(response, "leader", &leader) && leader != 0) {
            fprintf(out, "; node %s leads", response_json_label(response, leader).text);
        }
        fputc('\n', out);
    }
    return true;
}
