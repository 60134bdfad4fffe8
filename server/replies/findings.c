#include "server/replies/findings.h"

#include <string.h>
#include <unistd.h>

/* The columns at which a cure begins. */
enum { SHORT_INDENT = 9, FULL_INDENT = 19 };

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

/* Prints a step from the current column on, and its further lines at `indent`. The command has a line of its own, so that
 * it can be copied. So has the remark, since an interactive zsh does not ignore a pasted one. */
static void print_step(const cJSON *step, int indent, FILE *out) {
    const char *words = response_json_text(step, "words");
    const char *command = response_json_text(step, "command");
    const char *remark = response_json_text(step, "remark");
    response_json_print(words, out);
    if (words[0] != '\0' && command[0] != '\0') {
        indent += 2;
        fprintf(out, ":\n%*s", indent, "");
    }
    response_json_print(command, out);
    if (remark[0] != '\0') {
        fprintf(out, "\n%*s# ", indent, "");
        response_json_print(remark, out);
    }
    fputc('\n', out);
}

/* Prints the steps from the current column on, which is `indent`. Several steps get numbers. */
static void print_steps(const cJSON *steps, int indent, FILE *out) {
    if (cJSON_GetArraySize(steps) <= 1) {
        print_step(cJSON_GetArrayItem(steps, 0), indent, out);
        return;
    }
    const cJSON *step;
    int number = 0;
    cJSON_ArrayForEach(step, steps) {
        fprintf(out, "%*s", number > 0 ? indent : 0, "");
        const int width = fprintf(out, "%d. ", ++number);
        print_step(step, indent + width, out);
    }
}

/* Prints the cause and the cure. For the quota, the cause includes the evidence, which names the data to delete. */
static void print_short_finding(const cJSON *finding, FILE *out) {
    print_problem(finding, out);
    if (has_code(finding, "state_full") || has_code(finding, "state_nearly_full")) {
        fprintf(out, "\n%*s", SHORT_INDENT, "");
        response_json_print(response_json_text(finding, "evidence"), out);
    }
    fprintf(out, "\n%*s", SHORT_INDENT, "");
    print_steps(response_json_array(finding, "steps"), SHORT_INDENT, out);
}

/* Prints a finding. Those in `outage`, which may be NULL, that belong to it become further lines of its evidence. */
static void print_full_finding(const cJSON *finding, const cJSON *outage, enum findings_form form, FILE *out) {
    const cJSON *steps = response_json_array(finding, "steps");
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
    if (form == FINDINGS_EVIDENCE && cJSON_GetArraySize(steps) > 1) {
        print_steps(steps, FULL_INDENT, out);
        return;
    }
    response_json_print(response_json_text(finding, "command"), out);
    fputc('\n', out);
}

const char *findings_choose_path(bool wants_json) {
    return wants_json ? "/v1/doctor" : "/v1/doctor?steps=true";
}

enum findings_form findings_choose_form(FILE *out, bool wants_evidence) {
    if (!isatty(fileno(out))) {
        return FINDINGS_FULL;
    }
    return wants_evidence ? FINDINGS_EVIDENCE : FINDINGS_SHORT;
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
            print_full_finding(finding, is_outage ? findings : NULL, form, out);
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
