#include "server/machine/service_name.h"

#include "server/machine/registry.h"

#include <stdio.h>
#include <string.h>

#define MANUAL "(docs/machine-interface.md: \"Move from a Machine\")"

static struct service_name_text describe_machine(const char *name) {
    struct service_name_text description;
    snprintf(description.text, sizeof description.text, "the %s %.64s",
             machine_has_service_prefix(name) ? "Service" : "state machine",
             machine_skip_service_prefix(machine_find_argument(name)));
    return description;
}

bool service_name_explain_mismatch(const char *expected, const char *subject, const char *actual,
                                   struct service_name_text *out_text) {
    if (strcmp(expected, actual) == 0 || (!machine_has_service_prefix(expected) && !machine_has_service_prefix(actual))) {
        return false;
    }
    const char *name = machine_skip_service_prefix(expected);
    if (strcmp(name, machine_skip_service_prefix(actual)) != 0) {
        snprintf(out_text->text, sizeof out_text->text,
                 "%.82s, but %s runs %.82s: correct --machine, or the name in the program", describe_machine(expected).text,
                 subject, describe_machine(actual).text);
    } else if (machine_has_service_prefix(expected)) {
        snprintf(out_text->text, sizeof out_text->text,
                 "the Service %.55s, but %s runs a Machine: use Service in its program " MANUAL, name, subject);
    } else {
        snprintf(out_text->text, sizeof out_text->text,
                 "the Machine %.55s, but %s runs a Service: use Machine, or restore a backup into a new cluster " MANUAL,
                 name, subject);
    }
    return true;
}
