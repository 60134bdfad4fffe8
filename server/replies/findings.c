#include "server/replies/findings.h"

#include <string.h>

static bool has_code(const cJSON *finding, const char *code) {
    return strcmp(response_json_text(finding, "code"), code) == 0;
}

/* Returns true if the finding is part of the same outage as a missing leader, whose advice covers it. */
static bool belongs_to_outage(const cJSON *finding) {
    return has_code(finding, "member_silent") || has_code(finding, "clients_failing");
}

/* Prints a finding. Those in `outage`, which may be NULL, that belong to it become further lines of its evidence. */
static void print_finding(const cJSON *finding, const cJSON *outage, FILE *out) {
    const cJSON *part;
    const char *severity = response_json_text(finding, "severity");
    const char *heading = strcmp(severity, "problem") == 0   ? "PROBLEM"
                          : strcmp(severity, "warning") == 0 ? "WARNING"
                                                             : "HINT";
    fprintf(out, "%-8s ", heading);
    response_json_print(response_json_text(finding, "problem"), out);
    fputs("\n         evidence: ", out);
    response_json_print(response_json_text(finding, "evidence"), out);
    cJSON_ArrayForEach(part, outage) {
        if (belongs_to_outage(part)) {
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

bool findings_show(const cJSON *response, FILE *out, bool *out_healthy) {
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
    cJSON_ArrayForEach(finding, findings) {
        const bool is_outage = has_code(finding, "no_leader");
        has_outage = has_outage || is_outage;
        if (cJSON_IsObject(finding) && !(has_outage && belongs_to_outage(finding))) {
            print_finding(finding, is_outage ? findings : NULL, out);
        }
    }
    if (*out_healthy) {
        fputs("nothing wrong was found", out);
        if (response_json_number(response, "leader", &leader) && leader != 0) {
            fprintf(out, "; node %s leads", response_json_label(response, leader).text);
        }
        fputc('\n', out);
    }
    return true;
}
